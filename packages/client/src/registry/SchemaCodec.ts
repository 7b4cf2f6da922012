/** Builds the codec for a registered schema, which includes fetching everything that the schema references. */
import { REFERENCES_MAX, SCHEMA_BYTES_MAX, SOURCE_BYTES_MAX } from "@chronik-effect/schemas/model/Limits.ts"
import {
  InvalidData,
  InvalidSchema,
  type RecordCodec,
  type SchemaSource
} from "@chronik-effect/schemas/model/SchemaFormat.ts"
import { loadCodec } from "@chronik-effect/schemas/records/Codecs.ts"
import * as Effect from "effect/Effect"
import * as Result from "effect/Result"
import { type RegistryError, rejected } from "./RegistryCalls.ts"
import type { Reference, RegistryClient, SchemaBody } from "./RegistryClient.ts"

export interface SchemaCodec {
  readonly codec: RecordCodec
  /** The size of the schema and its references. */
  readonly sourceBytes: number
}

/** Runs a step of a codec. `what` starts the message if the schema or the data is invalid. */
export const tryCodec = <A>(what: string, run: () => A): Result.Result<A, RegistryError> => {
  try {
    return Result.succeed(run())
  } catch (error) {
    if (!(error instanceof InvalidData || error instanceof InvalidSchema)) throw error
    return Result.fail(rejected(`${what}: ${error.message}`))
  }
}

const sourceOf = Effect.fnUntraced(function* (client: RegistryClient, root: SchemaBody) {
  const references: Array<SchemaSource["references"][number]> = []
  // A name is added before its references are fetched, so a cycle ends too.
  const seen = new Set<string>()
  let sourceBytes = 0
  const visit = Effect.fnUntraced(function* (body: SchemaBody): Effect.fn.Return<void, RegistryError> {
    const bytes = Buffer.byteLength(body.schema)
    sourceBytes += bytes
    if (bytes > SCHEMA_BYTES_MAX) return yield* rejected(`The schema exceeds the limit of ${SCHEMA_BYTES_MAX} bytes.`)
    if (sourceBytes > SOURCE_BYTES_MAX) {
      return yield* rejected(`The schema and its references exceed the limit of ${SOURCE_BYTES_MAX} bytes.`)
    }
    for (const reference of body.references) if (!seen.has(reference.name)) yield* follow(reference)
  })
  const follow = Effect.fnUntraced(function* ({ name, subject, version }: Reference) {
    if (seen.add(name).size > REFERENCES_MAX) {
      return yield* rejected(`The schema exceeds the limit of ${REFERENCES_MAX} references.`)
    }
    const body = yield* client.version(subject, version, true)
    yield* visit(body)
    references.push({ name, text: body.schema })
  })
  yield* visit(root)
  return { source: { text: root.schema, references }, sourceBytes }
})

export const codecOf = Effect.fnUntraced(function* (
  client: RegistryClient,
  body: SchemaBody
): Effect.fn.Return<SchemaCodec, RegistryError> {
  const makeCodec = yield* Effect.promise(() => loadCodec(body.type))
  if (makeCodec === undefined) return yield* rejected(`Schemas of the type ${body.type} are not supported.`)
  const { source, sourceBytes } = yield* sourceOf(client, body)
  return { codec: yield* Effect.fromResult(tryCodec("The schema is invalid", () => makeCodec(source))), sourceBytes }
})
