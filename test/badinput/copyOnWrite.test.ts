/** A full disk on Btrfs, with a real process and a file system on a loop device. */
import { execFileSync } from "node:child_process"
import { createHash, randomBytes, randomUUID } from "node:crypto"
import { closeSync, mkdirSync, openSync, rmSync, statSync, truncateSync, writeFileSync, writeSync } from "node:fs"
import { join } from "node:path"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { readAllRecords } from "@chronik-effect/core/record/Records.ts"
import { decompress } from "@chronik-effect/platform/compression/Compression.ts"
import { START_BYTES } from "@chronik-effect/server/storage/directory/Reserve.ts"
import { describe, expect, onTestFinished, test } from "vitest"
import { BrokerProcess, temporaryDirectory } from "../support/BrokerProcess.ts"
import { Peer } from "../support/raw/Peer.ts"
import {
  batchesIn,
  batchOf,
  createTopic,
  fetchOne,
  latestOffset,
  produce,
  type Topic
} from "../support/raw/Requests.ts"

const MIB = 1 << 20
const DISK_BYTES = 300 * MIB
/** The node cannot turn off copy-on-write without `node:ffi`, so it runs as it does on ZFS. */
const COPYING = { NODE_OPTIONS: "--no-experimental-ffi" }

const mountBtrfs = (options: string): string => {
  const folder = temporaryDirectory()
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const [image, disk] = [join(folder, "image"), join(folder, "disk")]
  writeFileSync(image, "")
  truncateSync(image, DISK_BYTES)
  mkdirSync(disk)
  execFileSync("mkfs.btrfs", ["-q", image], { stdio: "pipe" })
  execFileSync("mount", ["-o", `loop,${options}`, image, disk])
  onTestFinished(() => void execFileSync("umount", ["-l", disk]))
  return disk
}

/** Takes all the space, as another program might. Btrfs frees some at each commit, so this takes several passes. */
const fillToTheBrim = (path: string): void => {
  const file = openSync(path, "a")
  for (let size = -1; size < statSync(path).size;) {
    size = statSync(path).size
    execFileSync("sync", ["--file-system", path])
    for (const bytes of [MIB, 64 * 1024, 4096]) {
      expect(() => {
        while (true) writeSync(file, randomBytes(bytes))
      }).toThrow("ENOSPC")
    }
  }
  closeSync(file)
}

const digestOf = (value: string | Uint8Array): string => createHash("sha1").update(value).digest("hex")

/** A node with one topic, and the digests of the records that it has acknowledged, by offset. */
class Node {
  readonly acknowledged = new Map<number, string>()
  readonly broker: BrokerProcess
  readonly #topic: Topic

  constructor(broker: BrokerProcess, topic: Topic) {
    this.broker = broker
    this.#topic = topic
  }

  static async start(disk: string, env: Readonly<Record<string, string>>): Promise<Node> {
    const broker = await BrokerProcess.make({ dataDir: join(disk, "data"), args: ["--admin-port", "0"] })
    onTestFinished(async () => void (await broker.end()))
    broker.env = env
    await broker.start()
    using peer = await Peer.connect(broker.port)
    return new Node(broker, await createTopic(peer, "logs"))
  }

  /** Produces until the node rejects a record, and returns whether it has accepted all of them. */
  async produce(count = Number.POSITIVE_INFINITY): Promise<boolean> {
    using peer = await Peer.connect(this.broker.port)
    for (let sent = 0; sent < count; sent++) {
      // A batch of this size goes through the write-ahead log, and compresses little.
      const value = randomBytes(45_000).toString("base64")
      const response = await produce(peer, this.#topic, batchOf([value]))
      if (response.errorCode !== ErrorCode.NONE) return false
      this.acknowledged.set(response.baseOffset, digestOf(value))
    }
    return true
  }

  /** Keeps the disk full until a write stops the node. A node that rejects records still writes new topics. */
  async fillUntilExit(filler: string): Promise<void> {
    const write = async (): Promise<void> => {
      await this.produce()
      using peer = await Peer.connect(this.broker.port)
      await createTopic(peer, randomUUID())
    }
    while (this.broker.running) {
      fillToTheBrim(filler)
      // The exit fails these requests.
      await Promise.allSettled([write()])
    }
    expect(await this.broker.ended).toBe(1)
    expect(this.broker.output).toMatch(/The write-ahead log has failed.*ENOSPC/)
  }

  async expectEveryRecord(): Promise<void> {
    using peer = await Peer.connect(this.broker.port)
    const missing = new Map(this.acknowledged)
    const end = await latestOffset(peer, this.#topic)
    for (let offset = 0; offset < end;) {
      const response = await fetchOne(peer, this.#topic, { offset, maxBytes: 8 * MIB })
      expect(response.errorCode).toBe(ErrorCode.NONE)
      for (const batch of batchesIn(response)) {
        offset = RecordBatch.baseOffset(batch, 0)
        const records = readAllRecords(batch, 0, decompress, MIB)
        if (Array.isArray(records) && missing.get(offset) === digestOf(records[0].value)) missing.delete(offset)
        offset++
      }
    }
    expect([...missing.keys()]).toEqual([])
  }

  async restart(): Promise<void> {
    await this.broker.end("SIGKILL")
    await this.broker.start()
  }

  get reserve(): string {
    return join(this.broker.dataDir, "wal/reserve")
  }

  untilReserveHas(bytes: number): Promise<void> {
    const size = (): number => statSync(this.reserve, { throwIfNoEntry: false })?.size ?? 0
    return expect.poll(size, { timeout: 30_000 }).toBeGreaterThanOrEqual(bytes)
  }
}

const TAGS = { tags: ["root", "btrfs"] }
const COSTLY = { tags: ["full"], timeout: 600_000 }

describe.each(["defaults", "compress-force=zstd:1"])("a full disk on Btrfs with %s", TAGS, (options) => {
  test("that the node has filled rejects records, and the node keeps running", COSTLY, async () => {
    const disk = mountBtrfs(options)
    const node = await Node.start(disk, {})
    expect(await node.produce()).toBe(false)
    fillToTheBrim(join(disk, "filler"))
    expect(await node.produce()).toBe(false)
    expect(node.acknowledged.size).toBeGreaterThan(500)
    await node.expectEveryRecord()
    await node.restart()
    await node.expectEveryRecord()
  })

  test("that another program has filled keeps a young node running, and lets it start again", async () => {
    const disk = mountBtrfs(options)
    const node = await Node.start(disk, {})
    expect(await node.produce(10)).toBe(true)
    await node.untilReserveHas(START_BYTES)
    fillToTheBrim(join(disk, "filler"))
    expect(await node.produce()).toBe(false)
    await node.expectEveryRecord()
    await node.restart()
    await node.expectEveryRecord()
  })

  const expectNoLoss = async (records: number, reserveBytes: number): Promise<void> => {
    const disk = mountBtrfs(options)
    const node = await Node.start(disk, COPYING)
    expect(await node.produce(records)).toBe(true)
    await node.untilReserveHas(reserveBytes)
    await node.fillUntilExit(join(disk, "filler"))
    for (let round = 0; round < 2; round++) {
      await node.restart()
      await node.expectEveryRecord()
    }
    await node.broker.end("SIGKILL")
    rmSync(join(disk, "filler"))
    await node.restart()
    await expect.poll(() => node.produce(1), { timeout: 60_000 }).toBe(true)
    await node.expectEveryRecord()
  }

  test("stops a young node whose writes are copied, which starts again with every acknowledged record", () =>
    expectNoLoss(10, START_BYTES))

  test("stops an older node whose writes are copied, which starts again with every acknowledged record", COSTLY, () =>
    expectNoLoss(1_300, 32 * MIB)
  )
})
