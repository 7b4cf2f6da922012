/**
 * Metrics for the consumer groups that this node coordinates, including their lag.
 *
 * **Bounds** `GroupPairs` chooses the exported series. A partition without an in-sync replica on this node needs a
 * request to its leader, for which a scrape waits only briefly.
 */

import { readTopicLogs } from "@chronik-effect/client/admin/LogSpans.ts"
import { filtering, visiting, type Work } from "@chronik-effect/core/base/Work.ts"
import type { GroupSummary, SpanOf, TopicLag } from "@chronik-effect/core/group/GroupViews.ts"
import { Effect } from "effect"
import { NodeConfig } from "../../config/NodeConfig.ts"
import { GroupCoordinator } from "../../coordinator/GroupCoordinator.ts"
import { MetadataStore } from "../../metadata/MetadataStore.ts"
import { METRICS_CLIENT_ID } from "../../observe/Measures.ts"
import type { MetricPage } from "../../observe/MetricPage.ts"
import { Partitions } from "../../replication/Partitions.ts"
import { inProcessClients } from "../../security/InProcessClient.ts"
import { byLag, type LaggingPair, PAIRS_MAX, type Pair, ranking } from "./GroupPairs.ts"

/** For this long after its last commit, a group without members does not count as abandoned. */
const RECENT_MS = 3_600_000
const TIMEOUT_MS = 1_000

const NAMES = [
  "chronik_group_lag_records_unnamed",
  "chronik_group_lag_unknown_partitions",
  "chronik_group_deleted_records"
]

/** Summarizes this node's groups. It asks other nodes only if `search` matches a metric that needs their offsets. */
export const groupSummaries = Effect.fnUntraced(function* (search: string) {
  const { nodeId } = yield* NodeConfig
  const coordinator = yield* GroupCoordinator
  const partitions = yield* Partitions
  const image = (yield* MetadataStore).image()
  const elsewhere = new Set<string>()
  const here: SpanOf = (topic, partition) => {
    const { leader = -1, isr = [] } = image.topic(topic)?.partitions[partition] ?? {}
    if (leader < 0) return undefined
    const log = isr.includes(nodeId) ? partitions.find(topic, partition) : undefined
    if (log === undefined) elsewhere.add(topic)
    return log && { start: log.logStartOffset, end: log.highWatermark }
  }
  const groups = yield* coordinator.summarize(here)
  if (elsewhere.size === 0 || !NAMES.some((name) => name.includes(search))) return groups
  const { make } = yield* inProcessClients({ clientId: METRICS_CLIENT_ID, timeoutMs: TIMEOUT_MS })
  const logs = yield* Effect.flatMap(make, (client) => readTopicLogs(client, elsewhere, TIMEOUT_MS)).pipe(
    Effect.scoped,
    Effect.catch((error) => Effect.as(Effect.logDebug("Cannot find the leaders for the lag.", error), undefined))
  )
  return yield* coordinator.summarize(
    (topic, partition) => here(topic, partition) ?? logs?.spans.get(topic)?.[partition]
  )
})

/** Chooses among the pairs in which a count is above 0. */
function* nonzero<A extends Pair>(pairs: ReadonlyArray<A>, countOf: (pair: A) => number) {
  const counted = yield* filtering(pairs, (pair) => countOf(pair) > 0)
  const ranked = yield* ranking(counted, (a, b) => countOf(b) - countOf(a))
  return ranked.slice(0, PAIRS_MAX)
}

/** Adds the metrics to the page. Returns all pairs, including `sharePairs`. */
export function* groupMetrics(
  page: MetricPage,
  groups: ReadonlyArray<GroupSummary>,
  sharePairs: ReadonlyArray<LaggingPair>,
  nowMs: number
): Work<ReadonlyArray<LaggingPair>> {
  const states = new Map<string, number>()
  const consumerPairs: Array<Pair & TopicLag> = []
  yield* visiting(groups, ({ groupId: group, groupState, members, topics }) => {
    states.set(groupState, (states.get(groupState) ?? 0) + 1)
    for (const own of topics) {
      const activity = members > 0 ? "members" : nowMs - own.committedAtMs < RECENT_MS ? "recent" : "abandoned"
      consumerPairs.push({ group, activity, ...own })
    }
  })
  const pairs = sharePairs.concat(consumerPairs)
  page.labelled(
    "chronik_groups",
    "gauge",
    "Groups coordinated by this node, by state.",
    Array.from(states, ([state, count]) => [{ state }, count] as const)
  )
  const lags = yield* ranking(yield* filtering(pairs, ({ lag }) => lag !== undefined), byLag)
  page.labelled(
    "chronik_group_lag_records",
    "gauge",
    `Unread offsets in the log, by group and topic. An assigned partition without a commit counts from its start. Limited to ${PAIRS_MAX} pairs: groups in use first, then the largest values.`,
    lags.slice(0, PAIRS_MAX).map(({ group, topic, lag }) => [{ group, topic }, lag!] as const)
  )
  page.gauge(
    "chronik_group_lag_records_unnamed",
    "Group and topic pairs omitted from chronik_group_lag_records.",
    Math.max(0, lags.length - PAIRS_MAX)
  )
  const partial = yield* nonzero(pairs, ({ unknown = 0 }) => unknown)
  page.labelled(
    "chronik_group_lag_unknown_partitions",
    "gauge",
    `Partitions that chronik_group_lag_records leaves out, by group and topic: their offsets are unknown, or they have records but neither a commit nor a member. Absent if 0. Limited to ${PAIRS_MAX} pairs: groups in use first, then the largest values.`,
    partial.map(({ group, topic, unknown = 0 }) => [{ group, topic }, unknown] as const)
  )
  const losing = yield* nonzero(consumerPairs, ({ deleted }) => deleted)
  page.labelled(
    "chronik_group_deleted_records",
    "gauge",
    `Offsets between a consumer group's commit and the start of the log, which were deleted unread, by group and topic. Absent if 0. Limited to ${PAIRS_MAX} pairs: groups in use first, then the largest values.`,
    losing.map(({ group, topic, deleted }) => [{ group, topic }, deleted] as const)
  )
  return pairs
}
