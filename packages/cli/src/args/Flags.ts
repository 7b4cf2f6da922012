/** Reads the flags of a command. */

import { warn } from "@chronik-effect/platform/terminal/Output.ts"
import type { Parsed } from "./Command.ts"

export const isSet = (parsed: Parsed, name: string): boolean => parsed.flags.get(name)?.[0] === "true"

/** Returns whether a switch is on, or a flag has a value. */
export const isGiven = (parsed: Parsed, name: string): boolean =>
  parsed.command.flags.find((flag) => flag.name === name)?.value === undefined
    ? isSet(parsed, name)
    : parsed.flags.has(name)

/** Returns whether the user has asked for JSON output. */
export const wantsJson = (parsed: Parsed): boolean =>
  isGiven(parsed, "json") && !parsed.command.flags.some((flag) => flag.name === "json" && flag.describesInput)

/** `overridden` lists, by flag, the flags that have no effect beside it. */
export function warnIfOverridden(parsed: Parsed, overridden: Readonly<Record<string, ReadonlyArray<string>>>): void {
  for (const [winner, losers] of Object.entries(overridden)) {
    for (const loser of losers) {
      if (isGiven(parsed, winner) && isGiven(parsed, loser)) warn(`--${loser} has no effect with --${winner}.`)
    }
  }
}
