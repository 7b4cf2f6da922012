/** Infers the type of a schema whose author did not state it. */
import { jsonShapeProblem } from "@chronik-effect/core/base/JsonShape.ts"
import { hasProperty } from "effect/Predicate"
import * as Result from "effect/Result"
import type { SchemaType } from "../model/SchemaFormat.ts"

const BY_FILE_NAME: ReadonlyArray<readonly [RegExp, SchemaType]> = [
  [/\.avsc$/i, "AVRO"],
  [/\.proto$/i, "PROTOBUF"],
  [/\.schema\.json$/i, "JSON"]
]

const JSON_SCHEMA_KEYWORDS = ["$schema", "$id", "$ref", "$defs", "definitions", "properties", "oneOf", "anyOf", "allOf"]
const JSON_SCHEMA_TYPES: ReadonlySet<unknown> = new Set(["object", "number", "integer"])

/** Both Avro and JSON Schema accept a few schemas, such as `{"type":"string"}`. `isAmbiguous` finds those. */
const isJsonSchema = (schema: unknown): boolean => {
  if (typeof schema !== "object" || schema === null || Array.isArray(schema)) return typeof schema === "boolean"
  const { type, items } = schema as { readonly type?: unknown; readonly items?: unknown }
  if (type === "record" || type === "enum" || type === "fixed" || type === "map") return false
  if (type === undefined || Array.isArray(type) || JSON_SCHEMA_TYPES.has(type)) return true
  return JSON_SCHEMA_KEYWORDS.some((name) => name in schema) || (isFlat(items) && isJsonSchema(items))
}

/** Ends the recursion at the items of the outermost array. */
const isFlat = (items: unknown): boolean => typeof items === "object" && items !== null && !("items" in items)

/** Why the text has no certain type. */
type Doubt =
  /** It has a schema in its field `schema`, as the requests and responses of a registry do. */
  | "wrapper"
  /** It has no keyword of its type. */
  | "no-keyword"
  /** It is valid both as Avro and as JSON Schema. */
  | "ambiguous"

interface Inference {
  readonly type: SchemaType
  readonly doubt?: Doubt | undefined
}

const EVIDENCE = [...JSON_SCHEMA_KEYWORDS, "type", "enum", "const", "not", "patternProperties", "additionalProperties"]
const SHARED_TYPES: ReadonlySet<unknown> = new Set(["string", "boolean", "null"])
const JSON_START = /^\s*["{[]/
const PROTOBUF_KEYWORD = /\b(syntax|edition|package|import|message|enum)\b/

const isAmbiguous = (schema: unknown): boolean => {
  let inner = schema
  while (hasProperty(inner, "items") && hasProperty(inner, "type") && inner.type === "array") inner = inner.items
  return hasProperty(inner, "type") && SHARED_TYPES.has(inner.type) && !hasProperty(inner, "logicalType")
}

/** `known` is the type that the user or the file's name states. */
function inferFromJson(schema: unknown, known: SchemaType | undefined): Inference {
  const type = known ?? (isJsonSchema(schema) ? "JSON" : "AVRO")
  if (type === "JSON" && !EVIDENCE.some((name) => hasProperty(schema, name))) {
    if (hasProperty(schema, "schema")) return { type, doubt: "wrapper" }
    if (known === undefined) return { type, doubt: "no-keyword" }
  }
  return known === undefined && type === "AVRO" && isAmbiguous(schema) ? { type, doubt: "ambiguous" } : { type }
}

function inferenceOf(text: string, fileName: string, stated: SchemaType | undefined): Inference {
  const known = stated ?? BY_FILE_NAME.find(([pattern]) => pattern.test(fileName))?.[1]
  // The registry says which limit is exceeded. Protobuf starts with none of these characters, and has other limits.
  if (JSON_START.test(text) && jsonShapeProblem(text) !== undefined) return { type: known ?? "AVRO" }
  let schema: unknown
  try {
    schema = JSON.parse(text)
  } catch {
    // Malformed JSON goes to the registry as Avro, so that the error says where the JSON is wrong.
    if (known !== undefined || JSON_START.test(text)) return { type: known ?? "AVRO" }
    return PROTOBUF_KEYWORD.test(text) ? { type: "PROTOBUF" } : { type: "PROTOBUF", doubt: "no-keyword" }
  }
  return inferFromJson(schema, known)
}

const DOUBTS: Readonly<Record<Doubt, (option: string) => string>> = {
  wrapper: () =>
    'looks like a request or a response of a registry, which as a schema allows every record. Pass only the content of its field "schema".',
  "no-keyword": (option) =>
    `has no keyword of Avro, Protobuf or JSON Schema. Check that it is a schema, and state its type with ${option}.`,
  ambiguous: (option) => `is valid both as Avro and as JSON Schema. State its type with ${option}.`
}

export interface TypeClues {
  readonly fileName?: string | undefined
  readonly stated?: SchemaType | undefined
  /** The caller's name for `stated`, for messages. */
  readonly option: string
}

/** Returns the type, or a sentence without its subject that says why it is not certain. */
export function inferType(
  text: string,
  { fileName = "", stated, option }: TypeClues
): Result.Result<SchemaType, string> {
  if (text.trim() === "") return Result.fail("is empty. It must have the text of an Avro, Protobuf or JSON schema.")
  const { type, doubt } = inferenceOf(text, fileName, stated)
  return doubt === undefined ? Result.succeed(type) : Result.fail(DOUBTS[doubt](option))
}
