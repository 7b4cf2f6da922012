/** The cases of `core/conditions/ProblemConditions.ts`. */

import { globSync, mkdirSync, readFileSync, writeFileSync } from "node:fs"
import { dirname, join } from "node:path"
import type { ProblemReason } from "@chronik-effect/core/conditions/ProblemConditions.ts"
import { Controller } from "@chronik-effect/core/controller/Controller.ts"
import { ControllerStandby } from "@chronik-effect/core/node/ControllerStandby.ts"
import { type Disk, DiskError } from "@chronik-effect/server/io/disk/Disk.ts"
import { Wal } from "@chronik-effect/server/storage/wal/Wal.ts"
import { guardDisk } from "@chronik-effect/testkit/harness/GuardedDisk.ts"
import { Context } from "effect"
import { expect, vi } from "vitest"
import { commandLine } from "../support/CommandLine.ts"
import type { Site } from "../support/Site.ts"
import type { Case, Cases } from "./Cases.ts"
import { loseMajority } from "./ClusterCases.ts"

const TOPIC = "orders"
const THROTTLE = "leader.replication.throttled.rate"

const write = (site: Site, value: string) => site.node().admin.produce({ topic: TOPIC, records: [{ value }] })

/** Makes the disk fail with a shortage, and writes until the write-ahead log has used up its space. */
const shortage =
  (wrap: (real: Disk["Service"], isShort: () => boolean) => Disk["Service"]): Case =>
  async (site) => {
    let isShort = false
    const node = await site.start({
      disk: (real) => wrap(real, () => isShort),
      platform: { wal: { chunkBytes: 2 ** 20, segmentChunks: 2 }, directBytesMin: Number.POSITIVE_INFINITY }
    })
    await node.admin.createTopic({ topic: TOPIC })
    isShort = true
    const wal = Context.getUnsafe(node.services, Wal)
    const writing = (async () => {
      while (isShort) await Promise.allSettled([write(site, "x".repeat(200_000))])
    })()
    const remedy = () => {
      isShort = false
      return writing
    }
    site.beforeStop.defer(() => void remedy())
    await expect.poll(() => wal.full()).toBe(true)
    return { remedy }
  }

/** A disk whose fsyncs can be kept from completing. */
export class StallingDisk {
  readonly #files: RegExp
  #held: Array<() => void> | undefined = undefined

  constructor(files = /./) {
    this.#files = files
  }

  get isStalled(): boolean {
    return this.#held !== undefined
  }

  readonly wrap = (real: Disk["Service"]): Disk["Service"] => ({
    ...real,
    open: (path, mode) => {
      const file = real.open(path, mode)
      if (!this.#files.test(path)) return file
      const datasync = file.datasync.bind(file)
      return Object.assign(file, {
        datasync: (done: Parameters<typeof datasync>[0]) =>
          this.#held === undefined ? datasync(done) : void this.#held.push(() => datasync(done))
      })
    }
  })

  stall(): void {
    this.#held = []
  }

  readonly resume = (): void => {
    const held = this.#held ?? []
    this.#held = undefined
    for (const sync of held) sync()
  }
}

/** Inverts one byte of a file. */
const damage = (path: string, position: number): void => {
  const intact = readFileSync(path)
  writeFileSync(path, intact.with(position, ~intact.at(position)!))
}

export const PROBLEM_CASES: Cases<ProblemReason> = {
  "disk-full": shortage((real, isShort) => guardDisk(real, (grows) => (grows && isShort() ? "ENOSPC" : undefined))),
  "out-of-descriptors": shortage((real, isShort) => ({
    ...real,
    open: (path, mode) => {
      if (isShort()) throw new DiskError({ operation: "open", path, code: "EMFILE" })
      return real.open(path, mode)
    }
  })),
  "disk-stalled": async (site) => {
    const disk = new StallingDisk()
    const node = await site.start({ disk: disk.wrap, config: { "disk.stall.timeout.ms": 1_000 } })
    await node.admin.createTopic({ topic: TOPIC })
    await write(site, "first")
    disk.stall()
    site.beforeStop.defer(disk.resume)
    // Whether this write times out depends on how long the checks take.
    const writing = Promise.allSettled([write(site, "second")])
    return {
      reason: { stallMs: 1_000 },
      remedy: () => {
        disk.resume()
        return writing
      }
    }
  },
  "replica-failed": async (site) => {
    const options = { platform: { directBytesMin: 1 } }
    await (await site.start(options)).admin.createTopic({ topic: TOPIC })
    for (const order of ["book", "lamp", "chair"]) await write(site, order.padEnd(300_000))
    await site.stop()
    const [file] = globSync(join(site.dataDir(), "topics", `${TOPIC}-*`, "*.log"))
    damage(file!, 450_000)
    await site.start(options)
    expect(await commandLine("consume", TOPIC, "--timeout", "1", "-b", site.bootstrap)).toMatchObject({
      code: 1,
      stderr: expect.stringContaining("CORRUPT_MESSAGE")
    })
    return {
      reason: { topic: TOPIC, partition: 0, state: "only-copy" },
      remedy: () => site.run("cluster", "reset-partition", TOPIC, "--partition", "0", "--execute", "--yes")
    }
  },
  "directory-damaged": async (site) => {
    await site.startCluster()
    await site.run("topic", "create", TOPIC)
    for (let i = 0; i < 10; i++) await write(site, "x".repeat(500_000))
    // The throttle keeps the rebuild from ending before the checks.
    await site.run("config", "alter", "broker", "--set", `${THROTTLE}=1`)
    await site.stop(3)
    damage(join(site.dataDir(3), "partitions.checkpoint"), 12)
    await site.start({ nodeId: 3 })
    return { remedy: () => site.run("config", "alter", "broker", "--unset", THROTTLE) }
  },
  // The simulator's scenes lose committed records. Here, the node finds the file that it saved in an earlier run.
  "records-conflict": async (site) => {
    await site.startCluster(1)
    await site.stop()
    const file = join(site.dataDir(), "conflicts", TOPIC, "0.1-1.1700000000000.log")
    mkdirSync(dirname(file), { recursive: true })
    writeFileSync(file, "")
    await site.start()
    return {
      reason: { topic: TOPIC, partition: 0, state: "saved", firstFile: file },
      remedy: async () =>
        expect(
          await commandLine("directory", "delete", file, "--data-dir", site.dataDir(), "--execute", "--yes")
        ).toMatchObject({ code: 0 })
    }
  },
  "no-controller": async (site) => ({ ...(await loseMajority(site)), reason: { state: "no-contact" } }),
  "controller-failed": async (site) => {
    await site.startCluster(1)
    const defect = vi.spyOn(Controller.prototype, "heartbeat").mockImplementation(() => {
      throw new Error("planted")
    })
    site.beforeStop.defer(() => defect.mockRestore())
    const { running } = ControllerStandby.prototype
    const remedy = () => {
      defect.mockRestore()
      // Skips the time for which the controller must run without a defect.
      let skippedMs = 0
      const clock = vi.spyOn(ControllerStandby.prototype, "running")
      site.beforeStop.defer(() => clock.mockRestore())
      clock.mockImplementation(function (this: ControllerStandby, nowMs) {
        skippedMs += 60_000
        running.call(this, nowMs + skippedMs)
      })
    }
    return { remedy }
  },
  "voters-changing": async (site) => {
    const disk = new StallingDisk()
    await site.startCluster(1)
    const { admin } = site.node()
    await admin.addNode({ node: 2, observer: true })
    await site.join({ nodeId: 2, disk: disk.wrap, config: { "disk.stall.timeout.ms": 600_000 } })
    await expect.poll(() => admin.quorum()).toMatchObject({ observers: [2] })
    // The observer falls too far behind the metadata log to be promoted.
    disk.stall()
    site.beforeStop.defer(disk.resume)
    const configs = { "leader.replication.throttled.replicas": Array(7_000).fill("0:1").join() }
    await Promise.all([1, 2, 3, 4].map((i) => admin.createTopic({ topic: `t${i}`, replicationFactor: 1, configs })))
    await admin.addNode({ node: 2 })
    return { remedy: disk.resume }
  }
}
