import { execFileSync } from "node:child_process"
import { Worker } from "node:worker_threads"
import { CompressionFault } from "@chronik-effect/core/record/Compression.ts"
import { Codec } from "@chronik-effect/core/record/RecordBatch.ts"
import { Effect } from "effect"
import { afterAll, describe, expect, it } from "vitest"
import type { CodecResult } from "../../src/io/CodecJobs.ts"
import {
  CodecThread,
  CodecThreadFailed,
  codecThread,
  compressInThread,
  decompressInThread
} from "../../src/io/CodecThread.ts"
import { compress } from "../../src/io/Compression.ts"

const MODULE = new URL("../../src/io/CodecThread.ts", import.meta.url).href
const text = Buffer.from("a line that comes again and again\n".repeat(50_000))

afterAll(() => codecThread.close())

const submit = (thread: CodecThread, bytes: Uint8Array): Promise<CodecResult | CodecThreadFailed> =>
  new Promise((resolve) =>
    thread.submit({ kind: "decompress", codec: Codec.GZIP, bytes, bytesMax: text.length }, resolve)
  )

describe("the codec thread", () => {
  it("runs every codec both ways, and responds in call order", async () => {
    const order: Array<string> = []
    const codecs = [Codec.GZIP, Codec.SNAPPY, Codec.LZ4, Codec.ZSTD]
    const both = (codec: Codec) =>
      Effect.gen(function* () {
        const small = yield* compressInThread(codec, text)
        const large = yield* decompressInThread(codec, small, text.length)
        order.push(`${codec}`)
        return Buffer.compare(large as Uint8Array, text)
      })
    const results = await Effect.runPromise(Effect.all(codecs.map(both), { concurrency: "unbounded" }))
    expect(results).toEqual([0, 0, 0, 0])
    expect(order).toEqual(["1", "2", "3", "4"])
  })

  it("returns corrupt or oversized input as a value, and leaves the caller's bytes unchanged", async () => {
    const small = compress(Codec.ZSTD, text)
    const before = small.slice()
    const tooLarge = await Effect.runPromise(decompressInThread(Codec.ZSTD, small, 1000))
    const broken = await Effect.runPromise(decompressInThread(Codec.GZIP, small, text.length))
    expect(tooLarge).toBeInstanceOf(CompressionFault)
    expect(tooLarge).toMatchObject({ kind: "tooLarge" })
    expect(broken).toMatchObject({ _tag: "CompressionFault", kind: "corrupt" })
    expect(Buffer.compare(small, before)).toBe(0)
  })

  it("fails a job that crashed two threads, and starts a new thread for the next job", async () => {
    const started: Array<Worker> = []
    const thread = new CodecThread(() => {
      // The first two threads crash on their first job, and all later ones are real.
      const program = "require('node:worker_threads').parentPort.on('message', () => process.exit(7))"
      const worker =
        started.length < 2
          ? new Worker(program, { eval: true })
          : new Worker(new URL("../../src/io/CodecThreadMain.ts", import.meta.url), { execArgv: [] })
      started.push(worker)
      return worker
    })
    const small = compress(Codec.GZIP, text)
    expect(await submit(thread, small)).toBeInstanceOf(CodecThreadFailed)
    expect(await submit(thread, small)).toHaveProperty("bytes")
    expect(started).toHaveLength(3)
    expect(thread.pending).toBe(0)
    await thread.close()
  })

  it("retries a job in a fresh thread after running out of memory", async () => {
    let started = 0
    const thread = new CodecThread(() => {
      const response =
        ++started === 1 ? "{ trouble: 'no memory' }" : "{ result: { bytes: new Uint8Array([job.bytes[0]]) } }"
      const program = `const { parentPort } = require("node:worker_threads")
        parentPort.on("message", (job) => parentPort.postMessage(${response}))`
      return new Worker(program, { eval: true })
    })
    const results = await Promise.all([submit(thread, Uint8Array.of(1)), submit(thread, Uint8Array.of(2))])
    expect(results).toEqual([{ bytes: Uint8Array.of(1) }, { bytes: Uint8Array.of(2) }])
    expect(started).toBe(2)
    await thread.close()
  })

  it("runs on the event loop if threads are not allowed", async () => {
    const thread = new CodecThread(() => {
      throw new Error("Access to this API has been restricted")
    })
    const result = await submit(thread, compress(Codec.GZIP, text))
    expect(Buffer.compare((result as CodecResult).bytes!, text)).toBe(0)
  })

  it("keeps the process alive for a job and not longer", () => {
    const program = `
      import { gzipSync } from "node:zlib"
      const { codecThread } = await import(${JSON.stringify(MODULE)})
      const job = { kind: "decompress", codec: 1, bytes: gzipSync("whole"), bytesMax: 100 }
      codecThread.submit(job, (result) => console.log(Buffer.from(result.bytes).toString()))`
    const output = execFileSync(process.execPath, ["--input-type=module", "-e", program], { timeout: 20_000 })
    expect(output.toString()).toBe("whole\n")
  })
})
