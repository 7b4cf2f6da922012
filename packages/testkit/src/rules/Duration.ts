/** Parses the test kit's durations: a number of milliseconds, or text such as "7 days" or "500ms". */
import { type Check, mismatch } from "@chronik-effect/core/base/Arguments.ts"
import { didYouMean } from "@chronik-effect/core/base/Suggest.ts"
import { splitQuantity, TIME_UNITS_MS } from "@chronik-effect/core/config/Quantity.ts"

const parse = (value: unknown): { readonly ms: number; readonly digits?: string; readonly unit?: string } => {
  if (typeof value === "number") return { ms: value }
  const { digits, word: unit } = splitQuantity(typeof value === "string" ? value : "")
  return { ms: Number(digits) * (TIME_UNITS_MS.get(unit) ?? Number.NaN), digits, unit }
}

export const duration: Check = (value, name) => {
  const { ms, digits, unit = "" } = parse(value)
  if (ms >= 0 && Number.isSafeInteger(Math.round(ms))) return undefined
  const hint = unit === "" || TIME_UNITS_MS.has(unit) ? "" : didYouMean(unit, TIME_UNITS_MS.keys(), `${digits} `)
  return mismatch(name, 'a number of milliseconds or text such as "5 seconds"', value) + hint
}

/** Returns a duration in whole milliseconds. `name` is the argument's name, for the error. */
export function durationMs(name: string, value: unknown): number {
  const problem = duration(value, name)
  if (problem !== undefined) throw new TypeError(problem)
  return Math.round(parse(value).ms)
}
