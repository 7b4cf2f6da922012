/** Encodes JSON keys and values with a subject's schema, and puts the schema's id in front. */

import type { RecordInput } from "@chronik-effect/core/record/BatchBuilder.ts"
import type { RecordCodec } from "@chronik-effect/schemas/model/SchemaFormat.ts"
import { frame, type RecordPart } from "@chronik-effect/schemas/records/Framing.ts"
import { chooseMessage } from "@chronik-effect/schemas/records/MessageChoice.ts"
import * as Effect from "effect/Effect"
import * as Result from "effect/Result"
import { type RegistryError, rejected } from "./RegistryCalls.ts"
import type { RegistryClient } from "./RegistryClient.ts"
import { codecOf, tryCodec } from "./SchemaCodec.ts"

export interface SchemaChoice {
  readonly subject: string
  /** Default: the latest. */
  readonly version?: number | undefined
  /** The name of a Protobuf message. Default: the first one. */
  readonly message?: string | undefined
}

export type SchemaChoices = { readonly [Part in RecordPart]?: SchemaChoice | undefined }

export interface CopiedRecord extends RecordInput {
  /** Has an entry for each part that was decoded from another record: its Protobuf message, or null if that is unknown. */
  readonly originals?: { readonly [Part in RecordPart]?: string | null }
}

type Warn = (message: string) => void

/** Encodes the parts that have a schema. A null stays null. `name` is the record in messages, such as "record 3". */
export type RecordEncoder = <R extends CopiedRecord>(record: R, name: string) => Result.Result<R, RegistryError>

/** A string needs no quotes. Text that starts like an object or an array is never a string, so a typo in it is reported. */
const encodeText = (codec: RecordCodec, text: string, message: string | undefined, what: string) => {
  const asJson = tryCodec(what, () => codec.encode(text, message))
  if (Result.isSuccess(asJson) || /^\s*["{[]/.test(text)) return asJson
  const asString = tryCodec(what, () => codec.encode(JSON.stringify(text), message))
  return Result.isSuccess(asString) ? asString : asJson
}

const partEncoder = Effect.fnUntraced(function* (
  client: RegistryClient,
  part: RecordPart,
  choice: SchemaChoice,
  warn: Warn
) {
  const found = yield* client.version(choice.subject, choice.version)
  const schema = `version ${found.version} of subject "${choice.subject}"`
  if (choice.message !== undefined && found.type !== "PROTOBUF") {
    return yield* rejected(`Only a Protobuf schema has messages, but ${schema} has the type ${found.type}.`)
  }
  const { codec } = yield* codecOf(client, found)
  const strict = new TextDecoder("utf-8", { fatal: true })
  const messageFor = (
    original: string | null | undefined,
    name: string
  ): Result.Result<string | undefined, RegistryError> => {
    if (original === undefined || codec.messages === undefined) return Result.succeed(choice.message)
    const { _tag, message } = chooseMessage(codec.messages, original, choice.message)
    if (_tag === "same") return Result.succeed(message)
    const why = {
      overridden: `A ${part} has the message type ${original}, and you have named another one`,
      missing: `A ${part} has the message type ${original}, which ${schema} lacks`,
      unknown: `A ${part} has no "${part}Message" field, and ${schema} has several messages`
    }[_tag]
    if (_tag !== "overridden") {
      const flag = part === "key" ? "--key-schema-message" : "--schema-message"
      return Result.fail(
        rejected(`${why}. Name the message of ${name} in its "${part}Message" field, or with ${flag}.`)
      )
    }
    warn(`${why}. Its copy gets the type ${message}.`)
    return Result.succeed(message)
  }
  const encoder: RecordEncoder = (record, name) => {
    const bytes = record[part]
    if (bytes === null || bytes === undefined) return Result.succeed(record)
    const what = `The ${part} of ${name} does not match ${schema}`
    // Readers prefer this header to the prefix, so a copied one would name the wrong schema.
    const headers = record.headers?.filter(({ key }) => key !== `__${part}_schema_id`) ?? []
    return Result.try({ try: () => strict.decode(bytes), catch: () => rejected(`${what}: it is not JSON text.`) }).pipe(
      Result.flatMap((text) =>
        Result.flatMap(messageFor(record.originals?.[part], name), (message) => encodeText(codec, text, message, what))
      ),
      Result.map((payload) => ({ ...record, [part]: frame(found.id, payload), headers }))
    )
  }
  return encoder
})

/** Fetches the schemas once. `warn` is called for each copy whose meaning may differ from that of its original. */
export const makeRecordEncoder = Effect.fnUntraced(function* (
  client: RegistryClient,
  { key, value }: SchemaChoices,
  warn: Warn = () => {}
): Effect.fn.Return<RecordEncoder, RegistryError> {
  const unchanged: RecordEncoder = (record) => Result.succeed(record)
  const encodeKey = key === undefined ? unchanged : yield* partEncoder(client, "key", key, warn)
  const encodeValue = value === undefined ? unchanged : yield* partEncoder(client, "value", value, warn)
  return (record, name) => Result.flatMap(encodeKey(record, name), (keyed) => encodeValue(keyed, name))
})

/** Encodes all records, or fails at the first one that does not match. */
export const encodeRecords = <R extends RecordInput>(
  client: RegistryClient,
  choices: SchemaChoices,
  records: ReadonlyArray<R>
): Effect.Effect<Array<R>, RegistryError> =>
  Effect.flatMap(makeRecordEncoder(client, choices), (encode) =>
    Effect.forEach(records, (record, at) => Effect.fromResult(encode(record, `record ${at + 1}`)))
  )
