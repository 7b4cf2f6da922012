/**
 * Merges the partitions of a topic into pages, by time. It is pure, and `Browsing.ts` makes the calls.
 *
 * Invariant: for each partition, a page has exactly the matching records between two offsets. The next page starts at
 * one of them, so pages have no gaps or repeats, whatever the timestamps are. Time only decides where a page ends.
 */
import { assert } from "@chronik-effect/core/base/Assert.ts"

export interface Placed {
  readonly partition: number
  readonly offset: number
  readonly timestampMs: number
}

export interface Range {
  readonly partition: number
  readonly startOffset: number
  readonly endOffset: number
}

/** An offset for each partition. */
export type Cursor = ReadonlyMap<number, number>

export interface Scanned<A> {
  readonly partition: number
  /** In the page's direction. */
  readonly records: ReadonlyArray<A>
  readonly position: number
  /** The time at `position`, if it is known. */
  readonly timestampMs: number | null
}

/** A partition's part of a page. `position` moves from `origin` toward `bound`. */
interface Lane<A> extends Scanned<A> {
  readonly origin: number
  readonly bound: number
  /** Whether the lane's next record did not fit into the page. */
  readonly isCut: boolean
}

export interface Page<A> {
  readonly backward: boolean
  readonly size: number
  readonly lanes: ReadonlyArray<Lane<A>>
  /** The ranges to scan next, most promising first. The page is complete if there are none. */
  readonly wanted: ReadonlyArray<Range>
}

/** A record ranks like the best of this many from it on, so that a stray timestamp does not hold its partition back. */
const LOOKAHEAD = 4

/** Keeps the first `size` records of the merged lanes, and finds the lanes that may have more of them. */
function settle<A extends Placed>(
  { backward, size }: Pick<Page<A>, "backward" | "size">,
  all: ReadonlyArray<Lane<A>>
): Page<A> {
  const sign = backward ? -1 : 1
  type Rank = { readonly time: number; readonly partition: number }
  const compare = (a: Rank, b: Rank): number => a.time - b.time || sign * (a.partition - b.partition)
  const ranks = all.flatMap(({ partition, records }) => {
    let time = Number.NEGATIVE_INFINITY
    return records.map((_, at) => {
      time = Math.max(time, Math.min(...records.slice(at, at + LOOKAHEAD).map((one) => sign * one.timestampMs)))
      return { time, partition }
    })
  })
  const kept = Map.groupBy(ranks.sort(compare).slice(0, size), ({ partition }) => partition)
  const lanes = all.map((lane) => {
    const count = kept.get(lane.partition)?.length ?? 0
    const next = lane.records[count]
    if (next === undefined) return lane
    return {
      ...lane,
      records: lane.records.slice(0, count),
      position: next.offset + Number(backward),
      timestampMs: next.timestampMs,
      isCut: true
    }
  })
  const last = ranks[size - 1]
  const frontOf = ({ partition, timestampMs }: Lane<A>): Rank => ({
    partition,
    time: timestampMs === null ? -Number.MAX_VALUE : sign * timestampMs
  })
  const wanted = lanes
    .filter((lane) => lane.position !== lane.bound && (!last || (!lane.isCut && compare(frontOf(lane), last) < 0)))
    .sort((a, b) => compare(frontOf(a), frontOf(b)))
    .map(({ partition, position, bound }) => rangeOf(partition, position, bound))
  return { backward, size, lanes, wanted }
}

const rangeOf = (partition: number, a: number, b: number): Range => ({
  partition,
  startOffset: Math.min(a, b),
  endOffset: Math.max(a, b)
})

const byPartition = <A extends { readonly partition: number }>(all: ReadonlyArray<A>): ReadonlyMap<number, A> =>
  new Map(all.map((one) => [one.partition, one]))

export const cursorAt = (ranges: ReadonlyArray<Range>, edge: "startOffset" | "endOffset"): Cursor =>
  new Map(ranges.map((range) => [range.partition, range[edge]]))

/** Returns an empty page. All records of a partition that the cursor lacks count as newer than the cursor. */
export function openPage<A extends Placed>(
  logs: ReadonlyArray<Range>,
  cursor: Cursor,
  backward: boolean,
  size: number
): Page<A> {
  const lanes = logs.map(({ partition, startOffset, endOffset }) => {
    const origin = Math.min(endOffset, Math.max(startOffset, cursor.get(partition) ?? 0))
    const bound = backward ? startOffset : endOffset
    return { partition, origin, position: origin, bound, records: [], timestampMs: null, isCut: false }
  })
  return settle<A>({ backward, size }, lanes)
}

/** The number of records to ask each wanted range for. */
export const limitOf = ({ size, wanted }: Page<Placed>): number =>
  Math.max(LOOKAHEAD, Math.min(size, Math.ceil((1.5 * size) / wanted.length)))

/** Adds the results for some of the wanted ranges. */
export function withScanned<A extends Placed>(page: Page<A>, results: ReadonlyArray<Scanned<A>>): Page<A> {
  const scanned = byPartition(results)
  const lanes = page.lanes.map((lane) => {
    const more = scanned.get(lane.partition)
    if (more === undefined) return lane
    assert((more.position - lane.position) * (lane.bound - more.position) >= 0, "a scan stays within its range")
    return { ...lane, ...more, records: [...lane.records, ...more.records], isCut: false }
  })
  return settle(page, lanes)
}

/** The offsets that the page covers. Their edges are the cursors of the pages beside it. */
export const coveredBy = ({ lanes }: Page<Placed>): ReadonlyArray<Range> =>
  lanes.map(({ partition, origin, position }) => rangeOf(partition, origin, position))

/** Returns an empty page for the records that were appended after a backward page. */
export function openUpdate<A extends Placed>(page: Page<A>, logs: ReadonlyArray<Range>): Page<A> {
  const seen = cursorAt(coveredBy(page), "endOffset")
  const fresh = logs.map((log) => ({ ...log, startOffset: Math.max(log.startOffset, seen.get(log.partition) ?? 0) }))
  return openPage(fresh, cursorAt(logs, "endOffset"), true, page.size)
}

/** Joins a page with its update, and drops deleted records. A partition that `logs` lacks keeps its records. */
export function withUpdate<A extends Placed>(page: Page<A>, update: Page<A>, logs: ReadonlyArray<Range>): Page<A> {
  const [before, starts] = [byPartition(page.lanes), cursorAt(logs, "startOffset")]
  const joined = update.lanes.map((lane) => {
    const [old, bound] = [before.get(lane.partition), starts.get(lane.partition)!]
    if (old?.origin !== lane.position) return { ...lane, bound }
    const records = [...lane.records, ...old.records.filter(({ offset }) => offset >= bound)]
    return { ...old, origin: lane.origin, position: Math.max(old.position, bound), bound, records, isCut: false }
  })
  const absent = page.lanes.filter(({ partition }) => !starts.has(partition))
  return settle(page, [...joined, ...absent.map((lane) => ({ ...lane, bound: lane.position }))])
}

/** Returns the page's records, oldest first. A single partition keeps the order of its offsets. */
export const recordsOf = <A extends Placed>({ lanes }: Page<A>): ReadonlyArray<A> =>
  lanes
    .flatMap(({ records }) => records)
    .sort(
      (a, b) => (lanes.length > 1 && a.timestampMs - b.timestampMs) || a.partition - b.partition || a.offset - b.offset
    )

/** Returns the page's records in its direction. Unlike `recordsOf`, it keeps every partition in the order of its offsets. */
export function sequenceOf<A extends Placed>(page: Page<A>): ReadonlyArray<A> {
  const rest = new Map(page.lanes.map(({ partition, records }) => [partition, records.values()]))
  const turns = page.backward ? recordsOf(page).toReversed() : recordsOf(page)
  return turns.map(({ partition }) => rest.get(partition)!.next().value!)
}

export const offsetsIn = (ranges: ReadonlyArray<Range>): number =>
  ranges.reduce((sum, { startOffset, endOffset }) => sum + endOffset - startOffset, 0)
