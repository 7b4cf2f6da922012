/**
 * Full disks, corrupt files and foreign data directories, with real processes on real files.
 *
 * The full disk is a small tmpfs.
 */
import { execFileSync } from "node:child_process"
import { once } from "node:events"
import {
  closeSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  readSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
  writeSync
} from "node:fs"
import { createServer } from "node:net"
import { join } from "node:path"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { FetchApi } from "@chronik-effect/core/protocol/messages/01_Fetch.ts"
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { ApiVersionsApi } from "@chronik-effect/core/protocol/messages/18_ApiVersions.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { readAllRecords } from "@chronik-effect/core/record/Records.ts"
import { decompress } from "@chronik-effect/platform/compression/Compression.ts"
import { afterEach, describe, expect, test, vi } from "vitest"
import { BrokerProcess, freePort, temporaryDirectory } from "../support/BrokerProcess.ts"
import { runCommand } from "../support/CommandProcess.ts"
import { Peer } from "../support/raw/Peer.ts"
import {
  batchesIn,
  batchOf,
  createTopic,
  fetchOne,
  fetchRequest,
  latestOffset,
  produce,
  type Topic
} from "../support/raw/Requests.ts"

const MIB = 1 << 20
const QUIET = ["--log-level", "warn"]

const cleanups: Array<() => unknown> = []
afterEach(async () => {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup()
})

const directory = (): string => {
  const path = temporaryDirectory()
  cleanups.push(() => rmSync(path, { recursive: true, force: true }))
  return path
}

const brokerOn = async (dataDir: string, args: ReadonlyArray<string> = []): Promise<BrokerProcess> => {
  const broker = await BrokerProcess.make({ dataDir, args: [...QUIET, ...args] })
  cleanups.push(() => broker.end())
  return broker
}

const peerOf = async (broker: BrokerProcess): Promise<Peer> => {
  const peer = await Peer.connect(broker.port)
  cleanups.push(() => peer[Symbol.dispose]())
  return peer
}

/** Returns a value that differs from every other value, and from a shifted copy of itself. */
const textOf = (index: number, bytes: number): string => {
  const word = `${String(index).padStart(8, "0")}-`
  return word.repeat(Math.ceil(bytes / word.length)).slice(0, bytes)
}

const valuesOf = (batch: Uint8Array): ReadonlyArray<string> => {
  const records = readAllRecords(batch, 0, decompress, 16 * MIB)
  if (!Array.isArray(records)) throw new Error("a stored batch cannot be read")
  return records.map((record) => Buffer.from(record.value ?? []).toString())
}

/** Returns all values of a topic, one per offset. Fails at the first error code. */
const readAll = async (peer: Peer, topic: Topic): Promise<ReadonlyArray<string>> => {
  const values: Array<string> = []
  const end = await latestOffset(peer, topic)
  while (values.length < end) {
    const response = await fetchOne(peer, topic, { offset: values.length, maxBytes: 8 * MIB })
    expect(response.errorCode).toBe(ErrorCode.NONE)
    for (const batch of batchesIn(response)) {
      expect(RecordBatch.baseOffset(batch, 0)).toBe(values.length)
      values.push(...valuesOf(batch))
    }
  }
  return values
}

const expectServing = async (peer: Peer, topic: Topic): Promise<void> => {
  expect((await peer.call(ApiVersionsApi, 0, {})).errorCode).toBe(0)
  expect((await peer.call(MetadataApi, 12, { topics: [{ name: topic.name }] })).topics[0]!.errorCode).toBe(0)
  expect((await fetchOne(peer, topic)).errorCode).toBe(0)
}

/** Runs `serve` until it exits, and returns its exit code and output. */
const serve = async (dataDir: string, port: number) => {
  const args = ["serve", "--data-dir", dataDir, "--kafka-port", String(port)]
  const { code, stdout, stderr } = await runCommand(args, { timeoutMs: 60_000 })
  return { code, output: stdout + stderr }
}

const tmpfs = (mebibytes: number): string => {
  const path = directory()
  execFileSync("mount", ["-t", "tmpfs", "-o", `size=${mebibytes}m`, "tmpfs", path])
  cleanups.push(() => execFileSync("umount", ["-l", path]))
  return path
}

const fill = (path: string, mebibytes: number): void => {
  const file = openSync(path, "w")
  const chunk = Buffer.alloc(MIB, 0xaa)
  for (let i = 0; i < mebibytes; i++) writeSync(file, chunk)
  closeSync(file)
}

const fillToTheBrim = (path: string): void => {
  const file = openSync(path, "w")
  try {
    while (true) writeSync(file, Buffer.alloc(4096))
  } catch (error) {
    expect((error as NodeJS.ErrnoException).code).toBe("ENOSPC")
  } finally {
    closeSync(file)
  }
}

/** These tests write and read hundreds of megabytes, which is slow on a busy host. */
const FULL_DISK_MS_MAX = 120_000

describe("a full disk", { tags: ["root"] }, () => {
  test(
    "rejects produce requests, serves all others, loses nothing, and resumes when there is space",
    async () => {
      const disk = tmpfs(400)
      const dataDir = join(disk, "data")
      mkdirSync(dataDir)
      const broker = await brokerOn(dataDir)
      await broker.start()
      let peer = await peerOf(broker)
      const topic = await createTopic(peer, "full")
      const bytes = 900_000
      const acknowledged: Array<string> = []

      const produceOne = async (): Promise<number> => {
        const value = textOf(acknowledged.length, bytes)
        const response = await produce(peer, topic, batchOf([value]), { timeoutMs: 20_000 })
        if (response.errorCode === ErrorCode.NONE) {
          expect(response.baseOffset).toBe(acknowledged.length)
          acknowledged.push(value)
        }
        return response.errorCode
      }
      const produceUntilRejected = async (): Promise<number> => {
        for (let i = 0; i < 500; i++) {
          const code = await produceOne()
          if (code !== ErrorCode.NONE) return code
        }
        return ErrorCode.NONE
      }
      const expectKept = async () => expect(await readAll(peer, topic)).toEqual(acknowledged)

      fill(join(disk, "filler"), 150)
      expect(await produceUntilRejected()).toBe(ErrorCode.KAFKA_STORAGE_ERROR)
      expect(acknowledged.length).toBeGreaterThan(20)
      await expectServing(peer, topic)
      // The flusher may have had a little space left and freed some more, so fill the disk again.
      expect(await produceUntilRejected()).toBe(ErrorCode.KAFKA_STORAGE_ERROR)

      // The control plane has reserved space.
      const other = await createTopic(peer, "made-on-a-full-disk")
      expect((await produce(peer, other, batchOf([textOf(0, bytes)]))).errorCode).toBe(ErrorCode.KAFKA_STORAGE_ERROR)

      await broker.end("SIGKILL")
      // With no free bytes at all, the broker starts from its reserve, repeatedly.
      fillToTheBrim(join(disk, "crumbs"))
      for (let i = 0; i < 2; i++) {
        await broker.start()
        peer = await peerOf(broker)
        await expectServing(peer, topic)
        await broker.end("SIGKILL")
      }
      rmSync(join(disk, "crumbs"))
      truncateSync(join(disk, "filler"), 148 * MIB)
      await broker.start()
      peer = await peerOf(broker)
      await expectServing(peer, topic)
      await expectKept()
      expect(await produceUntilRejected()).toBe(ErrorCode.KAFKA_STORAGE_ERROR)
      await expectServing(peer, topic)

      rmSync(join(disk, "filler"))
      await vi.waitFor(async () => expect(await produceOne()).toBe(ErrorCode.NONE), { timeout: 10_000, interval: 20 })
      for (let i = 0; i < 20; i++) expect(await produceOne()).toBe(ErrorCode.NONE)
      expect(await broker.end("SIGTERM")).toBe(0)
      await broker.start()
      peer = await peerOf(broker)
      await expectKept()
    },
    FULL_DISK_MS_MAX
  )

  test("at the first start gives a clear error", async () => {
    const disk = tmpfs(8)
    fill(join(disk, "filler"), 7)
    const { code, output } = await serve(join(disk, "data"), await freePort())
    expect(code).not.toBe(0)
    expect(output).toMatch(/space/i)
  })
})

/** Lists the files of a directory tree. */
const filesIn = (path: string): ReadonlyArray<string> =>
  readdirSync(path, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name))

const flipBit = (path: string, position: number): void => {
  const file = openSync(path, "r+")
  const byte = Buffer.alloc(1)
  readSync(file, byte, 0, 1, position)
  byte[0]! ^= 0x10
  writeSync(file, byte, 0, 1, position)
  closeSync(file)
}

describe("a flipped bit", () => {
  test("in a flushed segment: the affected batch fails, no wrong data is returned, and the rest is served", async () => {
    const dataDir = directory()
    const broker = await brokerOn(dataDir)
    await broker.start()
    let peer = await peerOf(broker)
    const topic = await createTopic(peer, "settled")
    const other = await createTopic(peer, "other")
    await produce(peer, other, batchOf(["untouched"]))
    const bytes = 900_000
    // More than one WAL segment, so that the first batches are flushed to segment files.
    for (let i = 0; i < 100; i++) {
      expect((await produce(peer, topic, batchOf([textOf(i, bytes)]), { acks: 1 })).errorCode).toBe(0)
    }
    const logs = () =>
      filesIn(join(dataDir, "topics")).filter((path) => path.includes("settled") && path.endsWith(".log"))
    await vi.waitFor(
      () =>
        expect(
          logs()
            .map((path) => statSync(path).size)
            .some((size) => size > 20 * bytes)
        ).toBe(true),
      {
        timeout: 10_000,
        interval: 20
      }
    )
    await broker.end("SIGTERM")

    const damaged = logs()[0]!
    const batchBytes = RecordBatch.sizeInBytes(readFileSync(damaged).subarray(0, 61), 0)
    flipBit(damaged, 5 * batchBytes + 1000)
    await broker.start()
    peer = await peerOf(broker)
    const right = (response: { readonly records: Uint8Array | null }) => {
      for (const batch of batchesIn(response)) {
        expect(valuesOf(batch)).toEqual([textOf(RecordBatch.baseOffset(batch, 0), bytes)])
      }
    }
    const codes: Array<number> = []
    for (let offset = 0; offset < 100; offset++) {
      // Fetches one batch at a time, so that only the corrupt batch fails.
      const response = await fetchOne(peer, topic, { offset, maxBytes: 1 })
      right(response)
      codes.push(response.errorCode)
    }
    expect(codes[5]).not.toBe(ErrorCode.NONE)
    expect(codes.filter((code) => code !== ErrorCode.NONE)).toHaveLength(1)
    // A read across the corrupt batch may stop before it or fail, but must not return wrong data.
    right(await fetchOne(peer, topic, { offset: 0, maxBytes: 12 * MIB }))
    expect(await readAll(peer, other)).toEqual(["untouched"])
    expect((await produce(peer, topic, batchOf(["on"]))).errorCode).toBe(0)
  })

  test("in the header of a flushed batch: no wrong data is returned", async () => {
    const dataDir = directory()
    const broker = await brokerOn(dataDir)
    await broker.start()
    let peer = await peerOf(broker)
    const topic = await createTopic(peer, "settled")
    for (let i = 0; i < 100; i++) await produce(peer, topic, batchOf([textOf(i, 900_000)]), { acks: 1 })
    const logs = () => filesIn(join(dataDir, "topics")).filter((path) => path.endsWith(".log"))
    await vi.waitFor(() => expect(logs().some((path) => statSync(path).size > 20 * MIB)).toBe(true), {
      timeout: 10_000,
      interval: 20
    })
    await broker.end("SIGTERM")
    const damaged = logs()[0]!
    const batchBytes = RecordBatch.sizeInBytes(readFileSync(damaged).subarray(0, 61), 0)
    // The broker must not trust the length, base offset, magic or count on its own.
    flipBit(damaged, 3 * batchBytes + RecordBatch.BATCH_LENGTH_AT + 1)
    flipBit(damaged, 7 * batchBytes + RecordBatch.BASE_OFFSET_AT + 7)
    flipBit(damaged, 9 * batchBytes + RecordBatch.MAGIC_AT)
    flipBit(damaged, 11 * batchBytes + RecordBatch.RECORDS_COUNT_AT + 3)
    await broker.start()
    peer = await peerOf(broker)
    for (let offset = 0; offset < 100; offset++) {
      const response = await fetchOne(peer, topic, { offset, maxBytes: 1 })
      if (response.errorCode !== ErrorCode.NONE) continue
      for (const batch of batchesIn(response)) {
        expect(RecordBatch.baseOffset(batch, 0)).toBe(offset)
        expect(valuesOf(batch)).toEqual([textOf(offset, 900_000)])
      }
    }
    expect(await latestOffset(peer, topic)).toBe(100)
  })
})

describe("the WAL", () => {
  /**
   * Creates a data directory with 50 acknowledged records and kills the broker. `placeOf` returns a record's position
   * in the WAL.
   */
  const killed = async () => {
    const dataDir = directory()
    const broker = await brokerOn(dataDir)
    await broker.start()
    const peer = await peerOf(broker)
    const topic = await createTopic(peer, "wal")
    for (let i = 0; i < 50; i++) expect((await produce(peer, topic, batchOf([textOf(i, 3000)]))).errorCode).toBe(0)
    await broker.end("SIGKILL")
    const walPath = filesIn(join(dataDir, "wal")).find((path) => readFileSync(path).includes(textOf(25, 100)))!
    const placeOf = (index: number) => readFileSync(walPath).indexOf(textOf(index, 100))
    return { dataDir, broker, topic, walPath, placeOf }
  }

  test("a flipped bit in the middle fails the start, and the error names the file", async () => {
    const { dataDir, broker, walPath, placeOf } = await killed()
    flipBit(walPath, placeOf(25) + 50)
    const { code, output } = await serve(dataDir, broker.port)
    expect(code).not.toBe(0)
    expect(output).toContain(walPath.slice(walPath.lastIndexOf("/") + 1))
    expect(output).toMatch(/damaged|corrupt|checksum/i)
  })

  test("a torn tail is truncated, and everything before it is kept", async () => {
    const { broker, topic, walPath, placeOf } = await killed()
    const file = openSync(walPath, "r+")
    writeSync(file, Buffer.alloc(8000), 0, 8000, placeOf(49) + 200)
    closeSync(file)
    await broker.start()
    const peer = await peerOf(broker)
    const values = await readAll(peer, topic)
    expect(values).toEqual(Array.from({ length: 49 }, (_, i) => textOf(i, 3000)))
    expect((await produce(peer, topic, batchOf(["on"]))).baseOffset).toBe(49)
  })
})

describe("a data directory", () => {
  test("in use by another process is rejected, and the error names the process", async () => {
    const dataDir = directory()
    const broker = await brokerOn(dataDir)
    await broker.start()
    const { code, output } = await serve(dataDir, await freePort())
    expect(code).not.toBe(0)
    expect(output).toContain(String(broker.pid))
    const peer = await peerOf(broker)
    expect((await peer.call(ApiVersionsApi, 0, {})).errorCode).toBe(0)
  })

  test("with unrelated files is rejected and left unchanged", async () => {
    const dataDir = directory()
    writeFileSync(join(dataDir, "thesis.txt"), "years of work")
    const { code, output } = await serve(dataDir, await freePort())
    expect(code).not.toBe(0)
    expect(output).toContain(dataDir)
    expect(readdirSync(dataDir)).toEqual(["thesis.txt"])
  })

  test.each([
    ["not JSON", "{"],
    ["empty", ""],
    ["another node's", undefined]
  ])("with a node.json that is %s is rejected, and the error says why", async (what, text) => {
    const dataDir = directory()
    const broker = await brokerOn(dataDir)
    await broker.start()
    // The port opens before the directory is created. A response shows that the directory is complete.
    await (await peerOf(broker)).call(ApiVersionsApi, 0, {})
    await broker.end("SIGTERM")
    const path = join(dataDir, "node.json")
    const before = readFileSync(path, "utf8")
    const damaged = text ?? before.replace(/("nodeId":\s*)1/, "$177")
    expect(damaged).not.toBe(before)
    writeFileSync(path, damaged)
    const { code, output } = await serve(dataDir, broker.port)
    expect(code, what).not.toBe(0)
    expect(output).toContain(what === "another node's" ? "77" : "node.json")
    expect(readFileSync(path, "utf8")).toBe(damaged)
  })
})

test("a port in use gives a one-line error and a non-zero exit code", async () => {
  const holder = createServer().listen(0, "127.0.0.1")
  cleanups.push(() => holder.close())
  await once(holder, "listening")
  const { port } = holder.address() as { port: number }
  const { code, output } = await serve(directory(), port)
  expect(code).not.toBe(0)
  expect(output).toContain(String(port))
  expect(output).toMatch(/^error: [^\n]* in use [^\n]*\n$/)
})

test.each(["SIGINT", "SIGTERM"] as const)("%s exits with 0 although clients are waiting", async (signal) => {
  const broker = await brokerOn(directory())
  await broker.start()
  const peer = await peerOf(broker)
  const topic = await createTopic(peer, "stop")
  const others = await Promise.all(Array.from({ length: 50 }, () => peerOf(broker)))
  for (const other of others)
    other.sendRequest(FetchApi, 12, fetchRequest([topic], { maxWaitMs: 600_000 }))
    // One more connection sends half a frame, and another sends nothing.
  ;(await peerOf(broker)).send(Buffer.from([0, 0, 1]))
  await peerOf(broker)
  await Promise.all(others.map((other) => other.flushed()))
  expect((await produce(peer, topic, batchOf(["last words"]))).errorCode).toBe(0)
  expect(await broker.end(signal)).toBe(0)
  expect(broker.output).not.toMatch(/\bbug\b|Error:/)
})
