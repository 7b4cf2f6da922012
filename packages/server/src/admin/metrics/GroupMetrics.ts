/**
 * Metrics for the consumer groups that this node coordinates, including their lag.
 *
 * **Bounds** `GroupPairs` chooses the exported series. Partitions without a replica on this node
 * are not counted, because only other nodes know their end offsets.
 */

import { visiting, type Work } from "@chronik-effect/core/base/Work.ts"
import type { GroupSummary } from "@chronik-effect/core/group/GroupViews.ts"
import type { MetricPage } from "../../observe/MetricPage.ts"
import type { Partitions } from "../../replication/Partitions.ts"
import { byLag, type LaggingPair, PAIRS_MAX, ranking } from "./GroupPairs.ts"

/** For this long after its last commit, a group without members does not count as abandoned. */
const RECENT_MS = 3_600_000

/** Returns a lookup of the high watermarks that this node knows. */
export const endOffsets =
  (partitions: Partitions["Service"]) =>
  (topic: string, partition: number): number | undefined =>
    partitions.find(topic, partition)?.highWatermark

/** Adds the metrics to the page. Returns all pairs, including `sharePairs`. */
export function* groupMetrics(
  page: MetricPage,
  groups: ReadonlyArray<GroupSummary>,
  sharePairs: ReadonlyArray<LaggingPair>,
  nowMs: number
): Work<ReadonlyArray<LaggingPair>> {
  const states = new Map<string, number>()
  const known = [...sharePairs]
  const unknown: Array<LaggingPair> = []
  yield* visiting(groups, ({ groupId: group, groupState, members, topics }) => {
    states.set(groupState, (states.get(groupState) ?? 0) + 1)
    for (const { topic, lag, partitions, committedAtMs } of topics) {
      const activity = members > 0 ? "members" : nowMs - committedAtMs < RECENT_MS ? "recent" : "abandoned"
      const pairs = lag === undefined ? unknown : known
      pairs.push({ group, topic, activity, lag, partitions })
    }
  })
  page.labelled(
    "chronik_groups",
    "gauge",
    "Groups coordinated by this node, by state.",
    Array.from(states, ([state, count]) => [{ state }, count] as const)
  )
  const lags = yield* ranking(known, byLag)
  page.labelled(
    "chronik_group_lag_records",
    "gauge",
    `Consumer lag in records, by group and topic. Limited to ${PAIRS_MAX} pairs: groups in use first, then the largest values.`,
    lags.slice(0, PAIRS_MAX).map(({ group, topic, lag = 0 }) => [{ group, topic }, lag] as const)
  )
  page.gauge(
    "chronik_group_lag_records_unnamed",
    "Group and topic pairs omitted from chronik_group_lag_records.",
    Math.max(0, lags.length - PAIRS_MAX)
  )
  return lags.concat(unknown)
}
