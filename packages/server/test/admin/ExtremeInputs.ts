/** Derives inputs for an admin call from its schema. Each is plausible, except for one extreme value. */
import type { SchemaAST } from "effect"

const NUMBERS = [-1, -7, 0, 0.5, 2 ** 15, 2 ** 31 - 1, 2 ** 31, -(2 ** 53) + 1, 2 ** 53 - 1, 1e300, "NaN", "Infinity"]
const TEXTS = ["", "\0/..%", "\ud800", "__proto__", "x".repeat(32_767), "é".repeat(20_000)]

const PLAUSIBLE: Readonly<Record<string, unknown>> = {
  principal: "User:swept",
  owner: "User:swept",
  renewers: "User:swept",
  feature: "group.version",
  schema: '"string"',
  partition: 0,
  iterations: 4_096
}

/** The first value is the plausible one. */
export const inputsOf = (ast: SchemaAST.AST, name = ""): ReadonlyArray<unknown> => {
  switch (ast._tag) {
    case "String":
      return [PLAUSIBLE[name] ?? "swept", ...TEXTS]
    case "Number":
      return [PLAUSIBLE[name] ?? 1, ...NUMBERS]
    case "Boolean":
      return [true]
    case "Literal":
      return [ast.literal]
    case "Union":
      return ast.types
        .filter(({ _tag }, at) => at < 4 || (_tag === "Objects" && name === ""))
        .flatMap((type) => inputsOf(type, name))
    case "Arrays": {
      const items = inputsOf(ast.rest[0]!, name)
      return [...items.map((item) => [item]), [], [items[0], items[0]]]
    }
    case "Objects":
      return objectsOf(ast)
    default:
      return [null]
  }
}

const objectsOf = ({ indexSignatures: [entry], propertySignatures }: SchemaAST.Objects): ReadonlyArray<object> => {
  if (entry !== undefined) {
    return [
      ...inputsOf(entry.type).map((value) => ({ "retention.ms": value })),
      ...TEXTS.map((key) => ({ [key]: "1" }))
    ]
  }
  const fields = propertySignatures.map(({ name, type }) => ({ name, type, values: inputsOf(type, String(name)) }))
  const needed = fields.filter(
    ({ name, type }) => !type.context?.isOptional || /^(user|topics|valueSchema)$/.test(String(name))
  )
  const base = Object.fromEntries(needed.map(({ name, values }) => [name, values[0]]))
  return [base, ...fields.flatMap(({ name, values }) => values.map((value) => ({ ...base, [name]: value })))]
}
