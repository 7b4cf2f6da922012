/**
 * A GUID is an MD5 of a schema's content. This registry and Confluent's hash the text and the references alike, but
 * metadata and rules differently. Neither writes the GUID to `_schemas`, so a version is found by both.
 */
import { type Content, isObject, type JsonObject } from "./Records.ts"

type HashInput = ReadonlyArray<string | Uint8Array>

const int32Bytes = (n: number): Uint8Array => Uint8Array.of(n >> 24, n >> 16, n >> 8, n)

const sharedInput = ({ schema, references }: Content): HashInput => [
  schema,
  ...references.flatMap(({ name, subject, version }) => [name, subject, int32Bytes(version)])
]

export const hasContract = ({ metadata, ruleSet }: Content): boolean => (metadata ?? ruleSet) !== undefined

export const hashInput = (content: Content): HashInput => {
  const { metadata, ruleSet } = content
  return hasContract(content) ? [...sharedInput(content), JSON.stringify({ metadata, ruleSet })] : sharedInput(content)
}

const PRESENT = "\u0001"
const RULE_FIELDS = "name doc kind mode type tags params expr onSuccess onFailure disabled".split(" ")

const wordOf = (value: unknown): string => (typeof value === "string" ? value : value === true ? PRESENT : "")

const setText = (value: unknown): string => [value].flat().map(wordOf).sort().join("")

/** Concatenates a string, a set, or a map of either, in sorted order. */
const textOf = (value: unknown): string =>
  isObject(value)
    ? Object.keys(value)
        .sort()
        .map((key) => key + setText(value[key]))
        .join("")
    : setText(value)

const rulesText = ({ migrationRules, domainRules, encodingRules, enableAt }: JsonObject): string =>
  [migrationRules, domainRules, encodingRules]
    .flat()
    .filter(isObject)
    .flatMap((rule) => RULE_FIELDS.map((name) => textOf(rule[name])))
    .join("") + wordOf(enableAt)

export const confluentHashInput = (content: Content): HashInput => {
  const { metadata, ruleSet } = content
  return [
    ...sharedInput(content),
    metadata ? PRESENT + [metadata.tags, metadata.properties, metadata.sensitive].map(textOf).join("") : "",
    ruleSet ? PRESENT + rulesText(ruleSet) : ""
  ]
}
