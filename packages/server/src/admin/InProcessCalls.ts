/** Serves admin calls to the program that embeds the node. They need neither the admin port nor a key. */
import { Effect, Fiber, Latch, Stream } from "effect"
import type { RpcMessage } from "effect/rpc"
import type { NodeRef } from "./AdminServer.ts"
import { makeAdminCalls } from "./calls/AdminCalls.ts"
import { responsesTo } from "./http/RpcCalls.ts"

const makeServer = Effect.gen(function* () {
  const calls = yield* makeAdminCalls()
  const stopped = yield* Effect.acquireRelease(Latch.make(), (latch) => latch.open)
  return (request: RpcMessage.RequestEncoded) => Stream.interruptWhen(responsesTo(calls, [request]), stopped.await)
})

/** The server of each node that has had a call. It lives in the node's scope. */
const servers = new WeakMap<NodeRef, Fiber.Fiber<Effect.Success<typeof makeServer>>>()

/** Returns the responses to a request. They end early if the node stops. */
export const callInProcess = (
  nodeRef: NodeRef,
  request: RpcMessage.RequestEncoded
): AsyncIterable<RpcMessage.FromServerEncoded> => {
  const { node } = nodeRef
  if (node === undefined) return Stream.toAsyncIterable(Stream.empty)
  const server = servers.getOrInsertComputed(nodeRef, () => Effect.runForkWith(node)(makeServer))
  return Stream.toAsyncIterable(Stream.unwrap(Effect.map(Fiber.join(server), (respond) => respond(request))))
}
