/**
 * The segment files of one partition, in offset order, and their directory (`DirectoryName`), which is created with the
 * first file.
 *
 * The files are disjoint and adjacent. A truncation (`truncateTo`) takes effect in memory immediately, and on disk with
 * `applyTruncations`. The flusher calls `applyTruncations` only when the truncation's WAL record is durable, because
 * until then a crash must still find the old bytes. Files removed by `removeBelow` or a truncation are unlinked in the
 * background.
 */
import { assert } from "@chronik-effect/core/base/Assert.ts"
import { DiskError } from "../../io/Disk.ts"
import { DELETED_SUFFIX } from "./DirectoryName.ts"
import type { SegmentFile } from "./SegmentFile.ts"
import type { Swap } from "./SegmentSwap.ts"
import { StorageError, type StoreContext } from "./SegmentsContext.ts"

export const LEADER_EPOCH_FILE = "leader-epoch-checkpoint"

const NO_FILES: Array<SegmentFile> = []

export class Segments {
  readonly context: StoreContext
  readonly directory: string
  /** The files in offset order. Removals replace the array instead of changing it; the flusher appends to it. */
  files: Array<SegmentFile> = NO_FILES
  /** Whether the directory exists and its name is durable. */
  directoryExists = false
  /** The content of the leader epoch file as last written. */
  writtenEpochs = ""
  /** The files whose length has changed and is not synced yet. */
  readonly unsynced = new Set<SegmentFile>()
  /** Whether files were renamed or removed since the directory was last synced. */
  namesUnsynced = false
  /**
   * Whether the directory has been synced since startup. A killed process may have left files whose names are not
   * durable.
   */
  namesRecovered = false
  /**
   * Whether the newer producer snapshot has been synced since startup. A killed process may have left it only in the
   * page cache.
   */
  snapshotRecovered = false
  /**
   * The compaction file swaps (`SegmentSwap`) that have taken effect in memory but whose renames are incomplete, oldest
   * first.
   */
  readonly unfinished: Array<Swap> = []
  /** The reason why the cleaner must skip this partition until the next startup. */
  notCleanable: string | undefined
  /**
   * Whether the log was removed from this node. Its file names may now belong to a later log of the same partition, so
   * no file may be touched.
   */
  isAbandoned = false
  /** Whether the log start has moved but the WAL had no space to record it. Retention retries `noteLogStart`. */
  isStartUnnoted = false
  /** The end offset of the last file that `removeBelow` removed. */
  removedBelow = 0
  /**
   * Whether recovery could not read the files, and so could not apply a truncation record from the WAL to them. The WAL
   * must keep that record for the next startup.
   */
  needsTruncation = false
  /** The truncations that have taken effect in memory but not on disk. */
  #truncations: Array<{ readonly file: SegmentFile; readonly removed: boolean }> = []

  readonly #deleteDelayMs: () => number

  /** `deleteDelayMs` returns `file.delete.delay.ms`, and is read on each removal. */
  constructor(context: StoreContext, directory: string, deleteDelayMs: () => number) {
    this.context = context
    this.directory = directory
    this.#deleteDelayMs = deleteDelayMs
  }

  /** The exclusive end offset of the files, or -1 if there are none. */
  get endOffset(): number {
    return this.files.length === 0 ? -1 : this.files.at(-1)!.endOffset
  }
  get firstOffset(): number {
    return this.files.length === 0 ? -1 : this.files[0]!.baseOffset
  }
  get bytes(): number {
    let bytes = 0
    for (const file of this.files) bytes += file.size
    return bytes
  }
  get hasTruncations(): boolean {
    return this.needsTruncation || this.#truncations.length > 0 || this.unsynced.size > 0 || this.namesUnsynced
  }

  /** Whether files on disk still hold truncated data. */
  get hasUnappliedTruncations(): boolean {
    return this.#truncations.length > 0
  }

  /** Returns the file that holds `offset`, which must be between the first offset and the end offset. */
  find(offset: number): SegmentFile {
    let low = 0
    let high = this.files.length
    while (low < high) {
      const middle = (low + high) >>> 1
      if (this.files[middle]!.endOffset <= offset) low = middle + 1
      else high = middle
    }
    assert(low < this.files.length, "an offset below the end of the files must be in one of them")
    return this.files[low]!
  }

  add(file: SegmentFile): void {
    if (this.files.length === 0) this.files = [file]
    else this.files.push(file)
  }

  /** Forgets all files, because the whole directory is being removed. */
  abandon(): void {
    const files = [...this.files, ...this.#truncations.map(({ file }) => file)]
    for (const file of files) for (const path of file.paths) this.context.handles.close(path)
    this.isAbandoned = true
    this.files = []
    this.#truncations = []
    this.unsynced.clear()
    this.unfinished.length = 0
    this.directoryExists = false
  }

  /** Returns the base offset of the batch that contains `offset`. Throws `StorageError`. */
  batchStart(offset: number): number {
    if (offset >= this.endOffset) return this.endOffset < 0 ? offset : this.endOffset
    if (offset < this.firstOffset) return this.firstOffset
    return this.find(offset).locate(offset).baseOffset
  }

  /** Replaces the adjacent files `old` with `file`. */
  replace(old: ReadonlyArray<SegmentFile>, file: SegmentFile): void {
    const at = this.files.indexOf(old[0]!)
    assert(at >= 0 && this.files[at + old.length - 1] === old.at(-1), "only adjacent files can be replaced")
    this.files = [...this.files.slice(0, at), file, ...this.files.slice(at + old.length)]
    for (const one of old) this.unsynced.delete(one)
  }

  /** Removes the file of an abandoned swap. If that fails, the log must not be compacted while the file exists. */
  removeOrDisableCleaning(path: string): void {
    try {
      this.context.disk.remove(path)
      this.namesUnsynced = true
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      this.notCleanable = error.message
      this.context.report(`Compaction of ${this.directory} is disabled until the next start. ${error.message}`)
    }
  }

  /** Truncates at `offset`, which must be the base offset of a batch. Throws `StorageError`. */
  truncateTo(offset: number): void {
    if (offset >= this.endOffset) return
    const kept = this.files.filter((file) => file.baseOffset < offset)
    for (const file of this.files.slice(kept.length)) {
      file.version++
      this.#truncations.push({ file, removed: true })
    }
    const last = kept.at(-1)
    if (last !== undefined && last.endOffset > offset) {
      last.size = last.locate(offset).position
      last.endOffset = offset
      last.version++
      last.truncateIndexes()
      this.#truncations.push({ file: last, removed: false })
    }
    this.files = kept
  }

  /** Removes the files that are entirely below `offset`. */
  removeBelow(offset: number): void {
    if (this.files.length === 0 || this.files[0]!.endOffset > offset) return
    for (const file of this.files) {
      if (file.endOffset > offset) continue
      this.unsynced.delete(file)
      this.removedBelow = file.endOffset
      this.#remove(file)
    }
    this.files = this.files.filter((file) => file.endOffset > offset)
  }

  /**
   * Applies the pending truncations on disk. Call it only when their WAL records are durable. Throws `DiskError` or
   * `StorageError`.
   */
  applyTruncations(): void {
    if (this.needsTruncation)
      throw new StorageError({ path: this.directory, reason: "these files could not be read at startup" })
    const { disk, handles } = this.context
    for (const { file, removed } of this.#truncations) {
      if (!removed) {
        if (!this.files.includes(file)) continue
        handles.get(file.logPath).truncate(file.size)
        this.unsynced.add(file)
        continue
      }
      this.unsynced.delete(file)
      for (const path of file.paths) {
        // Rename the old file, because a new file with this name may be created immediately.
        handles.close(path)
        if (!disk.exists(path)) continue
        disk.rename(path, path + DELETED_SUFFIX)
        this.namesUnsynced = true
        this.removeLater(path + DELETED_SUFFIX)
      }
    }
    this.#truncations = []
  }

  /** Runs `applyTruncations` and syncs on the calling thread, at shutdown. Throws `DiskError`. */
  applyTruncationsNow(): void {
    if (!this.hasTruncations) return
    this.applyTruncations()
    for (const file of this.unsynced) this.context.handles.get(file.logPath).datasyncNow()
    this.unsynced.clear()
    if (this.namesUnsynced) this.context.disk.syncDirectory(this.directory)
    this.namesUnsynced = false
  }

  /** Schedules the deletion of a file that is no longer part of the log. */
  removeLater(path: string): void {
    this.context.removals.later(path, this.#deleteDelayMs(), this)
  }

  /** Schedules a file's deletion once its current readers are done. */
  #remove(file: SegmentFile): void {
    file.isRemoved = true
    file.whenNoReaders(() => {
      for (const path of file.paths) this.removeLater(path)
    })
  }
}
