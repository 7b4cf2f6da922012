/**
 * The flush policy decides when a sealed WAL segment is copied to the partitions' segment files: as late as the WAL can
 * afford. This has two benefits. Data that retention or a deletion removes first is never copied. And during a burst,
 * the copy does not compete for the disk with the writes that producers are waiting for.
 *
 * A segment is due when the load is light, or when the unflushed data exceeds a limit. The limits are on the number of
 * segments, on the number of batches (each costs memory, and time in crash recovery), and on the size relative to free
 * disk space.
 */
import type { LogSegment } from "@chronik-effect/core/log/SegmentRolls.ts"
import { Effect } from "effect"
import type { Disk } from "../../io/disk/Disk.ts"
import type { Wal, WalSegment } from "../wal/Wal.ts"
import type { AddressRange } from "./Portions.ts"

/** The WAL is quiet if at most `QUIET_BYTES` were written within this time. */
const QUIET_CHECK_AFTER = "200 millis"
const QUIET_BYTES = 1 << 20
/**
 * A load is light if it fills at most this share of a segment in that time. A gentle flush does not disturb it, and finds
 * most batches still in the commit ring.
 */
const LIGHT_SHARE = 1 / 10
/**
 * The maximum number of unflushed batches. Each batch costs 32 bytes in the index and is visited in crash recovery.
 * This many batches of up to 1 KiB fit in one segment, so most are still in memory (the commit ring) when it is sealed.
 * If they were flushed later, each would need its own disk read.
 */
const BATCHES_MAX = 50_000
/** The free disk space required per unflushed byte. The data exists twice while it is being copied. */
const FREE_SPACE_FACTOR = 4

/** A partition with less than this in the WAL is relocated instead of flushed. */
export const RELOCATED_BYTES_MAX = 64 * 1024
/** An ordinary flush can end one small file and start another. */
const SMALL_FILES_MAX = 4

export class FlushPolicy {
  readonly #wal: Wal["Service"]
  readonly #disk: Disk["Service"]
  readonly #directory: string
  /** The WAL's end address when its last quiet period started, or when it was last checked. */
  #checkedEndAddress: number
  #isQuiet = true
  #isLight = false
  /**
   * The last flushed segment. It is tracked here because a released segment stays in the WAL's list until its file is
   * recycled.
   */
  #lastFlushed = -1

  constructor(wal: Wal["Service"], disk: Disk["Service"], directory: string) {
    this.#wal = wal
    this.#disk = disk
    this.#directory = directory
    this.#checkedEndAddress = this.#endAddress
  }

  markFlushed(sequence: number): void {
    this.#lastFlushed = sequence
    this.#isLight = false
  }

  /**
   * Returns the next segment to flush now, or undefined if there is none or it can wait. With `all`, no segment may
   * wait.
   */
  oldestDue(all: boolean): WalSegment | undefined {
    const waiting = this.#unflushedSegments
    return waiting.length > 0 && (all || this.#isDue(waiting.length)) ? waiting[0] : undefined
  }

  /**
   * Returns the last segment whose batches a partition should flush together with those of `oldest`. In a quiet period,
   * all sealed segments are due, and one sync per partition covers them.
   */
  newestDue(oldest: AddressRange): AddressRange {
    const waiting = this.#unflushedSegments
    return waiting.length > 1 && this.#staysQuiet() && !this.#wal.full() && this.#fits(waiting.length)
      ? waiting.at(-1)!
      : oldest
  }

  /**
   * Returns whether a log's segments below `endOffset` should stay in the WAL for now. Each file costs a sync however small
   * it is, so a flusher that is behind has no time for many small ones.
   */
  putsOff(segments: ReadonlyArray<LogSegment>, endOffset: number): boolean {
    if (segments.length <= SMALL_FILES_MAX) return false
    if (this.#unflushedSegments.length <= this.#wal.deferredSegmentsMax + 1) return false
    // The first segment may continue a large file.
    const due = segments.slice(1).filter(({ baseOffset }) => baseOffset < endOffset)
    const bytes = due.reduce((sum, segment) => sum + segment.bytes, 0)
    return due.length >= SMALL_FILES_MAX && bytes < due.length * RELOCATED_BYTES_MAX
  }

  /**
   * Waits for `wakeUp`. While segments are unflushed, it also wakes periodically to check whether the WAL has become
   * quiet.
   */
  awaitWork(wakeUp: Effect.Effect<void>): Effect.Effect<void> {
    return Effect.suspend(() => {
      const from = this.#endAddress
      return this.#unflushedSegments.length === 0
        ? wakeUp
        : Effect.map(Effect.timeoutOption(wakeUp, QUIET_CHECK_AFTER), (some) => {
            if (some._tag === "None") this.#checkLoad(from)
          })
    })
  }

  get #unflushedSegments(): ReadonlyArray<WalSegment> {
    return this.#wal.segments().filter((segment) => segment.sealed && segment.sequence > this.#lastFlushed)
  }

  #checkLoad(from: number): void {
    const end = this.#endAddress
    const { pendingBytes } = this.#wal.stats()
    // A WAL that makes no progress while writes are pending is not quiet. It has a slow disk, which should not get more
    // work.
    this.#isQuiet = end - this.#checkedEndAddress <= QUIET_BYTES && pendingBytes === 0
    this.#isLight = end - from <= this.#wal.segmentBytes * LIGHT_SHARE && pendingBytes < (end - from) / 8
    this.#checkedEndAddress = end
  }

  /** New writes during a flush end the quiet period. */
  #staysQuiet(): boolean {
    if (this.#isQuiet && this.#endAddress - this.#checkedEndAddress > this.#wal.segmentBytes / 4) this.#isQuiet = false
    return this.#isQuiet
  }

  #isDue(waiting: number): boolean {
    // Writers that retry on a full disk may wake the flusher so often that it never sees a quiet period.
    if (this.#staysQuiet() || this.#isLight || this.#wal.full()) return true
    return waiting > this.#wal.deferredSegmentsMax || this.#batches > BATCHES_MAX || !this.#fits(waiting)
  }

  get #endAddress(): number {
    return this.#wal.segments().at(-1)!.endAddress
  }

  get #batches(): number {
    return this.#wal.segments().reduce((sum, { frames }) => sum + frames, 0)
  }

  #fits(waiting: number): boolean {
    const free = this.#disk.space(this.#directory)?.usableBytes ?? Number.POSITIVE_INFINITY
    return free >= FREE_SPACE_FACTOR * waiting * this.#wal.segmentBytes
  }
}
