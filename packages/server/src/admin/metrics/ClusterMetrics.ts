/** The metadata log, the other nodes, this node's health, and how far the followers of its partitions are behind. */
import type { HealthItem } from "@chronik-effect/core/node/HealthReport.ts"
import { PROBLEM_KINDS } from "@chronik-effect/core/node/Problem.ts"
import type { QuorumState } from "../../metadata/MetadataLog.ts"
import type { MeasureSet } from "../../observe/Measures.ts"
import type { MetricPage } from "../../observe/MetricPage.ts"
import type { Replication } from "../../replication/Replication.ts"

export const clusterMetrics = (
  page: MetricPage,
  quorum: QuorumState,
  nodeId: number,
  fenced: number,
  measures: MeasureSet
): void => {
  page.gauge(
    "chronik_metadata_leader",
    "1 where this node leads the metadata log.",
    quorum.leader?.node === nodeId ? 1 : 0
  )
  page.gauge("chronik_metadata_has_leader", "1 while this node knows a leader.", quorum.leader === undefined ? 0 : 1)
  page.counter("chronik_metadata_term_total", "Elections of the metadata log's leader, won or not.", quorum.term)
  page.counter(
    "chronik_metadata_offset_total",
    "Entries of the metadata log that are committed.",
    quorum.committedOffset
  )
  page.gauge("chronik_nodes_fenced", "Nodes that the cluster does not hear of.", fenced)
  page.histograms("chronik_metadata_change_seconds", "From a change of metadata until it is in force here.", 1e-6, [
    [{}, measures.proposals]
  ])
}

/** From the same report as `cluster status`. */
export const healthMetrics = (page: MetricPage, node: number, report: ReadonlyArray<HealthItem>): void => {
  const problems = report.filter((found) => found.item === "problem")
  const partitions = report.filter((found) => found.item === "partition")
  page.labelled(
    "chronik_node_problems",
    "gauge",
    "Current problems of this node, by kind.",
    PROBLEM_KINDS.map((kind) => [{ node, kind }, problems.filter((problem) => problem.kind === kind).length] as const)
  )
  page.gauge(
    "chronik_partitions_rejecting_writes",
    "Partitions led here that reject acks=all, for any reason.",
    partitions.filter(({ rejectsWrites }) => rejectsWrites).length
  )
  page.gauge(
    "chronik_partitions_under_replicated",
    "Partitions led here with a replica that is behind or missing.",
    partitions.filter(({ behind }) => behind.length > 0).length
  )
}

/** By node, of all partitions that this one leads. */
export const replicaMetrics = (page: MetricPage, replication: Replication | undefined): void => {
  const lags = new Map<number, { records: number; most: number }>()
  for (const { replica, placed } of replication?.hosting.hosted.values() ?? []) {
    if (replica.role !== "leader" || placed === undefined) continue
    for (const node of placed.replicas) {
      const progress = replica.progress(node)
      if (progress === undefined) continue
      const behind = Math.max(0, replica.logEndOffset - (progress.match?.offset ?? replica.logStartOffset))
      const lag = lags.get(node) ?? { records: 0, most: 0 }
      lags.set(node, { records: lag.records + behind, most: Math.max(lag.most, behind) })
    }
  }
  const of = (value: "records" | "most") => Array.from(lags, ([node, lag]) => [{ node }, lag[value]] as const)
  page.labelled(
    "chronik_replica_lag_records",
    "gauge",
    "Records that a follower lacks, all partitions led here.",
    of("records")
  )
  page.labelled("chronik_replica_lag_records_max", "gauge", "The same of the partition that lacks most.", of("most"))
}
