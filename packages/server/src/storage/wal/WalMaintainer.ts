/**
 * The maintainer decides how much space the write-ahead log (WAL) has, and prepares it.
 *
 * Its fiber (`run`) does every file operation except block writes, syncs and reads. It starts once the blocks from node
 * startup are on disk, or when a record first finds no space; before that, its writes and syncs would only delay
 * startup. If disk space or descriptors run out, it retries every second. Any other error fails the WAL.
 *
 * **Filling** happens in slices. It stays ahead of the writer by an eighth of a segment plus as much as has been
 * written. A broker with little data therefore uses little disk space, and a busy broker has a whole segment and a
 * spare before it needs them.
 *
 * **Backpressure** A quarter of the segments may wait for the flusher, because data that is flushed late may not have
 * to be flushed at all. The share is no larger because crash recovery reads all waiting segments. Once all but two
 * segments are waiting, producers get space gradually, as fast as the flusher frees it (`producerEnd`). Freeing a whole
 * segment at a time would stall producers for the whole flush.
 *
 * **Essential records** are all WAL records other than batches, and the batches that delete or reset a group. A node
 * needs them to free space, and to commit the metadata that the flusher waits for. They may use a segment beyond
 * `segmentsMax`, and on a full disk they get space from the reserve (`Reserve`, a file that sets disk space aside).
 */

import { WorkBudget } from "@chronik-effect/core/quota/WorkBudget.ts"
import { Deferred, Effect, Exit } from "effect"
import { attemptDisk, type DiskError, diskCallback } from "../../io/disk/Disk.ts"
import { fillReserve, openReserve, startReserveBytes } from "../directory/Reserve.ts"
import { shortageOf } from "../directory/Shortage.ts"
import { BackgroundPace, startStep } from "./BackgroundPace.ts"
import { SLICE_BYTES, syncOrYield, type WalFolder, type WalSegmentFile } from "./WalFile.ts"
import type { WalSegments } from "./WalSegments.ts"
import { Signal } from "./WalSignal.ts"

export interface MaintainerOptions extends WalFolder {
  readonly segmentsMax: number
  /** The maintainer starts once this many blocks are on disk. */
  readonly startBlocks: number
  /** Called when the maintainer starts a disk operation or the WAL runs out of space. */
  readonly onBusy: () => void
  /** Called when space was allocated or freed, or an attempt failed. Waiting writers should then check again. */
  readonly onProgress: () => void
}

/** `filledAhead` is a slice of a spare. The reserve gets no rests, because the disk may fill up at any time. */
type Step = "worked" | "filledAhead" | "idle"

interface Erasure {
  readonly headEnd: () => number
  readonly done: Deferred.Deferred<void>
  segments: ReadonlyArray<WalSegmentFile> | undefined
}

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
/** The share of a segment that the reserve gives to essential batches while the disk stays full: a quarter of its size. */
const BATCHES_SHARE = 1 / 8
const RETRY_AFTER_NO_SPACE = "1 second"

/** Returns whether the WAL waits for the error to end. It stops if a write or an fsync fails for lack of memory. */
const isAwaited = (error: DiskError): boolean => shortageOf(error) === "space" || shortageOf(error) === "descriptors"

export class WalMaintainer {
  /** The number of sealed segments that may wait for a quiet time to be flushed. */
  readonly deferredMax: number
  readonly budget = new WorkBudget()

  readonly #segments: WalSegments
  readonly #options: MaintainerOptions
  readonly #signal = new Signal()
  readonly #erasures: Array<Erasure> = []
  /** Whether a writer is waiting for a filled file, so that filling should be fast instead of gentle. */
  #isDemanded = false
  /** The flushed fraction of the oldest unreleased segment. */
  #flushedPart = 0
  #isStarted = false
  #blocks = 0
  #directBytes = 0
  /** The end of the newest block on disk. */
  #written = 0
  #noSpace = false
  #isWithheld = false
  #shortage: Error | undefined
  /** The end of the allocated space when a record was rejected for lack of more. Undefined once there is ample space again. */
  #ranOutAt: number | undefined
  /** Whether an essential record is waiting for space. */
  #isEssential = false
  /** Whether one of those records is a batch. */
  #isForBatch = false
  /** The bytes that essential batches have drawn from the reserve since the WAL ran out of space. */
  #drawnForBatches = 0
  /** Whether an attempt has failed although it could use the reserve, and none has succeeded since. */
  #isReserveSpent = false
  #isReportingFailure = false
  #stepSinceMicros: number | undefined

  constructor(segments: WalSegments, options: MaintainerOptions) {
    this.#segments = segments
    this.#options = options
    this.deferredMax = Math.min(Math.floor(options.segmentsMax * DEFERRED_SHARE), this.#producersMax - 2)
  }

  /** Whether the last attempt to create or fill a file hit a full disk. */
  get noSpace(): boolean {
    return this.#noSpace
  }

  /** Whether the WAL is out of space, and essential batches have not drawn their whole share of the reserve. */
  get hasShareForBatches(): boolean {
    return this.isOutOfSpace && this.#drawnForBatches < this.#options.segmentBytes * BATCHES_SHARE
  }

  /** See `Wal.admitsEssential`. */
  get admitsEssential(): boolean {
    return this.hasShareForBatches && !this.#isReserveSpent
  }

  /** The error that last kept a file from being created or filled, or a segment from being flushed. */
  get shortage(): Error | undefined {
    return this.#shortage
  }

  /**
   * Whether more segments are waiting for the flusher than intended. The flusher is then always busy, and the WAL would
   * have to fill new files to grow further.
   */
  get isUnderPressure(): boolean {
    return this.#segments.live.length > this.deferredMax + 2
  }

  /** Whether the disk has no space for another file, or the WAL is at its segment limit and the flusher is stuck. */
  get cannotGrow(): boolean {
    const isStuck =
      this.#flushedPart === Number.POSITIVE_INFINITY && this.#segments.live.length >= this.#options.segmentsMax
    return this.#noSpace || isStuck || this.#isWithheld
  }

  get isOutOfSpace(): boolean {
    return this.#ranOutAt !== undefined
  }

  ranOut(): void {
    if (!this.isOutOfSpace) this.#drawnForBatches = 0
    const { head } = this.#segments
    this.#ranOutAt = head.startAddress + head.filled
    this.#options.onBusy()
  }

  /** See `Wal.withholdSpace`. */
  withhold(isWithheld: boolean): void {
    this.#isWithheld = isWithheld
    if (isWithheld) return
    this.#noSpace = false
    this.#ranOutAt = undefined
    this.demand(false)
    this.#options.onProgress()
  }

  /** How long the maintainer's current step has been running. */
  get waitingMicros(): number {
    return this.#stepSinceMicros === undefined ? 0 : this.#options.disk.nowMicros() - this.#stepSinceMicros
  }

  get #producersMax(): number {
    return Math.max(2, this.#options.segmentsMax - KEPT_SEGMENTS)
  }

  /** The address limit for producers' batches. It advances as the flusher works. */
  get producerEnd(): number {
    const { segmentBytes } = this.#options
    const waiting = this.#segments.unreleasedCount - 1
    return this.#segments.head.startAddress + (this.#producersMax - waiting + this.#flushedPart) * segmentBytes
  }

  /** See `Wal.reportFlushProgress`. */
  reportFlushProgress(part: number, cause?: Error): void {
    if (cause !== undefined && !this.#noSpace) this.#shortage = cause
    this.#flushedPart = part === Number.POSITIVE_INFINITY ? part : Math.min(part, FLUSH_PROGRESS_MAX)
    this.#options.onProgress()
  }

  /** Makes the spare the head, and prepares the next one. `endAddress` is the end of the old head's last block. */
  advance(endAddress: number): void {
    this.#segments.advance(endAddress)
    this.#signal.notifyLater()
  }

  release(sequence: number): void {
    if (!this.#segments.release(sequence)) return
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
      if (++this.#blocks >= this.#options.startBlocks) this.#start()
    } else if (this.#nextTask !== undefined) this.#signal.notifyLater()
  }

  /** Counts bytes that were written directly to other files. */
  countDirectWrite(bytes: number): void {
    const neededReserve = this.#needsWholeReserve
    this.#directBytes += bytes
    if (!neededReserve && this.#needsWholeReserve) this.#signal.notifyLater()
  }

  /** Whether the directory holds more than a segment of data, which makes the whole reserve worthwhile. */
  get #needsWholeReserve(): boolean {
    return this.#segments.head.sequence > 0 || this.#directBytes > this.#options.segmentBytes
  }

  /** Another program can fill the disk of any node. A startup uses the reserve only if the disk reports its space. */
  get #reserveBytes(): number {
    const { disk, directory, segmentBytes, syncs } = this.#options
    if (this.#needsWholeReserve) return segmentBytes / 2
    return syncs && disk.space(directory) !== undefined ? startReserveBytes(segmentBytes) : 0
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
    this.#isDemanded = true
    this.#isEssential ||= isEssential
    this.#start()
    // Do not wake the maintainer while it is reporting a failure. Writers that retry on that report would otherwise
    // keep it in a busy loop.
    if (!this.#isReportingFailure) this.#signal.notifyLater()
  }

  /** Like `demand`, for an essential batch. */
  demandForBatch(): void {
    this.#isForBatch = true
    this.demand(true)
  }

  /** The maintainer's fiber. It fails only on errors that waiting cannot resolve. */
  readonly run: Effect.Effect<never, DiskError> = Effect.gen({ self: this }, function* (this: WalMaintainer) {
    while (!this.#isStarted) yield* this.#signal.wait
    let pace: BackgroundPace | undefined
    while (true) {
      pace ??= new BackgroundPace(this.budget, "flush", { isUrgent: () => this.#mustHurry })
      const endStep = startStep()
      const couldUseReserve = this.#mayUseReserve
      this.#stepSinceMicros = this.#options.disk.nowMicros()
      this.#options.onBusy()
      const isForBatch = this.#isForBatch
      const { drawnBytes } = this.#segments
      const outcome = yield* Effect.result(this.#step())
      if (isForBatch) this.#drawnForBatches += this.#segments.drawnBytes - drawnBytes
      this.#stepSinceMicros = undefined
      if (outcome._tag === "Success") {
        if (outcome.success === "idle") pace = undefined
        if (pace === undefined) yield* this.#idle()
        else if (outcome.success === "filledAhead") yield* pace.rest(endStep(SLICE_BYTES))
        continue
      }
      if (!isAwaited(outcome.failure)) return yield* Effect.fail(outcome.failure)
      yield* this.#segments.dropSpare()
      this.#noSpace = true
      this.#isReserveSpent ||= couldUseReserve
      this.#shortage = outcome.failure
      this.#isReportingFailure = true
      this.#notifyProgress()
      this.#isReportingFailure = false
      if (this.#mayUseReserve && !couldUseReserve) continue
      yield* Effect.timeoutOption(this.#signal.wait, RETRY_AFTER_NO_SPACE)
    }
  })

  /** Whether a rest could make a writer wait. */
  get #mustHurry(): boolean {
    const { head } = this.#segments
    const isNearEnd = head.startAddress + head.filled - this.#written < this.#options.segmentBytes * AHEAD_SHARE
    return isNearEnd || this.#isDemanded || this.isOutOfSpace || !this.#options.syncs
  }

  readonly #idle = Effect.fnUntraced(function* (this: WalMaintainer) {
    if (this.#segments.free.length <= FREE_MAX) return yield* this.#signal.wait
    if (this.#hasAmpleSpace && (yield* Effect.timeoutOption(this.#signal.wait, SURPLUS_KEPT_FOR))._tag === "Some")
      return
    while (this.#segments.free.length > FREE_MAX && this.#nextTask === undefined) yield* this.#segments.removeFree()
  })

  get #hasAmpleSpace(): boolean {
    const { disk, directory, segmentBytes, segmentsMax, syncs } = this.#options
    return syncs && (disk.space(directory)?.usableBytes ?? 0) >= AMPLE_SPACE_FACTOR * segmentsMax * segmentBytes
  }

  /** Does one small piece of work, if there is any. */
  readonly #step = Effect.fnUntraced(function* (this: WalMaintainer): Effect.fn.Return<Step, DiskError> {
    if (this.#hasRecovered) this.#ranOutAt = undefined
    const task = this.#nextTask
    // The shortage is over if a complete recycled segment is ready, because the WAL then needs no new space.
    const isShortageOver = this.#noSpace && this.#segments.spare?.filled === this.#options.segmentBytes
    if (task === "recycle")
      yield* this.#segments.recycle(() => this.#segments.free.length < FREE_MAX || this.#hasAmpleSpace)
    else if (task === "spare") yield* this.#segments.makeSpare(this.#mayUseReserve)
    else if (task !== undefined) yield* this.#fillGently(task)
    else if (this.#erasures.length > 0) yield* this.#eraseSome(this.#erasures[0]!)
    else if (!isShortageOver && !(yield* this.#growReserve)) return "idle"
    this.#noSpace = false
    this.#isReserveSpent = false
    this.#notifyProgress()
    const isAhead = typeof task === "object" && task !== this.#segments.head && this.#erasures.length === 0
    return isAhead && this.#options.segmentBytes > SLICE_BYTES ? "filledAhead" : "worked"
  })

  /**
   * The maintainer's next task. A file as the result means that this file should be filled. If a writer is waiting for
   * space, everything possible is filled. Everything is also filled on a full disk, because only another attempt shows
   * whether the disk has space again.
   */
  get #nextTask(): "recycle" | "spare" | WalSegmentFile | undefined {
    const { live, head, spares } = this.#segments
    if (live.length > 1 && live[0]!.released) return "recycle"
    const { segmentBytes, segmentsMax } = this.#options
    const written = Math.max(0, this.#written - head.startAddress)
    const isUrgent = this.#isDemanded || this.#noSpace || this.isOutOfSpace
    const ahead = isUrgent ? segmentBytes : 2 * written + segmentBytes * AHEAD_SHARE
    if (head.filled < Math.min(segmentBytes, ahead)) return head
    const needsSpareSoon = isUrgent || written >= segmentBytes * SPARE_SHARE
    // A pending erasure also needs a spare, because the eraser (`flush/Eraser`) ends the head early, however little it
    // holds. The first slice of a spare is enough for that.
    if (!needsSpareSoon && this.#erasures.length === 0) return undefined
    if (spares.length === 0) return live.length < segmentsMax || this.#isEssential ? "spare" : undefined
    const enough = needsSpareSoon ? segmentBytes : Math.min(SLICE_BYTES, segmentBytes)
    return spares.find((spare) => spare.filled < enough)
  }

  get #mayUseReserve(): boolean {
    return this.#isEssential && this.isOutOfSpace
  }

  /**
   * Whether the WAL has space again. An unfinished spare does not count, because the next failure removes it. A
   * complete spare has space for any waiting record.
   */
  get #hasRecovered(): boolean {
    const { segmentBytes, segmentsMax } = this.#options
    const { live, head, spare } = this.#segments
    if (this.#ranOutAt === undefined || this.#isWithheld || live.length >= segmentsMax) return false
    const ahead = head.startAddress + head.filled - Math.max(this.#written, this.#ranOutAt)
    return (!this.#isEssential && ahead >= segmentBytes * RECOVERED_SHARE) || spare?.filled === segmentBytes
  }

  #notifyProgress(): void {
    this.#isDemanded = false
    this.#isEssential = false
    this.#isForBatch = false
    this.#options.onProgress()
  }

  /**
   * Fills one slice. Unless a writer is waiting, it is synced immediately, so that no commit's sync has to write 64 MiB
   * of zeros.
   */
  #fillGently(segment: WalSegmentFile): Effect.Effect<void, DiskError> {
    const filled = this.#segments.fill(segment, this.#mayUseReserve)
    return Effect.flatMap(filled, () => syncOrYield(segment.file, this.#options.syncs && !this.#isDemanded))
  }

  readonly #eraseSome = Effect.fnUntraced(function* (this: WalMaintainer, erasure: Erasure) {
    // Choose the files to erase only now, after the released segments have been recycled. Segments that are recycled
    // later need no erasing, because a busy WAL overwrites them.
    erasure.segments ??= this.#segments.erasable
    if (yield* this.#segments.eraseSlice(erasure.segments, erasure.headEnd)) return
    this.#erasures.shift()
    Deferred.doneUnsafe(erasure.done, Exit.void)
  })

  /**
   * Grows the reserve by one slice. Returns false if it is complete, or if the disk has no space, in which case it is
   * retried later.
   */
  readonly #growReserve: Effect.Effect<boolean, DiskError> = Effect.gen(
    { self: this },
    function* (this: WalMaintainer) {
      const { disk, directory, syncs } = this.#options
      const totalBytes = this.#reserveBytes
      if (totalBytes === 0) return false
      const slice = yield* attemptDisk(() => openReserve(disk, directory, SLICE_BYTES, totalBytes))
      if (slice === undefined) return false
      const { file } = slice
      yield* diskCallback((done) => fillReserve(disk, slice, done)).pipe(
        Effect.andThen(syncOrYield(file, syncs)),
        Effect.ensuring(Effect.sync(() => file.close()))
      )
      return true
    }
  ).pipe(Effect.catchIf(isAwaited, () => Effect.succeed(false)))
}
