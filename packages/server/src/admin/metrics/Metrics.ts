/**
 * `/metrics`: everything that the node measures, put together when somebody asks.
 *
 * Names follow Prometheus' conventions. What floors write down as they work is in `observe/Measures`; all else is read here from
 * the services that know it.
 */
import { Effect } from "effect"
import { makeHealthReport } from "../../cluster/HealthReport.ts"
import { NodeConfig } from "../../config/NodeConfig.ts"
import { GroupCoordinator } from "../../coordinator/GroupCoordinator.ts"
import { MetadataLog } from "../../metadata/MetadataLog.ts"
import { MetadataStore } from "../../metadata/MetadataStore.ts"
import { KafkaListener } from "../../network/KafkaListener.ts"
import { Fibers } from "../../observe/Fibers.ts"
import { loopWatch } from "../../observe/LoopWatch.ts"
import { Measures } from "../../observe/Measures.ts"
import { MetricPage } from "../../observe/MetricPage.ts"
import { ClientQuotas } from "../../quota/ClientQuotas.ts"
import { Partitions } from "../../replication/Partitions.ts"
import { LogCleaner } from "../../storage/cleaning/LogCleaner.ts"
import { Scrub } from "../../storage/cleaning/Scrub.ts"
import { PartitionStores } from "../../storage/log/PartitionStores.ts"
import { Settler } from "../../storage/settling/Settler.ts"
import { Wal } from "../../storage/wal/Wal.ts"
import { clusterMetrics, healthMetrics, replicaMetrics } from "./ClusterMetrics.ts"
import { endOffsets, groupMetrics } from "./GroupMetrics.ts"
import { fiberMetrics, loopMetrics, processMetrics } from "./NodeMetrics.ts"
import { networkMetrics, requestMetrics } from "./RequestMetrics.ts"
import { diskMetrics, filesMetrics, scrubMetrics, walMetrics } from "./StorageMetrics.ts"
import { topicMetrics } from "./TopicMetrics.ts"

/** All of them, as they are now. */
export const metricsPage = Effect.gen(function* () {
  // A node that is looked at every few seconds is watched, too.
  loopWatch.touch()
  const page = new MetricPage()
  const measures = yield* Measures
  const { nodeId } = yield* NodeConfig
  const metadata = yield* MetadataStore
  const partitions = yield* Partitions
  const image = metadata.image()
  page.labelled("chronik_node_info", "gauge", "Always 1.", [[{ node: nodeId, cluster: image.clusterId }, 1]])
  requestMetrics(page, measures)
  networkMetrics(page, (yield* KafkaListener).stats, (yield* ClientQuotas).muted())
  const wal = yield* Wal
  walMetrics(page, wal.stats(), wal.segmentBytes, measures)
  const { disk, dataDirectory } = (yield* PartitionStores).context
  diskMetrics(page, disk.space(dataDirectory))
  filesMetrics(page, (yield* Settler).stats, (yield* LogCleaner).stats)
  scrubMetrics(page, (yield* Scrub).stats)
  yield* topicMetrics(page, partitions, image, measures)
  const fenced = [...image.brokers.values()].filter((broker) => broker.fenced).length
  clusterMetrics(page, (yield* MetadataLog).quorum(), nodeId, fenced, measures)
  page.counter(
    "chronik_replicas_created_total",
    "Replicas made here, those opened at the start included.",
    partitions.replicasCreated()
  )
  healthMetrics(page, nodeId, (yield* makeHealthReport)())
  replicaMetrics(page, partitions.replication)
  groupMetrics(page, yield* (yield* GroupCoordinator).summarize(endOffsets(partitions)))
  fiberMetrics(page, yield* Fibers)
  loopMetrics(page)
  processMetrics(page)
  return page
})

/** The page, to be served as `CONTENT_TYPE`. */
export const metricsText = Effect.map(metricsPage, (page) => page.text())

/** What the page asks the node for. */
export type MetricServices = Effect.Services<typeof metricsPage>
