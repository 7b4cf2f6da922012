/** Helpers that commands use to read flags and print output. */
import type { Parsed } from "../args/Command.ts"

export const print = (text: string): void => {
  process.stdout.write(`${text}\n`)
}

export const isSet = (parsed: Parsed, name: string): boolean => parsed.flags.get(name)?.[0] === "true"
