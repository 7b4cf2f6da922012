/**
 * A node on its own, and how any node is started by callers outside of Effect. What both kinds are made of is in `Layers.ts`.
 */

import { Prng } from "@chronik-effect/core/base/Prng.ts"
import type { Command } from "@chronik-effect/core/metadata/Command.ts"
import { decideElectionsAfterRestart } from "@chronik-effect/core/metadata/Decide.ts"
import { incarnationOf } from "@chronik-effect/core/metadata/Incarnation.ts"
import { Cause, Context, Data, Effect, Exit, Layer, Random, Scope } from "effect"
import { layerLogging } from "./config/Logging.ts"
import { NodeConfig, type NodeConfigShape, type NodeConfigValues } from "./config/NodeConfig.ts"
import { monotonicMicros } from "./io/Turn.ts"
import { beginSettling, directoryOf, type Ground, layerNode, Started } from "./Layers.ts"
import { MetadataLog } from "./metadata/MetadataLog.ts"
import { MetadataStore } from "./metadata/MetadataStore.ts"
import { AdminPort } from "./network/AdminPort.ts"
import { KafkaPort } from "./network/KafkaPort.ts"
import type { RunningNode } from "./observe/StartReport.ts"
import * as Partitions from "./replication/Partitions.ts"
import { NodeIdentity } from "./storage/directory/NodeIdentity.ts"
import { Wal } from "./storage/wal/Wal.ts"

/** The metadata does not take this node: its data directory is older than what the cluster has seen of it. */
class RegistrationRefused extends Data.TaggedError("RegistrationRefused")<{ readonly reason: string }> {
  override get message() {
    return `The node cannot register: ${this.reason} A restored old data directory must be formatted anew.`
  }
}

/** Registers this start of the node, then lets the settler and the sweep of orphans begin: all partitions are open. */
const Registration = Layer.effectDiscard(
  Effect.gen(function* () {
    const config = yield* NodeConfig
    const port = yield* KafkaPort
    const identity = yield* NodeIdentity
    const metadata = yield* MetadataStore
    yield* Partitions.Partitions
    // However long the machine or its disk stand still: nobody is there who would try again.
    const propose = (command: Command) => metadata.propose(command, Number.POSITIVE_INFINITY)
    const registered = yield* propose({
      _tag: "RegisterNode",
      nodeId: config.nodeId,
      incarnation: incarnationOf(identity.incarnation, new Prng(yield* Random.nextIntBetween(0, 2 ** 32 - 1))),
      directoryId: identity.directoryId,
      endpoints: [...port.endpoints, ...(yield* AdminPort).endpoints],
      rack: config.broker.text("broker.rack") ?? null
    })
    if (registered._tag === "Rejected") return yield* new RegistrationRefused({ reason: registered.message })
    if (config.durability === "unsafe-no-fsync" && !(yield* Wal).recovered.cleanStop) {
      // What was acknowledged may be gone: with a new epoch clients find out that the log was cut.
      yield* Effect.forEach(decideElectionsAfterRestart(metadata.image(), config.nodeId), propose)
    }
    yield* beginSettling
  })
)

/** The metadata, and with it the configs, which name the addresses that this node really has. */
const layerMetadata = (directory: string) =>
  Layer.unwrap(
    Effect.gen(function* () {
      const { clusterId, nodeId, directoryId } = yield* NodeIdentity
      const { listeners } = yield* KafkaPort
      return MetadataStore.layer({ clusterId, listeners }).pipe(
        Layer.provideMerge(
          MetadataLog.layerSingle({ directory: `${directory}/metadata`, self: { node: nodeId, directoryId } })
        )
      )
    })
  )

/** A node on its own under the configuration that is provided. */
export const layerAlone = (config: NodeConfigShape, ground?: Ground) =>
  layerNode(config, { Metadata: layerMetadata(directoryOf(config)), Replicas: Partitions.layer, Registration }, ground)

/** A whole node as a layer; it serves when the layer is built. */
export const layer = (values: Partial<NodeConfigValues>) =>
  Layer.unwrap(Effect.map(NodeConfig, (config) => layerAlone(config))).pipe(
    Layer.provideMerge(NodeConfig.layer(values)),
    Layer.provide(layerLogging({ logFormat: values.logFormat ?? "pretty", logLevel: values.logLevel ?? "info" }))
  )

/** Starts a node for callers outside of Effect. Rejects with the typed error that stopped the start. */
export const startStandalone = (values: NodeConfigValues): Promise<RunningNode> => start(values, layer(values))

/** Builds a node's layer in a scope of its own. */
export const start = async <E>(values: NodeConfigValues, node: Layer.Layer<Started, E>): Promise<RunningNode> => {
  const startedAt = values.durability === "ephemeral" ? monotonicMicros() / 1000 : 0
  const scope = Scope.makeUnsafe()
  const logging = layerLogging(values)
  const close = (exit: Exit.Exit<unknown, unknown>) =>
    Effect.runPromise(Scope.close(scope, exit).pipe(Effect.provide(logging)))
  const built = await Effect.runPromiseExit(Layer.build(node).pipe(Scope.provide(scope), Effect.provide(logging)))
  if (Exit.isFailure(built)) {
    await close(built)
    throw Cause.squash(built.cause)
  }
  const started = Context.get(built.value, Started)
  const report = started.report(monotonicMicros() / 1000 - startedAt)
  let closing: Promise<void> | undefined
  return {
    host: report.host,
    port: report.port,
    bootstrap: `${report.advertisedHost}:${report.advertisedPort}`,
    report,
    failed: Effect.runPromise(Effect.raceFirst(started.failure, Effect.never)),
    close: () => (closing ??= close(Exit.void))
  }
}
