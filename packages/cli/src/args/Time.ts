/** Parses the lengths of time and the points in time of all flags. */
import { splitQuantity, TIME_UNITS_MS, toConfigUnit } from "@chronik-effect/core/config/Quantity.ts"
import { ageText } from "@chronik-effect/core/text/Units.ts"
import { invalidValue } from "@chronik-effect/platform/input/Values.ts"
import { warn } from "@chronik-effect/platform/terminal/Output.ts"
import * as Result from "effect/Result"

export interface DurationRule {
  /** The unit of a number that has none. */
  readonly unit: "milliseconds" | "seconds" | "minutes" | "days"
  readonly minMs: number
  readonly maxMs: number
}

/** Returns the milliseconds of a number with a unit, or NaN. */
function withUnit(text: string, flag: string): number {
  const ms = toConfigUnit("time.ms", text)
  if (ms === text) return Number.NaN
  if (splitQuantity(text).word === "M") warn(`In ${flag}, M means minutes. If you meant months, use days, as in 30d.`)
  return Number(ms)
}

/** Returns whole milliseconds. */
export function readDuration(text: string, flag: string, { unit, minMs, maxMs }: DurationRule): number {
  const bare = text.trim() === "" ? Number.NaN : Number(text)
  const bareMs = unit === "milliseconds" ? bare : Math.round(bare * TIME_UNITS_MS.get(unit)!)
  const ms = Number.isNaN(bare) ? withUnit(text, flag) : bareMs
  if (Number.isInteger(ms) && ms >= minMs && ms <= maxMs) return ms
  const range = `from ${ageText(minMs)} to ${ageText(maxMs)}`
  throw invalidValue(flag, text, `a duration ${range}, with a unit (ms, s, m, h, d or w) or as a number of ${unit}`)
}

/** Returns the epoch milliseconds of a time such as `-1h`, or undefined if the text has another form. */
export function readTimeAgo(text: string, flag: string, nowMs: number = Date.now()): number | undefined {
  const agoMs = text.startsWith("-") ? withUnit(text.slice(1), flag) : Number.NaN
  return Number.isNaN(agoMs) ? undefined : Math.max(0, nowMs - agoMs)
}

const ISO = /^\d{4}-\d\d-\d\d([T ][\d:.]+ ?(Z|[+-]\d\d:?\d\d))?$/i

/**
 * Returns epoch milliseconds, or undefined if the text is not a time. Warns if the text has several readings. `Date.parse`
 * alone reads "5" as a month of 2001, and February 30 as a day in March.
 */
export function readTime(text: string, flag: string): number | undefined {
  const ms = Date.parse(text)
  if (Number.isNaN(ms) || !/\b\d{4}\b|\d\D+\d+\D+\d/.test(text)) return undefined
  const [year, month, day] = /^(\d{4})\D(\d\d?)\D(\d\d?)/.exec(text)?.slice(1).map(Number) ?? []
  const { PlainDate } = Temporal
  if (day !== undefined && Result.isFailure(Result.try(() => new PlainDate(year!, month!, day)))) return undefined
  if (!ISO.test(text)) {
    warn(`${flag} "${text}" is read as ${new Date(ms).toISOString()}. To be exact, write the time in that form.`)
  }
  // Negative timestamps have special meanings in Kafka.
  return Math.max(0, ms)
}
