/**
 * Metrics for share groups: the work of the partitions that this node leads, and the counts of the groups that it
 * coordinates.
 *
 * **Bounds** `GroupReport` chooses the exported pairs. The counts come from the partitions' leaders, and a scrape waits
 * for them only briefly.
 */

import type { Deliveries } from "@chronik-effect/core/admin/Deliveries.ts"
import type { MetricPage } from "../../observe/MetricPage.ts"
import { PAIRS_MAX } from "../../progress/GroupPairs.ts"
import type { GroupReport } from "../../progress/GroupReport.ts"
import type { ShareGroups } from "../../share/ShareGroups.ts"

export const shareMetrics = (page: MetricPage, shares: ShareGroups["Service"]): void => {
  const statistics = shares.statistics()
  page.gauge("chronik_share_sessions", "Open share sessions on this node.", statistics.sessions)
  page.labelled("chronik_share_records_total", "counter", "Records of share groups on this leader, by event.", [
    [{ event: "acquired" }, statistics.acquired],
    [{ event: "accepted" }, statistics.accepted],
    [{ event: "released" }, statistics.released],
    [{ event: "rejected" }, statistics.rejected],
    [{ event: "renewed" }, statistics.renewed],
    [{ event: "expired" }, statistics.expired],
    [{ event: "redelivered" }, statistics.redelivered],
    [{ event: "dead_lettered" }, statistics.deadLettered],
    [{ event: "discarded" }, statistics.discarded]
  ])
}

export const deliveryMetrics = (page: MetricPage, { shares, shareGroups }: GroupReport): void => {
  const rows = shares.named
  const samples = (count: keyof Deliveries) =>
    rows.map((row) => [{ group: row.group, topic: row.topic }, row.deliveries[count] ?? 0] as const)
  const by = `by share group and topic. Limited to ${PAIRS_MAX} pairs.`
  page.labelled(
    "chronik_share_group_in_flight_records",
    "gauge",
    `Records that members hold, ${by}`,
    samples("inFlight")
  )
  page.labelled(
    "chronik_share_group_redeliveries_total",
    "counter",
    `Deliveries after a record's first, ${by}`,
    samples("redelivered")
  )
  page.labelled(
    "chronik_share_group_dead_letters_total",
    "counter",
    `Records written to the dead-letter topic, ${by}`,
    samples("deadLettered")
  )
  page.labelled(
    "chronik_share_group_dead_letters_pending",
    "gauge",
    `Records waiting for the dead-letter topic, ${by}`,
    samples("deadLettersPending")
  )
  page.labelled(
    "chronik_share_group_discarded_records_total",
    "counter",
    `Failed records without a dead-letter topic, ${by}`,
    samples("discarded")
  )
  page.labelled(
    "chronik_share_group_deleted_records_total",
    "counter",
    `Unfinished records that retention or DeleteRecords removed, ${by}`,
    samples("deleted")
  )
  const whole = [...Map.groupBy(rows, ({ group }) => group).values()].filter((own) => own.length === own[0]!.topics)
  page.gauge(
    "chronik_share_groups_unnamed",
    "Share groups with a topic omitted from the metrics by share group, because of the limit or a late response.",
    shareGroups - whole.length
  )
}
