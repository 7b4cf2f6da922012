/** Reads numbers and choices from the text of a flag, a variable or a file. */
import { didYouMean } from "@chronik-effect/core/base/Suggest.ts"
import { usage } from "../terminal/CliFailure.ts"

export type Env = Readonly<Record<string, string | undefined>>

export const invalidValue = (where: string, text: string, expected: string) =>
  usage(`${where} must be ${expected}, but is "${text}".`)

export function readInt(text: string, where: string, min: number, max: number, what: string): number {
  const value = /^[+-]?\d{1,16}$/.test(text.trim()) ? Number(text) : Number.NaN
  if (!(value >= min && value <= max)) throw invalidValue(where, text, `${what} (an integer from ${min} to ${max})`)
  return value
}

export function readChoice<A extends string>(text: string, where: string, choices: ReadonlyArray<A>): A {
  const found = choices.find((choice) => choice.toLowerCase() === text.trim().toLowerCase())
  if (found === undefined) {
    throw usage(`${where} must be one of ${choices.join(", ")}, but is "${text}".${didYouMean(text, choices)}`)
  }
  return found
}
