/**
 * The protocol by which a node with a damaged data directory asks the other nodes whether it may discard its files. The
 * node sends its directory id over a peer tunnel (a byte stream between two nodes), and gets one JSON response. The
 * response holds a rebuild plan. If the node must keep its files, the plan gives the reason. Otherwise, it lists the
 * node's partitions and the nodes that hold their other replicas.
 *
 * While it asks, the damaged node does not take part in the metadata log. So if a majority confirms the controller's
 * leadership during that time, the metadata log is known to work without the damaged node.
 */

import type { ClientSocket, ClientSocketHandlers } from "@chronik-effect/client/io/NetClient.ts"
import { planRebuild, type RebuildPlan } from "@chronik-effect/core/metadata/Rebuild.ts"
import { PEER_LISTENER } from "@chronik-effect/core/node/PeerDiscovery.ts"
import type { PeerAddress } from "@chronik-effect/core/peer/PeerMessage.ts"
import { Deferred, Effect } from "effect"
import { MetadataStore } from "../metadata/MetadataStore.ts"
import { NodeHealth } from "../observe/NodeHealth.ts"
import { PeerTunnels } from "../peer/Peers.ts"
import { ClusterHost } from "./ClusterHost.ts"

export interface RebuildResponse extends RebuildPlan {
  readonly node: number
  /** The end offset of the metadata that the plan is based on. */
  readonly offset: number
  /** All registered nodes. The damaged node's command line may not list them all. */
  readonly peers: ReadonlyArray<PeerAddress>
  /** The controller's state, with times from its own clock. Null on other nodes. */
  readonly control: { readonly term: number; readonly nowMs: number; readonly confirmedMs: number } | null
}

const RESPONSE_MS = 2_000

/** Serves rebuild requests. A request consists of the id of the damaged directory. */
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
    const peers = [...image.brokers.values()].flatMap(({ nodeId, endpoints }) =>
      endpoints
        .filter(({ listener }) => listener === PEER_LISTENER)
        .map(({ host, port }) => ({ node: nodeId, host, port }))
    )
    const nowMs = host.nowMs()
    // Clamp the time, because JSON cannot represent infinity.
    const control = log?.leadsAndCommittedBelow(image.offset)
      ? { term: log.term(), nowMs, confirmedMs: Math.max(0, Math.min(nowMs, log.confirmedMs())) }
      : null
    const plan = planRebuild(image, { node, directoryId }, hasFailed)
    return { ...plan, node: host.node, offset: image.offset, peers, control }
  }
  return (from: number, { data }: ClientSocketHandlers): ClientSocket => ({
    write: ([request]) =>
      data(new TextEncoder().encode(JSON.stringify(respond(from, new TextDecoder().decode(request))))),
    bufferedBytes: () => 0,
    close: () => {}
  })
})

/**
 * Requests a rebuild plan from a node. Returns undefined if the node is down, is still starting, or runs an older
 * release.
 */
export const requestRebuildPlan = (
  node: number,
  directoryId: string
): Effect.Effect<RebuildResponse | undefined, never, PeerTunnels> =>
  Effect.gen(function* () {
    const response = Deferred.makeUnsafe<Uint8Array, string>()
    const opened = (yield* PeerTunnels).open(node, "refill", {
      data: (bytes) => Deferred.doneUnsafe(response, Effect.succeed(bytes)),
      closed: (reason) => Deferred.doneUnsafe(response, Effect.fail(reason))
    })
    const socket = yield* Effect.acquireRelease(opened, ({ close }) => Effect.sync(close), { interruptible: true })
    socket.write([new TextEncoder().encode(directoryId)])
    return JSON.parse(new TextDecoder().decode(yield* Deferred.await(response))) as RebuildResponse
  }).pipe(
    Effect.scoped,
    Effect.timeout(RESPONSE_MS),
    Effect.catch((error) =>
      Effect.as(Effect.logDebug(`Node ${node} did not respond to a rebuild request`, error), undefined)
    )
  )
