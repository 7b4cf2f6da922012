/** Encodes nested arrays as msgpack in steps. The bytes equal those of a single call of the packer. */
import type { Work } from "./Work.ts"

const ROWS_PER_STEP = 32
const BYTES_PER_STEP = 128 * 1024

class LongList {
  readonly length: number
  readonly rowsFrom: (start: number) => ReadonlyArray<unknown>

  constructor(length: number, rowsFrom: LongList["rowsFrom"]) {
    this.length = length
    this.rowsFrom = rowsFrom
  }
}

/** Stands for `items.map(toRow)` as a field of the outermost array, or of a row of another such list. */
export const rowsOf = <A>(items: ReadonlyArray<A>, toRow: (item: A) => unknown): unknown => {
  const rows = items.length <= ROWS_PER_STEP ? items.map(toRow) : undefined
  if (rows !== undefined && !rows.some(hasLongList)) return rows
  return new LongList(items.length, (start) => items.slice(start, start + ROWS_PER_STEP).map(toRow))
}

const hasLongList = (row: unknown): row is ReadonlyArray<unknown> =>
  Array.isArray(row) && row.some((field) => field instanceof LongList)

const arrayHeader = (length: number): Uint8Array => {
  if (length < 16) return Uint8Array.of(0x90 | length)
  if (length < 0x1_0000) return Uint8Array.of(0xdc, length >> 8, length)
  return Uint8Array.of(0xdd, length >> 24, length >> 16, length >> 8, length)
}

/** Appends the encoding of `value` to `parts`. */
export function* packing(value: unknown, pack: (value: unknown) => Uint8Array, parts: Array<Uint8Array>): Work<void> {
  if (value instanceof LongList) {
    parts.push(arrayHeader(value.length))
    for (let start = 0; start < value.length; start += ROWS_PER_STEP) {
      const rows = value.rowsFrom(start)
      if (rows.some(hasLongList)) for (const row of rows) yield* packing(row, pack, parts)
      else parts.push(pack(rows).subarray(arrayHeader(rows.length).length))
      yield
    }
  } else if (hasLongList(value)) {
    parts.push(arrayHeader(value.length))
    for (const field of value) yield* packing(field, pack, parts)
  } else parts.push(pack(value))
}

/** Like `concatBytes`. */
export function* joining(parts: ReadonlyArray<Uint8Array>): Work<Uint8Array> {
  const bytes = new Uint8Array(parts.reduce((sum, { length }) => sum + length, 0))
  let [at, pausedAt] = [0, 0]
  for (const part of parts) {
    bytes.set(part, at)
    at += part.length
    if (at - pausedAt < BYTES_PER_STEP) continue
    pausedAt = at
    yield
  }
  return bytes
}
