/** Infers the type of a schema whose author did not state it. */
import type { SchemaType } from "../model/SchemaFormat.ts"

const BY_FILE_NAME: ReadonlyArray<readonly [RegExp, SchemaType]> = [
  [/\.avsc$/i, "AVRO"],
  [/\.proto$/i, "PROTOBUF"],
  [/\.schema\.json$/i, "JSON"]
]

const JSON_SCHEMA_KEYWORDS = ["$schema", "$id", "$ref", "$defs", "definitions", "properties", "oneOf", "anyOf", "allOf"]
const JSON_SCHEMA_TYPES: ReadonlySet<unknown> = new Set(["object", "number", "integer"])

/** Both Avro and JSON Schema accept a few schemas, such as `{"type":"string"}`. They count as Avro, as in the REST API. */
const isJsonSchema = (schema: unknown): boolean => {
  if (typeof schema !== "object" || schema === null || Array.isArray(schema)) return typeof schema === "boolean"
  const { type, items } = schema as { readonly type?: unknown; readonly items?: unknown }
  if (type === "record" || type === "enum" || type === "fixed" || type === "map") return false
  if (type === undefined || Array.isArray(type) || JSON_SCHEMA_TYPES.has(type)) return true
  return JSON_SCHEMA_KEYWORDS.some((name) => name in schema) || (isFlat(items) && isJsonSchema(items))
}

/** Ends the recursion at the items of the outermost array. */
const isFlat = (items: unknown): boolean => typeof items === "object" && items !== null && !("items" in items)

export const inferType = (text: string, fileName = ""): SchemaType => {
  const named = BY_FILE_NAME.find(([pattern]) => pattern.test(fileName))
  if (named !== undefined) return named[1]
  try {
    return isJsonSchema(JSON.parse(text)) ? "JSON" : "AVRO"
  } catch {
    // Malformed JSON goes to the registry as Avro, so that the error says where the JSON is wrong.
    return /^\s*["{[]/.test(text) ? "AVRO" : "PROTOBUF"
  }
}
