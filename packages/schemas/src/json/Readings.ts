/**
 * Validators disagree about some keywords, so a schema can have two meanings. A change must be compatible in both.
 *
 * - `ajv` applies the keywords beside `$ref`, and those of draft 7, in every draft.
 * - `java` follows everit and json-sKema, which Confluent's serializers use. As the drafts demand, they ignore the
 *   keywords of other drafts, and up to draft 7 those beside `$ref`. They do not look at unused definitions.
 */
import type { JsonObject } from "./JsonText.ts"
import type { Draft } from "./Keywords.ts"

export type Reading = "ajv" | "java"

const UNKNOWN: Readonly<Record<Draft, ReadonlyArray<string>>> = {
  4: ["const", "contains", "propertyNames", "if"],
  6: ["if"],
  7: [],
  2019: ["dependencies"],
  2020: ["dependencies"]
}
/** These restrict no value. */
const BESIDE_REF = new Set(["$ref", "$schema", "$id", "definitions", "$defs", "default", "title", "description"])

/** Returns the keywords that count in the `java` reading: `json` itself if all do. */
export function javaKeywords(json: JsonObject, draft: Draft): JsonObject {
  const onlyRef = draft <= 7 && json.has("$ref")
  const counts = (keyword: string): boolean => (onlyRef ? BESIDE_REF.has(keyword) : !UNKNOWN[draft].includes(keyword))
  return [...json.keys()].every(counts) ? json : new Map([...json].filter(([keyword]) => counts(keyword)))
}

/** json-sKema reads draft 2019-09 as 2020-12. */
export const javaDraft = (json: JsonObject, draft: Draft): Draft =>
  draft === 2019 && json.has("prefixItems") && !Array.isArray(json.get("items")) ? 2020 : draft
