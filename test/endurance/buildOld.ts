/**
 * Builds old data directories for `OldNodes.ts`: `buildOld.ts DIRECTORY COUNT AGE`. The nodes run in this process, so
 * that it can make them flush and compact. With a count of 3, it grows the standalone node in the directory to a cluster.
 */
import { writeFileSync } from "node:fs"
import { join } from "node:path"
import { growCluster } from "@chronik-effect/client/admin/ClusterGrowth.ts"
import { setDesiredMembership } from "@chronik-effect/client/admin/MemberAdmin.ts"
import { makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { layerClusterNode, makeLifecycle } from "@chronik-effect/server/Cluster.ts"
import { layerLogging } from "@chronik-effect/server/config/Logging.ts"
import { defaultNodeConfig, NodeConfig } from "@chronik-effect/server/config/NodeConfig.ts"
import type { NodeConfigValues } from "@chronik-effect/server/config/NodeSettings.ts"
import * as Standalone from "@chronik-effect/server/Standalone.ts"
import { LogCleaner } from "@chronik-effect/server/storage/cleaning/LogCleaner.ts"
import { Flusher } from "@chronik-effect/server/storage/flush/Flusher.ts"
import { PartitionStores } from "@chronik-effect/server/storage/log/PartitionStores.ts"
import { Effect, Layer } from "effect"
import { untilHealthy } from "../durability/cluster/Cluster.ts"
import { freePort } from "../support/Ports.ts"
import { writeHistory } from "./OldHistory.ts"

const TIMEOUT_MS = 600_000
const [directory, count, age] = process.argv.slice(2) as [string, string, string]
const nodes = await Promise.all(
  [1, 2, 3].map(async (node) => ({ node, host: "127.0.0.1", port: await freePort(), kafkaPort: await freePort() }))
)
const bootstrap = `127.0.0.1:${nodes[0]!.kafkaPort}`
const connect = makeKafkaClient({ bootstrap, timeoutMs: TIMEOUT_MS })

const valuesOf = (nodeId: number): NodeConfigValues => ({
  ...defaultNodeConfig,
  nodeId,
  kafkaPort: nodes[nodeId - 1]!.kafkaPort,
  dataDir: join(directory, String(nodeId)),
  durability: "unsafe-no-fsync",
  logLevel: "error",
  broker: new Map([["broker.session.timeout.ms", "60000"]])
})

/** Moves all records to segment files, and compacts them. */
const settle = Effect.gen(function* () {
  const flusher = yield* Flusher
  for (const store of (yield* PartitionStores).all()) yield* flusher.flushNow(store)
  yield* Effect.repeat((yield* LogCleaner).round, { until: (passes) => passes === 0 })
  yield* flusher.erase
})

const buildStandalone = Effect.gen(function* () {
  const logs = yield* writeHistory(yield* connect, JSON.parse(age))
  writeFileSync(join(directory, "logs.json"), JSON.stringify(logs))
  yield* settle
}).pipe(Effect.provide(Standalone.layer(valuesOf(1))))

const ClusterNode = Layer.unwrap(Effect.map(NodeConfig, (config) => layerClusterNode(config, makeLifecycle())))

const startNode = (node: number) =>
  Layer.build(
    Layer.provideMerge(Layer.fresh(ClusterNode), NodeConfig.layer({ ...valuesOf(node), peers: nodes.slice(0, node) }))
  )

const buildCluster = Effect.gen(function* () {
  const contexts = [yield* startNode(1)]
  const client = yield* connect
  for (const node of [2, 3]) {
    yield* setDesiredMembership(client, node, "voter")
    contexts.push(yield* startNode(node))
  }
  yield* growCluster(client, nodes.length, () => {})
  yield* Effect.promise(() => untilHealthy(bootstrap, TIMEOUT_MS))
  for (const context of contexts) yield* Effect.provide(settle, context)
})

await Effect.runPromise(
  Effect.provide(
    Effect.scoped<void, unknown, Effect.Services<typeof buildCluster>>(count === "1" ? buildStandalone : buildCluster),
    layerLogging(valuesOf(1))
  )
)
