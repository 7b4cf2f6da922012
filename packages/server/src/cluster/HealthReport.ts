/** Builds this node's health report (`core/node/HealthReport`) from its current state, for `cluster status` and the metrics. */

import { importReasons } from "@chronik-effect/core/conditions/ClusterConditions.ts"
import { conditionOf } from "@chronik-effect/core/conditions/Conditions.ts"
import { shortened } from "@chronik-effect/core/conditions/Lists.ts"
import type { BrokerConfig } from "@chronik-effect/core/config/BrokerConfig.ts"
import { OPEN_RESTORE } from "@chronik-effect/core/config/MirrorSource.ts"
import { plaintextWarnings } from "@chronik-effect/core/config/PeerTls.ts"
import { rateOf, THROTTLED_RATES } from "@chronik-effect/core/config/ReassignmentThrottle.ts"
import { heartbeatWarnings } from "@chronik-effect/core/config/SessionTimeout.ts"
import { IMPORT_SOURCE } from "@chronik-effect/core/config/TopicConfig.ts"
import type { MetadataImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { type HealthItem, type PartitionHealth, partitionHealth } from "@chronik-effect/core/node/HealthReport.ts"
import { desiredRole, nextVoterChange } from "@chronik-effect/core/node/VoterPlan.ts"
import { Effect } from "effect"
import { ClusterTiming } from "../actor/ClusterTiming.ts"
import { NodeConfig } from "../config/NodeConfig.ts"
import { monotonicMicros } from "../io/process/EventLoopTick.ts"
import type { SharedLog } from "../metadata/MetadataLog.ts"
import { MetadataStore } from "../metadata/MetadataStore.ts"
import { NodeHealth, problemOf, type WarningReason } from "../observe/NodeHealth.ts"
import type { Observability } from "../observe/Observability.ts"
import { ClusterPeers } from "../peer/PeerRpc.ts"
import { Partitions } from "../replication/Partitions.ts"
import { PartitionStores } from "../storage/log/PartitionStores.ts"
import { Wal } from "../storage/wal/Wal.ts"
import { Upgrade } from "./Upgrade.ts"

/** Whether a voter change is pending. Only the leader of the metadata log knows the current voters. */
const areVotersChanging = (log: SharedLog, image: MetadataImage, nodeId: number): boolean => {
  const leader = log.leader()
  if (leader?.node !== nodeId) return false
  const others = image.liveBrokers().filter((broker) => broker.nodeId !== nodeId)
  const present = [leader, ...others.map(({ nodeId: node, directoryId }) => ({ node, directoryId }))]
  return nextVoterChange(log.configuration(), present, (node) => desiredRole(image, node, false)) !== undefined
}

const healthOf = (partitions: Partitions["Service"], topic: string, number: number, nowMs: number): PartitionHealth => {
  const partition = partitions.find(topic, number)
  if (partition?.closedWith !== ErrorCode.NONE) return { rejectsWrites: true, behind: [] }
  const hostedReplicas = partitions.replication?.hostedReplicas
  const hosted = hostedReplicas?.get(partition.topicId, number)
  if (hostedReplicas === undefined || hosted === undefined)
    return { rejectsWrites: partition.lacksReplicas, behind: [] }
  return partitionHealth(hosted, hostedReplicas.fenced, nowMs)
}

export const makeHealthReport: Effect.Effect<
  () => ReadonlyArray<HealthItem>,
  never,
  NodeConfig | MetadataStore | Partitions | Observability
> = Effect.gen(function* () {
  const { nodeId } = yield* NodeConfig
  const metadata = yield* MetadataStore
  const partitions = yield* Partitions
  const health = yield* NodeHealth
  const { msAt } = yield* ClusterTiming
  return () => {
    const nowMs = msAt(monotonicMicros())
    const image = metadata.image()
    const isChanging = metadata.shared !== undefined && areVotersChanging(metadata.shared.log, image, nodeId)
    const problems = isChanging ? [...health.all, problemOf({ _tag: "voters-changing" })] : health.all
    const items = problems.map((problem): HealthItem => ({ item: "problem", ...problem }))
    const { isUnavailable } = health
    for (const { name: topic, partitions: all } of image.topics()) {
      for (const { partition, leader } of all) {
        if (leader !== nodeId) continue
        const found = healthOf(partitions, topic, partition, nowMs)
        const rejectsWrites = isUnavailable || found.rejectsWrites
        const { behind } = found
        if (rejectsWrites || behind.length > 0)
          items.push({ item: "partition", topic, partition, rejectsWrites, behind })
      }
    }
    return items
  }
})

const throttleReasons = (broker: BrokerConfig): ReadonlyArray<WarningReason> =>
  [...THROTTLED_RATES.keys()].flatMap((config) => {
    const bytesPerSecond = rateOf(broker.text(config))
    return bytesPerSecond === undefined ? [] : { _tag: "reassignment-throttle", config, bytesPerSecond }
  })

const peerReasons = (config: NodeConfig["Service"], metadata: MetadataStore["Service"]): Array<WarningReason> => {
  const broker = metadata.brokerConfig()
  const reasons: Array<WarningReason> = []
  if (plaintextWarnings(config.broker).length > 0) reasons.push({ _tag: "plaintext-peers" })
  if (config.peers?.length === 1 && metadata.image().brokers.size > 1) reasons.push({ _tag: "only-own-peer" })
  if (heartbeatWarnings(broker).length > 0) {
    const timeoutMs = broker.integer("broker.session.timeout.ms")
    reasons.push({ _tag: "short-session", timeoutMs, heartbeatMs: broker.integer("broker.heartbeat.interval.ms") })
  }
  return [...reasons, ...throttleReasons(broker)]
}

const itemsOf = (item: "warning" | "condition", reasons: ReadonlyArray<WarningReason>): ReadonlyArray<HealthItem> =>
  shortened(reasons.map((reason) => conditionOf(reason))).map((condition) => ({ item, ...condition }))

/** Only the controller reports the unfinished imports, so that a client gets each of them once. */
const importItems = (metadata: MetadataStore["Service"]): ReadonlyArray<HealthItem> => {
  if (metadata.shared?.log.leads() === false) return []
  const sources = new Map<string, string>()
  const open: Array<string> = []
  for (const { name, configs } of metadata.image().topics()) {
    const source = configs.get(IMPORT_SOURCE)
    if (source) sources.set(name, source)
    else if (configs.get(OPEN_RESTORE.name) === OPEN_RESTORE.value) open.push(name)
  }
  return itemsOf("condition", importReasons({ sources, open }))
}

/** Reports the conditions that leave the node healthy. A standalone node has neither a session nor reassignments. */
export const makeWarningReport: Effect.Effect<
  () => ReadonlyArray<HealthItem>,
  never,
  NodeConfig | MetadataStore | ClusterPeers | Observability
> = Effect.gen(function* () {
  const config = yield* NodeConfig
  const metadata = yield* MetadataStore
  const health = yield* NodeHealth
  const peers = yield* ClusterPeers
  return (): ReadonlyArray<HealthItem> => {
    const imports = importItems(metadata)
    if (peers === undefined) return [...itemsOf("warning", health.warnings), ...imports]
    const timeoutMs = metadata.brokerConfig().integer("broker.session.timeout.ms")
    return [
      ...itemsOf("warning", [...health.warnings, ...peerReasons(config, metadata)]),
      ...imports,
      { item: "session", timeoutMs, extensionMs: peers.extension.ms }
    ]
  }
})

export const makeDiskReport: Effect.Effect<
  () => ReadonlyArray<HealthItem>,
  never,
  Partitions | PartitionStores | Wal | NodeHealth
> = Effect.gen(function* () {
  const partitions = yield* Partitions
  const wal = yield* Wal
  const health = yield* NodeHealth
  const { context } = yield* PartitionStores
  return (): ReadonlyArray<HealthItem> => {
    let usedBytes = wal.stats().fileBytes
    for (const { store } of partitions.all()) usedBytes += store.segments.bytes
    const space = context.disk.space(context.dataDirectory)
    const use = { usedBytes, freeBytes: space?.usableBytes ?? null, totalBytes: space?.totalBytes ?? null }
    return [{ item: "disk", ...use, ...(health.expiringBytes && { expiringBytes: health.expiringBytes }) }]
  }
})

export const makeReleaseReport: Effect.Effect<() => ReadonlyArray<HealthItem>, never, Upgrade | NodeConfig> =
  Effect.gen(function* () {
    const { report } = yield* Upgrade
    const { peers, dev } = yield* NodeConfig
    const nodesMax = peers === undefined ? 1 : dev && peers.length
    return () => [{ ...report(), nodesMax }]
  })
