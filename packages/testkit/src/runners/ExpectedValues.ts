/**
 * Turns what a test expects into values that the runner's `equals` can compare with a record. An expectation that no
 * record can meet would always pass with `.not`, so it is a `TypeError`.
 */
import { SCHEMA_TYPE_NAMES } from "@chronik-effect/core/admin/SchemaNames.ts"
import { checkArgument, fields, mismatch } from "@chronik-effect/core/base/Arguments.ts"

/** The fields that a record must have. Other fields are ignored. All but the schemas may be asymmetric matchers. */
export interface ExpectedRecord {
  /** Text, a `RegExp`, bytes, null, or a JSON value, which is compared with the parsed JSON. */
  readonly key?: unknown
  /** Text, a `RegExp`, bytes, null, or a JSON value, which is compared with the parsed JSON. */
  readonly value?: unknown
  /** Each header is compared like a value, and `undefined` means that it is absent. The record may have others too. */
  readonly headers?: Readonly<Record<string, unknown>>
  readonly topic?: string
  readonly partition?: number
  readonly offset?: number
  /** Milliseconds since 1970, or a `Date`. */
  readonly timestamp?: number | Date | { asymmetricMatch(actual: unknown): boolean }
  /** The type or id of the schema that the key is encoded with, or null for none. */
  readonly keySchema?: "AVRO" | "JSON" | "PROTOBUF" | number | null
  /** The type or id of the schema that the value is encoded with, or null for none. */
  readonly valueSchema?: "AVRO" | "JSON" | "PROTOBUF" | number | null
}

export type Equals = (actual: unknown, expected: unknown) => boolean

/** `name` begins the sentence of an error. */
type Convert = (expected: unknown, name: string, equals: Equals) => unknown

/** Works across realms, unlike `instanceof`. Jest runs tests in a realm of their own. */
export const classOf = (value: unknown): string => Object.prototype.toString.call(value).slice(8, -1)

export const isMatcher = (value: unknown): boolean => typeof Object(value).asymmetricMatch === "function"

/** Whether this is `objectContaining`, `arrayContaining` or `arrayOf`, which keep their argument in `sample`. */
export const isStructural = (value: unknown): boolean =>
  isMatcher(value) && /^(Not)?(Object|Array)(Not)?(Containing|Of)$/.test(String(value))

const matcherOf = (
  label: string,
  asymmetricMatch: (actual: unknown) => boolean,
  matchesJsonString = false
): object => ({
  ...{ $$typeof: Symbol.for("jest.asymmetricMatcher"), asymmetricMatch, matchesJsonString },
  ...{ toString: () => label, toAsymmetricMatcher: () => label }
})

function reject(name: string, kinds: string, expected: unknown): never {
  const advice = {
    Promise: ' Is an "await" missing?',
    Function: " Pass a condition in the where option.",
    Undefined: " Use null for an absent key or value, or leave the field out."
  }[classOf(expected).replace("Async", "")]
  throw new TypeError(mismatch(name, kinds, expected) + (advice ?? ""))
}

/** An undefined member stays, because it means that the member is absent. */
const members = (expected: unknown, name: string, equals: Equals, convert: Convert): object =>
  Object.fromEntries(
    Object.entries(Object(expected)).map(([key, one]) => [
      key,
      one === undefined ? one : convert(one, `${name}.${key}`, equals)
    ])
  )

function matcher(expected: unknown, name: string, equals: Equals, member: Convert = json): unknown {
  const { sample, inverse } = Object(expected)
  const kind = String(expected)
  // To a runner, null is an object, and any value contains the empty object.
  const anObject = matcherOf("Any<Object>", (actual) => typeof actual === "object" && actual !== null)
  if (kind === "Any" && sample.name === "Object") return anObject
  if (kind === "Any" && !["String", "Number", "Boolean", "Array"].includes(sample.name)) {
    throw new TypeError(`${name} is compared as text or JSON, so expect.any(${sample.name}) can never match.`)
  }
  if (!isStructural(expected)) return expected
  const isOfObject = kind.startsWith("Object")
  if (isOfObject && !["Object", "Array"].includes(classOf(sample))) reject(name, "matched with an object", sample)
  if (isOfObject && inverse !== true && Object.keys(sample).length === 0) return anObject
  const converted = isOfObject ? members(sample, name, equals, member) : json(sample, name, equals)
  return Object.assign(Object.create(Object.getPrototypeOf(expected)), expected, { sample: converted })
}

const json: Convert = (expected, name, equals) => {
  const kind = classOf(expected)
  const object = Object(expected)
  if (isMatcher(expected)) return matcher(expected, name, equals)
  if (["String", "Boolean", "Null"].includes(kind) || Number.isFinite(expected)) return expected?.valueOf() ?? null
  if (Array.isArray(expected)) return Array.from(expected, (one, index) => json(one, `${name}[${index}]`, equals))
  if (kind === "RegExp") {
    // Unlike `test`, `search` keeps no state in a global expression.
    return matcherOf(String(expected), (actual) => typeof actual === "string" && actual.search(object) >= 0)
  }
  if (kind === "Date" && Number.isFinite(object.getTime())) {
    const timeOf = (actual: unknown): unknown =>
      typeof actual === "string" && /^\d{4}-\d\d-\d\d/.test(actual) ? Date.parse(actual) : actual
    return matcherOf(object.toISOString(), (actual) => timeOf(actual) === object.getTime(), true)
  }
  if (typeof object.toJSON === "function" && kind !== "Date" && !ArrayBuffer.isView(expected)) {
    const text = JSON.stringify(expected)
    const forms = [JSON.parse(text), ...(Object.keys(object).length > 0 ? [expected] : [])]
    return matcherOf(text, (actual) => forms.some((form) => equals(actual, form)), true)
  }
  if (kind === "Object") return members(expected, name, equals, json)
  return reject(name, "a JSON value, a RegExp, a valid Date or an asymmetric matcher", expected)
}

/** A whole key, value or header. */
const content: Convert = (expected, name, equals) => {
  if (ArrayBuffer.isView(expected)) return expected
  if (classOf(expected) === "ArrayBuffer") return new Uint8Array(Object(expected))
  return typeof expected === "bigint" ? String(expected) : json(expected, name, equals)
}

const header: Convert = (expected, name, equals) =>
  Array.isArray(expected)
    ? expected.map((one, index) => content(one, `${name}[${index}]`, equals))
    : content(expected, name, equals)

const headers: Convert = (expected, name, equals) => {
  if (isMatcher(expected)) return matcher(expected, name, equals, header)
  return classOf(expected) === "Object" ? members(expected, name, equals, header) : reject(name, "an object", expected)
}

/** Clients report offsets and timestamps as text or as bigints. */
const integer: Convert = (expected, name, equals) => {
  if (isMatcher(expected)) return matcher(expected, name, equals)
  const isInteger = typeof expected !== "object" && /^-?\d+$/.test(String(expected))
  return isInteger ? Number(expected) : reject(name, "an integer", expected)
}

const schema: Convert = (expected, name) =>
  expected === null || Number.isInteger(expected) || SCHEMA_TYPE_NAMES.some((type) => type === expected)
    ? expected
    : reject(name, '"AVRO", "JSON", "PROTOBUF", a schema id or null', expected)

const FIELDS: Readonly<Record<keyof ExpectedRecord, Convert>> = {
  ...{ key: content, value: content, headers, topic: json, partition: integer, offset: integer },
  timestamp: (expected, ...rest) => integer(classOf(expected) === "Date" ? Number(expected) : expected, ...rest),
  ...{ keySchema: schema, valueSchema: schema }
}
const KNOWN_FIELDS = fields(Object.fromEntries(Object.keys(FIELDS).map((field) => [field, () => undefined])))

export interface Comparison {
  readonly caller: string
  readonly topic: string
  readonly equals: Equals
}

/** Checks an expected record, and returns it in a comparable form. */
export function comparable({ caller, topic, equals }: Comparison, name: string, expected: unknown): ExpectedRecord {
  if (isMatcher(expected)) {
    throw new TypeError(`${caller}: ${name} cannot be a matcher. List only the fields that matter, as in { key: "a" }.`)
  }
  checkArgument(caller, name, expected, KNOWN_FIELDS)
  const given = Object(expected)
  const record = Object.fromEntries(
    Object.entries(FIELDS)
      .filter(([field]) => field in given)
      .map(([field, convert]) => [field, convert(given[field], `${caller}: ${name}.${field}`, equals)])
  )
  if ("topic" in record && !equals(topic, record.topic)) reject(`${caller}: ${name}.topic`, `"${topic}"`, given.topic)
  return record
}
