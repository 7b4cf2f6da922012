/** Writes CSV (RFC 4180) for spreadsheets, in which text stays text. */

/** Without a byte order mark, Excel does not read the file as UTF-8. */
export const CSV_START = "\uFEFF"

const FORMULA = /^[\t\r\n]|^\s*[=+\-@＝＋－＠]/
/** Text that a spreadsheet would change into a rounded number or a date, such as `007`, `1e5` or `1-2`. */
const NUMERIC = /^[\s.$(]*\d[\d\s.,:/%)eE+-]*$/
const EXACT_INTEGER = /^(0|[1-9]\d{0,10})$/

function cellOf(value: string | number | null): string {
  if (typeof value !== "string") return value === null ? "" : String(value)
  const needsMark = FORMULA.test(value) || (NUMERIC.test(value) && !EXACT_INTEGER.test(value))
  return `"${needsMark ? "'" : ""}${value.replaceAll('"', '""')}"`
}

/** Text that a spreadsheet would evaluate or convert gets a leading apostrophe. Null is an empty cell without quotes. */
export const csvLine = (cells: ReadonlyArray<string | number | null>): string => `${cells.map(cellOf).join(",")}\r\n`
