/**
 * The transport of `broker.adminClient`: calls go straight to a broker in this process. It uses no socket, so it cannot
 * reach another broker, not even one that takes over a port.
 */
import * as Effect from "effect/Effect"
import { identity } from "effect/Function"
import * as Option from "effect/Option"
import * as RpcClient from "effect/rpc/RpcClient"
import { RpcClientDefect, RpcClientError } from "effect/rpc/RpcClientError"
import type * as RpcMessage from "effect/rpc/RpcMessage"
import * as RpcSerialization from "effect/rpc/RpcSerialization"
import * as Stream from "effect/Stream"
import { because, Unreachable } from "../api/Errors.ts"
import type { Transport } from "../client/Client.ts"
import { isEnding } from "../client/SingleCall.ts"

export interface Link {
  /** The broker's bootstrap address, for error messages. */
  readonly name: string
  /**
   * Sends one RPC request to the broker, and returns its responses. They are plain data, because the broker may run on
   * another copy of `effect`. The responses end early if the broker stops.
   */
  readonly exchange: (request: RpcMessage.RequestEncoded) => Promise<AsyncIterable<RpcMessage.FromServerEncoded>>
}

export const inProcess = ({ name, exchange }: Link): Transport => {
  const send = Effect.fnUntraced(function* (
    request: RpcMessage.RequestEncoded,
    write: (response: RpcMessage.FromServerEncoded) => Effect.Effect<void>
  ) {
    const responses = yield* Effect.promise(() => exchange(request))
    const last = yield* Stream.fromAsyncIterable(responses, identity).pipe(
      Stream.orDie,
      Stream.tap(write),
      Stream.runLast
    )
    if (Option.isSome(last) && isEnding(last.value)) return last.value
    const cause = new Unreachable(
      because({ _tag: "node-unreachable", node: name }, `The broker at ${name} has stopped.`)
    )
    return yield* new RpcClientError({ reason: new RpcClientDefect({ message: cause.message, cause }) })
  })
  const protocol = RpcClient.Protocol.make((write) =>
    Effect.succeed({
      // An interrupted call closes its iterator, so the broker needs no `Interrupt` message.
      send: (id, message) =>
        message._tag === "Request" ? Effect.asVoid(send(message, (one) => write(id, one))) : Effect.void,
      supportsAck: false,
      supportsTransferables: false,
      codecFor: RpcSerialization.ndjson.codecFor
    })
  )
  return Effect.succeed({ name, exchange: (request) => send(request, () => Effect.void), protocol, isInProcess: true })
}
