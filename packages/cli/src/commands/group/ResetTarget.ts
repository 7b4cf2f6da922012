/**
 * Parses the flags that choose the target offsets of `group reset`.
 */

import type { ChangeOf } from "@chronik-effect/plans/engine/Plan.ts"
import { usage } from "@chronik-effect/platform/terminal/CliFailure.ts"
import type { Parsed } from "../../args/Command.ts"
import { isGiven } from "../../args/Flags.ts"
import { readTime, readTimeAgo } from "../../args/Time.ts"

type To = ChangeOf<"resetGroup">["to"]

const FLAGS = ["to-earliest", "to-latest", "to-offset", "shift-by", "skip", "to-datetime", "copy-from"] as const

/** Requires exactly one of the flags. */
export function resetTargetOf(parsed: Parsed): To {
  const given = FLAGS.filter((name) => isGiven(parsed, name))
  const [name] = given
  if (name === undefined || given.length > 1) {
    const problem = name === undefined ? "none was given" : `${given.map((one) => `--${one}`).join(" and ")} were given`
    throw usage(`Specify exactly one of ${FLAGS.map((one) => `--${one}`).join(", ")}; ${problem}.`)
  }
  const text = parsed.flags.get(name)![0]!
  switch (name) {
    case "to-earliest":
      return "earliest"
    case "to-latest":
      return "latest"
    case "to-offset":
      return { offset: wholeNumber(name, text, 0) }
    case "shift-by":
      return { shift: wholeNumber(name, text, Number.MIN_SAFE_INTEGER) }
    case "skip":
      return { skip: wholeNumber(name, text, 0) }
    case "copy-from":
      return { copyFrom: text }
    case "to-datetime": {
      const timestampMs = readTimeAgo(text.trim(), "--to-datetime") ?? readTime(text.trim(), "--to-datetime")
      if (timestampMs === undefined) {
        throw usage(
          `--to-datetime must be an ISO 8601 time, such as 2026-11-27T20:00:00Z, or a relative time, such as -1h, but is "${text}".`
        )
      }
      return { timeMs: timestampMs }
    }
  }
}

function wholeNumber(flag: string, text: string, min: number): number {
  const number = Number(text)
  if (text.trim() === "" || !Number.isSafeInteger(number) || number < min) {
    throw usage(`--${flag} must be a whole number${min === 0 ? ", 0 or more" : ""}, but is "${text}".`)
  }
  return number
}
