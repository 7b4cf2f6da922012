/**
 * Requests the other nodes' traces and requests in flight over the peer port. No admin key is involved.
 *
 * Every call has a timeout, so a result is incomplete rather than late.
 */
import type { Input } from "@chronik-effect/core/admin/AdminRpcs.ts"
import type { InFlightNode, InFlightRequest, Trace } from "@chronik-effect/core/admin/TraceRpcs.ts"
import { Data, Deferred, Effect, Option } from "effect"
import { PeerTunnels } from "../../peer/Peers.ts"
import type { ReplicaPart } from "./TraceBuilder.ts"

export type TraceCall =
  | { readonly _tag: "Traces"; readonly payload: Input<"Traces"> }
  | { readonly _tag: "ReplicaWrites"; readonly payload: Input<"ReplicaWrites"> }
  | { readonly _tag: "OwnInFlight"; readonly payload: Input<"InFlight"> }
  | { readonly _tag: "NewTraces"; readonly payload: NewTracesAsked }

export interface NewTracesAsked extends Input<"FollowTraces"> {
  /** The `position` of the last response, or 0. */
  readonly position: number
  /** The time since the reader began to follow. Requests that ended before that are not new. */
  readonly followedMs: number
}

/** One node's requests in flight. */
export interface OwnInFlight {
  readonly requests: ReadonlyArray<InFlightRequest>
  readonly omitted: number
  readonly fsyncMs: number
}

interface Responses {
  readonly Traces: ReadonlyArray<Trace>
  readonly ReplicaWrites: ReadonlyArray<Omit<ReplicaPart, "node"> | null>
  readonly OwnInFlight: OwnInFlight
  readonly NewTraces: { readonly traces: ReadonlyArray<Trace>; readonly position: number }
}

export class NoResponse extends Data.TaggedError("NoResponse")<{
  readonly state: InFlightNode["state"]
  readonly message: string
}> {}

export type CallNode = <Call extends TraceCall>(
  node: number,
  call: Call,
  timeoutMs: number
) => Effect.Effect<Responses[Call["_tag"]], NoResponse>

const silent = (node: number, detail: string): NoResponse =>
  new NoResponse({
    state: "silent",
    message: `Node ${node} did not respond ${detail}. Its process is stopped, its event loop is blocked, or the network drops its packets.`
  })

const unreachable = (node: number, reason: string): NoResponse =>
  new NoResponse({
    state: "unreachable",
    message: `Node ${node} is unreachable: it is down, is cut off, or has been frozen for several seconds. ${reason}.`
  })

const unsupported = (node: number): NoResponse =>
  new NoResponse({
    state: "unsupported",
    message: `Node ${node} rejected the call. It probably runs an older release, or has just stopped.`
  })

export const makeCallNode: Effect.Effect<CallNode> = Effect.map(Effect.serviceOption(PeerTunnels), (tunnels) => {
  if (Option.isNone(tunnels)) return (node) => Effect.fail(unreachable(node, "This node has no peers"))
  const exchange = Effect.fnUntraced(function* (node: number, call: TraceCall) {
    if (tunnels.value.isUnsupportedBy(node)) return yield* unsupported(node)
    const response = Deferred.makeUnsafe<Uint8Array, NoResponse>()
    const opened = tunnels.value
      .open(node, "traces", {
        data: (bytes) => Deferred.doneUnsafe(response, Effect.succeed(bytes)),
        closed: () => Deferred.doneUnsafe(response, Effect.fail(unsupported(node)))
      })
      .pipe(
        Effect.mapError(({ code, message }) =>
          code === "timeout" ? silent(node, "to a new connection") : unreachable(node, message.replace(/\.$/, ""))
        )
      )
    // The acquisition is interruptible, so that the timeout also ends a handshake with a frozen node.
    const socket = yield* Effect.acquireRelease(opened, ({ close }) => Effect.sync(close), { interruptible: true })
    socket.write([new TextEncoder().encode(JSON.stringify(call))])
    return JSON.parse(new TextDecoder().decode(yield* Deferred.await(response)))
  }, Effect.scoped)
  return (node, call, timeoutMs) =>
    Effect.timeoutOrElse(exchange(node, call), {
      duration: timeoutMs,
      orElse: () => Effect.fail(silent(node, `within ${timeoutMs} ms`))
    })
})
