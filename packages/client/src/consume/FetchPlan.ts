/**
 * Decides what a `Reader` asks one leader for. It is pure.
 *
 * The main fetch has every range with room in its buffer, and waits for records unless some are known to be there.
 * While it waits, a side fetch that never waits serves the ranges that have come too late for it.
 *
 * Batches that exceed their shares can use up the budget. A range is then fetched only if it is awaited, or if it is in
 * trouble, whose time runs on.
 */
import { assert } from "@chronik-effect/core/base/Assert.ts"
import type { Lane } from "./Lane.ts"

export const BUDGET_BYTES = 32 * 1024 * 1024
export const WAIT_MS = 500
const SHARE_BYTES_MIN = 4 * 1024
const SHARE_BYTES_MAX = 1024 * 1024

export interface FetchPlan<L extends Lane> {
  /** In the order of the request. */
  readonly lanes: ReadonlyArray<L>
  readonly maxWaitMs: number
}

/** The limit of a buffer, and of one fetch into it. A buffer with room can therefore grow to twice its share. */
export const shareOf = (budgetBytes: number, lanes: number): number =>
  Math.max(SHARE_BYTES_MIN, Math.min(SHARE_BYTES_MAX, Math.floor(budgetBytes / 2 / lanes)))

export const hasRoom = (lane: Lane, shareBytes: number): boolean => lane.bufferedBytes < shareBytes

interface Situation {
  readonly shareBytes: number
  /** Whether the buffers have used up the budget. */
  readonly isFull: boolean
  readonly isMainWaiting: boolean
}

/** `lanes` has the range that was served least recently first, because only the first is sure to get a batch. */
export function planFetch<L extends Lane>(
  line: "main" | "side",
  lanes: Iterable<L>,
  { shareBytes, isFull, isMainWaiting }: Situation
): FetchPlan<L> | undefined {
  assert(line === "side" || !isMainWaiting, "a leader has one waiting fetch")
  if (line === "side" && !isMainWaiting) return undefined
  const topics = new Map<string, Map<number, L>>()
  for (const lane of lanes) {
    assert(!lane.isFetched, "a range that is fetched has left its leader")
    if (lane.isFetching || !hasRoom(lane, shareBytes) || (line === "side" && lane.backlog === "none")) continue
    if (isFull && !lane.isAwaited && lane.failures === 0) continue
    // A request has a partition only once, so a second range of it takes the next turn.
    topics.getOrInsertComputed(lane.range.topic, () => new Map()).getOrInsert(lane.range.partition, lane)
  }
  const asked = [...topics.values()].flatMap((partitions) => [...partitions.values()])
  if (asked.length === 0) return undefined
  const waits = line === "main" && !asked.some(({ backlog }) => backlog === "more")
  return { lanes: asked, maxWaitMs: waits ? WAIT_MS : 0 }
}
