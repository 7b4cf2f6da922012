/**
 * The files of the write-ahead log.
 *
 * `<sequence, 20 digits>.wal` are live segments, the highest of them the head (or the spare made ready to follow it);
 * `<sequence>.free` wait to be recycled. A file is filled with written zeroes once and from then on only overwritten and
 * renamed, because a write into a growing file pays the journal of the file system at each sync.
 *
 * States: spare → head → sealed → released → spare under the next number, or free where there are enough spares. A spare may
 * follow the head as soon as a part of it is filled and its name is durable. Frames are reserved only where the file is filled,
 * so that a full disk is met here and never by the write of a block.
 *
 * Filling keeps ahead of the writer, in slices: an eighth of a segment and as much again as was written. So a broker with
 * little to keep takes little of the disk, and one with much has a whole segment and a spare before it needs them.
 *
 * Released segments leave in order, lowest first, each rename synced before its number can matter: what is on disk is
 * always one contiguous stretch of the log.
 *
 * A quarter of the segments may wait for the settler, since what it copies late it may not have to copy at all: a start after a crash
 * reads them all, so not more. When all but two wait, producers get as much room as it makes, while it makes it (`producerEnd`): a whole
 * segment at a time would stop them for as long.
 *
 * Frames other than records are *essential*: they are how a node frees space, and how the metadata that the settler waits for gets
 * committed. They get a segment beyond `segmentsMax`, and on a full disk they get space from the reserve.
 *
 * The maintainer begins when the blocks of the node's start are on disk, or with the first frame that finds no room: before
 * that its writes and syncs would only stand in the way of the start.
 *
 * The maintainer's fiber (`maintain`) owns spare, free and every file operation but block writes, syncs and reads. No space
 * (or no descriptor) left is waited out, a second at a time; any other refusal ends the log.
 */
import { assert } from "@chronik-effect/core/base/Assert.ts"
import { Deferred, Effect, Exit } from "effect"
import { attemptDisk, type Disk, DiskError, diskCallback } from "../../io/Disk.ts"
import { drawOnReserve, leavesRoom, openReserve } from "../directory/Reserve.ts"
import { createSegment, enlist, freeName, isZero, liveName, synced, type WalSegmentFile } from "./WalFile.ts"
import { Signal } from "./WalSignal.ts"

export interface SegmentLimits {
  readonly directory: string
  readonly segmentBytes: number
  readonly segmentsMax: number
  /** Whether names and zeroes have to reach the disk. */
  readonly syncs: boolean
  /** The maintainer begins when so many blocks are on disk. */
  readonly startBlocks: number
}

interface Erasure {
  readonly headEnd: () => number
  readonly done: Deferred.Deferred<void>
  segments: ReadonlyArray<WalSegmentFile> | undefined
}

/** One step of the filler: short enough not to be seen in the latency of a commit. */
export const SLICE_BYTES = 1 << 20
const SPARES_MAX = 2
/** Segments that producers leave to the settler's own frames, and to the one that it has in hand. */
const KEPT_SEGMENTS = 2
/** Of the segments that there may be. */
const LATE_SHARE = 1 / 4
/** Until the end of a segment's settling the last of it counts as not done. */
const PART_MAX = 0.95
/** Of the head, filled ahead of what was written. */
const AHEAD_SHARE = 1 / 8
/** Of the head, written: from here on a spare is worth its place on the disk. */
const SPARE_SHARE = 1 / 4
/**
 * Recycled files beyond this are removed. On a disk with much room only after a quiet time: the next burst would have to fill them
 * again, and write each of its bytes once more for that.
 */
const FREE_MAX = 3
const SURPLUS_KEPT_FOR = "1 minute"
/** Much room: so many times the largest log. */
const ROOM_LOGS = 16
/** Of a segment: allocated ahead before a log that ran out of space counts as having room again. */
const RECOVERED_SHARE = 1 / 4
const RETRY_AFTER_NO_SPACE = "1 second"

/** Codes that time or an operator can heal; a write that is cut short was cut by a full disk. */
const isShortage = (error: DiskError) => ["ENOSPC", "EDQUOT", "ESHORT", "EMFILE", "ENFILE"].includes(error.code)

export class WalSegments {
  /** Ascending; the last one is the head. */
  readonly live: Array<WalSegmentFile>
  readonly free: Array<WalSegmentFile>
  /** Ready to follow the head, in order: the syncs of the directory that one costs must not be waited for at full speed. */
  readonly #spares: Array<WalSegmentFile> = []
  /** Somebody waits for a filled file: be quick rather than gentle. */
  demanded = false
  /** Sealed segments that may wait until there is time to settle them. */
  readonly lateMax: number
  /** Of `live`, from the first on. */
  #released = 0
  /** Of the oldest segment that is not released. */
  #settledPart = 0
  #begun = false
  #blocks = 0
  #placedBytes = 0
  /** End of the newest block on disk. */
  #written = 0
  /** The last attempt to make or fill a file met a full disk. */
  noSpace = false
  /** The error that last kept a file from being made or filled, or a segment from being settled. */
  shortage = ""
  /** Where the log ended when a frame was rejected for lack of space; undefined once there is ample room again. */
  #ranOutAt: number | undefined
  /** An essential frame waits for room. */
  #isEssential = false
  #isReportingFailure = false
  #turnSinceMicros: number | undefined
  /** The maintainer begins a disk operation, or the log has run out of space. */
  onBusy: () => void = () => {}
  /** Something was made, freed, or found impossible: whoever waits for room should look again. */
  onProgress: () => void = () => {}

  readonly #disk: Disk["Service"]
  readonly #limits: SegmentLimits
  readonly #signal = new Signal()
  readonly #erasures: Array<Erasure> = []
  readonly #bySequence = new Map<number, WalSegmentFile>()

  constructor(disk: Disk["Service"], limits: SegmentLimits, live: Array<WalSegmentFile>, free: Array<WalSegmentFile>) {
    assert(live.length > 0, "the log needs a head segment")
    this.#disk = disk
    this.#limits = limits
    this.live = live
    this.free = free
    this.lateMax = Math.min(Math.floor(limits.segmentsMax * LATE_SHARE), this.#producersMax - 2)
    for (const segment of live) this.#bySequence.set(segment.sequence, segment)
  }

  /** Follows the head at once, if there is one. */
  get spare(): WalSegmentFile | undefined {
    return this.#spares[0]
  }

  get head(): WalSegmentFile {
    return this.live[this.live.length - 1]!
  }

  /** More segments wait than may: the settler is always at work, and further ones would have to be filled first. */
  get isPressed(): boolean {
    return this.live.length > this.lateMax + 2
  }

  /** The disk has no space for another file, or the log has all its segments and the settler cannot empty one. */
  get cannotGrow(): boolean {
    const isStuck = this.#settledPart === Number.POSITIVE_INFINITY && this.live.length >= this.#limits.segmentsMax
    return this.noSpace || isStuck
  }

  get isOutOfSpace(): boolean {
    return this.#ranOutAt !== undefined
  }

  ranOutAt(endAddress: number): void {
    this.#ranOutAt = endAddress
    this.onBusy()
  }

  /** For how long the maintainer's current step has been running. */
  get waitingMicros(): number {
    return this.#turnSinceMicros === undefined ? 0 : this.#disk.nowMicros() - this.#turnSinceMicros
  }

  get #producersMax(): number {
    return Math.max(2, this.#limits.segmentsMax - KEPT_SEGMENTS)
  }

  /** Producers' batches end here: it moves while the settler works. */
  get producerEnd(): number {
    const { segmentBytes } = this.#limits
    const waiting = this.live.length - 1 - this.#released
    return this.head.startAddress + (this.#producersMax - waiting + this.#settledPart) * segmentBytes
  }

  /** See `Wal.settling`. */
  settling(part: number, cause?: string): void {
    if (cause !== undefined && !this.noSpace) this.shortage = cause
    this.#settledPart = part === Number.POSITIVE_INFINITY ? part : Math.min(part, PART_MAX)
    this.onProgress()
  }

  bySequence(sequence: number): WalSegmentFile | undefined {
    return this.#bySequence.get(sequence)
  }

  /** The spare becomes the head. `endAddress` is where the old head's last block ends. */
  advance(endAddress: number): WalSegmentFile {
    const next = this.#spares.shift()
    assert(next !== undefined, "the log can go on only into a segment that is ready")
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
    this.#settledPart = 0
    this.#signal.notifyLater()
  }

  /** See `Wal.erase`. `headEnd`: the address from which on nothing of the head is in use. */
  erase(headEnd: () => number): Effect.Effect<void> {
    return Effect.suspend(() => {
      const done = Deferred.makeUnsafe<void>()
      this.#erasures.push({ headEnd, done, segments: undefined })
      this.#begin()
      this.#signal.notifyLater()
      return Deferred.await(done)
    })
  }

  /** Called with every block that is on disk. */
  blockDone(endAddress: number): void {
    this.#written = endAddress
    if (!this.#begun) {
      if (++this.#blocks >= this.#limits.startBlocks) this.#begin()
    } else if (this.#wanted !== undefined) this.#signal.notifyLater()
  }

  /** So many bytes more went into other files. */
  placed(bytes: number): void {
    const keptMuch = this.#keepsMuch
    this.#placedBytes += bytes
    if (!keptMuch && this.#keepsMuch) this.#signal.notifyLater()
  }

  /** A directory that holds more than a segment is worth a reserve. */
  get #keepsMuch(): boolean {
    return this.head.sequence > 0 || this.#placedBytes > this.#limits.segmentBytes
  }

  #begin(): void {
    if (this.#begun) return
    this.#begun = true
    this.#signal.notifyLater()
  }

  /** Asked again after each step that was not enough: the maintainer may have gone to sleep in between. */
  demand(isEssential: boolean): void {
    this.demanded = true
    this.#isEssential ||= isEssential
    this.#begin()
    // Waiters that retry on the news of a failure would keep the maintainer spinning.
    if (!this.#isReportingFailure) this.#signal.notifyLater()
  }

  closeAll(): void {
    for (const segment of [...this.live, ...this.#spares, ...this.free]) {
      segment.file.close()
    }
  }

  /** The maintainer. Fails only with what waiting cannot heal. */
  readonly maintain: Effect.Effect<never, DiskError> = Effect.suspend(() => this.#loop())

  readonly #loop = Effect.fnUntraced(function* (this: WalSegments) {
    while (!this.#begun) yield* this.#signal.wait
    while (true) {
      const mayDraw = this.#mayDraw
      this.#turnSinceMicros = this.#disk.nowMicros()
      this.onBusy()
      const outcome = yield* Effect.result(this.#turn())
      this.#turnSinceMicros = undefined
      if (outcome._tag === "Success") {
        if (outcome.success === "idle") yield* this.#rest()
        continue
      }
      if (!isShortage(outcome.failure)) return yield* Effect.fail(outcome.failure)
      yield* this.#dropSpare()
      this.noSpace = true
      this.shortage = outcome.failure.message
      this.#isReportingFailure = true
      this.#report()
      this.#isReportingFailure = false
      if (this.#mayDraw && !mayDraw) continue
      yield* Effect.timeoutOption(this.#signal.wait, RETRY_AFTER_NO_SPACE)
    }
  })

  readonly #rest = Effect.fnUntraced(function* (this: WalSegments) {
    if (this.free.length <= FREE_MAX) return yield* this.#signal.wait
    if (this.#hasMuchRoom && (yield* Effect.timeoutOption(this.#signal.wait, SURPLUS_KEPT_FOR))._tag === "Some") return
    while (this.free.length > FREE_MAX && this.#wanted === undefined) yield* this.#removed(this.free.shift()!)
  })

  get #hasMuchRoom(): boolean {
    const { directory, segmentBytes, segmentsMax, syncs } = this.#limits
    return syncs && (this.#disk.space(directory)?.usableBytes ?? 0) >= ROOM_LOGS * segmentsMax * segmentBytes
  }

  /** One small piece of work, or none to do. */
  readonly #turn = Effect.fnUntraced(function* (this: WalSegments): Effect.fn.Return<"worked" | "idle", DiskError> {
    if (this.#hasRecovered) this.#ranOutAt = undefined
    const wanted = this.#wanted
    // The log has moved on to recycled segments and needs no new space.
    const isRelieved = this.noSpace && this.spare?.filled === this.#limits.segmentBytes
    if (wanted === "recycle") yield* this.#recycle()
    else if (wanted === "spare") yield* this.#makeSpare()
    else if (wanted !== undefined) yield* this.#fillGently(wanted)
    else if (this.#erasures.length > 0) yield* this.#eraseSome(this.#erasures[0]!)
    else if (!isRelieved && (!this.#keepsMuch || !(yield* this.#reserveGrown))) return "idle"
    this.noSpace = false
    this.#report()
    return "worked"
  })

  /**
   * What is to be done next: a file means that it is to be filled. Whoever waits for room gets all there can be; so does a full
   * disk, because only another attempt shows that it has space again.
   */
  get #wanted(): "recycle" | "spare" | WalSegmentFile | undefined {
    if (this.live.length > 1 && this.live[0]!.released) return "recycle"
    const { segmentBytes, segmentsMax } = this.#limits
    const { head } = this
    const written = Math.max(0, this.#written - head.startAddress)
    const pressing = this.demanded || this.noSpace || this.isOutOfSpace
    const ahead = pressing ? segmentBytes : 2 * written + segmentBytes * AHEAD_SHARE
    if (head.filled < Math.min(segmentBytes, ahead)) return head
    const isNear = pressing || written >= segmentBytes * SPARE_SHARE
    // Who rids the log of old bytes ends the head early, however little is in it: a beginning to go on in is enough.
    if (!isNear && this.#erasures.length === 0) return undefined
    if (this.#spares.length === 0) return this.live.length < segmentsMax || this.#isEssential ? "spare" : undefined
    const enough = isNear ? segmentBytes : Math.min(SLICE_BYTES, segmentBytes)
    return this.#spares.find((spare) => spare.filled < enough)
  }

  get #mayDraw(): boolean {
    return this.#isEssential && this.isOutOfSpace
  }

  /** An unfinished spare does not count, because the next failure removes it. A whole one has room for any frame that waits. */
  get #hasRecovered(): boolean {
    const { segmentBytes, segmentsMax } = this.#limits
    if (this.#ranOutAt === undefined || this.live.length >= segmentsMax) return false
    const ahead = this.head.startAddress + this.head.filled - Math.max(this.#written, this.#ranOutAt)
    return (!this.#isEssential && ahead >= segmentBytes * RECOVERED_SHARE) || this.spare?.filled === segmentBytes
  }

  get #nextSequence(): number {
    return (this.#spares.at(-1) ?? this.head).sequence + 1
  }

  #report(): void {
    this.demanded = false
    this.#isEssential = false
    this.onProgress()
  }

  /** One slice; synced at once, so that no commit's sync has to carry 64 MiB of zeroes, unless somebody waits for it. */
  readonly #fillGently = Effect.fnUntraced(function* (this: WalSegments, segment: WalSegmentFile) {
    yield* this.#fill(segment)
    if (this.#limits.syncs && !this.demanded) yield* synced(segment.file)
    else yield* Effect.yieldNow
  })

  /** One slice, from the end of what is stale down: the writer of the head comes from the other side. */
  readonly #eraseSome = Effect.fnUntraced(function* (this: WalSegments, erasure: Erasure) {
    // Those of now, after what was released has been recycled. What a busy log recycles later it also overwrites.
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
    // In one turn: the next block may be written there.
    const isWritten = yield* attemptDisk(() => {
      if (isZero(segment.file, from, length)) return false
      segment.file.allocate(from, length)
      return true
    })
    segment.staleBytes = from
    if (isWritten && this.#limits.syncs) yield* synced(segment.file)
    else yield* Effect.yieldNow
  })

  /** In the thread pool: while the file system's journal is being written a file that grows has to wait. */
  readonly #fill = Effect.fnUntraced(function* (this: WalSegments, segment: WalSegmentFile) {
    const { directory, segmentBytes } = this.#limits
    const drawn = this.#mayDraw ? yield* attemptDisk(() => drawOnReserve(this.#disk, directory, segmentBytes)) : 0
    const length = Math.min(drawn > 0 ? drawn : SLICE_BYTES, segmentBytes - segment.filled)
    if (drawn === 0 && !leavesRoom(this.#disk, directory, length)) {
      return yield* new DiskError({ operation: "allocate", path: segment.path, code: "ENOSPC" })
    }
    yield* diskCallback((done) => segment.file.allocateLater(segment.filled, length, done))
    segment.filled += length
  })

  /** One slice of the reserve. False when it is whole, or the disk has no room for it: it is tried again later. */
  readonly #reserveGrown: Effect.Effect<boolean, DiskError> = Effect.suspend(() =>
    Effect.gen({ self: this }, function* (this: WalSegments) {
      const { directory, segmentBytes, syncs } = this.#limits
      const slice = yield* attemptDisk(() => openReserve(this.#disk, directory, SLICE_BYTES, segmentBytes / 2))
      if (slice === undefined) return false
      const { file, position, length } = slice
      yield* diskCallback((done) => file.allocateLater(position, length, done)).pipe(
        Effect.andThen(syncs ? synced(file) : Effect.yieldNow),
        Effect.ensuring(Effect.sync(() => file.close()))
      )
      return true
    })
  ).pipe(Effect.catch((error) => (isShortage(error) ? Effect.succeed(false) : Effect.fail(error))))

  /** One at a time: a crash may keep a later change of names and lose an earlier one until the directory is synced. */
  readonly #recycle = Effect.fnUntraced(function* (this: WalSegments) {
    const segment = this.live[0]!
    segment.staleBytes = Math.max(segment.staleBytes, segment.endAddress - segment.startAddress)
    const spare = yield* this.#unlessDeleted(segment, this.#takeOut(segment))
    this.live.shift()
    this.#released--
    this.#bySequence.delete(segment.sequence)
    yield* this.#namesSynced
    if (spare !== undefined) this.#spares.push(spare)
  })

  /** Answers the spare that it has become, if one is wanted. */
  readonly #takeOut = Effect.fnUntraced(function* (this: WalSegments, segment: WalSegmentFile) {
    if (this.#spares.length < SPARES_MAX) return yield* attemptDisk(() => this.#rename(segment))
    if (this.free.length < FREE_MAX || this.#hasMuchRoom) {
      const path = this.#disk.join(this.#limits.directory, freeName(segment.sequence))
      yield* attemptDisk(() => this.#disk.rename(segment.path, path))
      segment.path = path
      this.free.push(segment)
    } else yield* this.#removed(segment)
    return undefined
  })

  /** A file that somebody has deleted was still read through its descriptor, and nothing in it is needed any more. */
  #unlessDeleted<A>({ file, path }: WalSegmentFile, renamed: Effect.Effect<A, DiskError>) {
    return Effect.catchIf(
      renamed,
      ({ code }) => code === "ENOENT" && this.#disk.exists(this.head.path),
      () => {
        file.close()
        return Effect.as(
          Effect.logWarning(`${path} was deleted while the node ran. Its records are stored elsewhere by now.`),
          undefined
        )
      }
    )
  }

  /** Closed first: whoever lets go of a file last has to free its blocks, and that is to be the thread pool. */
  #removed({ file, path }: WalSegmentFile): Effect.Effect<void, DiskError> {
    return Effect.suspend(() => {
      file.close()
      return diskCallback((done) => this.#disk.removeLater(path, done))
    })
  }

  #rename(from: WalSegmentFile): WalSegmentFile {
    const sequence = this.#nextSequence
    const path = this.#disk.join(this.#limits.directory, liveName(sequence))
    this.#disk.rename(from.path, path)
    return enlist(from, sequence, path, this.#limits.segmentBytes)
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
    yield* this.#namesSynced
    this.#spares.push(spare)
  })

  readonly #create = Effect.fnUntraced(function* (this: WalSegments) {
    const sequence = this.#nextSequence
    const path = this.#disk.join(this.#limits.directory, liveName(sequence))
    const segment = yield* attemptDisk(() => createSegment(this.#disk, sequence, path, this.#limits.segmentBytes))
    yield* this.#fill(segment).pipe(Effect.onError(() => Effect.ignore(this.#removed(segment))))
    return segment
  })

  /** Gives the space back: settling and metadata need it more than an unfinished spare. */
  readonly #dropSpare = Effect.fnUntraced(function* (this: WalSegments) {
    const spare = this.#spares.at(-1)
    if (spare === undefined || spare.filled === this.#limits.segmentBytes) return
    this.#spares.pop()
    yield* this.#removed(spare)
  })

  readonly #namesSynced: Effect.Effect<void, DiskError> = Effect.suspend(() =>
    this.#limits.syncs
      ? diskCallback((done) => this.#disk.syncDirectoryLater(this.#limits.directory, done))
      : Effect.void
  )
}
