/** The last step of a node's start: its report, and the conditions of its host. */
import { clientAuthOf, isOpen } from "@chronik-effect/core/config/ListenerConfig.ts"
import { Context, Effect } from "effect"
import type { NodeRef } from "./admin/AdminServer.ts"
import { deriveHostConditions } from "./cluster/HostConditions.ts"
import { NodeConfig } from "./config/NodeConfig.ts"
import type { CallAdmin, StartReport } from "./config/StartReport.ts"
import { VERSION } from "./config/Version.ts"
import { MetadataStore } from "./metadata/MetadataStore.ts"
import { AdminPort } from "./network/AdminPort.ts"
import { KafkaListener } from "./network/KafkaListener.ts"
import { KafkaPort } from "./network/KafkaPort.ts"
import { RegistryPort } from "./network/RegistryPort.ts"
import * as BatchProposer from "./replication/BatchProposer.ts"
import { NodeIdentity } from "./storage/directory/NodeIdentity.ts"
import { Wal } from "./storage/wal/Wal.ts"

/** The result of a completed start. */
export class Started extends Context.Service<
  Started,
  {
    readonly report: (readyMs: number) => StartReport
    readonly failure: Effect.Effect<string>
    readonly callAdmin: CallAdmin
    readonly nodeRef: NodeRef
  }
>()("chronik/Started") {}

export const makeStarted = Effect.fnUntraced(function* (nodeRef: NodeRef) {
  const config = yield* NodeConfig
  const listener = yield* KafkaListener
  const identity = yield* NodeIdentity
  const admin = (yield* AdminPort).bound
  const registry = yield* RegistryPort
  const metadata = yield* MetadataStore
  const wal = yield* Wal
  const proposer = yield* BatchProposer.BatchProposer
  const recoveredFrames = wal.stats().frames
  const image = metadata.image()
  let topics = 0
  let partitions = 0
  for (const topic of image.topics()) {
    if (topic.internal) continue
    topics++
    partitions += topic.partitions.length
  }
  const { listeners } = yield* KafkaPort
  const { advertised } = listeners[0]!
  yield* deriveHostConditions
  return Started.of({
    nodeRef,
    callAdmin: async (request) => (await import("./admin/InProcessCalls.ts")).callInProcess(nodeRef, request),
    failure: Effect.raceFirst(
      Effect.map(proposer.failure, (error) => error.message),
      metadata.failure
    ),
    report: (readyMs) => ({
      version: VERSION,
      nodeId: config.nodeId,
      clusterId: image.clusterId,
      host: listener.host,
      port: listener.port,
      advertisedHost: advertised.host,
      advertisedPort: advertised.port,
      listeners: listeners.map(({ name, protocol, host, port, advertised }) => {
        const open = isOpen({ host, protocol }, clientAuthOf(config.broker, { name, protocol }))
        return { name, protocol, host, port, advertised, open }
      }),
      admin,
      schemaRegistryUrl: registry?.url,
      durability: config.durability,
      metadataAcks:
        config.peers !== undefined && config.broker.text("metadata.acks") === "leader" ? "leader" : undefined,
      dataDir: config.durability === "ephemeral" ? undefined : config.dataDir,
      fsyncMicros: config.durability === "durable" ? wal.stats().lastSyncMicros : undefined,
      fresh: identity.fresh,
      recovery: {
        cleanStop: wal.recovered.cleanStop,
        topics,
        partitions,
        walFrames: recoveredFrames,
        tornBytes: wal.recovered.tornBytes,
        elapsedMs: readyMs
      },
      readyMs
    })
  })
})
