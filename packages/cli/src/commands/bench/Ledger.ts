/**
 * The ledger checks a benchmark run: it compares the records that were written with the records that are read back.
 *
 * A lane is one sender that writes to one partition. It numbers its records from 0, and they must come
 * back in order and exactly once. An acknowledged record that is missing is lost. A record that was rejected or got no
 * response may or may not be there.
 */

/** A half-open range of sequence numbers whose outcome is unknown. */
interface Range {
  readonly start: number
  end: number
}

interface Lane {
  readonly partition: number
  sent: number
  confirmed: number
  readonly open: Array<Range>
  /** The highest base offset that the broker has returned. */
  lastBaseOffset: number
  /** The next sequence number expected when reading back. */
  expected: number
  read: number
}

export interface Findings {
  readonly confirmed: number
  readonly unconfirmed: number
  readonly read: number
  readonly lost: number
  readonly duplicated: number
  readonly reordered: number
  readonly corrupt: number
  readonly misplaced: number
  readonly foreign: number
  readonly offsetsOff: number
  readonly ok: boolean
}

export class Ledger {
  readonly tag: number
  private readonly lanes: Array<Lane> = []
  private lost = 0
  private duplicated = 0
  private reordered = 0
  private corrupt = 0
  private misplaced = 0
  private foreign = 0
  private offsetsOff = 0
  private readonly foreignAllowed: boolean

  /** `foreignAllowed`: the topic existed before the run and may hold other records. */
  constructor(tag: number, foreignAllowed: boolean) {
    this.tag = tag
    this.foreignAllowed = foreignAllowed
  }

  openLane(partition: number): number {
    this.lanes.push({ partition, sent: 0, confirmed: 0, open: [], lastBaseOffset: -1, expected: 0, read: 0 })
    return this.lanes.length - 1
  }

  /** Records that the lane's next `count` records were acknowledged at `baseOffset` (-1 if unknown). */
  confirmed(lane: number, count: number, baseOffset: number): void {
    const entry = this.lanes[lane]!
    entry.sent += count
    entry.confirmed += count
    if (baseOffset < 0) return
    if (baseOffset <= entry.lastBaseOffset) this.offsetsOff++
    entry.lastBaseOffset = baseOffset
  }

  /** Records a range whose outcome is unknown, because it was rejected or got no response. */
  unconfirmed(lane: number, start: number, count: number): void {
    const entry = this.lanes[lane]!
    entry.sent += count
    // Adjacent ranges are merged, because each missing record is looked up in all of them.
    const last = entry.open.at(-1)
    if (last?.end === start) last.end += count
    else entry.open.push({ start, end: start + count })
  }

  get confirmedTotal(): number {
    return this.lanes.reduce((sum, lane) => sum + lane.confirmed, 0)
  }

  /** Checks a record that was read back. Call it in partition order. */
  readBack(partition: number, tag: number, laneIndex: number, sequence: number, intact: boolean): void {
    const lane = this.lanes[laneIndex]
    if (tag !== this.tag || lane === undefined) {
      this.foreign++
      return
    }
    lane.read++
    if (!intact) this.corrupt++
    if (partition !== lane.partition) this.misplaced++
    if (sequence === lane.expected) {
      lane.expected++
      return
    }
    if (sequence < lane.expected) {
      // The record is a duplicate, unless it was skipped earlier and counted as lost: then it was reordered.
      if (this.wasSkipped(lane, sequence)) this.reordered++
      else this.duplicated++
      return
    }
    for (let missing = lane.expected; missing < sequence; missing++) this.skip(lane, missing)
    lane.expected = sequence + 1
  }

  private readonly skipped = new Map<Lane, Set<number>>()

  private skip(lane: Lane, sequence: number): void {
    if (lane.open.some((range) => sequence >= range.start && sequence < range.end)) return
    this.lost++
    this.skipped.getOrInsertComputed(lane, () => new Set()).add(sequence)
  }

  private wasSkipped(lane: Lane, sequence: number): boolean {
    if (this.skipped.get(lane)?.delete(sequence) !== true) return false
    this.lost--
    return true
  }

  /** Counts a value that is not a benchmark record. */
  countForeign(): void {
    this.foreign++
  }

  /** Returns the findings. Call it after everything has been read back. */
  findings(): Findings {
    for (const lane of this.lanes) {
      for (let missing = lane.expected; missing < lane.sent; missing++) this.skip(lane, missing)
      lane.expected = lane.sent
    }
    const confirmed = this.confirmedTotal
    const unconfirmed = this.lanes.reduce((sum, lane) => sum + lane.sent - lane.confirmed, 0)
    const { lost, duplicated, reordered, corrupt, misplaced, foreign, offsetsOff } = this
    const problemCount =
      lost + duplicated + reordered + corrupt + misplaced + offsetsOff + (this.foreignAllowed ? 0 : foreign)
    const read = this.lanes.reduce((sum, lane) => sum + lane.read, 0)
    return {
      confirmed,
      unconfirmed,
      read,
      lost,
      duplicated,
      reordered,
      corrupt,
      misplaced,
      foreign,
      offsetsOff,
      ok: problemCount === 0
    }
  }
}
