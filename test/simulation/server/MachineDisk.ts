/** The disk of one simulated host, across all restarts of its node: its latencies, and the operations that fail. */
import { crc32 } from "node:zlib"
import type { Prng } from "@chronik-effect/core/base/Prng.ts"
import type { DiskOperation } from "@chronik-effect/server/io/disk/Disk.ts"
import type { SimulatedDisk } from "../../durability/SimulatedDisk.ts"
import { exponential, uniform } from "../kernel/Draw.ts"
import type { FaultyDisk } from "../kernel/Faults.ts"
import type { Kernel } from "../kernel/Kernel.ts"
import type { DiskTimes } from "../kernel/SimDisk.ts"
import type { DiskRecord, Timer } from "../World.ts"
import type { SimProcess } from "./SimProcess.ts"

/** A healthy disk's latencies, well within every timeout. */
const CALM_MS = 1
/** The latency of an operation that the page cache serves. */
const CACHED_MS = 0.05

/**
 * `full`: writes fail for lack of space. `broken`: the next sync fails, and the data that it should have saved is lost.
 */
export type DiskTrouble = "full" | "broken"

/** A sync in progress. Its end time moves if the disk's speed changes. */
interface Sync {
  readonly operation: DiskOperation
  readonly over: () => void
  endsMs: number
  timer: Timer | undefined
}

const isSync = (operation: DiskOperation): boolean => operation === "datasync" || operation === "syncDirectory"

const SPACE_OPERATIONS: ReadonlySet<DiskOperation> = new Set(["write", "allocate", "makeDirectory"])

export class MachineDisk implements FaultyDisk {
  trouble: DiskTrouble | undefined
  /** The number of failed operations since the last start. */
  rejected = 0
  /** The number of completed syncs, across restarts. */
  synced = 0
  readonly #kernel: Kernel
  readonly #random: Prng
  #times: DiskTimes
  #slowness = 1
  #throttleMs = 0
  #capacityBytes = Number.POSITIVE_INFINITY
  /** While the disk is stalled: the syncs that have not returned. */
  #stalled: Array<() => void> | undefined
  readonly #syncs = new Set<Sync>()
  #watcher: (record: DiskRecord) => void = () => {}

  constructor(kernel: Kernel, random: Prng, times: DiskTimes) {
    this.#kernel = kernel
    this.#random = random
    this.#times = times
  }

  /** Attaches the disk to a process that is starting. */
  serve(disk: SimulatedDisk, process: SimProcess): void {
    this.rejected = 0
    disk.nowMicros = () => process.nowMicros()
    disk.onWrite = (_path, position, bytes) => this.#kernel.mix(crc32(bytes) ^ position)
    disk.reject = (operation) => this.#reject(operation)
    disk.mayGrow = (bytes) => {
      const fits = this.#capacityBytes === Number.POSITIVE_INFINITY || disk.usedBytes + bytes <= this.#capacityBytes
      if (!fits) this.rejected++
      return fits
    }
    disk.later = (operation, done) => {
      process.diskCalls++
      this.#begin(operation, () => {
        process.diskCalls--
        if (operation === "datasync") this.synced++
        process.receive(done)
      })
    }
  }

  #begin(operation: DiskOperation, over: () => void): void {
    if (!isSync(operation)) {
      this.#kernel.after(uniform(this.#random, 0, CACHED_MS), operation, over)
      return
    }
    const sync: Sync = { operation, over, endsMs: this.#kernel.nowMs() + this.#syncMs(), timer: undefined }
    this.#syncs.add(sync)
    this.#approach(sync)
  }

  #approach(sync: Sync): void {
    sync.timer = this.#kernel.at(sync.endsMs, sync.operation, () => {
      this.#syncs.delete(sync)
      if (this.#stalled === undefined) sync.over()
      else this.#stalled.push(sync.over)
    })
  }

  /**
   * Limits the disk to its current usage until `cure`. Unlike with the `full` fault, files can be overwritten, and
   * deleting them frees space.
   */
  fill(disk: SimulatedDisk): void {
    this.#capacityBytes = disk.usedBytes
  }

  /** Blocks every sync until `cure`. */
  stall(): void {
    this.#stalled ??= []
  }

  /** Ends `fill` and `stall`, which `calm` does not. */
  cure(): void {
    this.#capacityBytes = Number.POSITIVE_INFINITY
    for (const over of this.#stalled ?? []) this.#kernel.after(0, "datasync", over)
    this.#stalled = undefined
  }

  /** Replaces the remaining time of each sync in progress with the result of `left`. */
  #hurry(left: (leftMs: number) => number): void {
    const now = this.#kernel.nowMs()
    for (const sync of this.#syncs) {
      this.#kernel.cancel(sync.timer!)
      sync.endsMs = now + left(sync.endsMs - now)
      this.#approach(sync)
    }
  }

  /** Adds this time to every later sync. `calm` does not end it. */
  throttle(fsyncMs: number): void {
    this.#throttleMs = fsyncMs
  }

  /** Makes syncs take `times` as long, including those in progress. 1 is healthy. */
  slowDown(times: number): void {
    const change = times / this.#slowness
    this.#slowness = times
    this.#hurry((leftMs) => leftMs * change)
  }

  /**
   * Makes the disk healthy and disables long syncs, because a stall that outlasts the healing would be a fault that
   * never ends.
   */
  calm(): void {
    const fsyncMs = Math.min(this.#times.fsyncMs, CALM_MS)
    const fsyncJitterMs = Math.min(this.#times.fsyncJitterMs, CALM_MS)
    this.#times = { fsyncMs, fsyncJitterMs, fsyncTailChance: 0, fsyncTailMs: 0 }
    this.#slowness = 1
    this.trouble = undefined
    this.#hurry((leftMs) => Math.min(leftMs, fsyncMs + fsyncJitterMs))
  }

  /**
   * Registers a watcher, which sees only promises: the purpose of other writes to a real log cannot be derived from
   * their bytes.
   */
  watch(watcher: (record: DiskRecord) => void): void {
    this.#watcher = watcher
  }

  /** Reports that a replica on this disk is writing a promise for an epoch. */
  promised(epoch: number): void {
    this.#watcher({ _tag: "Replica", topicId: "", partition: 0, write: { _tag: "Promise", epoch } })
  }

  #reject(operation: DiskOperation): string | undefined {
    const code =
      this.trouble === "full" && SPACE_OPERATIONS.has(operation)
        ? "ENOSPC"
        : this.trouble === "broken" && operation === "datasync"
          ? "EIO"
          : undefined
    if (code !== undefined) this.rejected++
    return code
  }

  #syncMs(): number {
    const { fsyncMs, fsyncJitterMs, fsyncTailChance, fsyncTailMs } = this.#times
    const tail = this.#random.chance(fsyncTailChance) ? exponential(this.#random, fsyncTailMs) : 0
    return (fsyncMs + exponential(this.#random, fsyncJitterMs) + tail) * this.#slowness + this.#throttleMs
  }
}
