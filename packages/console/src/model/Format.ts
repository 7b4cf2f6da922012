/** Formats numbers, sizes and times for display. */

const WHOLE = new Intl.NumberFormat("en")
const SHORT = new Intl.NumberFormat("en", { notation: "compact", maximumFractionDigits: 1 })

export const count = (value: number): string => WHOLE.format(value)
export const short = (value: number): string =>
  Math.abs(value) < 10_000 ? WHOLE.format(Math.round(value)) : SHORT.format(value)

export const plural = (value: number, one: string, more = `${one}s`): string =>
  `${count(value)} ${value === 1 ? one : more}`

const UNITS = ["B", "kB", "MB", "GB", "TB", "PB"]

export function bytes(value: number): string {
  const step = value < 1_000 ? 0 : Math.min(UNITS.length - 1, Math.floor(Math.log10(value) / 3))
  const scaled = value / 1_000 ** step
  return `${step === 0 || scaled >= 100 ? Math.round(scaled) : scaled.toFixed(1)} ${UNITS[step]}`
}

export function formatDuration(ms: number): string {
  if (ms < 1) return `${Math.round(ms * 1_000)} µs`
  if (ms < 10) return `${ms.toFixed(1)} ms`
  if (ms < 1_000) return `${Math.round(ms)} ms`
  if (ms < 60_000) return `${(ms / 1_000).toFixed(ms < 10_000 ? 1 : 0)} s`
  if (ms < 3_600_000) return `${Math.floor(ms / 60_000)} min`
  if (ms < 86_400_000) return `${Math.floor(ms / 3_600_000)} h`
  return plural(Math.floor(ms / 86_400_000), "day")
}

/** Formats a lag as time, which may be unknown. */
export const lagTime = (ms: number | null | undefined): string =>
  typeof ms !== "number" ? "–" : ms === 0 ? "0 s" : formatDuration(ms)

const twoDigits = (value: number): string => String(value).padStart(2, "0")

export const isToday = (atMs: number): boolean => new Date(atMs).toDateString() === new Date().toDateString()

/** Formats a time of day, with the date unless it is today. */
export function formatTime(atMs: number, withMs = false): string {
  if (atMs < 0) return "no timestamp"
  const at = new Date(atMs)
  const time = `${twoDigits(at.getHours())}:${twoDigits(at.getMinutes())}:${twoDigits(at.getSeconds())}`
  const day = isToday(atMs) ? "" : `${at.getFullYear()}-${twoDigits(at.getMonth() + 1)}-${twoDigits(at.getDate())} `
  return `${day}${time}${withMs ? `.${String(at.getMilliseconds()).padStart(3, "0")}` : ""}`
}
