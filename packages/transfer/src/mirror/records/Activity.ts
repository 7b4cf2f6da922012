/** Learns how long a topic's producers pause, so that a cutover does not mistake a slow producer for a stopped one. */
import * as Schema from "effect/Schema"

export const Activity = Schema.Struct({
  /** The sum of the source's end offsets, and when it was first seen. */
  total: Schema.Number,
  sinceMs: Schema.Number,
  /** How long each of the previous sums was seen. */
  pausesMs: Schema.Array(Schema.Number)
})
export type Activity = typeof Activity.Type

const PAUSES_KEPT = 12

/** `previousMs` is the time of this command's previous observation. */
export const withTotal = (before: Activity | undefined, total: number, nowMs: number, previousMs: number): Activity => {
  if (before?.total === total) return before
  const pausesMs = before === undefined ? [] : [...before.pausesMs, Math.max(0, previousMs - before.sinceMs)]
  return { total, sinceMs: nowMs, pausesMs: pausesMs.slice(-PAUSES_KEPT) }
}
