/** Checks the arguments of the test kit's calls. Callers may be written in JavaScript, so no type is trusted. */
import { didYouMean } from "../base/Suggest.ts"

const SHOWN_CHARACTERS_MAX = 60

/** Describes a wrong value for an error message. */
export function shown(value: unknown): string {
  if (typeof value === "string") return JSON.stringify(value.slice(0, SHOWN_CHARACTERS_MAX))
  if (typeof value === "function") return "a function"
  if (typeof value === "bigint") return `${value}n`
  if (typeof value !== "object" || value === null) return String(value)
  return Array.isArray(value) ? "an array" : "an object"
}

/** Returns an error such as `timeout must be a number, but it is "x".` */
export const wrongArgument = (name: string, wanted: string, value: unknown, hint = ""): TypeError =>
  new TypeError(`${name} must be ${wanted}, but it is ${shown(value)}.${hint}`)

export const isObject = (value: unknown): value is Readonly<Record<string, unknown>> =>
  typeof value === "object" && value !== null && !Array.isArray(value)

/** Checks that a value is an object without unknown fields. */
export function checkFields(name: string, value: unknown, known: ReadonlyArray<string>): void {
  if (!isObject(value)) throw wrongArgument(name, `an object such as { ${known.slice(0, 2).join(", ")} }`, value)
  const unknown = Object.keys(value).find((field) => !known.includes(field))
  if (unknown === undefined) return
  const hint = didYouMean(unknown, known) || ` The fields are: ${known.join(", ")}.`
  throw new TypeError(`Unknown field "${unknown}" in ${name}.${hint}`)
}

export function checkInteger(name: string, value: unknown, min: number): number {
  if (typeof value === "number" && Number.isSafeInteger(value) && value >= min) return value
  throw wrongArgument(name, `an integer of at least ${min}`, value)
}

export function checkName(name: string, value: unknown): string {
  if (typeof value === "string" && value !== "") return value
  throw wrongArgument(name, "a non-empty string", value)
}

export function checkChoice<A extends string>(name: string, value: unknown, choices: ReadonlyArray<A>): A {
  const found = choices.find((choice) => choice === value)
  if (found !== undefined) return found
  const wanted = choices.map((choice) => `"${choice}"`).join(" or ")
  throw wrongArgument(name, wanted, value, typeof value === "string" ? didYouMean(value, choices) : "")
}
