/**
 * The shapes of `metadata` and `ruleSet`. Clients differ in which empty and default values they write, so the registry
 * stores and compares a normal form. Unknown fields are kept.
 */
import { isObject, type JsonObject } from "./Records.ts"
import { Code, fail } from "./RegistryError.ts"

export const PARTS = ["metadata", "ruleSet"] as const
export type Part = (typeof PARTS)[number]

/** Returns the normal form, or undefined for an empty value. It reports what is malformed, and keeps it. */
type Shape = (value: unknown, path: string, report: (problem: string, code?: number) => void) => unknown

const text: Shape = (value, path, report) => {
  if (typeof value !== "object") return String(value)
  report(`${path} must be a string.`)
  return value
}

const optionalText: Shape = (...given) => text(...given) || undefined

const flag: Shape = (value, path, report) => {
  const word = text(value, path, report)
  if (word === "true" || word === "false") return word === "true"
  report(`${path} must be true or false.`)
  return value
}

const oneOf =
  (...words: ReadonlyArray<string>): Shape =>
  (value, path, report) => {
    if (value === "") return undefined
    if (typeof value === "string" && words.includes(value.toUpperCase())) return value.toUpperCase()
    report(`${path} must be one of ${words.join(", ")}.`, Code.INVALID_RULE_SET)
    return value
  }

const listOf =
  (item: Shape) =>
  (...[value, path, report]: Parameters<Shape>): ReadonlyArray<unknown> | undefined => {
    if (!Array.isArray(value)) report(`${path} must be a list.`)
    const items = [value].flat().map((one, i) => item(one, `${path}[${i}]`, report))
    return items.length === 0 ? undefined : items
  }

const textSet: Shape = (...given) => {
  const items = listOf(text)(...given)
  return items?.every((one) => typeof one === "string") ? [...new Set(items)].sort() : items
}

const objectOf =
  (shapeOf: (name: string) => Shape, defaults: JsonObject = {}): Shape =>
  (value, path, report) => {
    if (!isObject(value)) {
      report(`${path} must be an object.`)
      return value
    }
    const fields = new Map(Object.entries(defaults))
    for (const [name, given] of Object.entries(value)) {
      const normal = given === null ? undefined : shapeOf(name)(given, `${path}.${name.slice(0, 100)}`, report)
      if (normal !== undefined) fields.set(name, normal)
    }
    return fields.size === 0 ? undefined : Object.fromEntries([...fields].sort(([a], [b]) => (a < b ? -1 : 1)))
  }

const struct = (shapes: Readonly<Record<string, Shape>>, defaults?: JsonObject): Shape =>
  objectOf((name) => (Object.hasOwn(shapes, name) ? shapes[name]! : (value) => value), defaults)

const RULE_FIELDS = {
  ...Object.fromEntries(["name", "doc", "type", "expr", "onSuccess", "onFailure"].map((name) => [name, optionalText])),
  kind: oneOf("TRANSFORM", "CONDITION"),
  tags: textSet,
  params: objectOf(() => text),
  disabled: flag
}
const RULE_DEFAULTS = { kind: "TRANSFORM", disabled: false }
const recordRules = listOf(
  struct({ ...RULE_FIELDS, mode: oneOf("WRITE", "READ", "WRITEREAD") }, { ...RULE_DEFAULTS, mode: "WRITEREAD" })
)

const SHAPES: Readonly<Record<Part, Shape>> = {
  metadata: struct({ tags: objectOf(() => textSet), properties: objectOf(() => text), sensitive: textSet }),
  ruleSet: struct({
    migrationRules: listOf(struct({ ...RULE_FIELDS, mode: oneOf("UPGRADE", "DOWNGRADE", "UPDOWN") }, RULE_DEFAULTS)),
    domainRules: recordRules,
    encodingRules: recordRules,
    enableAt: oneOf("ALL", "CLIENT", "GATEWAY", "SERVER", "NONE")
  })
}

/** Accepts any value, because a stored one may be malformed. */
export const normalForm = (part: Part, value: unknown): JsonObject | undefined =>
  isObject(value) ? (SHAPES[part](value, part, () => {}) as JsonObject | undefined) : undefined

/** Rejects a value that clients could not parse, or a rule that they would never run. */
export const checkShape = (part: Part, value: JsonObject | undefined, name: string = part): void => {
  SHAPES[part](value ?? {}, name, (problem, code = Code.BAD_REQUEST) => fail(code, problem))
}
