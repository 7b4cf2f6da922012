/**
 * The brokers and the controller that this node reports to clients.
 *
 * A node that has lost contact with the controller cannot know whether it still leads any partition. It reports itself
 * as fenced and reports no controller, so that clients switch to the other brokers.
 *
 * That is not enough for all clients. KafkaJS discards a response that lacks a leader, with its list of brokers, and asks
 * the same node again. @platformatic/kafka asks only its first broker for a coordinator. A node whose metadata is stale
 * therefore *refers* clients to another node, which either serves them or returns an error that makes them ask again.
 */
import { hasStaleMetadata } from "@chronik-effect/core/node/Standing.ts"
import { Context, Effect, Layer } from "effect"
import { NodeConfig } from "../config/NodeConfig.ts"
import { NodeHealth } from "../observe/NodeHealth.ts"
import type { Observability } from "../observe/Observability.ts"
import { allBrokerViews, type BrokerView, controllerId } from "./ClusterView.ts"
import { MetadataStore } from "./MetadataStore.ts"

export interface ClientView {
  /** Includes fenced brokers. */
  readonly all: ReadonlyArray<BrokerView>
  readonly live: ReadonlyArray<BrokerView>
  /** The live brokers, and those whose connection broke within the last second. */
  readonly recent: ReadonlyArray<BrokerView>
  /** -1 if there is none. */
  readonly controllerId: number
  /** The brokers to refer clients to if this node's metadata is stale. Otherwise empty, because they would know no more. */
  readonly referrals: ReadonlyArray<BrokerView>
}

export interface Failovers {
  /** Completes when no failover is in progress. */
  readonly settled: Effect.Effect<void>
  /** Returns whether the connection to a node broke within the last second. */
  readonly isJustLost: (node: number) => boolean
  readonly isConnected: (node: number) => boolean
}

/** Provided by `cluster/Failovers.ts`. A standalone node has no failovers. */
export const Failovers: Context.Service<Failovers, Failovers> = Context.Service("chronik/Failovers")

export const layerNoFailovers: Layer.Layer<Failovers> = Layer.succeed(Failovers, {
  settled: Effect.void,
  isJustLost: () => false,
  isConnected: () => false
})

export const makeClientView: Effect.Effect<
  (listener: string) => ClientView,
  never,
  MetadataStore | NodeConfig | Failovers | Observability
> = Effect.gen(function* () {
  const store = yield* MetadataStore
  const { nodeId } = yield* NodeConfig
  const health = yield* NodeHealth
  const { isJustLost, isConnected } = yield* Failovers
  return (listener) => {
    const isCutOff = health.has("no-controller")
    const all = allBrokerViews(store.image(), listener).map((broker) =>
      isCutOff && broker.nodeId === nodeId ? { ...broker, fenced: true } : broker
    )
    const live = all.filter(({ fenced }) => !fenced)
    const recent = all.filter((broker) => !broker.fenced || isJustLost(broker.nodeId))
    // The nodes that one without a session can reach may be cut off with it, and would refer the client back.
    const beyond = health.contact === "cut-off" ? live.filter((broker) => !isConnected(broker.nodeId)) : []
    const referrals = !isCutOff || !hasStaleMetadata(health.contact) ? [] : beyond.length > 0 ? beyond : live
    return { all, live, recent, controllerId: isCutOff ? -1 : controllerId(nodeId, live), referrals }
  }
})
