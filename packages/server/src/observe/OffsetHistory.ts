/**
 * Remembers when ranges of offsets passed some point, in a fixed number of rows.
 *
 * A row that leaves one ring buffer moves to the next, where it merges with the range that it continues. A busy
 * partition therefore makes the times of other partitions coarser long before it makes them unknown. A ring is
 * allocated on its first use, and after that, adding a row allocates nothing.
 */

const ROWS = 8_192
/** Per ring, the longest time that one row may span. */
const GRAINS_MICROS = [1_000, 50_000, 1_000_000, 30_000_000]
/** New rows are filed this many at a time, because the rings and their code then stay in the CPU's caches. */
const PENDING_MAX = 128
const SLOT_BITS = 14
const SLOTS = 2 ** SLOT_BITS
/** A key may take any of this many adjacent slots. Keys that shared one would never merge, and flush all rings. */
const PROBES = 4

const COLUMNS = 10
const KEY = 0
const WHO = 1
const FROM = 2
const END = 3
const FIRST = 4
const LAST = 5
const FIRST_END = 6
const DETAIL = 7
const DETAIL_MIN = 8
const DETAIL_MAX = 9

/** The offsets from `from` up to `end`. Those below `firstEnd` passed at `firstMicros`, with exactly `detail`. */
export interface Passage<Subject> {
  readonly who: number
  readonly subject: Subject | undefined
  readonly from: number
  readonly firstEnd: number
  readonly end: number
  readonly firstMicros: number
  readonly lastMicros: number
  readonly detail: number
  readonly detailMin: number
  readonly detailMax: number
}

/** Merges the row at `at` in `source` into the one at `open`, if it continues that row within `grainMicros`. */
function extend(rows: Float64Array, open: number, source: Float64Array, at: number, grainMicros: number): boolean {
  const continues =
    rows[open + END] === source[at + FROM] &&
    rows[open + KEY] === source[at + KEY] &&
    rows[open + WHO] === source[at + WHO] &&
    source[at + LAST]! - rows[open + FIRST]! <= grainMicros &&
    source[at + FIRST]! >= rows[open + FIRST]!
  if (!continues) return false
  rows[open + END] = source[at + END]!
  if (source[at + LAST]! > rows[open + LAST]!) rows[open + LAST] = source[at + LAST]!
  if (source[at + DETAIL_MIN]! < rows[open + DETAIL_MIN]!) rows[open + DETAIL_MIN] = source[at + DETAIL_MIN]!
  if (source[at + DETAIL_MAX]! > rows[open + DETAIL_MAX]!) rows[open + DETAIL_MAX] = source[at + DETAIL_MAX]!
  return true
}

class Level<Subject> {
  readonly rows = new Float64Array(ROWS * COLUMNS)
  readonly subjects: Array<Subject | undefined> = new Array(ROWS).fill(undefined)
  /** A slot has a hash of key and `who`, and the number of their newest row, modulo 2^32. */
  readonly #hashes = new Int32Array(SLOTS + PROBES)
  readonly #newest = new Int32Array(SLOTS + PROBES).fill(-ROWS)
  readonly #depth: number
  readonly #grainMicros: number
  next: Level<Subject> | undefined
  count = 0

  constructor(depth: number) {
    this.#depth = depth
    this.#grainMicros = GRAINS_MICROS[depth]!
  }

  /** Returns the slot of a hash. A new hash takes the slot with the oldest row. */
  #slotOf(hash: number): number {
    const first = hash >>> (32 - SLOT_BITS)
    let oldest = first
    let oldestAge = 0
    for (let slot = first; slot < first + PROBES; slot++) {
      if (this.#hashes[slot] === hash) return slot
      const age = (this.count - this.#newest[slot]!) >>> 0
      if (age <= oldestAge) continue
      oldest = slot
      oldestAge = age
    }
    this.#hashes[oldest] = hash
    return oldest
  }

  /** Takes the row at `at` in `source`. */
  take(source: Float64Array, at: number, subject: Subject | undefined): void {
    const { rows } = this
    const slot = this.#slotOf(Math.imul(source[at + KEY]! ^ Math.imul(source[at + WHO]!, 0x85eb_ca6b), 0x9e37_79b1))
    const open = (this.#newest[slot]! & (ROWS - 1)) * COLUMNS
    const isCandidate = this.count > 0 && this.subjects[open / COLUMNS] === subject
    if (isCandidate && extend(rows, open, source, at, this.#grainMicros)) return
    const place = this.count % ROWS
    this.#newest[slot] = this.count
    if (this.count++ >= ROWS && this.#depth + 1 < GRAINS_MICROS.length) {
      this.next ??= new Level(this.#depth + 1)
      this.next.take(rows, place * COLUMNS, this.subjects[place])
    }
    for (let column = 0; column < COLUMNS; column++) rows[place * COLUMNS + column] = source[at + column]!
    if (this.subjects[place] !== subject) this.subjects[place] = subject
  }
}

export class OffsetHistory<Subject> {
  readonly #pending = new Float64Array(PENDING_MAX * COLUMNS)
  readonly #subjects: Array<Subject | undefined> = new Array(PENDING_MAX).fill(undefined)
  #pendingCount = 0
  #first: Level<Subject> | undefined
  /** The number of calls of `add`. */
  additions = 0

  /** The parameters are positional, because an object would be allocated for each request. */
  add(key: number, who: number, from: number, end: number, atMicros: number, detail: number, subject?: Subject): void {
    const rows = this.#pending
    const place = this.#pendingCount
    const at = place * COLUMNS
    this.additions++
    rows[at + KEY] = key
    rows[at + WHO] = who
    rows[at + FROM] = from
    rows[at + END] = rows[at + FIRST_END] = end
    rows[at + FIRST] = rows[at + LAST] = atMicros
    rows[at + DETAIL] = rows[at + DETAIL_MIN] = rows[at + DETAIL_MAX] = detail
    const isCandidate = place > 0 && this.#subjects[place - 1] === subject
    if (isCandidate && extend(rows, at - COLUMNS, rows, at, GRAINS_MICROS[0]!)) return
    if (this.#subjects[place] !== subject) this.#subjects[place] = subject
    if (++this.#pendingCount === PENDING_MAX) this.#filed()
  }

  /** Files the pending rows, and returns the first ring. */
  #filed(): Level<Subject> | undefined {
    for (let place = 0; place < this.#pendingCount; place++) {
      this.#first ??= new Level(0)
      this.#first.take(this.#pending, place * COLUMNS, this.#subjects[place])
    }
    this.#pendingCount = 0
    return this.#first
  }

  /** The time up to which rows may have been dropped, or 0 if none was. */
  get forgottenMicros(): number {
    let level = this.#filed()
    while (level?.next !== undefined) level = level.next
    return level === undefined || level.count <= ROWS ? 0 : level.rows[(level.count % ROWS) * COLUMNS + LAST]!
  }

  /** Returns the rows of a key, oldest first. With `offset`, only those that contain it. */
  of(key: number, offset?: number): ReadonlyArray<Passage<Subject>> {
    const found: Array<Passage<Subject>> = []
    for (let level = this.#filed(); level !== undefined; level = level.next) {
      const { rows, subjects, count } = level
      for (let number = count - 1; number >= Math.max(0, count - ROWS); number--) {
        const at = (number % ROWS) * COLUMNS
        if (rows[at + KEY] !== key) continue
        if (offset !== undefined && (offset < rows[at + FROM]! || offset >= rows[at + END]!)) continue
        found.push({
          who: rows[at + WHO]!,
          subject: subjects[number % ROWS],
          from: rows[at + FROM]!,
          firstEnd: rows[at + FIRST_END]!,
          end: rows[at + END]!,
          firstMicros: rows[at + FIRST]!,
          lastMicros: rows[at + LAST]!,
          detail: rows[at + DETAIL]!,
          detailMin: rows[at + DETAIL_MIN]!,
          detailMax: rows[at + DETAIL_MAX]!
        })
      }
    }
    return found.reverse()
  }
}
