/**
 * How a node with a damaged data directory asks the others whether it may give up its files: one JSON request and one JSON response on a
 * tunnel. It takes no part in the metadata log meanwhile, so a controller that a majority confirms does without it.
 */
import { planRefill, type RefillPlan } from "@chronik-effect/core/metadata/Refill.ts"
import { PEER_LISTENER } from "@chronik-effect/core/node/Acquaintance.ts"
import type { PeerAddress } from "@chronik-effect/core/peer/PeerMessage.ts"
import { Deferred, Effect } from "effect"
import type { ClientSocket, ClientSocketHandlers } from "../io/NetClient.ts"
import { MetadataStore } from "../metadata/MetadataStore.ts"
import { NodeHealth } from "../observe/NodeHealth.ts"
import { PeerTunnels } from "../peer/Peers.ts"
import { ClusterHost } from "./ClusterHost.ts"

export interface RefillResponse extends RefillPlan {
  readonly node: number
  /** End offset of the metadata from which the plan was made. */
  readonly offset: number
  /** The damaged node's own command line may not name them all. */
  readonly peers: ReadonlyArray<PeerAddress>
  /** Of the controller, by its own clock; null on other nodes. */
  readonly control: { readonly term: number; readonly nowMs: number; readonly confirmedMs: number } | null
}

const RESPONSE_MS = 2_000

/** The request is the ID of the damaged directory. */
export const serveRefills = Effect.gen(function* () {
  const host = yield* ClusterHost
  const health = yield* NodeHealth
  const metadata = yield* MetadataStore
  const respond = (node: number, directoryId: string): RefillResponse => {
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
    // JSON has no infinite numbers.
    const control = log?.isSettledBelow(image.offset)
      ? { term: log.term(), nowMs, confirmedMs: Math.max(0, Math.min(nowMs, log.confirmedMs())) }
      : null
    const plan = planRefill(image, { node, directoryId }, hasFailed)
    return { ...plan, node: host.node, offset: image.offset, peers, control }
  }
  return (from: number, { data }: ClientSocketHandlers): ClientSocket => ({
    write: ([request]) =>
      data(new TextEncoder().encode(JSON.stringify(respond(from, new TextDecoder().decode(request))))),
    bufferedBytes: () => 0,
    close: () => {}
  })
})

/** Undefined: the node is down, still starting, or of an older release. */
export const askAboutRefill = (
  node: number,
  directoryId: string
): Effect.Effect<RefillResponse | undefined, never, PeerTunnels> =>
  Effect.gen(function* () {
    const response = Deferred.makeUnsafe<Uint8Array, string>()
    const opened = (yield* PeerTunnels).open(node, "refill", {
      data: (bytes) => Deferred.doneUnsafe(response, Effect.succeed(bytes)),
      closed: (reason) => Deferred.doneUnsafe(response, Effect.fail(reason))
    })
    const socket = yield* Effect.acquireRelease(opened, ({ close }) => Effect.sync(close), { interruptible: true })
    socket.write([new TextEncoder().encode(directoryId)])
    return JSON.parse(new TextDecoder().decode(yield* Deferred.await(response))) as RefillResponse
  }).pipe(
    Effect.scoped,
    Effect.timeout(RESPONSE_MS),
    Effect.catch((error) => Effect.as(Effect.logDebug(`Node ${node} did not respond about a refill`, error), undefined))
  )
