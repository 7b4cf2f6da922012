/** The metrics of the archive. A node without one exports no series, unless its cluster has had one. */
import type { HealthItem, TierHealth } from "@chronik-effect/core/node/HealthReport.ts"
import { uptimeMs } from "@chronik-effect/platform/runtime/Host.ts"
import type { ArchiveService } from "../../archive/service/Archive.ts"
import type { MetricPage } from "../../observe/MetricPage.ts"

const series = (value: number | undefined): ReadonlyArray<readonly [Record<string, string>, number]> =>
  value === undefined ? [] : [[{}, value]]

function tierMetrics(page: MetricPage, tiers: TierHealth | undefined, archive: ArchiveService | undefined): void {
  page.labelled(
    "chronik_archive_offload_backlog_bytes",
    "gauge",
    "Size of the segments beyond the local retention that are still on disk, in the partitions that this node leads.",
    series(tiers?.backlogBytes)
  )
  page.labelled(
    "chronik_archive_read_bytes_total",
    "counter",
    "Bytes that this node has downloaded for readers of tiered topics.",
    series(archive?.tierReads.bytes)
  )
  page.labelled(
    "chronik_archive_failed_reads_total",
    "counter",
    "Reads of tiered records that have failed.",
    series(archive?.tierReads.failures)
  )
  page.labelled(
    "chronik_archive_warnings",
    "gauge",
    "1 for each kind of warning that doctor shows, such as tier for lost tiered records, damage until a repair, unreadable for a denied read, scrub for a stalled scrub, or sweep if expired objects cannot be deleted.",
    Array.from(new Set(archive?.status().warnings?.map(({ kind }) => kind)), (kind) => [{ kind }, 1] as const)
  )
}

export function archiveMetrics(
  page: MetricPage,
  report: ReadonlyArray<HealthItem>,
  archive: ArchiveService | undefined
): void {
  const item = report.find((one) => one.item === "archive")
  const totals = archive?.totals
  tierMetrics(page, item?.tiers, archive)
  const status = item?.status ?? undefined
  page.labelled(
    "chronik_archive_enabled",
    "gauge",
    "1 with --archive. 0 if another node has an archive, and this node has neither a location nor --archive off.",
    series(item && Number(status !== undefined))
  )
  page.labelled(
    "chronik_archive_complete",
    "gauge",
    "1 if this node knows of a time up to which the archive has everything, and 0 before that.",
    series(status && Number(status.lagMs !== null))
  )
  page.labelled(
    "chronik_archive_lag_seconds",
    "gauge",
    "The archive has everything that was committed longer ago than this. Until it is complete, the process's uptime.",
    series(status && (status.lagMs ?? uptimeMs()) / 1_000)
  )
  page.labelled(
    "chronik_archive_lag_max_seconds",
    "gauge",
    "The value of archive.lag.max.ms.",
    series(status && status.lagMaxMs / 1_000)
  )
  page.labelled(
    "chronik_archive_problems",
    "gauge",
    "1 if the archiver reports a problem, which doctor shows.",
    series(status && Number(status.problem !== null))
  )
  page.labelled(
    "chronik_archive_bytes",
    "gauge",
    "Size of the records in the newest restore point.",
    series(status?.bytes)
  )
  page.labelled(
    "chronik_archive_requests_total",
    "counter",
    "Requests of this node to the archive's store.",
    series(totals?.requests)
  )
  page.labelled(
    "chronik_archive_failed_requests_total",
    "counter",
    "Requests to the archive's store that have failed.",
    series(totals?.failedRequests)
  )
  page.labelled(
    "chronik_archive_uploaded_bytes_total",
    "counter",
    "Bytes that this node has uploaded to the archive.",
    series(totals?.uploadedBytes)
  )
}
