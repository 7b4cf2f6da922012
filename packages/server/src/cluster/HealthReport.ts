/** Builds this node's health report (`core/node/HealthReport`) from its current state, for `cluster status` and the metrics. */
import type { BrokerConfig } from "@chronik-effect/core/config/BrokerConfig.ts"
import { plaintextWarnings } from "@chronik-effect/core/config/PeerTls.ts"
import { rateOf, THROTTLED_RATES } from "@chronik-effect/core/config/ReassignmentThrottle.ts"
import { heartbeatWarnings } from "@chronik-effect/core/config/SessionTimeout.ts"
import type { MetadataImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { Problem } from "@chronik-effect/core/model/Problem.ts"
import { type HealthItem, type PartitionHealth, partitionHealth } from "@chronik-effect/core/node/HealthReport.ts"
import { desiredRole, nextVoterChange } from "@chronik-effect/core/node/VoterPlan.ts"
import { Effect } from "effect"
import { ClusterTiming } from "../actor/ClusterTiming.ts"
import { NodeConfig } from "../config/NodeConfig.ts"
import { monotonicMicros } from "../io/process/EventLoopTick.ts"
import type { SharedLog } from "../metadata/MetadataLog.ts"
import { MetadataStore } from "../metadata/MetadataStore.ts"
import { NodeHealth } from "../observe/NodeHealth.ts"
import type { Observability } from "../observe/Observability.ts"
import { ClusterPeers } from "../peer/PeerRpc.ts"
import { Partitions } from "../replication/Partitions.ts"
import { PartitionStores } from "../storage/log/PartitionStores.ts"
import { Wal } from "../storage/wal/Wal.ts"
import { Upgrade } from "./Upgrade.ts"

const VOTERS_CHANGING: Problem = {
  kind: "voters-changing",
  message:
    "The voters of the metadata log are changing, so the cluster may not tolerate a failure yet. Wait until the new voters have caught up."
}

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
    const problems = isChanging ? [...health.all, VOTERS_CHANGING] : health.all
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

const throttleWarnings = (broker: BrokerConfig): ReadonlyArray<string> =>
  [...THROTTLED_RATES.keys()].flatMap((name) => {
    const rate = rateOf(broker.text(name))
    if (rate === undefined) return []
    return (
      `${name} limits reassignments and rebuilds to ${rate} bytes per second. To remove the limit, run ` +
      `"config alter broker --unset ${name}", with the node's ID after "broker" if it was set for one node.`
    )
  })

const ONLY_OWN_PEER =
  "--peer names no other node, so a start with an empty disk could create a second cluster. Add the other nodes " +
  "to --peer before the next start."

const warningItem = (message: string): HealthItem => ({ item: "warning", message })

/** Reports what `client/health/ClusterWarnings` needs. A standalone node has neither a session nor reassignments. */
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
    const limits = health.limitWarnings().map(warningItem)
    if (peers === undefined) return limits
    const broker = metadata.brokerConfig()
    const lacksPeers = config.peers?.length === 1 && metadata.image().brokers.size > 1
    return [
      ...limits,
      ...[...plaintextWarnings(config.broker), ...(lacksPeers ? [ONLY_OWN_PEER] : [])].map(warningItem),
      ...[...heartbeatWarnings(broker), ...throttleWarnings(broker)].map(warningItem),
      { item: "session", timeoutMs: broker.integer("broker.session.timeout.ms"), extensionMs: peers.extension.ms }
    ]
  }
})

export const makeDiskReport: Effect.Effect<() => ReadonlyArray<HealthItem>, never, Partitions | PartitionStores | Wal> =
  Effect.gen(function* () {
    const partitions = yield* Partitions
    const wal = yield* Wal
    const { context } = yield* PartitionStores
    return (): ReadonlyArray<HealthItem> => {
      let usedBytes = wal.stats().fileBytes
      for (const { store } of partitions.all()) usedBytes += store.segments.bytes
      const space = context.disk.space(context.dataDirectory)
      return [{ item: "disk", usedBytes, freeBytes: space?.usableBytes ?? null, totalBytes: space?.totalBytes ?? null }]
    }
  })

export const makeReleaseReport: Effect.Effect<() => ReadonlyArray<HealthItem>, never, Upgrade> = Effect.map(
  Upgrade,
  ({ report }) =>
    () => [report()]
)
