/**
 * The segment files of one partition, in offset order, and their directory (`DirectoryName`), which appears with the first
 * file.
 *
 * Files are disjoint and adjacent. A cut (`truncateTo`) counts in memory at once; on disk it is done by `applyCuts`, which
 * the settler calls when the note of the cut in the WAL is durable: before that a crash must still find the old bytes.
 * Removed files (`removeBelow`, a cut) are unlinked in the background.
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
  /** In offset order. Replaced, never changed, by those who remove; the settler appends. */
  files: Array<SegmentFile> = NO_FILES
  /** Whether the directory exists, and its entry is durable. */
  directoryExists = false
  /** Content of the leader epoch file as last written. */
  writtenEpochs = ""
  /** Files whose length changed and was not yet synced. */
  readonly unsynced = new Set<SegmentFile>()
  /** Files were renamed or removed, and the directory was not yet synced. */
  namesUnsynced = false
  /** The directory was synced since the start: what a killed process had put there may have had no durable name. */
  namesRecovered = false
  /** The newer snapshot of producers was synced since the start: a killed process may have left it in the page cache. */
  snapshotRecovered = false
  /** Swaps of the cleaner that have taken place in memory and not in all names; oldest first. */
  readonly unfinished: Array<Swap> = []
  /** Why the cleaner must leave this partition alone until the next start. */
  notCleanable: string | undefined
  /** The log has ended here. The names of its files may be those of a later log of the same partition: none is touched any more. */
  isAbandoned = false
  /** The log start moved but the WAL had no room to note it; `noteLogStart` is tried again by retention. */
  isStartUnnoted = false
  /** End of the last file that `removeBelow` has removed. */
  removedBelow = 0
  /** The start could not read the files, so it could not cut them where the WAL says. The WAL must keep that for the next start. */
  owesCut = false
  /** Cut in memory, not yet on disk. */
  #cuts: Array<{ readonly file: SegmentFile; readonly removed: boolean }> = []

  readonly #deleteDelayMs: () => number

  /** `deleteDelayMs`: `file.delete.delay.ms`, read at each removal. */
  constructor(context: StoreContext, directory: string, deleteDelayMs: () => number) {
    this.context = context
    this.directory = directory
    this.#deleteDelayMs = deleteDelayMs
  }

  /** First offset behind the files; -1 when there are none. */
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
  get hasCuts(): boolean {
    return this.owesCut || this.#cuts.length > 0 || this.unsynced.size > 0 || this.namesUnsynced
  }

  /** Files on the disk still hold what was cut. */
  get hasUnappliedCuts(): boolean {
    return this.#cuts.length > 0
  }

  /** The file that holds `offset`, which must lie between first and end offset. */
  find(offset: number): SegmentFile {
    let low = 0
    let high = this.files.length
    while (low < high) {
      const middle = (low + high) >>> 1
      if (this.files[middle]!.endOffset <= offset) low = middle + 1
      else high = middle
    }
    assert(low < this.files.length, "an offset below the end of the files must lie in one of them")
    return this.files[low]!
  }

  add(file: SegmentFile): void {
    if (this.files.length === 0) this.files = [file]
    else this.files.push(file)
  }

  /** The directory goes as a whole. */
  abandon(): void {
    const files = [...this.files, ...this.#cuts.map(({ file }) => file)]
    for (const file of files) for (const path of file.paths) this.context.handles.close(path)
    this.isAbandoned = true
    this.files = []
    this.#cuts = []
    this.unsynced.clear()
    this.unfinished.length = 0
    this.directoryExists = false
  }

  /** Base of the batch in which `offset` lies. Throws `StorageError`. */
  batchStart(offset: number): number {
    if (offset >= this.endOffset) return this.endOffset < 0 ? offset : this.endOffset
    if (offset < this.firstOffset) return this.firstOffset
    return this.find(offset).locate(offset).baseOffset
  }

  /** `file` takes the place of `old`, which are neighbours. */
  replace(old: ReadonlyArray<SegmentFile>, file: SegmentFile): void {
    const at = this.files.indexOf(old[0]!)
    assert(at >= 0 && this.files[at + old.length - 1] === old.at(-1), "only neighbours in the log are replaced")
    this.files = [...this.files.slice(0, at), file, ...this.files.slice(at + old.length)]
    for (const one of old) this.unsynced.delete(one)
  }

  /** Removes the file of a swap that did not take place. While it is there, nothing here may be cleaned. */
  removeOrKeepFromCleaning(path: string): void {
    try {
      this.context.disk.remove(path)
      this.namesUnsynced = true
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      this.notCleanable = error.message
      this.context.report(
        `The log in ${this.directory} is not compacted any more until the next start. ${error.message}`
      )
    }
  }

  /** Cuts at `offset`, the base of a batch. Throws `StorageError`. */
  truncateTo(offset: number): void {
    if (offset >= this.endOffset) return
    const kept = this.files.filter((file) => file.baseOffset < offset)
    for (const file of this.files.slice(kept.length)) {
      file.version++
      this.#cuts.push({ file, removed: true })
    }
    const last = kept.at(-1)
    if (last !== undefined && last.endOffset > offset) {
      last.size = last.locate(offset).position
      last.endOffset = offset
      last.version++
      last.cutIndexes()
      this.#cuts.push({ file: last, removed: false })
    }
    this.files = kept
  }

  /** Forgets the files that lie wholly below `offset`. */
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

  /** Does on disk what was cut in memory. Only when the cut's note in the WAL is durable. Throws `DiskError`, `StorageError`. */
  applyCuts(): void {
    if (this.owesCut) throw new StorageError({ path: this.directory, reason: "the start could not read these files" })
    const { disk, handles } = this.context
    for (const { file, removed } of this.#cuts) {
      if (!removed) {
        if (!this.files.includes(file)) continue
        handles.get(file.logPath).truncate(file.size)
        this.unsynced.add(file)
        continue
      }
      this.unsynced.delete(file)
      for (const path of file.paths) {
        // A new file of this name may come at once; the old one must be out of its way.
        handles.close(path)
        if (!disk.exists(path)) continue
        disk.rename(path, path + DELETED_SUFFIX)
        this.namesUnsynced = true
        this.removeLater(path + DELETED_SUFFIX)
      }
    }
    this.#cuts = []
  }

  /** `applyCuts`, synced on the caller's thread: only at the stop. Throws `DiskError`. */
  applyCutsNow(): void {
    if (!this.hasCuts) return
    this.applyCuts()
    for (const file of this.unsynced) this.context.handles.get(file.logPath).datasyncNow()
    this.unsynced.clear()
    if (this.namesUnsynced) this.context.disk.syncDirectory(this.directory)
    this.namesUnsynced = false
  }

  /** A file that is no part of the log any more. */
  removeLater(path: string): void {
    this.context.removals.later(path, this.#deleteDelayMs(), this)
  }

  /** Readers in flight keep what they have begun to read. */
  #remove(file: SegmentFile): void {
    file.isRemoved = true
    file.whenUnread(() => {
      for (const path of file.paths) this.removeLater(path)
    })
  }
}
