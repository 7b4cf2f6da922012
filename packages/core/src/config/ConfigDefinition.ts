/**
 * The definition of a config key: its name, type, default, limits and documentation.
 *
 * Values are stored as the text that the client sent, because DescribeConfigs returns text, and are parsed where they
 * are used. This module holds no values and reads no files or environment variables; `server/config` does that.
 */
import { utf8Bytes } from "../base/Bytes.ts"

export type ConfigType = "boolean" | "string" | "int" | "short" | "long" | "double" | "list" | "class" | "password"

/** `ConfigType` of DescribeConfigs (v3+). */
export const CONFIG_TYPE_ID: Readonly<Record<ConfigType, number>> = {
  boolean: 1,
  string: 2,
  int: 3,
  short: 4,
  long: 5,
  double: 6,
  list: 7,
  class: 8,
  password: 9
}

/**
 * Whether IncrementalAlterConfigs can change a broker key at run time, and at which scope. Topic keys can always be
 * changed.
 */
export type Mutability = "read-only" | "per-broker" | "cluster-wide"

export interface Synonym {
  readonly name: string
  /**
   * The multiplier that converts the synonym's value to the main key's unit, such as 3,600,000 for
   * `log.retention.hours`.
   */
  readonly factor: number
}

/** Who knows a key. Every definition must say it: see "Changing the data format" in CONTRIBUTING.md. */
export interface Origin {
  /**
   * The first data format in which a cluster may store the key. A node of the previous release would not obey it, and would
   * reject every later change to a topic or group that has it. It is 0 for the keys that format 14 already had, and for
   * read-only broker keys, which are never stored.
   */
  readonly firstFormat: number
  /** Whether Apache Kafka has the key. The keys of its plugins, such as `super.users`, do not count. */
  readonly isInKafka: boolean
}

/** The origin of a key that Apache Kafka has too, and that needs no data format. */
export const KAFKA: Origin = { firstFormat: 0, isInKafka: true }
/** The origin of a key that Apache Kafka lacks, and that needs no data format. */
export const OWN: Origin = { firstFormat: 0, isInKafka: false }

export interface ConfigDefinition extends Origin {
  readonly name: string
  readonly type: ConfigType
  /** The default value. If `null`, the key is unset and another key in the synonym list supplies the value. */
  readonly default: string | null
  readonly documentation: string
  /** False for a key that is accepted, stored and described, but that nothing reads. */
  readonly hasEffect: boolean
  readonly mutability: Mutability
  /** The broker keys that supply a fallback value, highest precedence first. */
  readonly synonyms: ReadonlyArray<Synonym>
  readonly min?: bigint | number
  readonly max?: bigint | number
  /** The allowed values. For a list, they apply to each element. */
  readonly values?: ReadonlyArray<string>
  /** An additional check. Returns a message fragment that describes the problem, or undefined. */
  readonly check?: (text: string) => string | undefined
}

export const LONG_MAX = "9223372036854775807"
const INTEGER_LIMITS = {
  short: [-32768n, 32767n],
  int: [-2147483648n, 2147483647n],
  long: [-9223372036854775808n, 9223372036854775807n]
} as const

/**
 * The maximum length of a value in UTF-8 bytes. APPEND can grow a list, and a longer value would not fit in a
 * DescribeConfigs response.
 */
export const VALUE_BYTES_MAX = 32_767

export const isTooLong = (text: string): boolean =>
  text.length > VALUE_BYTES_MAX || (text.length > VALUE_BYTES_MAX / 3 && utf8Bytes(text).length > VALUE_BYTES_MAX)

/** Makes client text safe for a message by shortening it and escaping terminal control characters. */
export const displayText = (text: string): string => {
  const head = text.length > DISPLAY_LENGTH_MAX ? `${text.slice(0, DISPLAY_LENGTH_MAX)}...` : text
  return head.replace(/[\p{Cc}\p{Cf}]/gu, (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`)
}
const DISPLAY_LENGTH_MAX = 249

/**
 * Returns why `text` is an invalid value for the key, in Kafka's wording, or undefined if it is valid.
 *
 * The caller must handle a null value itself, because a SET operation with null fails with INVALID_REQUEST, not
 * INVALID_CONFIG.
 */
export const invalidReason = (definition: ConfigDefinition, text: string): string | undefined => {
  const value = definition.type === "password" ? "[hidden]" : displayText(text)
  if (isTooLong(text)) {
    return `Invalid value ${value} for configuration ${definition.name}: Value has more than ${VALUE_BYTES_MAX} bytes`
  }
  const problem = typeProblem(definition, text.trim()) ?? definition.check?.(text.trim())
  return problem === undefined ? undefined : `Invalid value ${value} for configuration ${definition.name}: ${problem}`
}

const typeProblem = (definition: ConfigDefinition, text: string): string | undefined => {
  switch (definition.type) {
    case "boolean":
      return /^(true|false)$/i.test(text) ? undefined : "Expected value to be either true or false"
    case "short":
    case "int":
    case "long":
      return integerProblem(definition, text, INTEGER_LIMITS[definition.type])
    case "double":
      return doubleProblem(definition, text)
    case "list":
      return listProblem(definition, text)
    default:
      return definition.values !== undefined && !definition.values.includes(text)
        ? `String must be one of: ${definition.values.join(", ")}`
        : undefined
  }
}

const integerProblem = (
  definition: ConfigDefinition,
  text: string,
  limits: readonly [bigint, bigint]
): string | undefined => {
  if (!/^[+-]?\d{1,20}$/.test(text)) return `Not a number of type ${definition.type.toUpperCase()}`
  const value = BigInt(text.startsWith("+") ? text.slice(1) : text)
  if (value < limits[0] || value > limits[1]) return `Not a number of type ${definition.type.toUpperCase()}`
  if (definition.min !== undefined && value < definition.min) return `Value must be at least ${definition.min}`
  if (definition.max !== undefined && value > definition.max) return `Value must be no more than ${definition.max}`
  return undefined
}

const doubleProblem = (definition: ConfigDefinition, text: string): string | undefined => {
  // Reject forms that only JavaScript parses as a number, such as 0x10.
  if (!/^[+-]?(\d+(\.\d*)?|\.\d+)(e[+-]?\d+)?$/i.test(text)) return "Not a number of type DOUBLE"
  const value = Number(text)
  if (definition.min !== undefined && value < Number(definition.min)) return `Value must be at least ${definition.min}`
  if (definition.max !== undefined && value > Number(definition.max))
    return `Value must be no more than ${definition.max}`
  return undefined
}

const listProblem = (definition: ConfigDefinition, text: string): string | undefined => {
  if (definition.values === undefined) return undefined
  const allowed = definition.values
  return listElements(text).every((element) => allowed.includes(element))
    ? undefined
    : `String must be one of: ${allowed.join(", ")}`
}

/** Splits a list value at commas, trims the elements and drops empty ones. */
export const listElements = (text: string): ReadonlyArray<string> =>
  text
    .split(",")
    .map((element) => element.trim())
    .filter((element) => element !== "")

/**
 * Parses an integer value as a JavaScript number. Values beyond 2^53, such as Kafka's "forever" (2^63-1), become
 * `Number.MAX_SAFE_INTEGER`, which is still effectively forever.
 */
export const integerOf = (text: string): number => {
  const value = BigInt(text.trim().replace(/^\+/, ""))
  if (value > BigInt(Number.MAX_SAFE_INTEGER)) return Number.MAX_SAFE_INTEGER
  if (value < BigInt(Number.MIN_SAFE_INTEGER)) return Number.MIN_SAFE_INTEGER
  return Number(value)
}

export const booleanOf = (text: string): boolean => text.trim().toLowerCase() === "true"

/** Options for `define`. */
export interface DefinitionOptions {
  readonly min?: bigint | number
  readonly max?: bigint | number
  readonly values?: ReadonlyArray<string>
  readonly mutability?: Mutability
  readonly synonyms?: ReadonlyArray<string | readonly [name: string, factor: number]>
  readonly check?: (text: string) => string | undefined
}

/** A key's documentation, or the result of `noEffect`. */
export type Description = string | { readonly withoutEffect: string }

/** Creates a definition. A synonym given as a bare name has the factor 1. */
export const define = (
  name: string,
  type: ConfigType,
  defaultValue: string | number | boolean | null,
  description: Description,
  options: Origin & DefinitionOptions
): ConfigDefinition => ({
  name,
  type,
  default: defaultValue === null ? null : String(defaultValue),
  documentation: typeof description === "string" ? description : NO_EFFECT + description.withoutEffect,
  hasEffect: typeof description === "string",
  firstFormat: options.firstFormat,
  isInKafka: options.isInKafka,
  mutability: options.mutability ?? "read-only",
  synonyms: (options.synonyms ?? []).map((synonym) =>
    typeof synonym === "string" ? { name: synonym, factor: 1 } : { name: synonym[0], factor: synonym[1] }
  ),
  ...(options.min === undefined ? {} : { min: options.min }),
  ...(options.max === undefined ? {} : { max: options.max }),
  ...(options.values === undefined ? {} : { values: options.values }),
  ...(options.check === undefined ? {} : { check: options.check })
})

/** Options for a broker key that can be changed at run time, for one broker or for the whole cluster. */
export const CLUSTER_WIDE = { mutability: "cluster-wide" } as const satisfies DefinitionOptions

/** The documentation prefix for a key that only applies to a node with peers. */
export const CLUSTER_ONLY = "Has no effect on a standalone node. "
/**
 * The documentation prefix for a key that is accepted, stored and described but has no effect. A test checks that every
 * unused key has this prefix.
 */
export const NO_EFFECT = "Accepted for compatibility with Kafka's tools, but has no effect. "

/** Describes a key that has no effect. `why` follows the prefix. */
export const noEffect = (why = ""): Description => ({ withoutEffect: why })

/** Indexes definitions by name, in the sorted order in which responses list them. */
export const definitionTable = (definitions: ReadonlyArray<ConfigDefinition>): ReadonlyMap<string, ConfigDefinition> =>
  new Map(
    [...definitions].sort((a, b) => (a.name < b.name ? -1 : 1)).map((definition) => [definition.name, definition])
  )
