/** Makes a call that has one result. It needs one message in each direction, which costs far less than an `RpcClient`. */
import * as Effect from "effect/Effect"
import { memoize } from "effect/Function"
import * as References from "effect/References"
import * as Rpc from "effect/rpc/Rpc"
import type { FromServerEncoded, RequestEncoded } from "effect/rpc/RpcMessage"
import * as Schema from "effect/Schema"
import * as Tracer from "effect/Tracer"

/** The message that ends a call. */
export type Ending = Extract<FromServerEncoded, { readonly _tag: "Exit" | "Defect" }>

export const isEnding = (message: FromServerEncoded): message is Ending =>
  message?._tag === "Exit" || message?._tag === "Defect"

/** Sends a request. It fails if the response has no ending. An interruption cancels the call. */
export type Exchange = (request: RequestEncoded) => Effect.Effect<Ending, unknown>

export const SPAN_PREFIX = "AdminClient"

/** No schema of an admin call needs a service. */
const jsonOf = <A>(schema: Schema.Top) => Schema.toCodecJson(schema as Schema.Codec<A, unknown>)

const codecsOf = memoize((rpc: Rpc.AnyWithProps) => ({
  encode: Schema.encodeEffect(jsonOf<unknown>(rpc.payloadSchema)),
  decode: Schema.decodeUnknownEffect(jsonOf<Effect.Effect<unknown, unknown>>(Rpc.exitSchema(rpc)))
}))

const decodeDefect = Schema.decodeUnknownEffect(jsonOf<unknown>(Schema.Defect()))

/** Fails with the same causes, and makes the same span, as an `RpcClient`. */
export const callOnce = (exchange: Exchange, rpc: Rpc.AnyWithProps, value: unknown): Effect.Effect<unknown, unknown> =>
  Effect.useSpan(
    `${SPAN_PREFIX}.${rpc._tag}`,
    { kind: "client", attributes: { "rpc.system.name": "effect_rpc", "rpc.method": rpc._tag } },
    (span) => Effect.withParentSpan(send(exchange, rpc, value, span), span, { captureStackTrace: false })
  )

const send = Effect.fnUntraced(function* (
  exchange: Exchange,
  rpc: Rpc.AnyWithProps,
  value: unknown,
  span: Tracer.Span
) {
  const { encode, decode } = codecsOf(rpc)
  const payload = yield* Effect.orDie(encode(value))
  const isTraced = (yield* References.TracerEnabled) && !(yield* Tracer.DisablePropagation)
  const trace = isTraced && { traceId: span.traceId, spanId: span.spanId, sampled: span.sampled }
  const ending = yield* exchange({ _tag: "Request", id: 0, tag: rpc._tag, payload, headers: [], ...trace })
  if (ending._tag === "Defect") return yield* Effect.flatMap(Effect.orDie(decodeDefect(ending.defect)), Effect.die)
  return yield* yield* Effect.orDie(decode(ending.exit))
})
