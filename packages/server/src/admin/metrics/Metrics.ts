/**
 * `/metrics`: collects all metrics of the node on each scrape.
 *
 * Names follow Prometheus conventions. Values that must be recorded as they occur, such as latencies, come from
 * `observe/Measures`. Everything else is read here from the service that owns it.
 */

import { forEachInSlices, inSlices, pace } from "@chronik-effect/platform/runtime/Slices.ts"
import { Effect } from "effect"
import { Archive } from "../../archive/service/Archive.ts"
import { makeDiskReport, makeHealthReport, makeReleaseReport, makeWarningReport } from "../../cluster/HealthReport.ts"
import { NodeConfig } from "../../config/NodeConfig.ts"
import { VERSION } from "../../config/Version.ts"
import { makeArchiveReport } from "../../handlers/configs/ArchiveReport.ts"
import { limitRatios } from "../../handlers/configs/LimitUsage.ts"
import { MetadataLog } from "../../metadata/MetadataLog.ts"
import { MetadataStore } from "../../metadata/MetadataStore.ts"
import { KafkaListener } from "../../network/KafkaListener.ts"
import { Fibers } from "../../observe/Fibers.ts"
import { loopWatch } from "../../observe/LoopWatch.ts"
import { Measures } from "../../observe/Measures.ts"
import { MetricPage } from "../../observe/MetricPage.ts"
import { ClientQuotas } from "../../quota/ClientQuotas.ts"
import { Partitions } from "../../replication/Partitions.ts"
import { ShareGroups } from "../../share/ShareGroups.ts"
import { LogCleaner } from "../../storage/cleaning/LogCleaner.ts"
import { Scrub } from "../../storage/cleaning/Scrub.ts"
import { Flusher } from "../../storage/flush/Flusher.ts"
import { PartitionStores } from "../../storage/log/PartitionStores.ts"
import { Wal } from "../../storage/wal/Wal.ts"
import { archiveMetrics } from "./ArchiveMetrics.ts"
import { certificateMetrics } from "./CertificateMetrics.ts"
import { clusterMetrics, replicaMetrics } from "./ClusterMetrics.ts"
import { conditionMetrics } from "./ConditionMetrics.ts"
import { groupMetrics } from "./GroupMetrics.ts"
import { fiberMetrics, loopMetrics, processMetrics } from "./NodeMetrics.ts"
import { networkMetrics, requestMetrics } from "./RequestMetrics.ts"
import { shareMetrics } from "./ShareMetrics.ts"
import { diskMetrics, filesMetrics, scrubMetrics, walMetrics } from "./StorageMetrics.ts"
import { topicMetrics } from "./TopicMetrics.ts"

/** Reads what the conditions derive from. */
const observeNode = Effect.gen(function* () {
  const [metadata, log, health] = [yield* MetadataStore, yield* MetadataLog, yield* makeHealthReport]
  const others = yield* Effect.all([makeDiskReport, makeArchiveReport, makeReleaseReport, makeWarningReport])
  yield* pace
  // The health of partitions is compared with their leaders in the image, so no pause may come between these.
  const [image, quorum, parts] = [metadata.image(), log.quorum(), [health()]]
  yield* pace
  yield* forEachInSlices(others, (make) => parts.push(make()))
  return { image, quorum, report: parts.flat() }
})

/** Collects at least the metrics whose name contains `search`. */
export const metricsMatching = Effect.fnUntraced(function* (search: string) {
  // A scrape also keeps the event-loop monitor running.
  loopWatch.touch()
  const page = new MetricPage()
  const measures = yield* Measures
  const { nodeId, liveStores } = yield* NodeConfig
  const metadata = yield* MetadataStore
  const partitions = yield* Partitions
  page.labelled("chronik_node_info", "gauge", "Always 1. The labels give the node id and the cluster id.", [
    [{ node: nodeId, cluster: metadata.image().clusterId }, 1]
  ])
  page.labelled("chronik_build_info", "gauge", "Always 1. The label gives the version of chronik-effect.", [
    [{ version: VERSION }, 1]
  ])
  // The counters from which `top` computes rates come before the first pause, so that they are of one instant.
  processMetrics(page)
  loopMetrics(page)
  requestMetrics(page, measures)
  networkMetrics(page, (yield* KafkaListener).stats, (yield* ClientQuotas).muted())
  const wal = yield* Wal
  walMetrics(page, wal.stats(), wal.segmentBytes, measures)
  const { disk, dataDirectory } = (yield* PartitionStores).context
  diskMetrics(page, disk.space(dataDirectory))
  filesMetrics(page, (yield* Flusher).stats, (yield* LogCleaner).stats)
  scrubMetrics(page, (yield* Scrub).stats)
  yield* topicMetrics(page, partitions, measures)
  const { image, quorum, report } = yield* observeNode
  const fenced = [...image.brokers.values()].filter((broker) => broker.fenced).length
  clusterMetrics(page, quorum, nodeId, fenced, measures)
  page.counter(
    "chronik_replicas_created_total",
    "Replicas created on this node, including those opened at startup.",
    partitions.replicasCreated()
  )
  yield* inSlices(conditionMetrics(page, nodeId, { image, controller: quorum.leader?.node ?? -1, report }))
  yield* pace
  archiveMetrics(
    page,
    report.filter(({ item }) => item === "archive"),
    yield* Archive
  )
  replicaMetrics(page, partitions.replication)
  yield* pace
  shareMetrics(page, yield* ShareGroups)
  yield* groupMetrics(page, search)
  page.labelled(
    "chronik_limit_usage_ratio",
    "gauge",
    "Used share of each limit that fills up over time. At 1, the node rejects requests that need more. The kinds of stored state show their share of the limit memory.",
    [...(yield* limitRatios)].map(([limit, ratio]) => [{ limit }, ratio] as const)
  )
  yield* pace
  yield* certificateMetrics(page, liveStores)
  yield* pace
  fiberMetrics(page, yield* Fibers)
  yield* pace
  return page
})

/** Collects the current values of all metrics. */
export const metricsPage = metricsMatching("")

/** The metrics as text, to be served as `CONTENT_TYPE`. */
export const metricsText = Effect.map(metricsPage, (page) => page.text())

/** The node services that the metrics require. */
export type MetricServices = Effect.Services<typeof metricsPage>
