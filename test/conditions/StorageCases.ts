/** The cases of `core/conditions/StorageConditions.ts`. */
import { cpSync, existsSync, globSync, writeFileSync } from "node:fs"
import { join } from "node:path"
import type { StorageReason } from "@chronik-effect/core/conditions/StorageConditions.ts"
import { type Disk, DiskError } from "@chronik-effect/server/io/disk/Disk.ts"
import { Wal } from "@chronik-effect/server/storage/wal/Wal.ts"
import { Context } from "effect"
import { expect, vi } from "vitest"
import { commandLine } from "../support/CommandLine.ts"
import type { Site } from "../support/Site.ts"
import type { Cases } from "./Cases.ts"
import { StallingDisk } from "./ProblemCases.ts"

const TOPIC = "orders"
const TOPIC_FILE = /orders-0/
const COMPACTED_FILE = /orders-0.*\d{20}\.\d+\.log$/
const DAY_MS = 86_400_000
const FREQUENT_RETENTION = { config: { "log.retention.check.interval.ms": 50 } }
/** Every batch goes straight to its partition's file. */
const DIRECT = { platform: { directBytesMin: 1 } }
/** Two such records do not fit into one segment. */
const LARGE = "x".repeat(600_000)

const write = (site: Site, value: string, createTimeMs: number = Date.now()) =>
  site.node().admin.produce({ topic: TOPIC, records: [{ key: "k", value, createTimeMs }], allowExpired: true })

const filesOf = (site: Site): ReadonlyArray<string> => globSync(join(site.dataDir(), "topics", `${TOPIC}-*`, "*.log"))

const editDirectory = async (site: Site, ...argv: ReadonlyArray<string>): Promise<void> => {
  const printed = await commandLine("directory", ...argv, "--data-dir", site.dataDir(), "--execute")
  expect(printed).toMatchObject({ code: 0 })
}

const acceptClock = async (site: Site, ...flags: ReadonlyArray<string>): Promise<string> => {
  const printed = await commandLine(
    "cluster",
    "accept-clock",
    "--admin",
    `127.0.0.1:${site.node().report.admin!.port}`,
    ...flags
  )
  expect(printed).toMatchObject({ code: 0 })
  return printed.stdout
}

/** Moves the wall clock ahead until the test ends. */
export const shiftClock = (site: Site, ms: number): void => {
  const realNow = vi.isMockFunction(Date.now) ? vi.mocked(Date.now).getMockImplementation()! : Date.now
  const shifted = vi.spyOn(Date, "now").mockImplementation(() => realNow() + ms)
  site.cleanup.defer(() => shifted.mockRestore())
}

/** A disk that can refuse to create or to remove some files. */
class RefusingDisk {
  /** The error codes, while these operations fail. */
  creates: string | undefined = undefined
  removes: string | undefined = undefined
  readonly #files: RegExp

  constructor(files: RegExp) {
    this.#files = files
  }

  readonly wrap = (real: Disk["Service"]): Disk["Service"] => ({
    ...real,
    open: (path, mode) => {
      const code = mode === "create" && this.#files.test(path) ? this.creates : undefined
      if (code !== undefined) throw new DiskError({ operation: "open", path, code })
      return real.open(path, mode)
    },
    removeLater: (path, done, onProgress) => {
      const code = this.#files.test(path) ? this.removes : undefined
      if (code === undefined) real.removeLater(path, done, onProgress)
      else queueMicrotask(() => done(new DiskError({ operation: "remove", path, code })))
    }
  })
}

export const STORAGE_CASES: Cases<StorageReason> = {
  "clock-jumped": async (site) => {
    await (await site.start(FREQUENT_RETENTION)).admin.createTopic({ topic: TOPIC })
    await write(site, "x".repeat(1_000))
    shiftClock(site, 10 * DAY_MS)
    return {
      reason: { state: "stored", jumpedMs: expect.closeTo(10 * DAY_MS, -5), bytes: expect.closeTo(1_000, -3) },
      remedy: async () => {
        expect(await acceptClock(site)).toMatch(/keeps records .*\n.*add --execute/)
        expect(await site.run("consume", TOPIC)).not.toBe("")
        expect(await acceptClock(site, "--execute")).toContain("Node 1 has accepted the time")
        expect(await site.run("consume", TOPIC)).toBe("")
        expect(await acceptClock(site, "--execute")).toContain("does not doubt its clock")
      }
    }
  },
  "clock-file-damaged": async (site) => {
    await (await site.start()).admin.createTopic({ topic: TOPIC })
    await write(site, "x".repeat(1_000), Date.now() - 10 * DAY_MS)
    await site.stop()
    writeFileSync(join(site.dataDir(), "clock.json"), '{"savedMs":')
    await site.start(FREQUENT_RETENTION)
    return { reason: { bytes: expect.closeTo(1_000, -3) }, remedy: () => acceptClock(site, "--execute") }
  },
  "records-held": async (site) => {
    const { admin } = await site.start()
    await admin.createTopic({ topic: TOPIC })
    await admin.resetGroup({ group: "workers", share: true, to: "earliest", topics: [{ topic: TOPIC }] })
    await admin.alterConfigs({ kind: "group", name: "workers", set: { "share.auto.offset.reset": "earliest" } })
    await write(site, "x".repeat(1_000), Date.now() - 10 * DAY_MS)
    await site.restart(FREQUENT_RETENTION)
    return {
      reason: { topic: TOPIC, group: "workers", areOffsetsKnown: true, bytes: expect.closeTo(1_000, -3) },
      remedy: () => site.run("consume", TOPIC, "--group", "workers", "--share", "--count", "1")
    }
  },
  "writes-wait-for-flush": async (site) => {
    const disk = new StallingDisk(TOPIC_FILE)
    const platform = { wal: { chunkBytes: 2 ** 20, segmentChunks: 2 }, directBytesMin: Number.POSITIVE_INFINITY }
    const { admin, services } = await site.start({ disk: disk.wrap, platform })
    await admin.createTopic({ topic: TOPIC })
    disk.stall()
    site.beforeStop.defer(disk.resume)
    // The last write waits. Whether it times out depends on how long the checks take.
    const writing = Promise.allSettled([
      (async () => {
        while (disk.isStalled) await write(site, LARGE)
      })()
    ])
    await expect.poll(Context.get(services, Wal).producersWait).toBe(true)
    return {
      reason: { topic: TOPIC },
      remedy: () => {
        disk.resume()
        return writing
      }
    }
  },
  "flush-paused": async (site) => {
    const disk = new RefusingDisk(TOPIC_FILE)
    const platform = { wal: { chunkBytes: 2 ** 20, segmentChunks: 2 }, directBytesMin: Number.POSITIVE_INFINITY }
    await (await site.start({ disk: disk.wrap, platform })).admin.createTopic({ topic: TOPIC })
    disk.creates = "EDQUOT"
    for (let i = 0; i < 5; i++) await write(site, LARGE)
    return {
      reason: { cause: expect.stringContaining("EDQUOT") },
      remedy: () => {
        disk.creates = undefined
      }
    }
  },
  "compaction-failed": async (site) => {
    const disk = new RefusingDisk(COMPACTED_FILE)
    disk.creates = "ENOSPC"
    const { admin } = await site.start({ disk: disk.wrap, config: { "log.cleaner.backoff.ms": 50 } })
    await admin.createTopic({ topic: TOPIC, configs: { "cleanup.policy": "compact", "segment.bytes": "1048576" } })
    for (let i = 0; i < 3; i++) await write(site, LARGE)
    return {
      reason: { topic: TOPIC, partition: 0, isRetried: true, cause: expect.stringContaining("ENOSPC") },
      remedy: async () => {
        disk.creates = undefined
        await expect.poll(async () => (await site.run("consume", TOPIC)).length).toBeLessThan(3 * LARGE.length)
      }
    }
  },
  "stray-files": async (site) => {
    await (await site.start(DIRECT)).admin.createTopic({ topic: TOPIC })
    await write(site, LARGE)
    await site.stop()
    const copy = join(site.dataDir(), "topics", `copied-0.${"A".repeat(22)}`)
    cpSync(join(filesOf(site)[0]!, ".."), copy, { recursive: true })
    await site.start()
    // The second start finds what the first one has set aside.
    await site.restart()
    return {
      reason: { paths: [`${copy}.stray`], hasMore: false },
      remedy: () => editDirectory(site, "delete", `${copy}.stray`, "--yes")
    }
  },
  "files-not-deleted": async (site) => {
    const disk = new RefusingDisk(TOPIC_FILE)
    const { admin } = await site.start({ ...DIRECT, disk: disk.wrap })
    await admin.createTopic({ topic: TOPIC, configs: { "file.delete.delay.ms": "0", "segment.bytes": "1048576" } })
    for (let i = 0; i < 2; i++) await write(site, LARGE)
    const oldest = filesOf(site).toSorted()[0]!
    disk.removes = "EACCES"
    await admin.deleteRecords({ topic: TOPIC, partition: 0, offset: 1 })
    return {
      reason: { paths: expect.arrayContaining([oldest]), cause: expect.stringContaining("EACCES") },
      remedy: async () => {
        await site.restart()
        await expect.poll(() => existsSync(oldest)).toBe(false)
      }
    }
  }
}
