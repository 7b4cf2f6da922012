/**
 * Both ends of the `PlanRebuild` call, by which a node with a damaged data directory asks the other nodes whether it may
 * discard its files. If the node must keep them, the plan gives the reason. Otherwise, it lists the node's partitions
 * and the nodes that hold their other replicas.
 *
 * While it asks, the damaged node does not take part in the metadata log. So if a majority confirms the controller's
 * leadership during that time, the metadata log is known to work without the damaged node.
 */

import { planRebuild } from "@chronik-effect/core/metadata/Rebuild.ts"
import type { SuccessOf } from "@chronik-effect/core/peer/RequestRpcs.ts"
import { Effect } from "effect"
import { MetadataStore } from "../metadata/MetadataStore.ts"
import { NodeHealth } from "../observe/NodeHealth.ts"
import { PeerRpc } from "../peer/PeerRpc.ts"
import { ClusterHost } from "./ClusterHost.ts"

export type RebuildResponse = SuccessOf<"PlanRebuild">

const RESPONSE_MS = 2_000

export const serveRebuildPlans = Effect.gen(function* () {
  const host = yield* ClusterHost
  const health = yield* NodeHealth
  const metadata = yield* MetadataStore
  const respond = (node: number, directoryId: string): RebuildResponse => {
    const image = metadata.image()
    const log = metadata.shared?.log
    const failed = health.all.filter(({ kind }) => kind === "replica-failed")
    const names = new Set(failed.map(({ topic, partition }) => `${partition}/${topic}`))
    const hasFailed = (source: number, topic: string, partition: number) =>
      source === host.node && (health.isUnavailable || names.has(`${partition}/${topic}`))
    const peers = [...image.brokers.values()].flatMap(({ nodeId, peerAddress }) =>
      peerAddress === undefined ? [] : [{ node: nodeId, ...peerAddress }]
    )
    const nowMs = host.nowMs()
    // Clamp the time, because it may be infinite.
    const control = log?.leadsAndCommittedBelow(image.offset)
      ? { term: log.term(), nowMs, confirmedMs: Math.max(0, Math.min(nowMs, log.confirmedMs())) }
      : null
    const plan = planRebuild(image, { node, directoryId }, hasFailed)
    return { ...plan, node: host.node, offset: image.offset, peers, control }
  }
  yield* (yield* PeerRpc).serve("PlanRebuild", ({ directoryId }, from) => Effect.sync(() => respond(from, directoryId)))
})

/** Requests a rebuild plan from a node. Returns undefined if the node is down or is still starting. */
export const requestRebuildPlan = (
  node: number,
  directoryId: string
): Effect.Effect<RebuildResponse | undefined, never, PeerRpc> =>
  PeerRpc.use(({ call }) => call(node, "PlanRebuild", { directoryId })).pipe(
    Effect.timeout(RESPONSE_MS),
    Effect.catch((error) =>
      Effect.as(Effect.logDebug(`Node ${node} did not respond to a rebuild request`, error), undefined)
    )
  )
