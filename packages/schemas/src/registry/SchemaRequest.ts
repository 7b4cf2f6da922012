/** Reads the body of a request that has a schema, and checks its limits. */
import { jsonShapeProblem } from "@chronik-effect/core/base/JsonShape.ts"
import { REFERENCES_MAX, SCHEMA_BYTES_MAX } from "../model/Limits.ts"
import { SCHEMA_TYPES, type SchemaType } from "../model/SchemaFormat.ts"
import { isInt32, isObject, isReference, type JsonObject, type Reference } from "./Records.ts"
import { Code, fail, UnparsedSchema } from "./RegistryError.ts"
import { SUBJECT_CHARACTERS_MAX } from "./Subject.ts"

/** An omitted `schema`, `metadata` or `ruleSet` is taken from the subject's latest version. */
export interface SchemaRequest {
  readonly schemaType: SchemaType
  readonly schema: string | undefined
  readonly references: ReadonlyArray<Reference>
  readonly metadata: JsonObject | undefined
  readonly ruleSet: JsonObject | undefined
  /** The id 0 counts only in an import. Otherwise, clients send it for an id that they leave to the registry. */
  readonly id: number | undefined
  readonly version: number | undefined
  /** These three count only in an import. `maxId` is the highest id that the source has given out. */
  readonly guid: string | undefined
  readonly deleted: boolean
  readonly maxId: number | undefined
  readonly changesTags: boolean
  readonly propagatesTags: boolean
}

const PROPERTIES_CHARACTERS_MAX = 64 * 1024
const PROPERTIES_NESTING_MAX = 20
const GUID = /^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/i

const invalid = (message: string): never => fail(Code.INVALID_SCHEMA, message)

export const checkSize = (schema: string): string =>
  schema.length <= SCHEMA_BYTES_MAX && new TextEncoder().encode(schema).length <= SCHEMA_BYTES_MAX
    ? schema
    : fail(Code.SCHEMA_TOO_LARGE, `A schema may have at most ${SCHEMA_BYTES_MAX} bytes. Split it, and use references.`)

export const readSchemaRequest = (body: JsonObject): SchemaRequest => {
  const schemaType =
    SCHEMA_TYPES.find((type) => type === (body.schemaType || "AVRO")) ??
    invalid(`"schemaType" must be one of ${SCHEMA_TYPES.join(", ")}.`)
  const schema = body.schema || undefined
  const [metadata, ruleSet] = [propertiesOf(body, "metadata"), propertiesOf(body, "ruleSet")]
  if (schema === undefined ? (metadata ?? ruleSet) === undefined : typeof schema !== "string") {
    invalid('"schema" must be a string with the text of the schema. Escape a JSON schema as a string.')
  }
  if (typeof schema === "string" && !schema.isWellFormed()) invalid("The schema is not valid Unicode.")
  return {
    schemaType,
    schema: typeof schema === "string" ? schemaText(schemaType, schema) : undefined,
    references: referencesOf(body.references ?? []),
    metadata,
    ruleSet,
    id: atLeast(0, body, "id"),
    version: atLeast(1, body, "version"),
    guid: typeof body.guid === "string" && GUID.test(body.guid) ? body.guid.toLowerCase() : undefined,
    deleted: body.deleted === true,
    maxId: isInt32(body.maxId) ? body.maxId : undefined,
    changesTags: [body.schemaTagsToAdd ?? [], body.schemaTagsToRemove ?? []].flat().length > 0,
    propagatesTags: body.propagateSchemaTags === true
  }
}

const schemaText = (type: SchemaType, given: string): string => {
  const text = checkSize(given.replace(/^\ufeff/, ""))
  if (type === "PROTOBUF") return withLineFeeds(text)
  const excess = jsonShapeProblem(text)
  if (excess !== undefined) throw new UnparsedSchema(type, `The schema ${excess}`)
  return text
}

/**
 * Only a line feed ends a Protobuf comment, which would swallow the rest of a text whose lines end with CR alone. The
 * parser does not convert them, because a stored schema must keep its meaning.
 */
const withLineFeeds = (text: string): string =>
  text.includes("//") && !text.trim().includes("\n") ? text.replaceAll("\r", "\n") : text

/** Templates and shell scripts often put a number in quotes. */
const numeric = (value: unknown): unknown =>
  typeof value === "string" && /^-?\d+$/.test(value) ? Number(value) : value

/** Clients send a lower number for one that they leave to the registry. */
const atLeast = (lowest: number, body: JsonObject, name: string): number | undefined => {
  const value = numeric(body[name] ?? -1)
  if (!isInt32(value)) return invalid(`"${name}" must be a 32-bit integer.`)
  return value >= lowest ? value : undefined
}

const referencesOf = (given: unknown): ReadonlyArray<Reference> => {
  const value: unknown =
    Array.isArray(given) && given.map((one) => isObject(one) && { ...one, version: numeric(one.version) })
  if (!Array.isArray(value) || !value.every(isReference)) {
    return invalid('"references" must be a list of objects with a name, a subject and a version, which is a number.')
  }
  if (value.length > REFERENCES_MAX || value.some(({ name }) => name.length > SUBJECT_CHARACTERS_MAX)) {
    fail(
      Code.SCHEMA_TOO_LARGE,
      `A schema may have at most ${REFERENCES_MAX} references, with names of at most ${SUBJECT_CHARACTERS_MAX} characters.`
    )
  }
  return value.map(({ name, subject, version }) => ({ name, subject, version }))
}

export const propertiesOf = (body: JsonObject, name: string): JsonObject | undefined => {
  const value = body[name] ?? undefined
  if (value === undefined) return undefined
  if (!isObject(value)) return invalid(`"${name}" must be an object.`)
  const tooLarge = `"${name}" may have at most ${PROPERTIES_CHARACTERS_MAX} characters and ${PROPERTIES_NESTING_MAX} levels.`
  const isShallow = (part: unknown, depth: number): boolean =>
    typeof part !== "object" ||
    part === null ||
    (depth > 0 && Object.values(part).every((one) => isShallow(one, depth - 1)))
  if (!isShallow(value, PROPERTIES_NESTING_MAX) || JSON.stringify(value).length > PROPERTIES_CHARACTERS_MAX) {
    fail(Code.SCHEMA_TOO_LARGE, tooLarge)
  }
  const isExact = (part: unknown): boolean =>
    typeof part === "number"
      ? Math.abs(part) <= Number.MAX_SAFE_INTEGER
      : typeof part !== "object" || Object.values(part ?? {}).every(isExact)
  if (!isExact(value)) invalid(`"${name}" has a number that is too large to store exactly. Write it as a string.`)
  return JSON.parse(canonicalText(value))
}

/** Clients and registries differ in the order of keys and in writing nulls. Neither may change a schema's id. */
export const canonicalText = (properties: JsonObject): string =>
  JSON.stringify(properties, (_, part: unknown) =>
    isObject(part)
      ? Object.fromEntries(
          Object.entries(part)
            .filter(([, value]) => value !== null)
            .sort(([a], [b]) => (a < b ? -1 : 1))
        )
      : part
  )
