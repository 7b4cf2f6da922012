/** Converts between a topic's values and Kafka's records. */
import { checkArgument } from "@chronik-effect/core/base/Arguments.ts"
import { assert } from "@chronik-effect/core/base/Assert.ts"
import { headerOf, wellFormed } from "@chronik-effect/queue/api/Records.ts"
import type { NonEmptyReadonlyArray } from "effect/Array"
import * as Effect from "effect/Effect"
import * as Schema from "effect/Schema"
import * as SchemaIssue from "effect/SchemaIssue"
import type { Content, Page, Stored } from "../api/Engine.ts"
import type { SendOptions, TopicRecord } from "../api/Types.ts"
import { KEY } from "./Options.ts"

type Value = Pick<Stored, "bytes" | "valueStart" | "valueLength">

/** The form of a topic's values. A record without a value, a tombstone, is `null` in both forms. */
export interface Format<A> {
  readonly encode: (value: A) => Effect.Effect<Uint8Array | null, Schema.SchemaError>
  readonly decode: (record: Value) => Effect.Effect<A, Schema.SchemaError>
}

const lenient = new TextDecoder("utf-8", { ignoreBOM: true })
const strict = new TextDecoder("utf-8", { fatal: true })

const invalid = (message: string): Effect.Effect<never, Schema.SchemaError> =>
  Effect.fail(new Schema.SchemaError(new SchemaIssue.InvalidValue({ message })))

const viewOf = (bytes: Buffer, start: number, length: number): Uint8Array | null =>
  length < 0 ? null : bytes.subarray(start, start + length)

export const contentOf = ({ bytes, keyStart, keyLength, valueStart, valueLength, headers }: Stored): Content => ({
  key: viewOf(bytes, keyStart, keyLength),
  value: viewOf(bytes, valueStart, valueLength),
  headers
})

export const valueIn = (bytes: Uint8Array | null): Value => ({
  bytes: bytes === null ? Buffer.alloc(0) : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length),
  valueStart: 0,
  valueLength: bytes?.length ?? -1
})

/** Throws a `TypeError` for invalid UTF-8. Only a text that may have a replaced character or a byte order mark needs the slow decoder. */
function textOf({ bytes, valueStart, valueLength }: Value): string {
  const text = bytes.toString(undefined, valueStart, valueStart + valueLength)
  const isPlain = !text.includes("\ufffd") && !text.startsWith("\ufeff")
  return isPlain ? text : strict.decode(bytes.subarray(valueStart, valueStart + valueLength))
}

const bytesOfJson = (json: unknown): Uint8Array | null => (json === null ? null : Buffer.from(JSON.stringify(json)))

export function jsonFormat<A, I>(schema: Schema.Codec<A, I>): Format<A> {
  const codec = Schema.toCodecJson(schema)
  const encode = Schema.encodeEffect(codec)
  const decode = Schema.decodeUnknownEffect(codec)
  return {
    encode: (value) => Effect.mapEager(encode(value), bytesOfJson),
    decode: (record) => {
      let json: unknown = null
      try {
        if (record.valueLength >= 0) json = JSON.parse(textOf(record))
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
  decode: ({ bytes, valueStart, valueLength }) =>
    Effect.succeed(valueLength < 0 ? null : new Uint8Array(bytes.subarray(valueStart, valueStart + valueLength)))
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
export const textsOf = ({ headers }: Stored): TopicRecord<unknown>["headers"] =>
  headers.length === 0
    ? NO_TEXTS
    : Object.fromEntries(headers.map(({ key, value }) => [key, lenient.decode(value ?? undefined)]))

export function recordOf<A>(topic: string, partition: number, stored: Stored, value: A): TopicRecord<A> {
  const { offset, timestamp, bytes, keyStart, keyLength } = stored
  const key = keyLength < 0 ? undefined : bytes.toString(undefined, keyStart, keyStart + keyLength)
  const record = { topic, partition, offset, key, value, headers: textsOf(stored), timestamp }
  return key?.includes("\ufffd") ? { ...record, keyBytes: new Uint8Array(contentOf(stored).key!) } : record
}

/** Decodes up to `count` records from `from` on. It stops before one that does not decode, and fails only for the first. */
export function decodeSome<A>(
  { topic, format }: { readonly topic: string; readonly format: Format<A> },
  { partition, records }: Page,
  from: number,
  count: number
): Effect.Effect<NonEmptyReadonlyArray<TopicRecord<A>>, Schema.SchemaError> {
  const end = Math.min(records.length, from + count)
  assert(from < end, "the caller asks for at least one record")
  const decoded: Array<TopicRecord<A>> = []
  return Effect.whileLoop({
    while: () => from + decoded.length < end,
    body: () => format.decode(records[from + decoded.length]!),
    step: (value) => void decoded.push(recordOf(topic, partition, records[from + decoded.length]!, value))
  }).pipe(
    // The caller's next call starts at that record, and gets the failure.
    Effect.catchCause((cause) => (decoded.length > 0 ? Effect.void : Effect.failCause(cause))),
    // It has a record, because the failure of the first one is passed on.
    Effect.as(decoded as unknown as NonEmptyReadonlyArray<TopicRecord<A>>)
  )
}
