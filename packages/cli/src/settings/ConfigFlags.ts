/** Reads the flags that describe a topic: its counts and its configs. */

import { toConfigUnit } from "@chronik-effect/core/config/Quantity.ts"
import { configPairOf } from "@chronik-effect/core/text/Pair.ts"
import { readInt } from "@chronik-effect/platform/input/Values.ts"
import { usage } from "@chronik-effect/platform/terminal/CliFailure.ts"
import { warn } from "@chronik-effect/platform/terminal/Output.ts"
import type { Parsed } from "../args/Command.ts"

export function optionalInt(parsed: Parsed, name: string, max: number, what: string): number | undefined {
  const text = parsed.flags.get(name)?.[0]
  return text === undefined ? undefined : readInt(text, `--${name}`, 1, max, what)
}

/** Returns the values as they were typed, with their units. */
export function typedPairs(parsed: Parsed, name: string): ReadonlyMap<string, string> {
  const found = new Map<string, string>()
  for (const text of parsed.flags.get(name) ?? []) {
    const pair = configPairOf(text)
    if (pair === undefined) throw usage(`--${name} must be NAME=VALUE, such as retention.ms=1000, but is "${text}".`)
    const [config, value] = pair
    if (found.has(config)) warn(`--${name} sets ${config} more than once. The last value is used.`)
    found.set(config, value)
  }
  return found
}

export const inConfigUnits = (typed: ReadonlyMap<string, string>): ReadonlyMap<string, string> =>
  new Map(Array.from(typed, ([config, text]) => [config, toConfigUnit(config, text)]))
