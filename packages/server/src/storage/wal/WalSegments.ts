/**
 * Manages the files of the write-ahead log (WAL).
 *
 * `<sequence, 20 digits>.wal` files are live segments. The highest is the head, or a spare that is ready to follow the
 * head. `<sequence>.free` files are waiting to be recycled. A file is filled with zeros once, and after that is only
 * overwritten and renamed, because syncing a growing file goes through the file system's journal every time.
 *
 * **States** spare → head → sealed → released → spare under the next number, or free if there are enough spares. A
 * spare may follow the head as soon as part of it is filled and its name is durable. Records are reserved only in the
 * filled part of a file, so a full disk is detected here and never by a block write.
 *
 * **Filling** happens in slices. It stays ahead of the writer by an eighth of a segment plus as much as has been
 * written. A broker with little data therefore uses little disk space, and a busy broker has a whole segment and a
 * spare before it needs them.
 *
 * **Recycling** Released segments are recycled in order, lowest first, and each rename is synced before the next rename
 * or any use of the new name. The files on disk therefore always form one contiguous range of the WAL.
 *
 * **Backpressure** A quarter of the segments may wait for the flusher, because data that is flushed late may not have
 * to be flushed at all. The share is no larger because crash recovery reads all waiting segments. Once all but two
 * segments are waiting, producers get space gradually, as fast as the flusher frees it (`producerEnd`). Freeing a whole
 * segment at a time would stall producers for the whole flush.
 *
 * **Essential records** are all WAL records other than batches. A node needs them to free space, and to commit the
 * metadata that the flusher waits for. They may use a segment beyond `segmentsMax`, and on a full disk they get space
 * from the reserve (`Reserve`, a file that sets disk space aside).
 *
 * **The maintainer** is a fiber (`maintain`) that owns the spare and free files, and does every file operation except
 * block writes, syncs and reads. It starts once the blocks from node startup are on disk, or when a record first finds
 * no space; before that, its writes and syncs would only delay startup. If disk space or descriptors run out, it
 * retries every second. Any other error fails the WAL.
 */
import { assert } from "@chronik-effect/core/base/Assert.ts"
import { Deferred, Effect, Exit } from "effect"
import { attemptDisk, type Disk, DiskError, diskCallback } from "../../io/Disk.ts"
import { drawOnReserve, leavesSpace, openReserve } from "../directory/Reserve.ts"
import { asSegment, createSegment, freeName, isZero, liveName, syncFile, type WalSegmentFile } from "./WalFile.ts"
import { Signal } from "./WalSignal.ts"

export interface SegmentLimits {
  readonly directory: string
  readonly segmentBytes: number
  readonly segmentsMax: number
  /** Whether file names and zero fills must be synced. */
  readonly syncs: boolean
  /** The maintainer starts once this many blocks are on disk. */
  readonly startBlocks: number
}

interface Erasure {
  readonly headEnd: () => number
  readonly done: Deferred.Deferred<void>
  segments: ReadonlyArray<WalSegmentFile> | undefined
}

/** The size of one fill step, which is small enough not to affect commit latency. */
export const SLICE_BYTES = 1 << 20
const SPARES_MAX = 2
/**
 * The number of segments that producers may not use. They are left for the flusher's own records and for the segment
 * being flushed.
 */
const KEPT_SEGMENTS = 2
/** The share of `segmentsMax` that may wait to be flushed. */
const DEFERRED_SHARE = 1 / 4
/** The cap on flush progress: the last part of a segment counts as unflushed until the whole flush ends. */
const FLUSH_PROGRESS_MAX = 0.95
/** The share of the head that is filled ahead of the written data. */
const AHEAD_SHARE = 1 / 8
/** Once this share of the head is written, a spare is worth its disk space. */
const SPARE_SHARE = 1 / 4
/**
 * The number of free files to keep; the rest are removed. With ample disk space, they are removed only after a quiet
 * period, because the next burst would have to fill new files and so write each byte one extra time.
 */
const FREE_MAX = 3
const SURPLUS_KEPT_FOR = "1 minute"
/** Disk space is ample if it is this many times the maximum WAL size. */
const AMPLE_SPACE_FACTOR = 16
/** The share of a segment that must be allocated ahead before a WAL that ran out of space counts as recovered. */
const RECOVERED_SHARE = 1 / 4
const RETRY_AFTER_NO_SPACE = "1 second"

/** Returns whether time or an operator can resolve the error. A short write is caused by a full disk. */
const isShortage = (error: DiskError) => ["ENOSPC", "EDQUOT", "ESHORT", "EMFILE", "ENFILE"].includes(error.code)

export class WalSegments {
  /** The live segments in ascending order. The last one is the head. */
  readonly live: Array<WalSegmentFile>
  readonly free: Array<WalSegmentFile>
  /**
   * The segments that are ready to follow the head, in order. They are prepared early so that a busy WAL does not wait
   * for their directory syncs.
   */
  readonly #spares: Array<WalSegmentFile> = []
  /** Whether a writer is waiting for a filled file, so that filling should be fast instead of gentle. */
  demanded = false
  /** The number of sealed segments that may wait for a quiet time to be flushed. */
  readonly deferredMax: number
  /** The number of released segments at the start of `live`. */
  #released = 0
  /** The flushed fraction of the oldest unreleased segment. */
  #flushedPart = 0
  #isStarted = false
  #blocks = 0
  #directBytes = 0
  /** The end of the newest block on disk. */
  #written = 0
  /** Whether the last attempt to create or fill a file hit a full disk. */
  noSpace = false
  #isWithheld = false
  /** The error that last kept a file from being created or filled, or a segment from being flushed. */
  shortage = ""
  /** The WAL's end address when a record was rejected for lack of space. Undefined once there is ample space again. */
  #ranOutAt: number | undefined
  /** Whether an essential record is waiting for space. */
  #isEssential = false
  #isReportingFailure = false
  #stepSinceMicros: number | undefined
  /** Called when the maintainer starts a disk operation or the WAL runs out of space. */
  onBusy: () => void = () => {}
  /**
   * Called when space was allocated or freed, or an attempt failed. Writers that are waiting for space should check
   * again.
   */
  onProgress: () => void = () => {}

  readonly #disk: Disk["Service"]
  readonly #limits: SegmentLimits
  readonly #signal = new Signal()
  readonly #erasures: Array<Erasure> = []
  readonly #bySequence = new Map<number, WalSegmentFile>()

  constructor(disk: Disk["Service"], limits: SegmentLimits, live: Array<WalSegmentFile>, free: Array<WalSegmentFile>) {
    assert(live.length > 0, "the WAL needs a head segment")
    this.#disk = disk
    this.#limits = limits
    this.live = live
    this.free = free
    this.deferredMax = Math.min(Math.floor(limits.segmentsMax * DEFERRED_SHARE), this.#producersMax - 2)
    for (const segment of live) this.#bySequence.set(segment.sequence, segment)
  }

  /** The segment that follows the head next, if there is one. */
  get spare(): WalSegmentFile | undefined {
    return this.#spares[0]
  }

  get head(): WalSegmentFile {
    return this.live[this.live.length - 1]!
  }

  /**
   * Whether more segments are waiting for the flusher than intended. The flusher is then always busy, and the WAL would
   * have to fill new files to grow further.
   */
  get isUnderPressure(): boolean {
    return this.live.length > this.deferredMax + 2
  }

  /** Whether the disk has no space for another file, or the WAL is at its segment limit and the flusher is stuck. */
  get cannotGrow(): boolean {
    const isStuck = this.#flushedPart === Number.POSITIVE_INFINITY && this.live.length >= this.#limits.segmentsMax
    return this.noSpace || isStuck || this.#isWithheld
  }

  get isOutOfSpace(): boolean {
    return this.#ranOutAt !== undefined
  }

  ranOutAt(endAddress: number): void {
    this.#ranOutAt = endAddress
    this.onBusy()
  }

  /** See `Wal.withholdSpace`. */
  withhold(isWithheld: boolean): void {
    this.#isWithheld = isWithheld
    if (isWithheld) return
    this.noSpace = false
    this.#ranOutAt = undefined
    this.demand(false)
    this.onProgress()
  }

  /** How long the maintainer's current step has been running. */
  get waitingMicros(): number {
    return this.#stepSinceMicros === undefined ? 0 : this.#disk.nowMicros() - this.#stepSinceMicros
  }

  get #producersMax(): number {
    return Math.max(2, this.#limits.segmentsMax - KEPT_SEGMENTS)
  }

  /** The address limit for producers' batches. It advances as the flusher works. */
  get producerEnd(): number {
    const { segmentBytes } = this.#limits
    const waiting = this.live.length - 1 - this.#released
    return this.head.startAddress + (this.#producersMax - waiting + this.#flushedPart) * segmentBytes
  }

  /** See `Wal.reportFlushProgress`. */
  reportFlushProgress(part: number, cause?: string): void {
    if (cause !== undefined && !this.noSpace) this.shortage = cause
    this.#flushedPart = part === Number.POSITIVE_INFINITY ? part : Math.min(part, FLUSH_PROGRESS_MAX)
    this.onProgress()
  }

  bySequence(sequence: number): WalSegmentFile | undefined {
    return this.#bySequence.get(sequence)
  }

  /** Makes the spare the head. `endAddress` is the end of the old head's last block. */
  advance(endAddress: number): WalSegmentFile {
    const next = this.#spares.shift()
    assert(next !== undefined, "the WAL can advance only into a segment that is ready")
    this.head.endAddress = endAddress
    this.live.push(next)
    this.#bySequence.set(next.sequence, next)
    this.#signal.notifyLater()
    return next
  }

  release(sequence: number): void {
    const segment = this.#bySequence.get(sequence)
    if (segment === undefined || segment.released) return
    assert(segment.sealed, "a WAL segment may be released only after it was sealed")
    segment.released = true
    this.#released++
    this.#flushedPart = 0
    this.#signal.notifyLater()
  }

  /** See `Wal.erase`. `headEnd` returns the address from which the head is unused. */
  erase(headEnd: () => number): Effect.Effect<void> {
    return Effect.suspend(() => {
      const done = Deferred.makeUnsafe<void>()
      this.#erasures.push({ headEnd, done, segments: undefined })
      this.#start()
      this.#signal.notifyLater()
      return Deferred.await(done)
    })
  }

  /** Called for every block that is durable. */
  blockDone(endAddress: number): void {
    this.#written = endAddress
    if (!this.#isStarted) {
      if (++this.#blocks >= this.#limits.startBlocks) this.#start()
    } else if (this.#nextTask !== undefined) this.#signal.notifyLater()
  }

  /** Counts bytes that were written directly to other files. */
  countDirectWrite(bytes: number): void {
    const neededReserve = this.#needsReserve
    this.#directBytes += bytes
    if (!neededReserve && this.#needsReserve) this.#signal.notifyLater()
  }

  /** Whether the directory holds more than a segment of data, which makes a reserve worthwhile. */
  get #needsReserve(): boolean {
    return this.head.sequence > 0 || this.#directBytes > this.#limits.segmentBytes
  }

  #start(): void {
    if (this.#isStarted) return
    this.#isStarted = true
    this.#signal.notifyLater()
  }

  /**
   * Requests space urgently. The appender calls it again after each step that did not free enough, because the
   * maintainer may have gone to sleep in between.
   */
  demand(isEssential: boolean): void {
    this.demanded = true
    this.#isEssential ||= isEssential
    this.#start()
    // Do not wake the maintainer while it is reporting a failure. Writers that retry on that report would otherwise
    // keep it in a busy loop.
    if (!this.#isReportingFailure) this.#signal.notifyLater()
  }

  closeAll(): void {
    for (const segment of [...this.live, ...this.#spares, ...this.free]) {
      segment.file.close()
    }
  }

  /** The maintainer's fiber. It fails only on errors that waiting cannot resolve. */
  readonly maintain: Effect.Effect<never, DiskError> = Effect.suspend(() => this.#loop())

  readonly #loop = Effect.fnUntraced(function* (this: WalSegments) {
    while (!this.#isStarted) yield* this.#signal.wait
    while (true) {
      const couldUseReserve = this.#mayUseReserve
      this.#stepSinceMicros = this.#disk.nowMicros()
      this.onBusy()
      const outcome = yield* Effect.result(this.#step())
      this.#stepSinceMicros = undefined
      if (outcome._tag === "Success") {
        if (outcome.success === "idle") yield* this.#idle()
        continue
      }
      if (!isShortage(outcome.failure)) return yield* Effect.fail(outcome.failure)
      yield* this.#dropSpare()
      this.noSpace = true
      this.shortage = outcome.failure.message
      this.#isReportingFailure = true
      this.#notifyProgress()
      this.#isReportingFailure = false
      if (this.#mayUseReserve && !couldUseReserve) continue
      yield* Effect.timeoutOption(this.#signal.wait, RETRY_AFTER_NO_SPACE)
    }
  })

  readonly #idle = Effect.fnUntraced(function* (this: WalSegments) {
    if (this.free.length <= FREE_MAX) return yield* this.#signal.wait
    if (this.#hasAmpleSpace && (yield* Effect.timeoutOption(this.#signal.wait, SURPLUS_KEPT_FOR))._tag === "Some")
      return
    while (this.free.length > FREE_MAX && this.#nextTask === undefined) yield* this.#removeFile(this.free.shift()!)
  })

  get #hasAmpleSpace(): boolean {
    const { directory, segmentBytes, segmentsMax, syncs } = this.#limits
    return syncs && (this.#disk.space(directory)?.usableBytes ?? 0) >= AMPLE_SPACE_FACTOR * segmentsMax * segmentBytes
  }

  /** Does one small piece of work, if there is any. */
  readonly #step = Effect.fnUntraced(function* (this: WalSegments): Effect.fn.Return<"worked" | "idle", DiskError> {
    if (this.#hasRecovered) this.#ranOutAt = undefined
    const task = this.#nextTask
    // The shortage is over if a complete recycled segment is ready, because the WAL then needs no new space.
    const isShortageOver = this.noSpace && this.spare?.filled === this.#limits.segmentBytes
    if (task === "recycle") yield* this.#recycle()
    else if (task === "spare") yield* this.#makeSpare()
    else if (task !== undefined) yield* this.#fillGently(task)
    else if (this.#erasures.length > 0) yield* this.#eraseSome(this.#erasures[0]!)
    else if (!isShortageOver && (!this.#needsReserve || !(yield* this.#growReserve))) return "idle"
    this.noSpace = false
    this.#notifyProgress()
    return "worked"
  })

  /**
   * The maintainer's next task. A file as the result means that this file should be filled. If a writer is waiting for
   * space, everything possible is filled. Everything is also filled on a full disk, because only another attempt shows
   * whether the disk has space again.
   */
  get #nextTask(): "recycle" | "spare" | WalSegmentFile | undefined {
    if (this.live.length > 1 && this.live[0]!.released) return "recycle"
    const { segmentBytes, segmentsMax } = this.#limits
    const { head } = this
    const written = Math.max(0, this.#written - head.startAddress)
    const isUrgent = this.demanded || this.noSpace || this.isOutOfSpace
    const ahead = isUrgent ? segmentBytes : 2 * written + segmentBytes * AHEAD_SHARE
    if (head.filled < Math.min(segmentBytes, ahead)) return head
    const needsSpareSoon = isUrgent || written >= segmentBytes * SPARE_SHARE
    // A pending erasure also needs a spare, because the eraser (`flush/Eraser`) ends the head early, however little it
    // holds. The first slice of a spare is enough for that.
    if (!needsSpareSoon && this.#erasures.length === 0) return undefined
    if (this.#spares.length === 0) return this.live.length < segmentsMax || this.#isEssential ? "spare" : undefined
    const enough = needsSpareSoon ? segmentBytes : Math.min(SLICE_BYTES, segmentBytes)
    return this.#spares.find((spare) => spare.filled < enough)
  }

  get #mayUseReserve(): boolean {
    return this.#isEssential && this.isOutOfSpace
  }

  /**
   * Whether the WAL has space again. An unfinished spare does not count, because the next failure removes it. A
   * complete spare has space for any waiting record.
   */
  get #hasRecovered(): boolean {
    const { segmentBytes, segmentsMax } = this.#limits
    if (this.#ranOutAt === undefined || this.#isWithheld || this.live.length >= segmentsMax) return false
    const ahead = this.head.startAddress + this.head.filled - Math.max(this.#written, this.#ranOutAt)
    return (!this.#isEssential && ahead >= segmentBytes * RECOVERED_SHARE) || this.spare?.filled === segmentBytes
  }

  get #nextSequence(): number {
    return (this.#spares.at(-1) ?? this.head).sequence + 1
  }

  #notifyProgress(): void {
    this.demanded = false
    this.#isEssential = false
    this.onProgress()
  }

  /**
   * Fills one slice. Unless a writer is waiting, it is synced immediately, so that no commit's sync has to write 64 MiB
   * of zeros.
   */
  readonly #fillGently = Effect.fnUntraced(function* (this: WalSegments, segment: WalSegmentFile) {
    yield* this.#fill(segment)
    if (this.#limits.syncs && !this.demanded) yield* syncFile(segment.file)
    else yield* Effect.yieldNow
  })

  /**
   * Erases one slice, working backward from the end of the stale range, because the head is written from the other end.
   */
  readonly #eraseSome = Effect.fnUntraced(function* (this: WalSegments, erasure: Erasure) {
    // Choose the files to erase only now, after the released segments have been recycled. Segments that are recycled
    // later need no erasing, because a busy WAL overwrites them.
    erasure.segments ??= [this.head, ...this.#spares, ...this.free]
    const usedBytes = (one: WalSegmentFile) => (one === this.head ? erasure.headEnd() - one.startAddress : 0)
    const isUnused = (one: WalSegmentFile) => one === this.head || this.#spares.includes(one) || this.free.includes(one)
    const segment = erasure.segments.find((one) => isUnused(one) && one.staleBytes > usedBytes(one))
    if (segment === undefined) {
      this.#erasures.shift()
      Deferred.doneUnsafe(erasure.done, Exit.void)
      return
    }
    const from = Math.max(usedBytes(segment), segment.staleBytes - SLICE_BYTES)
    const length = segment.staleBytes - from
    // Do this synchronously, because the next block may be written there.
    const isWritten = yield* attemptDisk(() => {
      if (isZero(segment.file, from, length)) return false
      segment.file.allocate(from, length)
      return true
    })
    segment.staleBytes = from
    if (isWritten && this.#limits.syncs) yield* syncFile(segment.file)
    else yield* Effect.yieldNow
  })

  /**
   * Fills one slice in the thread pool, because a growing file has to wait while the file system writes its journal.
   */
  readonly #fill = Effect.fnUntraced(function* (this: WalSegments, segment: WalSegmentFile) {
    const { directory, segmentBytes } = this.#limits
    const drawn = this.#mayUseReserve ? yield* attemptDisk(() => drawOnReserve(this.#disk, directory, segmentBytes)) : 0
    const length = Math.min(drawn > 0 ? drawn : SLICE_BYTES, segmentBytes - segment.filled)
    if (drawn === 0 && !leavesSpace(this.#disk, directory, length)) {
      return yield* new DiskError({ operation: "allocate", path: segment.path, code: "ENOSPC" })
    }
    yield* diskCallback((done) => segment.file.allocateLater(segment.filled, length, done))
    segment.filled += length
  })

  /**
   * Grows the reserve by one slice. Returns false if it is complete, or if the disk has no space, in which case it is
   * retried later.
   */
  readonly #growReserve: Effect.Effect<boolean, DiskError> = Effect.suspend(() =>
    Effect.gen({ self: this }, function* (this: WalSegments) {
      const { directory, segmentBytes, syncs } = this.#limits
      const slice = yield* attemptDisk(() => openReserve(this.#disk, directory, SLICE_BYTES, segmentBytes / 2))
      if (slice === undefined) return false
      const { file, position, length } = slice
      yield* diskCallback((done) => file.allocateLater(position, length, done)).pipe(
        Effect.andThen(syncs ? syncFile(file) : Effect.yieldNow),
        Effect.ensuring(Effect.sync(() => file.close()))
      )
      return true
    })
  ).pipe(Effect.catch((error) => (isShortage(error) ? Effect.succeed(false) : Effect.fail(error))))

  /**
   * Recycles the oldest segment and syncs the directory. Segments are recycled one at a time, because until the
   * directory is synced, a crash may keep a later rename and lose an earlier one.
   */
  readonly #recycle = Effect.fnUntraced(function* (this: WalSegments) {
    const segment = this.live[0]!
    segment.staleBytes = Math.max(segment.staleBytes, segment.endAddress - segment.startAddress)
    const spare = yield* this.#unlessDeleted(segment, this.#retire(segment))
    this.live.shift()
    this.#released--
    this.#bySequence.delete(segment.sequence)
    yield* this.#syncNames
    if (spare !== undefined) this.#spares.push(spare)
  })

  /** Turns a released segment into a spare and returns it, if one is needed. Otherwise frees or removes the file. */
  readonly #retire = Effect.fnUntraced(function* (this: WalSegments, segment: WalSegmentFile) {
    if (this.#spares.length < SPARES_MAX) return yield* attemptDisk(() => this.#rename(segment))
    if (this.free.length < FREE_MAX || this.#hasAmpleSpace) {
      const path = this.#disk.join(this.#limits.directory, freeName(segment.sequence))
      yield* attemptDisk(() => this.#disk.rename(segment.path, path))
      segment.path = path
      this.free.push(segment)
    } else yield* this.#removeFile(segment)
    return undefined
  })

  /**
   * Runs a rename, but tolerates a file that was deleted externally. The file stayed readable through its descriptor,
   * and its content is no longer needed.
   */
  #unlessDeleted<A>({ file, path }: WalSegmentFile, renamed: Effect.Effect<A, DiskError>) {
    return Effect.catchIf(
      renamed,
      ({ code }) => code === "ENOENT" && this.#disk.exists(this.head.path),
      () => {
        file.close()
        return Effect.as(
          Effect.logWarning(
            `${path} was deleted while the node was running. Its records are already stored elsewhere.`
          ),
          undefined
        )
      }
    )
  }

  /**
   * Closes a file and then removes it. In this order, the removal drops the last reference, so the file's blocks are
   * freed in the thread pool.
   */
  #removeFile({ file, path }: WalSegmentFile): Effect.Effect<void, DiskError> {
    return Effect.suspend(() => {
      file.close()
      return diskCallback((done) => this.#disk.removeLater(path, done))
    })
  }

  #rename(from: WalSegmentFile): WalSegmentFile {
    const sequence = this.#nextSequence
    const path = this.#disk.join(this.#limits.directory, liveName(sequence))
    this.#disk.rename(from.path, path)
    return asSegment(from, sequence, path, this.#limits.segmentBytes)
  }

  readonly #makeSpare = Effect.fnUntraced(function* (this: WalSegments) {
    const recycled = this.free.at(-1)
    const spare = yield* recycled === undefined
      ? this.#create()
      : this.#unlessDeleted(
          recycled,
          attemptDisk(() => this.#rename(recycled))
        )
    if (recycled !== undefined) this.free.pop()
    if (spare === undefined) return
    yield* this.#syncNames
    this.#spares.push(spare)
  })

  readonly #create = Effect.fnUntraced(function* (this: WalSegments) {
    const sequence = this.#nextSequence
    const path = this.#disk.join(this.#limits.directory, liveName(sequence))
    const segment = yield* attemptDisk(() => createSegment(this.#disk, sequence, path, this.#limits.segmentBytes))
    yield* this.#fill(segment).pipe(Effect.onError(() => Effect.ignore(this.#removeFile(segment))))
    return segment
  })

  /** Removes an unfinished spare, because flushing and metadata need its space more. */
  readonly #dropSpare = Effect.fnUntraced(function* (this: WalSegments) {
    const spare = this.#spares.at(-1)
    if (spare === undefined || spare.filled === this.#limits.segmentBytes) return
    this.#spares.pop()
    yield* this.#removeFile(spare)
  })

  readonly #syncNames: Effect.Effect<void, DiskError> = Effect.suspend(() =>
    this.#limits.syncs
      ? diskCallback((done) => this.#disk.syncDirectoryLater(this.#limits.directory, done))
      : Effect.void
  )
}
