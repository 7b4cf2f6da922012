/**
 * Checks the input of an admin call for what its schema lets through: unknown fields, and values that JSON or Kafka's
 * protocol cannot carry. A value of the wrong type is left to the schema. Nodes call each other without this check.
 */
import * as Predicate from "effect/Predicate"
import * as Schema from "effect/Schema"
import type * as SchemaAST from "effect/SchemaAST"
import { capitalize } from "effect/String"
import { didYouMean } from "../base/Suggest.ts"

/** The result of another call that is valid input as a whole, such as a plan. Only that result has the field `marker`. */
interface WholeResult {
  readonly marker: string
  readonly fields: ReadonlyArray<string>
}

/** Lets an input have the other fields of `result`, which its schema then drops. */
export const acceptsWhole = <Fields extends Schema.Struct.Fields>(
  result: Schema.Struct<Fields>,
  marker: keyof Fields & string
): { readonly wholeResult: WholeResult } => ({ wholeResult: { marker, fields: Object.keys(result.fields) } })

/** Returns an error message if `input` has such a field, at any depth. */
export const inputProblem = (
  call: { readonly _tag: string; readonly payloadSchema: Schema.Top },
  input: unknown
): string | undefined => problemOf(call._tag, call.payloadSchema.ast, input, "")

export const alternativesOf = (ast: SchemaAST.AST): ReadonlyArray<SchemaAST.AST> =>
  ast._tag === "Union" ? ast.types.flatMap(alternativesOf) : [ast]

const namesOf = ({ propertySignatures }: SchemaAST.Objects): ReadonlyArray<string> =>
  propertySignatures.map(({ name }) => String(name))

const byCall = (struct: SchemaAST.Objects): ReadonlyArray<readonly [string, SchemaAST.Objects]> =>
  struct.propertySignatures.flatMap(({ name, type }) =>
    name === "call" && type._tag === "Literal" ? [[String(type.literal), struct] as const] : []
  )

const STRING_BYTES_MAX = 32_767
/** The fields that do not become strings of Kafka's protocol. */
const LONG_TEXTS = /^(records\[|basis\.|(schema|search|password)$)/
const INT32_FIELDS = /\b(node|partitions?|replicas)(\[\d+\])?$/
const SHOWN_LENGTH_MAX = 100

const textProblem = (text: string, path: string): string | undefined => {
  if (/\p{Cs}/u.test(text)) return "has half of a surrogate pair, which UTF-8 cannot encode. Do not split a character."
  const bytes = LONG_TEXTS.test(path) ? 0 : new TextEncoder().encode(text).length
  return bytes > STRING_BYTES_MAX ? `has ${bytes} bytes, but the limit is ${STRING_BYTES_MAX}.` : undefined
}

const numberProblem = (value: number, path: string): string | undefined => {
  if (Number.isNaN(value)) return "must be a number, but is NaN."
  if (path === "valueBytesMax" && value < 0) return `must be at least 0, but is ${value}.`
  const bits = path === "replicationFactor" ? 16 : INT32_FIELDS.test(path) ? 32 : Number.POSITIVE_INFINITY
  return Math.abs(value) > 2 ** (bits - 1) - 1 ? `must be a ${bits}-bit integer, but is ${value}.` : undefined
}

/** Whether the schema rejects a number only for its fraction. */
function needsWholeNumber(ast: SchemaAST.AST, value: number): boolean {
  if (Number.isInteger(value)) return false
  const isValid = Schema.is(Schema.make<Schema.Codec<unknown>>(ast))
  return !isValid(value) && isValid(Math.ceil(value))
}

const problemOf = (call: string, ast: SchemaAST.AST, value: unknown, path: string): string | undefined => {
  const alternatives = alternativesOf(ast)
  const accepts = (kind: SchemaAST.AST["_tag"]) => alternatives.some(({ _tag }) => _tag === kind)
  const about = (problem: string | undefined) => problem && `The field "${path}" of ${call} ${problem}`
  if (typeof value === "string" && accepts("String")) return about(textProblem(value, path))
  // The JSON form of NaN is text.
  if ((typeof value === "number" || value === "NaN") && accepts("Number")) {
    const fraction = needsWholeNumber(ast, Number(value)) ? `must be a whole number, but is ${value}.` : undefined
    return about(numberProblem(Number(value), path) ?? fraction)
  }
  if (Array.isArray(value)) {
    const item = alternatives.find((one) => one._tag === "Arrays")?.rest[0]
    return item && firstOf(value.keys(), (at) => problemOf(call, item, value[at], `${path}[${at}]`))
  }
  if (!Predicate.isObject(value) || !(accepts("Objects") || accepts("Void"))) return undefined
  const structs = alternatives.filter((one) => one._tag === "Objects")
  const given = Object.keys(value).filter((name) => value[name] !== undefined)
  if (given.length === 0 && Symbol.iterator in value && path !== "") {
    return about("must be a plain object. Convert a Map with Object.fromEntries().")
  }
  const pathOf = (name: string) => `${path}${path && "."}${name.slice(0, SHOWN_LENGTH_MAX)}`
  // The keys of a record are data, such as config names.
  const [entry] = structs.flatMap(({ indexSignatures }) => indexSignatures)
  if (entry !== undefined) {
    return firstOf(
      given,
      (name) => about(textProblem(name, path)) ?? problemOf(call, entry.type, value[name], pathOf(name))
    )
  }
  const changes = new Map(structs.flatMap(byCall))
  if (changes.size > 1) {
    const name = String(value.call).slice(0, SHOWN_LENGTH_MAX)
    const change = changes.get(name)
    // A change follows the rules of the call that it names.
    if (change !== undefined) return problemOf(capitalize(name), change, value, "")
    const calls = [...changes.keys()]
    return `The field "call" names no call with a plan.${didYouMean(name, calls) || ` Use one of ${calls.join(", ")}.`}`
  }
  const struct = structs.find((one) => namesOf(one).some((name) => given.includes(name)))
  const known = structs.flatMap(namesOf)
  const whole = struct?.annotations?.wholeResult as WholeResult | undefined
  return firstOf(given, (name) => {
    const field = struct?.propertySignatures.find((one) => one.name === name)
    if (field !== undefined) return problemOf(call, field.type, value[name], pathOf(name))
    if (known.includes(name)) return about(`takes only one of ${known.join(", ")}.`)
    if (whole?.fields.includes(name) && given.includes(whole.marker)) return undefined
    const advice = known.length === 0 ? " It takes no input." : ` The known fields are ${known.join(", ")}.`
    return `${call} has no input field "${pathOf(name)}".${didYouMean(name, known)}${advice}`
  })
}

const firstOf = <A, B>(items: Iterable<A>, find: (item: A) => B | undefined): B | undefined => {
  for (const item of items) {
    const found = find(item)
    if (found !== undefined) return found
  }
  return undefined
}
