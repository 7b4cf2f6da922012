/** Converts between a topic's values and Kafka's records. */
import { checkArgument } from "@chronik-effect/core/base/Arguments.ts"
import { assert } from "@chronik-effect/core/base/Assert.ts"
import type { ReadRecord } from "@chronik-effect/core/record/Records.ts"
import { headerOf, wellFormed } from "@chronik-effect/queue/api/Records.ts"
import { isArrayNonEmpty, type NonEmptyReadonlyArray } from "effect/Array"
import * as Effect from "effect/Effect"
import * as Schema from "effect/Schema"
import * as SchemaIssue from "effect/SchemaIssue"
import type { Content } from "../api/Engine.ts"
import type { SendOptions, TopicRecord } from "../api/Types.ts"
import { KEY } from "./Options.ts"

/** The form of a topic's values. A record without a value, a tombstone, is `null` in both forms. */
export interface Format<A> {
  readonly encode: (value: A) => Effect.Effect<Uint8Array | null, Schema.SchemaError>
  readonly decode: (bytes: Uint8Array | null) => Effect.Effect<A, Schema.SchemaError>
}

const lenient = new TextDecoder("utf-8", { ignoreBOM: true })
const strict = new TextDecoder("utf-8", { fatal: true })

const invalid = (message: string): Effect.Effect<never, Schema.SchemaError> =>
  Effect.fail(new Schema.SchemaError(new SchemaIssue.InvalidValue({ message })))

const bytesOfJson = (json: unknown): Uint8Array | null => (json === null ? null : Buffer.from(JSON.stringify(json)))

export function jsonFormat<A, I>(schema: Schema.Codec<A, I>): Format<A> {
  const codec = Schema.toCodecJson(schema)
  const encode = Schema.encodeEffect(codec)
  const decode = Schema.decodeUnknownEffect(codec)
  return {
    encode: (value) => Effect.mapEager(encode(value), bytesOfJson),
    decode: (bytes) => {
      let json: unknown = null
      try {
        if (bytes !== null) json = JSON.parse(strict.decode(bytes))
      } catch (error) {
        if (!(error instanceof SyntaxError || error instanceof TypeError)) throw error
        // The parser's own message would put the record's content into the log.
        return invalid(`The value is not ${error instanceof SyntaxError ? "JSON" : "UTF-8"}`)
      }
      return decode(json)
    }
  }
}

/** It copies, because the caller may reuse its buffer, and a view would keep its whole batch in memory. */
export const BYTES: Format<Uint8Array | null> = {
  encode: (value) =>
    value === null || value instanceof Uint8Array
      ? Effect.succeed(value && Buffer.from(value))
      : invalid("Expected a Uint8Array or null"),
  decode: (bytes) => Effect.succeed(bytes && new Uint8Array(bytes))
}

export function keyOf(key: SendOptions["key"]): Content["key"] {
  if (key === undefined) return null
  if (typeof key === "string") return Buffer.from(wellFormed("key", key))
  checkArgument("send()", "key", key, KEY)
  return Buffer.from(key)
}

export const NO_HEADERS: Content["headers"] = []

export const headersOf = (headers: Readonly<Record<string, string | undefined>>): Content["headers"] =>
  Object.entries(headers).flatMap(([name, text]) => (text === undefined ? [] : headerOf(name, text)))

const NO_TEXTS: TopicRecord<unknown>["headers"] = Object.freeze({})

/** Of several headers with one name, the last counts. */
export const textsOf = ({ headers }: ReadRecord): TopicRecord<unknown>["headers"] =>
  headers.length === 0
    ? NO_TEXTS
    : Object.fromEntries(headers.map(({ key, value }) => [key, lenient.decode(value ?? undefined)]))

export function recordOf<A>(topic: string, partition: number, stored: ReadRecord, value: A): TopicRecord<A> {
  const { offset, timestamp } = stored
  const key = stored.key === null ? undefined : lenient.decode(stored.key)
  const record = { topic, partition, offset, key, value, headers: textsOf(stored), timestamp }
  return key?.includes("\ufffd") ? { ...record, keyBytes: new Uint8Array(stored.key!) } : record
}

/** Decodes up to `count` records from `from` on. It stops before one that does not decode, and fails only for the first. */
export const decodeSome = Effect.fnUntraced(function* <A>(
  { topic, format }: { readonly topic: string; readonly format: Format<A> },
  { partition, records }: { readonly partition: number; readonly records: ReadonlyArray<ReadRecord> },
  from: number,
  count: number
): Effect.fn.Return<NonEmptyReadonlyArray<TopicRecord<A>>, Schema.SchemaError> {
  const decoded: Array<TopicRecord<A>> = []
  for (const stored of records.slice(from, from + count)) {
    const exit = yield* Effect.exit(Effect.suspend(() => format.decode(stored.value)))
    if (exit._tag === "Failure") return isArrayNonEmpty(decoded) ? decoded : yield* Effect.failCause(exit.cause)
    decoded.push(recordOf(topic, partition, stored, exit.value))
  }
  assert(isArrayNonEmpty(decoded), "the caller asks for at least one record")
  return decoded
})
