/** Builds the times and waits of a record's way. */
import type { Bounds } from "./WayFacts.ts"
import type { WayTime, WayWait } from "./WayRpcs.ts"

export const passed = (bounds: Partial<Bounds>, node: number | null, note: string): WayTime => ({
  state: "passed",
  earliestMs: bounds.earliestMs ?? null,
  latestMs: bounds.latestMs ?? null,
  node,
  note
})

export const timeless = (state: WayTime["state"], note: string): WayTime => ({
  state,
  earliestMs: null,
  latestMs: null,
  node: null,
  note
})

/** Bounds this close together count as one time. */
const EXACT_MS = 1

export const isExact = ({ earliestMs, latestMs }: WayTime): boolean =>
  earliestMs !== null && latestMs !== null && latestMs - earliestMs <= EXACT_MS

type Details = Pick<WayWait, "cause" | "text"> & Partial<WayWait>

export const waitOf = (durationMs: number | null, details: Details): WayWait => ({
  durationMs: durationMs === null ? null : Math.max(0, durationMs),
  isLowerBound: false,
  isOngoing: false,
  nodes: [],
  transactionalId: null,
  ...details
})

/** Returns the wait between two steps, which is as short as their bounds allow. A pending step waits until `nowMs`. */
export function waitBetween(from: WayTime, to: WayTime, nowMs: number, details: Details): WayWait {
  const isOngoing = to.state === "pending"
  const toMs = isOngoing ? nowMs : to.earliestMs
  return waitOf(from.latestMs === null || toMs === null ? null : toMs - from.latestMs, {
    isLowerBound: !isExact(from) || !(isOngoing || isExact(to)),
    isOngoing,
    ...details
  })
}
