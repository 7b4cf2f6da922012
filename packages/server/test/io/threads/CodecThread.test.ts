import { execFileSync } from "node:child_process"
import { Worker } from "node:worker_threads"
import { CompressionFault } from "@chronik-effect/core/record/Compression.ts"
import { Codec } from "@chronik-effect/core/record/RecordBatch.ts"
import { compress } from "@chronik-effect/platform/compression/Compression.ts"
import { Effect } from "effect"
import { describe, expect, it } from "vitest"
import type { CodecResult } from "../../../src/io/threads/CodecJobs.ts"
import { codecThreadCount, compressInThread, decompressInThread, poolOf } from "../../../src/io/threads/CodecPool.ts"
import { type CodecRunner, CodecThread, CodecThreadFailed } from "../../../src/io/threads/CodecThread.ts"

const MODULE = new URL("../../../src/io/threads/CodecThread.ts", import.meta.url).href
const text = Buffer.from("a line that comes again and again\n".repeat(50_000))

const submit = (thread: CodecRunner, bytes: Uint8Array): Promise<CodecResult | CodecThreadFailed> =>
  new Promise((resolve) =>
    thread.submit({ kind: "decompress", codec: Codec.GZIP, bytes, bytesMax: text.length }, resolve)
  )

describe("the codec thread", () => {
  it("runs every codec both ways", async () => {
    const codecs = [Codec.GZIP, Codec.SNAPPY, Codec.LZ4, Codec.ZSTD]
    const both = (codec: Codec) =>
      Effect.gen(function* () {
        const small = yield* compressInThread(codec, text)
        const large = yield* decompressInThread(codec, small, text.length)
        return Buffer.compare(large as Uint8Array, text)
      })
    const results = await Effect.runPromise(Effect.all(codecs.map(both), { concurrency: "unbounded" }))
    expect(results).toEqual([0, 0, 0, 0])
  })

  it("responds in call order, and keeps inputs apart while its ring wraps around", async () => {
    const thread = new CodecThread()
    const sizes = [700, 900, 300, 1100, 800, 5000, 600, 1300, 3000, 1, 900, 900, 900, 900, 900, 900]
    const inputs = sizes.map((kib, i) => new Uint8Array(kib * 1024).fill(i + 1))
    const outputs: Array<Uint8Array> = []
    const copy = (bytes: Uint8Array) =>
      new Promise((resolve) =>
        thread.submit({ kind: "compress", codec: Codec.NONE, bytes, level: undefined }, (result) =>
          resolve(outputs.push((result as CodecResult).bytes!))
        )
      )
    await Promise.all(inputs.map(copy))
    expect(outputs.map((output, i) => Buffer.compare(output, inputs[i]!))).toEqual(sizes.map(() => 0))
    await thread.close()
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
          : new Worker(new URL("../../../src/io/threads/CodecThreadMain.ts", import.meta.url), { execArgv: [] })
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
      const { CodecThread } = await import(${JSON.stringify(MODULE)})
      const job = { kind: "decompress", codec: 1, bytes: gzipSync("whole"), bytesMax: 100 }
      new CodecThread().submit(job, (result) => console.log(Buffer.from(result.bytes).toString()))`
    const output = execFileSync(process.execPath, ["--input-type=module", "-e", program], { timeout: 20_000 })
    expect(output.toString()).toBe("whole\n")
  })
})

describe("the codec pool", () => {
  it("starts another thread only while the others are busy", async () => {
    let started = 0
    const start = () => {
      started++
      return new Worker(new URL("../../../src/io/threads/CodecThreadMain.ts", import.meta.url), { execArgv: [] })
    }
    const threads = [new CodecThread(start), new CodecThread(start)]
    const pool = poolOf(threads)
    const small = compress(Codec.GZIP, text)
    await submit(pool, small)
    await submit(pool, small)
    expect(started).toBe(1)
    const results = Promise.all([1, 2, 3].map(() => submit(pool, small)))
    expect(threads.map(({ pending }) => pending)).toEqual([2, 1])
    expect((await results).map((result) => (result as CodecResult).bytes?.length)).toEqual(
      [1, 2, 3].map(() => text.length)
    )
    await Promise.all(threads.map((thread) => thread.close()))
  })

  it.each([
    { cores: 1, gib: 16, threads: 1 },
    { cores: 2, gib: 16, threads: 1 },
    { cores: 4, gib: 16, threads: 3 },
    { cores: 64, gib: 256, threads: 8 },
    { cores: 64, gib: 0.25, threads: 1 }
  ])("has $threads threads with $cores cores and $gib GiB", ({ cores, gib, threads }) => {
    expect(codecThreadCount(cores, gib * 2 ** 30)).toBe(threads)
  })
})
