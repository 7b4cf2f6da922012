/**
 * Runs `effect/rpc` over the connections between nodes. Each call is a one-way msgpack envelope in a peer frame.
 *
 * A call completes as soon as it is passed to the connection, and any response is a separate call in the other
 * direction. No call waits for a peer, so a broken connection leaves no pending state.
 */

import type { PeerLanes } from "@chronik-effect/core/peer/PeerMessage.ts"
import { PeerRpcs } from "@chronik-effect/core/peer/PeerRpcs.ts"
import { ProtocolError } from "@chronik-effect/core/protocol/ProtocolError.ts"
import { Effect, Option, Queue, type Scope } from "effect"
import { RpcClient, type RpcMessage, RpcSerialization, RpcServer } from "effect/rpc"
import { Packr } from "msgpackr/pack"

const packr = new Packr({ useRecords: false, encodeUndefinedAsNil: true })
/**
 * Payloads use their schema's binary encoding, because the msgpack serialization would encode their bytes as base64.
 */
const payloadCodec = Effect.map(RpcSerialization.RpcSerialization, ({ codecFor }) => codecFor).pipe(
  Effect.provide(RpcSerialization.layerSchemaBinary())
)

type Envelope = readonly [tag: string, payload: Uint8Array]

/** Sends an encoded call on the connection to one peer. */
export type Deliver = (bytes: Uint8Array) => void

export interface Calls {
  readonly raft: (message: PeerLanes["raft"]) => void
  readonly control: (message: PeerLanes["control"]) => void
}

/** Creates the client for calls to one peer. */
export const makeCalls = (deliver: Deliver): Effect.Effect<Calls, never, Scope.Scope> =>
  Effect.gen(function* () {
    const codecFor = yield* payloadCodec
    const protocol = yield* RpcClient.Protocol.make((respond) =>
      Effect.succeed({
        send: (clientId: number, request: RpcMessage.FromClientEncoded) => {
          if (request._tag !== "Request") return Effect.void
          deliver(new Uint8Array(packr.pack([request.tag, request.payload])))
          return respond(clientId, { _tag: "Exit", requestId: request.id, exit: { _tag: "Success", value: undefined } })
        },
        supportsAck: false,
        supportsTransferables: false,
        codecFor
      })
    )
    const client = yield* RpcClient.make(PeerRpcs, { disableTracing: true }).pipe(
      Effect.provideService(RpcClient.Protocol, protocol)
    )
    const run = Effect.runForkWith(yield* Effect.context<never>())
    return {
      raft: (message) => void run(client.Raft({ message }, { discard: true })),
      control: (message) => void run(client.Control({ message }, { discard: true }))
    }
  })

export interface Received {
  readonly raft: (from: number, message: PeerLanes["raft"]) => void
  readonly control: (from: number, message: PeerLanes["control"]) => void
  readonly rejected: (from: number, message: string) => void
}

/**
 * Serves the calls of all peers. Returns a function that takes the bytes of one call, and throws a `ProtocolError` if
 * they are invalid.
 */
export const serveCalls = (
  received: Received
): Effect.Effect<(from: number, bytes: Uint8Array) => void, never, Scope.Scope> =>
  Effect.gen(function* () {
    const codecFor = yield* payloadCodec
    let take!: (clientId: number, message: RpcMessage.FromClientEncoded) => Effect.Effect<void>
    const disconnects = yield* Queue.make<number>()
    const protocol = yield* RpcServer.Protocol.make((write) => {
      take = write
      return Effect.succeed({
        disconnects,
        send: () => Effect.void,
        end: () => Effect.void,
        clientIds: Effect.succeed(new Set<number>()),
        initialMessage: Effect.succeed(Option.none()),
        supportsAck: false,
        supportsTransferables: false,
        supportsSpanPropagation: false,
        supportsNotifications: true,
        codecFor
      })
    })
    const handlers = PeerRpcs.toLayer({
      Raft: ({ message }, { client }) => Effect.sync(() => received.raft(client.id, message)),
      Control: ({ message }, { client }) => Effect.sync(() => received.control(client.id, message)),
      Replicate: () => Effect.die("Replicate must use its own connection")
    })
    yield* RpcServer.make(PeerRpcs, {
      disableTracing: true,
      disableFatalDefects: true,
      onInvalidRequest: ({ clientId, message }) => Effect.sync(() => received.rejected(clientId, message))
    }).pipe(
      Effect.provideService(RpcServer.Protocol, protocol),
      Effect.provide(handlers),
      Effect.forkScoped({ startImmediately: true })
    )
    const run = Effect.runForkWith(yield* Effect.context<never>())
    let id = 0
    return (from, bytes) => {
      const [tag, payload] = envelopeOf(bytes)
      run(take(from, { _tag: "Request", id: id++, tag, payload, headers: [], isNotification: true }))
    }
  })

const envelopeOf = (bytes: Uint8Array): Envelope => {
  let value: unknown
  try {
    value = packr.unpack(bytes)
  } catch {
    value = undefined
  }
  if (!Array.isArray(value) || typeof value[0] !== "string" || !(value[1] instanceof Uint8Array)) {
    throw new ProtocolError("a call between nodes is not a msgpack envelope")
  }
  return [value[0], value[1]]
}
