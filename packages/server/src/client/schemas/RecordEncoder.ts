/** Encodes JSON keys and values with a subject's schema, and puts the schema's id in front. */

import type { RecordInput } from "@chronik-effect/core/record/BatchBuilder.ts"
import { frame, type RecordPart } from "@chronik-effect/schemas/records/Framing.ts"
import * as Effect from "effect/Effect"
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

/** Encodes the parts that have a schema. A null stays null. `name` is the record in messages, such as "record 3". */
export type RecordEncoder = <R extends RecordInput>(record: R, name: string) => Effect.Effect<R, RegistryError>

const strict = new TextDecoder("utf-8", { fatal: true })

const partEncoder = Effect.fnUntraced(function* (client: RegistryClient, part: RecordPart, choice: SchemaChoice) {
  const found = yield* client.version(choice.subject, choice.version)
  const schema = `version ${found.version} of subject "${choice.subject}"`
  if (choice.message !== undefined && found.type !== "PROTOBUF") {
    return yield* rejected(`Only a Protobuf schema has messages, but ${schema} has the type ${found.type}.`)
  }
  const { codec } = yield* codecOf(client, found)
  const encoder: RecordEncoder = Effect.fnUntraced(function* (record, name) {
    const bytes = record[part]
    if (bytes === null || bytes === undefined) return record
    const what = `The ${part} of ${name} does not match ${schema}`
    const json = yield* Effect.try({
      try: () => strict.decode(bytes),
      catch: () => rejected(`${what}: it is not JSON.`)
    })
    const payload = yield* tryCodec(what, () => codec.encode(json, choice.message))
    // Readers prefer this header to the prefix, so a copied one would name the wrong schema.
    const headers = record.headers?.filter(({ key }) => key !== `__${part}_schema_id`) ?? []
    return { ...record, [part]: frame(found.id, payload), headers }
  })
  return encoder
})

/** Fetches the schemas once. */
export const makeRecordEncoder = Effect.fnUntraced(function* (
  client: RegistryClient,
  { key, value }: SchemaChoices
): Effect.fn.Return<RecordEncoder, RegistryError> {
  const unchanged: RecordEncoder = (record) => Effect.succeed(record)
  const encodeKey = key === undefined ? unchanged : yield* partEncoder(client, "key", key)
  const encodeValue = value === undefined ? unchanged : yield* partEncoder(client, "value", value)
  return (record, name) => Effect.flatMap(encodeKey(record, name), (keyed) => encodeValue(keyed, name))
})
