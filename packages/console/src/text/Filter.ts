/**
 * Filter expressions for records, such as `value.total > 100 and key contains "eu" or key == null`. `and` binds more
 * tightly than `or`. They are parsed, never run as code.
 */

const ROOTS = ["key", "value", "headers", "partition", "offset"] as const
export type Root = (typeof ROOTS)[number]

type Literal = string | number | bigint | boolean | null

export interface Condition {
  readonly root: Root
  readonly path: ReadonlyArray<string>
  readonly operator: string
  readonly literal: Literal
}

// biome-ignore lint/suspicious/noControlCharactersInRegex: JSON does not allow them in a string.
const STRING = /"(?:[^"\\\u0000-\u001f]|\\["\\/bfnrt]|\\u[\da-fA-F]{4})*"/.source
const NUMBER = /-?\d+(?:\.\d+)?(?:[eE][+-]?\d+)?/.source
const STEP = `\\.([\\w$-]+)|\\[(\\d+|${STRING})\\]`
const CONDITION = new RegExp(
  `^\\s*(?<root>${ROOTS.join("|")})(?<steps>(?:${STEP})*)\\s*(?<operator>[=!<>]=|[<>]|(?<=\\s)contains)\\s*` +
    `(?<literal>${STRING}|${NUMBER}|true|false|null)(?:\\s+(?<joint>and|or)\\s+(?=\\S)|\\s*$)`
)
export const IS_NUMBER = new RegExp(`^${NUMBER}$`)

/** Integers stay exact. */
const numberOf = (text: string): number | bigint => (/^-?\d{1,100}$/.test(text) ? BigInt(text) : Number(text))

/** A filter holds if all conditions of one of its alternatives do. */
export type Filter = ReadonlyArray<ReadonlyArray<Condition>>

/** Returns a message if the text is invalid. */
export function parseFilter(text: string): Filter | string {
  const alternatives: Array<Array<Condition>> = [[]]
  for (let rest = text.trim(); rest !== "";) {
    const found = CONDITION.exec(rest)
    if (found === null) {
      return (
        `Cannot read the filter at “${rest}”. Write a field, an operator (==, !=, <, <=, >, >=, contains) and a JSON ` +
        'value, and join conditions with “and” and “or”: value.total > 100 and key contains "eu" or key == null. ' +
        `A field starts with one of: ${ROOTS.join(", ")}.`
      )
    }
    const { root, steps, operator, literal } = found.groups as Record<"root" | "steps" | "operator" | "literal", string>
    alternatives.at(-1)!.push({
      root: root as Root,
      path: [...steps.matchAll(new RegExp(STEP, "g"))].map(
        ([, name, index]) => name ?? (index!.startsWith('"') ? JSON.parse(index!) : index)
      ),
      operator,
      literal: IS_NUMBER.test(literal) ? numberOf(literal) : JSON.parse(literal)
    })
    if (found.groups!.joint === "or") alternatives.push([])
    rest = rest.slice(found[0].length)
  }
  return alternatives
}

const STRING_OR_NUMBER = new RegExp(`"[^"\\\\]*(?:\\\\.[^"\\\\]*)*"|${NUMBER}`, "g")

/** Parses valid JSON. Integers that a double might round become strings, as in Protobuf's JSON. */
export const parseExactly = (json: string): unknown =>
  JSON.parse(
    /\d{16}/.test(json) ? json.replace(STRING_OR_NUMBER, (one) => (/^-?\d{16,}$/.test(one) ? `"${one}"` : one)) : json
  )

/** Returns the sign of the comparison, or NaN if the two cannot be compared. */
function order(field: unknown, literal: Literal): number {
  if (literal === null || typeof literal === "boolean") return field === literal ? 0 : Number.NaN
  if (typeof field !== "string" && typeof field !== "number") return Number.NaN
  const text = String(field)
  if (typeof literal !== "string" && !IS_NUMBER.test(text)) return Number.NaN
  const left = typeof literal === "string" ? text : numberOf(text)
  return left < literal ? -1 : left > literal ? 1 : 0
}

const childOf = (parent: unknown, name: string): unknown =>
  typeof parent === "object" && parent !== null && Object.hasOwn(parent, name)
    ? (parent as Record<string, unknown>)[name]
    : null

const isNested = (data: unknown): data is object => typeof data === "object" && data !== null

/** An array contains its items. An object contains the text of its names and values, at any depth. */
function contains(field: unknown, literal: Literal): boolean {
  if (!isNested(field)) return typeof field === "string" && field.includes(String(literal))
  if (Array.isArray(field) && field.some((item) => order(item, literal) === 0)) return true
  // A record can be nested more deeply than the call stack allows.
  const pending: Array<unknown> = Array.isArray(field) ? field.filter(isNested) : [field]
  for (const one of pending) {
    if (isNested(one)) for (const part of Array.isArray(one) ? one : Object.entries(one).flat()) pending.push(part)
    else if (String(one).includes(String(literal))) return true
  }
  return false
}

/** Tests a condition on the data of its root. A missing field is null. */
export function holds({ path, operator, literal }: Condition, data: unknown): boolean {
  const field = path.reduce(childOf, data)
  if (operator === "contains") return contains(field, literal)
  const sign = order(field, literal)
  if (operator === "!=") return sign !== 0
  return sign === 0
    ? operator.endsWith("=")
    : operator.startsWith("<")
      ? sign < 0
      : operator.startsWith(">") && sign > 0
}
