/**
 * Checks the input of an admin call for unknown fields, which are usually misspelled ones.
 *
 * Schemas drop unknown fields silently. Their `onExcessProperty` option does not fit here: `effect/rpc` applies it to
 * results too, where a newer node's additional fields must be tolerated. Nodes call each other without this check.
 */
import * as Predicate from "effect/Predicate"
import type * as Schema from "effect/Schema"
import type * as SchemaAST from "effect/SchemaAST"
import { didYouMean } from "../base/Suggest.ts"

const ROWS = "chronik/rows"

/**
 * Lets an input be a whole row of another call's result, as in `deleteTopic(summary)`. The row's other fields are then
 * not unknown fields.
 */
export const orRowOf = <S extends Schema.Top>(input: S, ...rows: ReadonlyArray<Schema.Top>): S["Rebuild"] =>
  input.annotate({ [ROWS]: rows.map(({ ast }) => ast) })

/** Returns an error message if `input` has a field that the call does not know, at any depth. */
export const unknownFieldProblem = (
  call: { readonly _tag: string; readonly payloadSchema: Schema.Top },
  input: unknown
): string | undefined => {
  const found = findUnknown(call.payloadSchema.ast, input, "")
  if (found === undefined) return undefined
  const { path, name, known } = found
  const advice = known.length === 0 ? " It takes no input." : ` The known fields are ${known.join(", ")}.`
  return `${call._tag} has no input field "${path}${name}".${didYouMean(name, known) || advice}`
}

interface UnknownField {
  readonly path: string
  readonly name: string
  readonly known: ReadonlyArray<string>
}

const alternativesOf = (ast: SchemaAST.AST): ReadonlyArray<SchemaAST.AST> =>
  ast._tag === "Union" ? ast.types.flatMap(alternativesOf) : [ast]

const namesOf = ({ propertySignatures }: SchemaAST.Objects): ReadonlyArray<string> =>
  propertySignatures.map(({ name }) => String(name))

const findUnknown = (ast: SchemaAST.AST, value: unknown, path: string): UnknownField | undefined => {
  const alternatives = alternativesOf(ast)
  if (Array.isArray(value)) {
    const item = alternatives.find((one) => one._tag === "Arrays")?.rest[0]
    return item && firstOf(value.keys(), (at) => findUnknown(item, value[at], `${path.slice(0, -1)}[${at}].`))
  }
  if (!Predicate.isObject(value) || Predicate.isUint8Array(value)) return undefined
  const given = Object.keys(value).filter((name) => value[name] !== undefined)
  if (ast._tag === "Void") return firstOf(given, (name) => ({ path, name, known: [] }))
  const structs = alternatives.filter((one) => one._tag === "Objects")
  // The keys of a record are data, such as config names. A value of the wrong type is left to the schema.
  if (structs.length === 0 || structs.some(({ indexSignatures }) => indexSignatures.length > 0)) return undefined
  const struct = structs.find((one) => namesOf(one).some((name) => given.includes(name)))
  return firstOf(given, (name) => {
    const field = struct?.propertySignatures.find((one) => one.name === name)
    if (field !== undefined) return findUnknown(field.type, value[name], `${path}${name}.`)
    if (struct !== undefined && rowFieldsOf(struct, given).includes(name)) return undefined
    return { path, name, known: struct === undefined ? structs.flatMap(namesOf) : namesOf(struct) }
  })
}

/**
 * Returns the fields of the row that `orRowOf` has allowed, or none if `given` is not such a row. A row may omit the
 * fields of the input itself, such as the partition of a record to write.
 */
const rowFieldsOf = (struct: SchemaAST.Objects, given: ReadonlyArray<string>): ReadonlyArray<string> => {
  // Only `orRowOf` sets this annotation.
  const rows = (struct.annotations?.[ROWS] ?? []) as ReadonlyArray<SchemaAST.AST>
  const present = [...given, ...namesOf(struct)]
  const isWhole = ({ propertySignatures }: SchemaAST.Objects) =>
    propertySignatures.every(({ name, type }) => type.context?.isOptional === true || present.includes(String(name)))
  return rows.flatMap((row) => (row._tag === "Objects" && isWhole(row) ? namesOf(row) : []))
}

const firstOf = <A, B>(items: Iterable<A>, find: (item: A) => B | undefined): B | undefined => {
  for (const item of items) {
    const found = find(item)
    if (found !== undefined) return found
  }
  return undefined
}
