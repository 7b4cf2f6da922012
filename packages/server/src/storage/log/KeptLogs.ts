/** The directories of failed replicas that were dropped. Each is kept until a healthy copy of its log exists. */
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { DiskError } from "../../io/disk/Disk.ts"
import { sizeOnDisk } from "../segment/FileCheck.ts"
import { baseOffsetIn, LOG_SUFFIX } from "../segment/Names.ts"
import { SegmentFile } from "../segment/SegmentFile.ts"
import { StorageError } from "../segment/StorageError.ts"
import type { PartitionStore } from "./PartitionStore.ts"
import type { StoreContext } from "./StoreContext.ts"

export interface KeptLog {
  readonly name: string
  readonly path: string
  /** The end offset of the metadata entry that removed the replica. */
  readonly at: number
}

export class KeptLogs {
  readonly #context: StoreContext
  readonly #kept = new Map<number, KeptLog>()

  constructor(context: StoreContext) {
    this.#context = context
    for (const logId of context.journal.logs.keys()) this.follow(logId)
  }

  /** By log id. */
  get all(): ReadonlyMap<number, KeptLog> {
    return this.#kept
  }

  /** Takes note of the directory that the manifest keeps for a log. */
  follow(logId: number): void {
    const { disk, directory, journal } = this.#context
    const { kept } = journal.log(logId).state
    if (kept !== undefined) this.#kept.set(logId, { ...kept, path: disk.join(directory, kept.name) })
  }

  /** Deletes the directory, once a healthy copy has replaced it. */
  delete(logId: number): void {
    const { path } = this.#kept.get(logId)!
    this.#release(logId)
    this.#context.garbage.remove(path)
  }

  /**
   * Renames the directory so that nothing deletes it. Used when the partition has lost the replicas that this replica
   * was to be rebuilt from.
   */
  salvage(logId: number, partition: string): void {
    const { disk, directory, warn, left } = this.#context
    const { path, at } = this.#kept.get(logId)!
    const salvaged = disk.join(directory, `${logId}.${at}.salvaged`)
    try {
      if (disk.exists(path)) {
        disk.rename(path, salvaged)
        left?.strays.add(salvaged)
        disk.syncDirectory(directory)
        warn(
          `The damaged files of ${partition} may hold records that the partition has lost. They stay in ${salvaged} until you delete them with "chronik-effect directory delete".`
        )
      }
      this.#release(logId)
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      this.#kept.delete(logId)
      warn(`Copy ${path} now: it may hold records that ${partition} has lost. ${error.message}`)
    }
  }

  /**
   * Deletes kept files on a full disk, to make space for the copy that replaces them. A file is deleted only if the
   * copy has all its offsets, because the leader and this node have then verified those batches. A file may be
   * damaged, so a later name must show where it ends, and the last kept file always stays. That name may be of an
   * unlisted file that overlaps it, so its readable batches must agree.
   */
  trim(copy: PartitionStore): void {
    const { disk, garbage, warn } = this.#context
    const { path, at } = this.#kept.get(copy.logId)!
    if (copy.failure !== undefined || copy.manifest.state.hostedAt < at) return
    const orWarn = (free: () => void): void => {
      try {
        free()
      } catch (error) {
        if (!(error instanceof DiskError || error instanceof StorageError)) throw error
        warn(`Cannot free space in ${path}. ${error.message}`)
      }
    }
    orWarn(() => {
      const names = disk.list(path).filter((name) => name.endsWith(LOG_SUFFIX) && baseOffsetIn(name) >= 0)
      const bases = names.map(baseOffsetIn).filter((base) => base <= copy.logEndOffset)
      const reached = bases.reduce((most, base) => Math.max(most, base), -1)
      for (const name of names.filter((one) => baseOffsetIn(one) < reached)) {
        orWarn(() => {
          if (!this.#hasBatchBeyond(path, name, copy.logEndOffset)) garbage.remove(disk.join(path, name))
        })
      }
    })
  }

  /** Returns whether a readable batch of a kept file ends after `offset`. Throws `StorageError` or `DiskError`. */
  #hasBatchBeyond(directory: string, name: string, offset: number): boolean {
    const { disk, handles } = this.#context
    const baseOffset = baseOffsetIn(name)
    const id = Number(/\.(\d+)\./.exec(name)?.[1] ?? 0)
    const size = sizeOnDisk(disk, disk.join(directory, name))
    const times = { firstTimestamp: -1, maxTimestamp: -1, maxTimestampOffset: baseOffset }
    const entry = { baseOffset, id, endOffset: Number.MAX_SAFE_INTEGER, size, ...times, isClosed: true }
    const file = new SegmentFile(this.#context, directory, entry)
    let isBeyond = false
    try {
      file.scan(file.scanStart(entry.endOffset), (bytes, pos) => {
        isBeyond = RecordBatch.endOffset(bytes, pos) > offset
        return !isBeyond
      })
    } finally {
      file.markRemoved()
      handles.close(file.logPath)
    }
    return isBeyond
  }

  #release(logId: number): void {
    const { journal } = this.#context
    this.#kept.delete(logId)
    if (journal.logs.has(logId)) journal.record(logId, { _tag: "ReleaseKept" })
  }
}
