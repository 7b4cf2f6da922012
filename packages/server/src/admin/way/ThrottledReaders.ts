/** Reads how long a quota kept each reader of a partition from fetching one offset. */
import type { ThrottledReader } from "@chronik-effect/core/admin/WayFacts.ts"
import { monotonicMicros } from "../../io/process/EventLoopTick.ts"
import type { Passage } from "../../observe/OffsetHistory.ts"
import type { Passages, Reader, Throttles } from "../../observe/Passages.ts"
import { boundsOf, type ToMs } from "./GroupFacts.ts"

interface Query {
  /** The log's rows of fetches, oldest first. */
  readonly fetches: ReadonlyArray<Passage<Reader>>
  readonly offset: number
  readonly readableMs: number
  readonly toMs: ToMs
}

/** Returns how much of the throttles' time must lie between two times. */
const throttledMs = (all: ReadonlyArray<Throttles>, fromMs: number, untilMs: number, toMs: ToMs): number =>
  all.reduce((sum, { fromMicros, toMicros, totalMicros }) => {
    const outsideMs = Math.max(0, fromMs - toMs(fromMicros)) + Math.max(0, toMs(toMicros) - untilMs)
    return sum + Math.max(0, totalMicros / 1_000 - outsideMs)
  }, 0)

export function throttledReaders(passages: Passages, query: Query): ReadonlyArray<ThrottledReader> {
  const { fetches, offset, readableMs, toMs } = query
  const nowMicros = monotonicMicros()
  const throttles = passages.throttlesOfReaders(nowMicros)
  // Each reader's first row that has the offset, or else its last earlier one.
  const rows = new Map<number, Passage<Reader>>()
  for (const row of fetches)
    if (throttles.has(row.who) && row.from <= offset && (rows.get(row.who)?.end ?? 0) <= offset) rows.set(row.who, row)
  return [...rows.values()].flatMap((row) => {
    const { clientId, host, group: shareGroup = null } = row.subject!
    const [own, hasRecord] = [throttles.get(row.who)!, offset < row.end]
    const servedMs = hasRecord ? boundsOf(row, offset, toMs).earliestMs : toMs(row.lastMicros)
    const durationMs = throttledMs(own, readableMs, hasRecord ? servedMs : toMs(nowMicros), toMs)
    const isOngoing = !hasRecord && own.at(-1)!.toMicros === nowMicros
    return durationMs > 0 ? [{ clientId, host, shareGroup, servedMs, hasRecord, durationMs, isOngoing }] : []
  })
}
