/**
 * The stored delivery state of one share partition, which is one partition as one share group sees it.
 *
 * Only unfinished records are listed, so the size depends on the number of records in flight and not on how far apart
 * they are. Each write replaces the whole state, so the log that holds it can be compacted. Locks are not stored.
 *
 * ```text
 * varlong  leaderEpoch, nextOffset, redelivered, deadLettered, discarded
 * varlong  the number of unfinished ranges, then for each: distance from the previous range, length, deliveryCount
 * varlong  the number of dead-letter ranges, then for each: the same three, and the cause
 * varlong  deleted, unless it is 0 and nothing follows
 * varlong  skippedTo, unless it is absent
 * ```
 */

import { assert, costlyAssertions } from "../base/Assert.ts"
import { readVarlong, varlongSize, writeVarlong } from "../base/Varint.ts"

/** Consecutive offsets that were delivered equally often. */
export interface DeliveredRange {
  readonly firstOffset: number
  readonly lastOffset: number
  readonly deliveryCount: number
}

const CAUSES = ["rejected", "exhausted"] as const

export interface DeadRange extends DeliveredRange {
  readonly cause: (typeof CAUSES)[number]
}

/** Totals since the state was created or reset. */
export interface DeliveryTotals {
  /** Deliveries after a record's first. */
  readonly redelivered: number
  /** Records that were written to the dead-letter topic. */
  readonly deadLettered: number
  /** Records that were rejected or reached the delivery limit while the group had no dead-letter topic. */
  readonly discarded: number
  /** Offsets that retention or DeleteRecords removed before they were finished. */
  readonly deleted: number
}

export interface DeliveryState extends DeliveryTotals {
  /** The leader epoch whose log the offsets refer to, or -1 if no leader has written this state. */
  readonly leaderEpoch: number
  /** The first offset that was never delivered, or -1 until the first fetch has chosen where to start. */
  readonly nextOffset: number
  /** The records below `nextOffset` that are still to be processed, in order. */
  readonly unfinished: ReadonlyArray<DeliveredRange>
  /** The records that are finished, but not yet in the dead-letter topic. */
  readonly deadLetters: ReadonlyArray<DeadRange>
  /** Where `share.auto.offset.reset` has started the group, if that was past some records. A reset removes it. */
  readonly skippedTo?: number | undefined
}

export const NO_OFFSET = -1

export const stateStartingAt = (nextOffset: number): DeliveryState => ({
  leaderEpoch: -1,
  nextOffset,
  unfinished: [],
  deadLetters: [],
  redelivered: 0,
  deadLettered: 0,
  discarded: 0,
  deleted: 0
})

export const sizeOf = (range: Omit<DeliveredRange, "deliveryCount">): number => range.lastOffset - range.firstOffset + 1

export const recordsIn = (ranges: ReadonlyArray<DeliveredRange>): number =>
  ranges.reduce((sum, range) => sum + sizeOf(range), 0)

/** Returns the offset below which all records are finished. */
export const startOffsetOf = (state: DeliveryState): number => state.unfinished[0]?.firstOffset ?? state.nextOffset

/** Checks the invariants of a state. The order of the dead letters is that of their failures, not of their offsets. */
const assertValidState = ({ nextOffset, unfinished, deadLetters }: DeliveryState): void => {
  let previous = -1
  for (const { firstOffset, lastOffset } of unfinished) {
    assert(previous < firstOffset, "unfinished ranges must be ascending and disjoint")
    assert(lastOffset < nextOffset, "an unfinished record must be below the next offset")
    previous = lastOffset
  }
  for (const range of [...unfinished, ...deadLetters]) {
    assert(sizeOf(range) > 0, "a stored range must not be empty")
    assert(range.deliveryCount >= 0, "a delivery count must not be negative")
  }
}

export const encodeDeliveryState = (state: DeliveryState): Uint8Array => {
  if (costlyAssertions) assertValidState(state)
  const values = [state.leaderEpoch, state.nextOffset, state.redelivered, state.deadLettered, state.discarded]
  const addRanges = (ranges: ReadonlyArray<DeliveredRange | DeadRange>, hasCause: boolean): void => {
    values.push(ranges.length)
    let previous = 0
    for (const range of ranges) {
      values.push(range.firstOffset - previous, sizeOf(range), range.deliveryCount)
      if (hasCause) values.push(CAUSES.indexOf((range as DeadRange).cause))
      previous = range.lastOffset
    }
  }
  addRanges(state.unfinished, false)
  addRanges(state.deadLetters, true)
  if (state.skippedTo !== undefined) values.push(state.deleted, state.skippedTo)
  else if (state.deleted > 0) values.push(state.deleted)
  const bytes = new Uint8Array(values.reduce((sum, value) => sum + varlongSize(value), 0))
  let pos = 0
  for (const value of values) pos = writeVarlong(bytes, pos, value)
  assert(pos === bytes.length, "an encoded delivery state must have exactly its computed size")
  return bytes
}

/** Throws if the bytes are truncated. */
export const decodeDeliveryState = (bytes: Uint8Array): DeliveryState => {
  const cursor = { bytes, pos: 0, end: bytes.length }
  const read = (): number => {
    const value = readVarlong(cursor)
    if (Number.isNaN(value)) throw new Error("a share partition's delivery state is truncated")
    return value
  }
  const readRanges = <R>(complete: (range: DeliveredRange) => R): Array<R> => {
    const ranges: Array<R> = []
    for (let left = read(), lastOffset = 0; left > 0; left--) {
      const firstOffset = lastOffset + read()
      lastOffset = firstOffset + read() - 1
      ranges.push(complete({ firstOffset, lastOffset, deliveryCount: read() }))
    }
    return ranges
  }
  return {
    leaderEpoch: read(),
    nextOffset: read(),
    redelivered: read(),
    deadLettered: read(),
    discarded: read(),
    unfinished: readRanges((range) => range),
    deadLetters: readRanges((range) => ({ ...range, cause: CAUSES[read()]! })),
    deleted: cursor.pos < cursor.end ? read() : 0,
    skippedTo: cursor.pos < cursor.end ? read() : undefined
  }
}

/** Returns the state without the records from `endOffset` on, which a log can lose in an unclean election. */
export const truncatedTo = (state: DeliveryState, endOffset: number): DeliveryState => {
  const kept = <R extends DeliveredRange>(ranges: ReadonlyArray<R>): ReadonlyArray<R> =>
    ranges
      .filter(({ firstOffset }) => firstOffset < endOffset)
      .map((range) => ({ ...range, lastOffset: Math.min(range.lastOffset, endOffset - 1) }))
  const nextOffset = Math.min(state.nextOffset, endOffset)
  const skippedTo = state.skippedTo && Math.min(state.skippedTo, endOffset)
  return { ...state, nextOffset, skippedTo, unfinished: kept(state.unfinished), deadLetters: kept(state.deadLetters) }
}

/** Returns how many offsets of a log are unfinished, or -1 if the group has not chosen where to start. */
export const lagOf = (state: DeliveryState, logStartOffset: number, endOffset: number): number => {
  if (state.nextOffset === NO_OFFSET) return -1
  const between = (first: number, end: number): number => Math.max(0, end - Math.max(first, logStartOffset))
  return state.unfinished.reduce(
    (sum, { firstOffset, lastOffset }) => sum + between(firstOffset, lastOffset + 1),
    between(state.nextOffset, endOffset)
  )
}
