/** Parses a point in time. `Date.parse` alone reads "5" as a month of 2001, and February 30 as a day in March. */
import { warn } from "@chronik-effect/platform/terminal/Output.ts"

const ISO = /^\d{4}-\d\d-\d\d([T ][\d:.]+ ?(Z|[+-]\d\d:?\d\d))?$/i

/** Returns epoch milliseconds, or undefined if the text is not a time. Warns if the text has several readings. */
export function readTime(text: string, flag: string): number | undefined {
  const ms = Date.parse(text)
  if (Number.isNaN(ms) || !/\b\d{4}\b|\d\D+\d+\D+\d/.test(text)) return undefined
  const [year, month, day] = /^(\d{4})\D(\d\d?)\D(\d\d?)/.exec(text)?.slice(1).map(Number) ?? []
  if (day !== undefined && new Date(Date.UTC(year!, month! - 1, day)).getUTCDate() !== day) return undefined
  if (!ISO.test(text)) {
    warn(`${flag} "${text}" is read as ${new Date(ms).toISOString()}. To be exact, write the time in that form.`)
  }
  // Negative timestamps have special meanings in Kafka.
  return Math.max(0, ms)
}
