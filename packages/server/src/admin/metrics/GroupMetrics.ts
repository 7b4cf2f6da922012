/**
 * Metrics for the consumer groups that this node coordinates, including their lag.
 *
 * **Bounds** Only the `GROUPS_MAX` series with the largest lag are exported. Partitions without a replica on this node
 * are not counted, because only other nodes know their end offsets.
 */
import type { GroupSummary } from "@chronik-effect/core/group/GroupViews.ts"
import type { MetricPage } from "../../observe/MetricPage.ts"
import type { Partitions } from "../../replication/Partitions.ts"

export const GROUPS_MAX = 200

/** Returns a lookup of the high watermarks that this node knows. */
export const endOffsets =
  (partitions: Partitions["Service"]) =>
  (topic: string, partition: number): number | undefined =>
    partitions.find(topic, partition)?.highWatermark

export const groupMetrics = (page: MetricPage, groups: ReadonlyArray<GroupSummary>): void => {
  const states = new Map<string, number>()
  for (const { groupState } of groups) states.set(groupState, (states.get(groupState) ?? 0) + 1)
  page.labelled(
    "chronik_groups",
    "gauge",
    "Groups coordinated by this node, by state.",
    Array.from(states, ([state, count]) => [{ state }, count] as const)
  )
  const lags = groups.flatMap(({ groupId, topics }) =>
    topics.map(({ topic, lag }) => [{ group: groupId, topic }, lag] as const)
  )
  page.labelled(
    "chronik_group_lag_records",
    "gauge",
    `Consumer lag in records, by group and topic. Limited to the ${GROUPS_MAX} largest values.`,
    lags.sort((a, b) => b[1] - a[1]).slice(0, GROUPS_MAX)
  )
  page.gauge(
    "chronik_group_lag_records_unnamed",
    "Group and topic pairs omitted from chronik_group_lag_records.",
    Math.max(0, lags.length - GROUPS_MAX)
  )
}
