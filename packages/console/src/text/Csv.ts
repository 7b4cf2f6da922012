/** Writes CSV (RFC 4180) for spreadsheets, in which text stays text. */

/** Without a byte order mark, Excel does not read the file as UTF-8. */
export const CSV_START = "\uFEFF"

export type Cell = string | number | Date | null

/** Empty text, an integer that is shown in full, hex, a UUID, JSON or XML. */
const DATA = /^(0|[1-9]\d{0,10}|0x[\da-f]*|[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12})?$|^[[{<]/i
/** The words that start a date or a truth value. Their first three or more letters do too. */
const VALUE_WORDS = (
  "january february march april may june july august september october november december " +
  "monday tuesday wednesday thursday friday saturday sunday true false"
).split(" ")

/** Whether a spreadsheet leaves the text as it is: it is data, or starts with a word that has no meaning there. */
function staysText(text: string): boolean {
  const word = /^\p{L}+/u.exec(text)?.[0].toLowerCase()
  if (word === undefined) return DATA.test(text)
  return word.length < 3 || !VALUE_WORDS.some((one) => one.startsWith(word))
}

function cellOf(value: Cell): string {
  if (value === null || typeof value === "number") return String(value ?? "")
  // A producer may set a timestamp that no date can hold.
  if (value instanceof Date) return Number.isNaN(value.getTime()) ? "" : `"${value.toISOString()}"`
  return `"${staysText(value) ? "" : "'"}${value.replaceAll('"', '""')}"`
}

/** Text gets a leading apostrophe, unless it is sure to stay text. Null is an empty cell without quotes. */
export const csvLine = (cells: ReadonlyArray<Cell>): string => `${cells.map(cellOf).join(",")}\r\n`
