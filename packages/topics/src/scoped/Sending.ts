/** `send` and `sendAll`. All values are encoded before the first is sent, so an invalid one sends nothing. */
import { checkArgument } from "@chronik-effect/core/base/Arguments.ts"
import { inSendSpan } from "@chronik-effect/queue/scoped/Spans.ts"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import type * as Schema from "effect/Schema"
import type { Content, Engine } from "../api/Engine.ts"
import type { SendOptions, Sent, TopicOptions } from "../api/Types.ts"
import { TopicError, topicErrorOf } from "./Errors.ts"
import { SEND } from "./Options.ts"
import { type Format, headersOf, keyOf, NO_HEADERS } from "./Records.ts"
import { describeSend, isTraced } from "./Spans.ts"

export interface Definition<A> extends TopicOptions<A> {
  readonly topic: string
  readonly format: Format<A>
}

/** Completes when the broker has committed the records. An interruption withdraws those that it cannot have yet. */
export const store = (
  engine: Engine,
  topic: string,
  records: ReadonlyArray<Content>,
  isDeadLetter = false
): Effect.Effect<ReadonlyArray<Sent>, TopicError> =>
  Effect.callback((resume) => {
    const done: Parameters<Engine["send"]>[2] = (result) =>
      resume("_tag" in result ? Effect.fail(topicErrorOf(result)) : Effect.succeed(result))
    return Effect.sync(engine.send(topic, records, done, isDeadLetter))
  })

export function encodeAll<A>(
  { topic, format, key }: Definition<A>,
  values: ReadonlyArray<A>,
  options: SendOptions | undefined,
  trace?: SendOptions["headers"]
): Effect.Effect<ReadonlyArray<Content>, TopicError> {
  if (options !== undefined) checkArgument("send()", "options", options, SEND)
  const headers = (trace ?? options?.headers) === undefined ? NO_HEADERS : headersOf({ ...trace, ...options?.headers })
  const records: Array<Content> = []
  const add = (value: Uint8Array | null): void => {
    records.push({ key: keyOf(options?.key ?? key?.(values[records.length]!)), value, headers })
  }
  const invalid = (cause: Schema.SchemaError): Effect.Effect<never, TopicError> => {
    const what = values.length > 1 ? ` the value at index ${records.length}` : ""
    return Effect.fail(new TopicError("INVALID_PAYLOAD", `Cannot send${what} to ${topic}: ${cause.message}`, { cause }))
  }
  // Most schemas return their result at once, and need no turn of the fiber.
  const encodeRest = (): Effect.Effect<ReadonlyArray<Content>, TopicError> => {
    while (records.length < values.length) {
      const encoded = format.encode(values[records.length]!)
      if (!Exit.isExit(encoded) || encoded._tag === "Failure")
        return Effect.flatMap(Effect.map(Effect.catch(encoded, invalid), add), encodeRest)
      add(encoded.value as Uint8Array | null)
    }
    return Effect.succeed(records)
  }
  return encodeRest()
}

export function sendAll<A>(
  engine: Engine,
  definition: Definition<A>,
  values: ReadonlyArray<A>,
  options: SendOptions | undefined
): Effect.Effect<ReadonlyArray<Sent>, TopicError> {
  const send = (trace?: SendOptions["headers"]) =>
    Effect.flatMapEager(encodeAll(definition, values, options, trace), (records) =>
      store(engine, definition.topic, records)
    )
  return Effect.withFiber((fiber) =>
    isTraced(fiber)
      ? inSendSpan(definition.topic, (trace, span) =>
          Effect.tap(send(trace), (sent) => Effect.sync(() => describeSend(span, sent)))
        )
      : send()
  )
}
