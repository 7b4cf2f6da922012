/**
 * Metrics for the groups that this node coordinates: their lag, their states, and the causes of their conditions.
 *
 * **Bounds** `GroupReport` chooses the exported series, and `GroupSurvey` limits the requests to other nodes.
 */

import type { Cause } from "@chronik-effect/core/conditions/GroupConditions.ts"
import { Effect } from "effect"
import { MetricPage } from "../../observe/MetricPage.ts"
import { PAIRS_MAX } from "../../progress/GroupPairs.ts"
import { GroupReport, makeGroupReport } from "../../progress/GroupReport.ts"
import { LAG_TIME_NAMES, lagTimeMetrics } from "./LagTimeMetrics.ts"
import { deliveryMetrics } from "./ShareMetrics.ts"

/** The metrics that need the logs of other nodes. */
const REMOTE_NAMES = [
  "chronik_group_lag_records_unnamed",
  "chronik_group_lag_unknown_partitions",
  "chronik_group_deleted_records",
  "chronik_group_partitions",
  "chronik_group_condition_seconds",
  "chronik_group_condition_limit_seconds"
]

function stateMetrics(page: MetricPage, { pairs, causesByCode }: GroupReport): void {
  page.labelled(
    "chronik_group_partitions",
    "gauge",
    `Partitions by group, topic and state, as "group describe" shows it. Absent if 0. Limited to ${PAIRS_MAX} pairs: groups in use first, then the largest lags.`,
    pairs.named.flatMap(({ group, topic, states }) =>
      Object.entries(states).map(([state, count]) => [{ group, topic, state }, count] as const)
    )
  )
  const samplesOf = (msOf: (cause: Cause) => number | undefined) =>
    causes.flatMap((cause) => {
      const [{ reason }, ms] = [cause, msOf(cause)]
      const { group, topic, _tag: code } = reason
      return ms === undefined
        ? []
        : [[{ group, topic, code, state: "state" in reason ? reason.state._tag : "" }, ms / 1_000] as const]
    })
  const causes = [...causesByCode.values()].flatMap(({ items }) => items)
  page.labelled(
    "chronik_group_condition_seconds",
    "gauge",
    `How long the cause of a group's condition has lasted, by group, topic, code and state. It is 0 if the cause has no start. Each code has a limit from which "doctor" and the alerts report it. Limited to ${PAIRS_MAX} pairs per code.`,
    samplesOf(({ forMs }) => forMs)
  )
  page.labelled(
    "chronik_group_condition_limit_seconds",
    "gauge",
    "The group's own max.record.wait.ms, for each series of chronik_group_condition_seconds to which it applies. Absent if the group has the default.",
    samplesOf(({ limitMs }) => limitMs)
  )
}

export function reportMetrics(page: MetricPage, report: GroupReport): void {
  const { groupStates, lags, partial, losing, overtaken } = report
  deliveryMetrics(page, report)
  page.labelled(
    "chronik_groups",
    "gauge",
    "Groups coordinated by this node, by state.",
    Array.from(groupStates, ([state, count]) => [{ state }, count] as const)
  )
  page.labelled(
    "chronik_group_lag_records",
    "gauge",
    `Unread offsets in the log, by group and topic. A partition without a commit does not count, because its lag is unknown. Limited to ${PAIRS_MAX} pairs: groups in use first, then the largest values.`,
    lags.named.map(({ group, topic, lag }) => [{ group, topic }, lag!] as const)
  )
  page.gauge(
    "chronik_group_lag_records_unnamed",
    "Group and topic pairs omitted from chronik_group_lag_records.",
    Math.max(0, lags.count - PAIRS_MAX)
  )
  page.labelled(
    "chronik_group_lag_unknown_partitions",
    "gauge",
    `Partitions that chronik_group_lag_records leaves out, by group and topic: their offsets are unknown, or they have records but no commit. Absent if 0. Limited to ${PAIRS_MAX} pairs: groups in use first, then the largest values.`,
    partial.named.map(({ group, topic, unknown }) => [{ group, topic }, unknown] as const)
  )
  page.labelled(
    "chronik_group_deleted_records",
    "gauge",
    `Offsets between a consumer group's commit and the start of the log, which were deleted unread, by group and topic. Absent if 0. Limited to ${PAIRS_MAX} pairs: groups in use first, then the largest values.`,
    losing.named.map(({ group, topic, deleted }) => [{ group, topic }, deleted] as const)
  )
  page.labelled(
    "chronik_group_lost_records_total",
    "counter",
    `Offsets that were deleted unread, and that a consumer group's commits have passed since, by group and topic. Absent if 0. Limited to ${PAIRS_MAX} pairs: groups in use first, then recent losses.`,
    overtaken.named.map(({ group, topic, passed }) => [{ group, topic }, passed] as const)
  )
  stateMetrics(page, report)
}

/** Adds the metrics to the page. It does only the work that the metrics need which `search` matches. */
export const groupMetrics = Effect.fnUntraced(function* (page: MetricPage, search: string) {
  const matches = (names: Iterable<string>): boolean => [...names].some((name) => name.includes(search))
  const blank = new MetricPage()
  reportMetrics(blank, new GroupReport(0))
  if (!matches(blank.names) && !matches(LAG_TIME_NAMES)) return
  const report = yield* (yield* makeGroupReport)(matches(REMOTE_NAMES) ? "full" : "local")
  reportMetrics(page, report)
  if (matches(LAG_TIME_NAMES)) yield* lagTimeMetrics(page, report.timed)
})
