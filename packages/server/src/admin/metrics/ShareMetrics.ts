/**
 * Metrics for share groups: the work of the partitions that this node leads, and the counts of the groups that it
 * coordinates.
 *
 * **Bounds** Only `PAIRS_MAX` group and topic pairs are exported. Those with pending dead letters or lost records
 * come first, so that the alerts see them. The counts come from the partitions' leaders, and a scrape
 * waits for them only briefly.
 */
import { type Deliveries, sumDeliveries } from "@chronik-effect/core/admin/Deliveries.ts"
import type { GroupSummary, TopicLag } from "@chronik-effect/core/group/GroupViews.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { Effect } from "effect"
import type { MetricPage } from "../../observe/MetricPage.ts"
import type { ShareGroups } from "../../share/ShareGroups.ts"
import { knownLag } from "../ShareProgress.ts"

const PAIRS_MAX = 200
const CONCURRENCY = 64
const TIMEOUT_MS = 3_000

interface Row extends TopicLag, Deliveries {
  readonly group: string
}

const hasLosses = ({ discarded, deleted = 0 }: Row): boolean => discarded + deleted > 0

const nodeMetrics = (page: MetricPage, shares: ShareGroups["Service"]): void => {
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

const deliveryMetrics = (page: MetricPage, rows: ReadonlyArray<Row>): void => {
  const samples = (count: keyof Deliveries) =>
    rows.map((row) => [{ group: row.group, topic: row.topic }, row[count] ?? 0] as const)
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
}

/** Adds the metrics to the page. Returns `groups` with the lag and the offsets of the share groups filled in. */
export const shareMetrics = Effect.fnUntraced(function* (
  page: MetricPage,
  shares: ShareGroups["Service"],
  groups: ReadonlyArray<GroupSummary>
): Effect.fn.Return<ReadonlyArray<GroupSummary>> {
  nodeMetrics(page, shares)
  const ids = groups.filter(({ groupType }) => groupType === "share").map(({ groupId }) => groupId)
  const known = new Map<string, ReadonlyArray<Row>>()
  const offsets = new Map<string, GroupSummary["offsets"]>()
  const read = (group: string) =>
    Effect.map(shares.progress(group), ({ errorCode, partitions }) => {
      const byTopic = Map.groupBy(partitions, ({ topic }) => topic)
      const rows = Array.from(byTopic, ([topic, own]) => ({ group, topic, lag: knownLag(own), ...sumDeliveries(own) }))
      if (errorCode !== ErrorCode.NONE) return
      known.set(group, rows)
      offsets.set(
        group,
        partitions.map(({ topic, partition, startOffset }) => ({ topic, partition, offset: startOffset }))
      )
    })
  yield* Effect.timeoutOption(Effect.forEach(ids, read, { concurrency: CONCURRENCY, discard: true }), TIMEOUT_MS)
  const rows = ids
    .flatMap((group) => known.get(group) ?? [])
    .sort(
      (a, b) =>
        b.deadLettersPending - a.deadLettersPending || Number(hasLosses(b)) - Number(hasLosses(a)) || b.lag - a.lag
    )
  deliveryMetrics(page, rows.slice(0, PAIRS_MAX))
  page.gauge(
    "chronik_share_groups_unnamed",
    "Share groups with a topic omitted from the metrics by share group, because of the limit or a late response.",
    ids.length - known.size + new Set(rows.slice(PAIRS_MAX).map(({ group }) => group)).size
  )
  return groups.map((group) => ({
    ...group,
    topics: known.get(group.groupId) ?? group.topics,
    offsets: offsets.get(group.groupId) ?? group.offsets
  }))
})
