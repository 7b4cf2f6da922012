/** Parses `share.auto.offset.reset`. */

/** An ISO 8601 duration in days, hours, minutes and seconds. */
const DURATION = /^P(?!$)(?:(\d+)D)?(?:T(?!$)(?:(\d+)H)?(?:(\d+)M)?(?:(\d+(?:\.\d{0,9})?)S)?)?$/i
const UNITS_MS = [86_400_000, 3_600_000, 60_000, 1000]
const BY_DURATION = "by_duration:"

/** Returns the strategy, an age in milliseconds for `by_duration`, or undefined if the text is invalid. */
export const parseOffsetReset = (text: string): "earliest" | "latest" | number | undefined => {
  if (text === "earliest" || text === "latest") return text
  const parts = text.startsWith(BY_DURATION) ? DURATION.exec(text.slice(BY_DURATION.length).replace(",", ".")) : null
  if (parts === null) return undefined
  const ageMs = Math.round(UNITS_MS.reduce((sum, unitMs, index) => sum + unitMs * Number(parts[index + 1] ?? 0), 0))
  return Number.isSafeInteger(ageMs) ? ageMs : undefined
}
