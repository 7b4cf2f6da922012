/** Parses the test kit's durations: a number of milliseconds, or text such as "7 days" or "500ms". */
import { didYouMean } from "../base/Suggest.ts"
import { wrongArgument } from "./Arguments.ts"

const UNITS_MS: ReadonlyMap<string, number> = new Map(
  (
    [
      [1, "ms", "millisecond"],
      [1_000, "s", "second"],
      [60_000, "m", "minute"],
      [3_600_000, "h", "hour"],
      [86_400_000, "d", "day"],
      [604_800_000, "w", "week"]
    ] as const
  ).flatMap(([ms, short, long]) => [short, long, `${long}s`].map((unit) => [unit, ms] as const))
)

/** Returns a duration in whole milliseconds. `name` is the argument's name, for the error. */
export function durationMs(name: string, duration: unknown): number {
  const [, digits, unit = ""] = (typeof duration === "string" && /^(\d*\.?\d+) ?([a-zA-Z]+)$/.exec(duration)) || []
  const ms = typeof duration === "number" ? duration : Number(digits) * (UNITS_MS.get(unit) ?? Number.NaN)
  if (ms >= 0 && Number.isSafeInteger(Math.round(ms))) return Math.round(ms)
  const hint = unit === "" || UNITS_MS.has(unit) ? "" : didYouMean(unit, UNITS_MS.keys(), `${digits} `)
  throw wrongArgument(name, 'a number of milliseconds (0 or more) or text such as "5 seconds"', duration, hint)
}
