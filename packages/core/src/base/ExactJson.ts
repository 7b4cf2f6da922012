/**
 * Writes a user's value as JSON, and rejects what JSON would silently change or drop.
 *
 * Three changes are intended: `toJSON` chooses an object's form, a property that is undefined is left out, and an instance
 * of a class becomes a plain object with its fields.
 */
import { mismatch } from "./Arguments.ts"

/** An object whose members are being written. */
interface Level {
  readonly value: object
  readonly key: string
}

/** `JSON.stringify` writes 0. */
const NEGATIVE_ZERO = JSON.rawJSON("-0")

/** Works across realms, unlike `instanceof`. */
const classOf = (value: unknown): string => Object.prototype.toString.call(value).slice(8, -1)

/** Whether an object has methods or getters but no field, as if its state is in private fields. */
function hidesState(value: object): boolean {
  const prototype: object | null = Object.getPrototypeOf(value)
  if (prototype === null || Object.getPrototypeOf(prototype) === null || Object.keys(value).length > 0) return false
  return Reflect.ownKeys(prototype).some((key) => key !== "constructor") || hidesState(prototype)
}

function isExact(value: unknown): boolean {
  if (typeof value === "number") return Number.isFinite(value)
  if (typeof value !== "object") return typeof value === "string" || typeof value === "boolean"
  return value === null || Array.isArray(value) || classOf(value) === "Object"
}

/** Returns the rest of a sentence about an object or an array of which JSON would lose a part. */
function lossIn(value: object, parents: ReadonlyArray<Level>): string | undefined {
  if (parents.some((parent) => parent.value === value)) return "refers to an object that contains it."
  if (!Array.isArray(value))
    return hidesState(value)
      ? "has no public fields, so JSON would store {}. Give its class a toJSON method."
      : undefined
  const last = Object.keys(value).at(-1)
  if (last === undefined || /^(0|[1-9]\d*)$/.test(last)) return undefined
  return `is an array with the property ${JSON.stringify(last)}, which JSON would drop. Pass a copy, such as [...array].`
}

function stepOf(parent: object, key: string): string {
  if (Array.isArray(parent)) return `[${key}]`
  return /^[A-Za-z_$][\w$]*$/.test(key) ? `.${key}` : `[${JSON.stringify(key)}]`
}

/** Throws a `TypeError` with the path of the first such part. `name` is what `caller` calls the value. */
export function exactJson(caller: string, name: string, root: unknown): string {
  const levels: Array<Level> = []
  const pathTo = (last: string): string =>
    name + levels.map(({ value }, at) => stepOf(value, levels[at + 1]?.key ?? last)).join("")
  const fail = (problem: string): never => {
    throw new TypeError(`${caller}: ${problem}`)
  }
  return JSON.stringify(root, function (this: Readonly<Record<string, unknown>>, key, value: unknown): unknown {
    while (levels.length > 0 && levels.at(-1)!.value !== this) levels.pop()
    if (value === undefined && this[key] === undefined && levels.length > 0 && !Array.isArray(this)) return value
    if (!isExact(value)) fail(mismatch(pathTo(key), "a JSON value", value))
    if (value === null && classOf(this[key]) === "Date") fail(`${pathTo(key)} is an invalid Date.`)
    if (typeof value !== "object" || value === null) return Object.is(value, -0) ? NEGATIVE_ZERO : value
    const loss = lossIn(value, levels)
    if (loss !== undefined) fail(`${pathTo(key)} ${loss}`)
    levels.push({ value, key })
    return value
  })
}
