/**
 * The files of the write-ahead log (WAL) and the operations on them. `WalMaintainer` decides when each one runs.
 *
 * `<sequence, 20 digits>.wal` files are live segments. The highest is the head, or a spare that is ready to follow the
 * head. `<sequence>.free` files are waiting to be recycled. A file is filled with zeros once, and after that is only
 * overwritten and renamed, because syncing a growing file goes through the file system's journal every time.
 *
 * **States** spare → head → sealed → released → spare under the next number, or free if there are enough spares. A
 * spare may follow the head as soon as part of it is filled and its name is durable. Records are reserved only in the
 * filled part of a file, so a full disk is detected here and never by a block write.
 *
 * **Recycling** Released segments are recycled in order, lowest first, and each rename is synced before the next rename
 * or any use of the new name. The files on disk therefore always form one contiguous range of the WAL.
 */
import { assert } from "@chronik-effect/core/base/Assert.ts"
import { Effect } from "effect"
import { attemptDisk, DiskError, type DiskFile, diskCallback } from "../../io/disk/Disk.ts"
import { drawOnReserve, leavesSpace } from "../directory/Reserve.ts"
import {
  createSegment,
  renameAsFree,
  renameAsLive,
  SLICE_BYTES,
  segmentAt,
  syncOrYield,
  type WalFolder,
  type WalSegmentFile
} from "./WalFile.ts"

/** Only this module changes the state of a segment. */
type Segment = { -readonly [K in keyof WalSegmentFile]: WalSegmentFile[K] }

const SPARES_MAX = 2

export class WalSegments {
  readonly #folder: WalFolder
  readonly #onSealed: (sequence: number) => void
  readonly #live: Array<Segment>
  readonly #spares: Array<Segment> = []
  readonly #free: Array<Segment>
  /** The lowest live segment that is not sealed. */
  #unsealed: Segment
  #releasedCount = 0
  #drawnBytes = 0
  #onUsed: (address: number) => void = () => {}
  /** Set while the directory's last change is not synced. A failed sync is repeated before any other name changes. */
  #unsynced: { readonly spare: Segment | undefined } | undefined

  constructor(
    folder: WalFolder,
    live: ReadonlyArray<WalSegmentFile>,
    free: ReadonlyArray<WalSegmentFile>,
    onSealed: (sequence: number) => void
  ) {
    assert(live.length > 0, "the WAL needs a head segment")
    this.#folder = folder
    this.#onSealed = onSealed
    this.#live = [...live]
    this.#free = [...free]
    this.#unsealed = this.head
  }

  /** The live segments in ascending order. The last one is the head. */
  get live(): ReadonlyArray<WalSegmentFile> {
    return this.#live
  }

  get head(): WalSegmentFile {
    return this.#live[this.#live.length - 1]!
  }

  /**
   * The segments that are ready to follow the head, in order. They are prepared early so that a busy WAL does not wait
   * for their directory syncs.
   */
  get spares(): ReadonlyArray<WalSegmentFile> {
    return this.#spares
  }

  get spare(): WalSegmentFile | undefined {
    return this.#spares[0]
  }

  get free(): ReadonlyArray<WalSegmentFile> {
    return this.#free
  }

  get unreleasedCount(): number {
    return this.#live.length - this.#releasedCount
  }

  /** The files that may hold obsolete blocks outside the WAL. */
  get erasable(): ReadonlyArray<WalSegmentFile> {
    return [this.head, ...this.#spares, ...this.#free]
  }

  read(address: number, length: number, into: Uint8Array, at: number): void {
    const segment = segmentAt(this.#live, address, this.#folder.segmentBytes)
    if (segment === undefined)
      throw new DiskError({ operation: "read", path: `WAL address ${address}`, code: "ENOENT" })
    const got = segment.file.read(into, at, length, address - segment.startAddress)
    if (got < length) throw new DiskError({ operation: "read", path: segment.path, code: "EOF" })
  }

  advance(endAddress: number): void {
    const next = this.#spares.shift()
    assert(next !== undefined, "the WAL can advance only into a segment that is ready")
    assert(next.sequence === this.head.sequence + 1, "a new head must have the next sequence number")
    assert(endAddress <= next.startAddress, "a segment must end before the next one starts")
    assert(!next.sealed && !next.released && next.frames === 0, "a new head must be unused")
    this.#live.at(-1)!.endAddress = endAddress
    this.#live.push(next)
  }

  /** See `Wal.onSegmentUsed`. */
  onUsed(listener: (address: number) => void): void {
    this.#onUsed = listener
    if (this.head.frames > 0) listener(this.head.startAddress)
  }

  /** Counts the records of a durable block, and seals the segments that end with it or before it. */
  blockDone(segment: Segment, count: number, endAddress: number): void {
    if (segment.frames === 0) this.#onUsed(segment.startAddress)
    segment.frames += count
    while (this.#unsealed !== this.head && this.#unsealed.endAddress <= endAddress) {
      const sealed = this.#unsealed
      sealed.sealed = true
      this.#unsealed = this.#live[this.#live.indexOf(sealed) + 1]!
      this.#onSealed(sealed.sequence)
    }
  }

  /** Returns false if the segment was already released. */
  release(sequence: number): boolean {
    const segment = this.#live.find((one) => one.sequence === sequence)
    if (segment === undefined || segment.released) return false
    assert(segment.sealed, "a WAL segment may be released only after it was sealed")
    segment.released = true
    this.#releasedCount++
    return true
  }

  closeAll(): void {
    for (const { file } of [...this.#live, ...this.#spares, ...this.#free]) file.close()
    this.#unsynced?.spare?.file.close()
  }

  /** The bytes that files have taken from the reserve since startup. */
  get drawnBytes(): number {
    return this.#drawnBytes
  }

  /**
   * Fills one slice in the thread pool, because a growing file has to wait while the file system writes its journal.
   */
  readonly fill = Effect.fnUntraced(function* (this: WalSegments, segment: Segment, mayUseReserve: boolean) {
    const { disk, directory, segmentBytes } = this.#folder
    const drawn = mayUseReserve ? yield* attemptDisk(() => drawOnReserve(disk, directory, segmentBytes)) : 0
    this.#drawnBytes += drawn
    const length = Math.min(drawn > 0 ? drawn : SLICE_BYTES, segmentBytes - segment.filled)
    if (drawn === 0 && !leavesSpace(disk, directory, length)) {
      return yield* new DiskError({ operation: "allocate", path: segment.path, code: "ENOSPC" })
    }
    yield* diskCallback((done) => segment.file.allocateLater(segment.filled, length, done))
    segment.filled += length
    assert(segment.filled <= segmentBytes, "a file must not be filled beyond the size of a segment")
  })

  /**
   * Erases one slice of the first of these files that needs it, and returns false if none does. It works backward from
   * the end of the stale range, because the head is written from the other end.
   */
  readonly eraseSlice = Effect.fnUntraced(function* (
    this: WalSegments,
    files: ReadonlyArray<Segment>,
    headEnd: () => number
  ) {
    const { head, erasable } = this
    const usedBytes = (one: Segment) => (one === head ? headEnd() - one.startAddress : 0)
    const segment = files.find((one) => erasable.includes(one) && one.staleBytes > usedBytes(one))
    if (segment === undefined) return false
    const from = Math.max(usedBytes(segment), segment.staleBytes - SLICE_BYTES)
    assert(segment === head || !this.#live.includes(segment), "the blocks of a live segment must not be erased")
    const length = segment.staleBytes - from
    // Do this synchronously, because the next block may be written there.
    const isWritten = yield* attemptDisk(() => {
      if (isZero(segment.file, from, length)) return false
      segment.file.allocate(from, length)
      return true
    })
    segment.staleBytes = from
    yield* syncOrYield(segment.file, isWritten && this.#folder.syncs)
    return true
  })

  /**
   * Recycles the oldest segment and syncs the directory. Segments are recycled one at a time, because until the
   * directory is synced, a crash may keep a later rename and lose an earlier one.
   */
  readonly recycle = Effect.fnUntraced(function* (this: WalSegments, mayKeepFree: () => boolean) {
    if (this.#unsynced !== undefined) return yield* this.#syncNames(this.#unsynced.spare)
    const segment = this.#live[0]!
    assert(segment.released && segment !== this.head, "only a released segment may be recycled")
    segment.staleBytes = Math.max(segment.staleBytes, segment.endAddress - segment.startAddress)
    const spare = yield* this.#unlessDeleted(segment, this.#retire(segment, mayKeepFree))
    this.#live.shift()
    this.#releasedCount--
    yield* this.#syncNames(spare)
  })

  /** Turns a released segment into a spare and returns it, if one is needed. Otherwise frees or removes the file. */
  readonly #retire = Effect.fnUntraced(function* (this: WalSegments, segment: Segment, mayKeepFree: () => boolean) {
    if (this.#spares.length < SPARES_MAX) return yield* this.#reuse(segment)
    if (mayKeepFree()) this.#free.push(yield* attemptDisk(() => renameAsFree(this.#folder, segment)))
    else yield* this.#remove(segment)
    return undefined
  })

  readonly makeSpare = Effect.fnUntraced(function* (this: WalSegments, mayUseReserve: boolean) {
    if (this.#unsynced !== undefined) return yield* this.#syncNames(this.#unsynced.spare)
    const recycled = this.#free.at(-1)
    const spare = yield* recycled === undefined
      ? this.#create(mayUseReserve)
      : this.#unlessDeleted(recycled, this.#reuse(recycled))
    if (recycled !== undefined) this.#free.pop()
    if (spare !== undefined) yield* this.#syncNames(spare)
  })

  /** Removes an unfinished spare, because flushing and metadata need its space more. */
  dropSpare(): Effect.Effect<void, DiskError> {
    const spare = this.#spares.at(-1)
    const isKept = spare === undefined || spare.filled === this.#folder.segmentBytes || this.#unsynced !== undefined
    if (isKept) return Effect.void
    return this.#remove(this.#spares.pop()!)
  }

  /** Removes the oldest free file. There must be one. */
  removeFree(): Effect.Effect<void, DiskError> {
    assert(this.#free.length > 0, "there must be a free file to remove")
    return this.#remove(this.#free.shift()!)
  }

  get #nextSequence(): number {
    return (this.#spares.at(-1) ?? this.head).sequence + 1
  }

  #reuse(segment: Segment): Effect.Effect<Segment, DiskError> {
    assert(this.#unsynced === undefined, "each rename must be synced before the next one")
    return attemptDisk(() => renameAsLive(this.#folder, segment, this.#nextSequence))
  }

  readonly #create = Effect.fnUntraced(function* (this: WalSegments, mayUseReserve: boolean) {
    const segment = yield* attemptDisk(() => createSegment(this.#folder, this.#nextSequence))
    yield* this.fill(segment, mayUseReserve).pipe(Effect.onError(() => Effect.ignore(this.#remove(segment))))
    return segment
  })

  /**
   * Runs a rename, but tolerates a file that was deleted externally. The file stayed readable through its descriptor,
   * and its content is no longer needed.
   */
  #unlessDeleted<A>({ file, path }: Segment, renamed: Effect.Effect<A, DiskError>) {
    const isDeleted = ({ code }: DiskError) => code === "ENOENT" && this.#folder.disk.exists(this.head.path)
    return Effect.catchIf(renamed, isDeleted, () => {
      file.close()
      const warning = `${path} was deleted while the node was running. Its records are already stored elsewhere.`
      return Effect.as(Effect.logWarning(warning), undefined)
    })
  }

  /**
   * Closes a file and then removes it. In this order, the removal drops the last reference, so the file's blocks are
   * freed in the thread pool.
   */
  #remove({ file, path }: Segment): Effect.Effect<void, DiskError> {
    return Effect.suspend(() => {
      file.close()
      return diskCallback((done) => this.#folder.disk.removeLater(path, done))
    })
  }

  /** Makes the last rename or creation durable. Only then may the WAL use the `spare` that it has produced. */
  #syncNames(spare: Segment | undefined): Effect.Effect<void, DiskError> {
    const { disk, directory, syncs } = this.#folder
    this.#unsynced = { spare }
    return Effect.map(syncs ? diskCallback((done) => disk.syncDirectoryLater(directory, done)) : Effect.void, () => {
      this.#unsynced = undefined
      if (spare !== undefined) this.#spares.push(spare)
    })
  }
}

/** Returns whether a range is all zeros. That is true for most of a new WAL, which then need not be overwritten. */
const isZero = (file: DiskFile, position: number, length: number): boolean => {
  const bytes = Buffer.alloc(length)
  file.read(bytes, 0, length, position)
  return Buffer.compare(bytes, Buffer.alloc(length)) === 0
}
