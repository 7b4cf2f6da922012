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
    "1 if this node leads the metadata log (is the controller), otherwise 0.",
    quorum.leader?.node === nodeId ? 1 : 0
  )
  page.gauge(
    "chronik_metadata_has_leader",
    "1 if this node knows a leader of the metadata log, otherwise 0.",
    quorum.leader === undefined ? 0 : 1
  )
  page.counter(
    "chronik_metadata_term_total",
    "Current term of the metadata log. It increases with each election, successful or not.",
    quorum.term
  )
  page.counter("chronik_metadata_offset_total", "Committed entries in the metadata log.", quorum.committedOffset)
  page.gauge(
    "chronik_nodes_fenced",
    "Nodes that are fenced because the controller receives no heartbeats from them.",
    fenced
  )
  page.histograms(
    "chronik_metadata_change_seconds",
    "Time from proposing a metadata change until this node has applied it.",
    1e-6,
    [[{}, measures.proposals]]
  )
}

/** Adds the lag of each follower node across the partitions that this node leads. */
export const replicaMetrics = (page: MetricPage, replication: Replication | undefined): void => {
  const lags = new Map<number, { records: number; most: number }>()
  for (const { replica, partitionImage } of replication?.hostedReplicas.hosted.values() ?? []) {
    if (replica.role !== "leader" || partitionImage === undefined) continue
    for (const node of partitionImage.replicas) {
      const progress = replica.progress(node)
      if (progress === undefined) continue
      const behind = Math.max(0, replica.logEndOffset - (progress.match?.offset ?? replica.logStartOffset))
      const lag = lags.getOrInsert(node, { records: 0, most: 0 })
      lag.records += behind
      lag.most = Math.max(lag.most, behind)
    }
  }
  const of = (value: "records" | "most") => Array.from(lags, ([node, lag]) => [{ node }, lag[value]] as const)
  page.labelled(
    "chronik_replica_lag_records",
    "gauge",
    "Follower lag in records, summed over the partitions led by this node.",
    of("records")
  )
  page.labelled(
    "chronik_replica_lag_records_max",
    "gauge",
    "Largest follower lag in records among the partitions led by this node.",
    of("most")
  )
}
