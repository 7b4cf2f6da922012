/**
 * Runs the one-way calls (`MessageRpcs`) over `effect/rpc`. Each call is a msgpack envelope in a peer frame.
 *
 * A call completes as soon as it is passed to the connection, and any response is a separate call in the other
 * direction. No call waits for a peer, so a broken connection leaves no pending state.
 *
 * The envelope is `[tag, payload]`, or `[tag, payload, [traceId, spanId, sampled]]` for a call that is part of a trace.
 *
 * On the `replicas` connection, `ReplicaCodec` serializes `Replicate`, and its handler runs in the socket's callback.
 * The records are then views of the read buffer, where `effect/rpc` would copy them three times.
 */

import type { LinkKind } from "@chronik-effect/core/peer/Handshake.ts"
import type { PeerLanes } from "@chronik-effect/core/peer/PeerMessage.ts"
import { Control, MessageRpcs, Raft } from "@chronik-effect/core/peer/PeerRpcs.ts"
import { decodeReplicaMessages } from "@chronik-effect/core/peer/ReplicaCodec.ts"
import { ProtocolError } from "@chronik-effect/core/protocol/codec/ProtocolError.ts"
import { Context, Effect, Option, Queue, References, Schema, type Scope, Tracer } from "effect"
import { type RpcMessage, RpcSerialization, RpcServer } from "effect/rpc"
import { Packr } from "msgpackr/pack"

const packr = new Packr({ useRecords: false, encodeUndefinedAsNil: true })
/**
 * Payloads use their schema's binary encoding, because the msgpack serialization would encode their bytes as base64.
 */
export const payloadCodec = Effect.map(RpcSerialization.RpcSerialization, ({ codecFor }) => codecFor).pipe(
  Effect.provide(RpcSerialization.layerSchemaBinary())
)

type TraceContext = Pick<RpcMessage.RequestEncoded, "traceId" | "spanId" | "sampled">
type Envelope = readonly [tag: string, payload: Uint8Array, trace: TraceContext | undefined]

const TRACE_ID = /^[0-9a-f]{32}$/
const SPAN_ID = /^[0-9a-f]{16}$/

/** Sends an encoded call on the connection to one peer. */
export type Deliver = (bytes: Uint8Array) => void

export interface Calls {
  readonly raft: (message: PeerLanes["raft"]) => void
  readonly control: (message: PeerLanes["control"], parent?: Tracer.AnySpan) => void
}

/**
 * Creates the sender of calls to one peer. It validates and encodes them with the contract's schemas. An `RpcClient`
 * would add a second validation and two fibers, to await a response that these calls lack.
 */
export const makeCalls = (deliver: Deliver): Effect.Effect<Calls> =>
  Effect.gen(function* () {
    const codecFor = yield* payloadCodec
    const isTraced = yield* References.TracerEnabled
    const senderOf = <Message>(rpc: {
      readonly _tag: string
      readonly payloadSchema: Schema.Codec<{ readonly message: Message }, unknown>
    }) => {
      const encode = Schema.encodeSync(codecFor(rpc.payloadSchema))
      return (message: Message, parent?: Tracer.AnySpan): void => {
        const envelope = [rpc._tag, encode({ message })]
        if (isTraced && parent !== undefined && !Context.get(parent.annotations, Tracer.DisablePropagation)) {
          envelope.push([parent.traceId, parent.spanId, parent.sampled])
        }
        deliver(new Uint8Array(packr.pack(envelope)))
      }
    }
    return { raft: senderOf(Raft), control: senderOf(Control) }
  })

export interface Received {
  readonly raft: (from: number, message: PeerLanes["raft"]) => void
  readonly control: (from: number, message: PeerLanes["control"], parent: Tracer.AnySpan | undefined) => void
  readonly replica: (from: number, message: PeerLanes["replica"]) => void
  readonly rejected: (from: number, message: string) => void
}

/** Returns the transport of an `RpcServer`, and `take`, which passes it a client's message. */
export const serverProtocol = (send: (response: RpcMessage.FromServerEncoded) => void) =>
  Effect.gen(function* () {
    const codecFor = yield* payloadCodec
    let take!: (clientId: number, message: RpcMessage.FromClientEncoded) => Effect.Effect<void>
    const disconnects = yield* Queue.make<number>()
    const protocol = yield* RpcServer.Protocol.make((write) => {
      take = write
      return Effect.succeed({
        disconnects,
        send: (_: number, response: RpcMessage.FromServerEncoded) => Effect.sync(() => send(response)),
        end: () => Effect.void,
        clientIds: Effect.succeed(new Set<number>()),
        initialMessage: Effect.succeed(Option.none()),
        supportsAck: false,
        supportsTransferables: false,
        supportsSpanPropagation: true,
        supportsNotifications: true,
        codecFor
      })
    })
    return { protocol, take }
  })

/** Takes the calls in one frame. Throws a `ProtocolError` if its bytes are invalid. */
export type TakeFrame = (from: number, kind: LinkKind, bytes: Uint8Array, start: number, end: number) => void

/** Serves the one-way calls of all peers. */
export const serveCalls = (received: Received): Effect.Effect<TakeFrame, never, Scope.Scope> =>
  Effect.gen(function* () {
    const { protocol, take } = yield* serverProtocol(() => {})
    const handlers = MessageRpcs.toLayer({
      Raft: ({ message }, { client }) => Effect.sync(() => received.raft(client.id, message)),
      Control: ({ message }, { client, remoteParentSpan }) =>
        Effect.sync(() => received.control(client.id, message, remoteParentSpan)),
      Replicate: ({ message }, { client }) => Effect.sync(() => received.replica(client.id, message))
    })
    yield* RpcServer.make(MessageRpcs, {
      disableFatalDefects: true,
      onInvalidRequest: ({ clientId, message }) => Effect.sync(() => received.rejected(clientId, message))
    }).pipe(
      Effect.provideService(RpcServer.Protocol, protocol),
      Effect.provide(handlers),
      Effect.forkScoped({ startImmediately: true })
    )
    const run = Effect.runForkWith(yield* Effect.context<never>())
    let id = 0
    return (from, kind, bytes, start, end) => {
      if (kind === "replicas") return decodeReplicaMessages(bytes, start, end, (one) => received.replica(from, one))
      const [tag, payload, trace] = envelopeOf(bytes.slice(start, end))
      run(take(from, { _tag: "Request", id: id++, tag, payload, ...trace, headers: [], isNotification: true }))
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
  return [value[0], value[1], traceContextOf(value[2])]
}

/** Returns undefined for an invalid trace context, because the call is still valid without it. */
const traceContextOf = (value: unknown): TraceContext | undefined => {
  if (!Array.isArray(value)) return undefined
  const [traceId, spanId, sampled]: ReadonlyArray<unknown> = value
  if (typeof traceId !== "string" || typeof spanId !== "string") return undefined
  return TRACE_ID.test(traceId) && SPAN_ID.test(spanId) ? { traceId, spanId, sampled: sampled === true } : undefined
}
