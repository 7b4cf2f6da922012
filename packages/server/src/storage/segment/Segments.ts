/** The open segment files of one log, as its manifest lists them, and their directory. */
import { assert, costlyAssertions } from "@chronik-effect/core/base/Assert.ts"
import type { FileEntry } from "@chronik-effect/core/log/Edit.ts"
import { isSameFile, unchangedCount } from "@chronik-effect/core/log/LogManifest.ts"
import { Effect } from "effect"
import { type DiskError, diskCallback } from "../../io/disk/Disk.ts"
import { type StrayContext, setAside } from "../directory/Strays.ts"
import { LOG_SUFFIX, segmentName } from "./Names.ts"
import { type SegmentContext, SegmentFile } from "./SegmentFile.ts"

export interface SegmentsContext extends SegmentContext, StrayContext {
  readonly claims: { readonly add: (path: string) => void }
  /** `<data directory>/topics`. */
  readonly directory: string
  /** Returns a number that no file of this data directory has had in its name. */
  readonly nextFileId: () => number
}

const bytesOf = (files: ReadonlyArray<Pick<FileEntry, "size">>): number =>
  files.reduce((bytes, { size }) => bytes + size, 0)

export class Segments {
  readonly context: SegmentsContext
  /** The name and path of the log's directory, which is created with its first file. */
  readonly name: string
  readonly directory: string
  #files: ReadonlyArray<SegmentFile>
  #entries: ReadonlyArray<FileEntry>
  #bytes: number
  #unnamedFrom: number
  #isDirectoryDurable = false
  /** Shared with the listed files, so that deleting the log need not visit them. */
  readonly #log = { isDeleted: false }

  /** No file has had a base offset of `unnamedFrom` or more. */
  constructor(context: SegmentsContext, name: string, entries: ReadonlyArray<FileEntry>, unnamedFrom: number) {
    this.context = context
    this.name = name
    this.directory = context.disk.join(context.directory, name)
    this.#files = entries.map((entry) => new SegmentFile(context, this.directory, entry))
    for (const file of this.#files) file.markListed(this.#log)
    this.#entries = entries
    this.#bytes = bytesOf(entries)
    this.#unnamedFrom = unnamedFrom
  }

  /** The files in offset order. The array is replaced, and not changed, when the files change. */
  get files(): ReadonlyArray<SegmentFile> {
    return this.#files
  }
  /** The exclusive end offset of the files, or -1 if there are none. */
  get endOffset(): number {
    return this.#files.length === 0 ? -1 : this.#files[this.#files.length - 1]!.endOffset
  }
  get bytes(): number {
    return this.#bytes
  }

  /** Returns the file that holds `offset`, or else the next file. `offset` must be below `endOffset`. */
  find(offset: number): SegmentFile {
    let low = 0
    let high = this.#files.length
    while (low < high) {
      const middle = (low + high) >>> 1
      if (this.#files[middle]!.endOffset <= offset) low = middle + 1
      else high = middle
    }
    assert(low < this.#files.length, "an offset below the end of the files must be in one of them")
    return this.#files[low]!
  }

  /** Adopts the manifest's new list of files. `added` is the file that is new in it. Returns the removed files. */
  follow(entries: ReadonlyArray<FileEntry>, added: SegmentFile | undefined): ReadonlyArray<SegmentFile> {
    const old = this.#files
    const removed: Array<SegmentFile> = []
    const unchanged = unchangedCount(this.#entries, entries)
    let next = unchanged
    const rest = entries.slice(unchanged).map((entry) => {
      while (next < old.length && this.#entries[next] !== entry && old[next]!.baseOffset < entry.baseOffset)
        removed.push(old[next++]!)
      if (this.#entries[next] === entry) return old[next++]!
      const file = isSameFile(old[next]?.entry, entry) ? old[next++] : added
      assert(file !== undefined && isSameFile(file.entry, entry), "a listed file must have been created first")
      if (costlyAssertions) assert(!file.isRemoved, "a removed file must not be listed again")
      this.#bytes += entry.size - (file === old[next - 1] ? this.#entries[next - 1]!.size : 0)
      file.markListed(this.#log)
      if (file.entry !== entry) file.follow(entry)
      return file
    })
    this.#files = old.slice(0, unchanged).concat(rest)
    this.#entries = entries
    for (; next < old.length; next++) removed.push(old[next]!)
    for (const file of removed) file.markRemoved()
    this.#bytes -= bytesOf(removed)
    if (costlyAssertions) assert(this.#bytes === bytesOf(entries), "a log's size must be the sum of its files")
    return removed
  }

  /** Removes all files in constant time, and returns them. Their loaded indexes stay until `markRemoved` or an eviction. */
  delete(): ReadonlyArray<SegmentFile> {
    const files = this.#files
    this.#log.isDeleted = true
    this.#files = this.#entries = []
    this.#bytes = 0
    return files
  }

  /** Creates an empty file under a new name. It is garbage until an edit lists it. Throws `DiskError`. */
  create(baseOffset: number, isClosed = false): SegmentFile {
    const id = baseOffset < this.#unnamedFrom ? this.context.nextFileId() : 0
    const times = { firstTimestamp: -1, maxTimestamp: -1, maxTimestampOffset: baseOffset }
    const entry = { baseOffset, id, endOffset: baseOffset, size: 0, ...times, isClosed }
    if (costlyAssertions && baseOffset < this.endOffset)
      assert(!isSameFile(this.find(baseOffset).entry, entry), "the name of a listed file must not be used again")
    const file = new SegmentFile(this.context, this.directory, entry)
    this.makeDirectory()
    // Someone may have copied a file here since the startup.
    if (this.context.disk.exists(file.logPath)) setAside(this.context, this.directory, segmentName(entry) + LOG_SUFFIX)
    this.context.claims.add(file.logPath)
    this.context.handles.get(file.logPath, true)
    this.#unnamedFrom = Math.max(this.#unnamedFrom, baseOffset + 1)
    return file
  }

  /** Throws `DiskError`. */
  makeDirectory(): void {
    if (this.#isDirectoryDurable) return
    this.context.claims.add(this.directory)
    this.context.disk.makeDirectory(this.directory)
  }

  /** The directories that must be synced to make a new file's name durable. */
  get unsyncedDirectories(): ReadonlyArray<string> {
    return this.#isDirectoryDurable ? [this.directory] : [this.directory, this.context.directory]
  }

  /** Records that `unsyncedDirectories` are synced, or will be before any later edit is durable. */
  markSynced(): void {
    this.#isDirectoryDurable = true
  }

  /** Makes the names of new files durable. */
  syncNames(): Effect.Effect<void, DiskError> {
    const sync = (path: string) => diskCallback((done) => this.context.disk.syncDirectoryLater(path, done))
    return Effect.map(Effect.forEach(this.unsyncedDirectories, sync), () => this.markSynced())
  }
}
