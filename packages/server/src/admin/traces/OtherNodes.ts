/**
 * Requests the other nodes' parts of a trace over the peer port. No admin key is involved.
 *
 * A node is skipped if it is disconnected, is slow, or runs a release without tunnels (byte streams over the peer
 * connection). The trace is then incomplete rather than late.
 */
import type { Trace } from "@chronik-effect/core/admin/TraceRpcs.ts"
import { Deferred, Effect, Option } from "effect"
import { PeerTunnels } from "../../peer/Peers.ts"
import type { ReplicaPart } from "./TraceBuilder.ts"
import type { TracesRequest, WritesRequest } from "./TraceHandlers.ts"

/** The timeout. It allows for the other node to load its handlers on the first request. */
const TIMEOUT_MS = 2_000

export type TraceCall =
  | { readonly _tag: "Traces"; readonly payload: TracesRequest }
  | { readonly _tag: "ReplicaWrites"; readonly payload: WritesRequest }

interface Responses {
  readonly Traces: ReadonlyArray<Trace>
  readonly ReplicaWrites: ReadonlyArray<Omit<ReplicaPart, "node"> | null>
}

/** Calls another node. Returns undefined if the node did not respond, for any reason. */
export type CallNode = <Call extends TraceCall>(
  node: number,
  call: Call
) => Effect.Effect<Responses[Call["_tag"]] | undefined>

export const makeCallNode: Effect.Effect<CallNode> = Effect.map(Effect.serviceOption(PeerTunnels), (tunnels) => {
  if (Option.isNone(tunnels)) return () => Effect.undefined
  const exchange = Effect.fnUntraced(function* (node: number, call: TraceCall) {
    const response = Deferred.makeUnsafe<Uint8Array, string>()
    const opened = tunnels.value.open(node, "traces", {
      data: (bytes) => Deferred.doneUnsafe(response, Effect.succeed(bytes)),
      closed: (reason) => Deferred.doneUnsafe(response, Effect.fail(reason))
    })
    const socket = yield* Effect.acquireRelease(opened, ({ close }) => Effect.sync(close))
    socket.write([new TextEncoder().encode(JSON.stringify(call))])
    return JSON.parse(new TextDecoder().decode(yield* Deferred.await(response)))
  }, Effect.scoped)
  return (node, call) =>
    exchange(node, call).pipe(
      // `Traces` gets twice the timeout, because the other node calls its own followers and may wait for one that is
      // down.
      Effect.timeout(call._tag === "Traces" ? 2 * TIMEOUT_MS : TIMEOUT_MS),
      Effect.catchCause((cause) =>
        Effect.as(Effect.logDebug(`Node ${node} did not send its part of a trace`, cause), undefined)
      )
    )
})
