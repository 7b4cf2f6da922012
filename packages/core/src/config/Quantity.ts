/**
 * Parses durations and sizes such as `7d`, `10s` and `1GB`, for configs whose names indicate the unit.
 *
 * Size units are powers of 1,024 however they are spelled, as in Kafka's defaults (`1GB` = `1GiB` = 1073741824). Text
 * that is not a quantity is returned unchanged, so that config validation reports it.
 */
export const TIME_UNITS_MS: ReadonlyMap<string, number> = new Map(
  (
    [
      [1, "ms millisecond milliseconds"],
      [1_000, "s sec second seconds"],
      [60_000, "m min minute minutes"],
      [3_600_000, "h hour hours"],
      [86_400_000, "d day days"],
      [604_800_000, "w week weeks"]
    ] as const
  ).flatMap(([ms, names]) => names.split(" ").map((name) => [name, ms] as const))
)
const SIZES: ReadonlyArray<string> = ["", "k", "m", "g", "t"]

/** Returns the config's time unit in milliseconds, or undefined if the config is not a duration. */
export const timeUnitOf = (name: string): number | undefined => {
  if (/[.-]ms$/.test(name)) return 1
  if (/[.-](seconds|timeout)$/.test(name)) return 1_000
  if (/[.-]minutes$/.test(name)) return 60_000
  return /[.-]hours$/.test(name) ? 3_600_000 : undefined
}

const isSize = (name: string): boolean => /bytes|buffer\.size|[.-]size$|\.throttled\.rate$/.test(name)

/** Splits text such as `1.5h` or `7 days`. Both parts are empty if it has another form. */
export function splitQuantity(text: string): { readonly digits: string; readonly word: string } {
  const [, digits = "", word = ""] = /^\s*(\d*\.\d+|\d+)\s*([a-zA-Z]+)\s*$/.exec(text) ?? []
  return { digits, word }
}

/** Converts a quantity to the config's unit. For example, `7d` for `log.retention.ms` becomes `604800000`. */
export function toConfigUnit(name: string, text: string): string {
  const { digits, word } = splitQuantity(text)
  if (digits === "") return text
  const unit = timeUnitOf(name)
  const factor = unit !== undefined ? timeFactor(word, unit) : isSize(name) ? sizeFactor(word) : undefined
  const product = Number(digits) * (factor ?? Number.NaN)
  // In floating point, 1.1 hours is not a whole number of milliseconds.
  const amount = Number.isInteger(product) ? product : Number(product.toPrecision(15))
  // A fractional result is invalid. The text is returned unchanged, so that the error shows what the user wrote.
  return Number.isSafeInteger(amount) ? String(amount) : text
}

const timeFactor = (word: string, unit: number): number | undefined => {
  const ms = TIME_UNITS_MS.get(word.toLowerCase())
  return ms === undefined ? undefined : ms / unit
}

const sizeFactor = (word: string): number | undefined => {
  const match = /^([kmgt]?)(i?b)?$/.exec(word.toLowerCase())
  const power = match === null ? -1 : SIZES.indexOf(match[1] ?? "")
  return power < 0 ? undefined : 1024 ** power
}
