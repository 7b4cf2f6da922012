/**
 * Tracks the WAL addresses of the metadata log entries that no snapshot covers yet. These entries must be in a snapshot
 * before their WAL segment is recycled (rule 31).
 *
 * There is one row per entry, without the payload. Both the indexes and the addresses of the rows ascend. An entry that
 * replaces other entries removes their rows. The code that writes or recovers the WAL records owns the instance.
 */
import { assert } from "@chronik-effect/core/base/Assert.ts"

interface Row {
  readonly index: number
  readonly address: number
  readonly bytes: number
}

export class EntryAddresses {
  /** The total size of the WAL records of all rows. */
  bytes = 0
  readonly #rows: Array<Row> = []

  /** Adds an entry. The entry replaces any entries at and after `index`, so their rows are removed first. */
  add(index: number, address: number, bytes: number): void {
    this.truncate(index)
    const last = this.#rows.at(-1)
    assert(last === undefined || last.index === index - 1, "metadata log entries must be consecutive")
    assert(last === undefined || last.address < address, "metadata log entries must be in WAL order")
    this.#rows.push({ index, address, bytes })
    this.bytes += bytes
  }

  truncate(index: number): void {
    for (let last = this.#rows.at(-1); last !== undefined && last.index >= index; last = this.#rows.at(-1)) {
      this.bytes -= last.bytes
      this.#rows.pop()
    }
  }

  /** Removes the rows up to `index`, which a snapshot now covers. */
  dropThrough(index: number): void {
    const kept = this.#rows.findIndex((row) => row.index > index)
    for (const row of this.#rows.splice(0, kept < 0 ? this.#rows.length : kept)) this.bytes -= row.bytes
  }

  /** Returns the index of the last entry whose WAL record starts below the address, or undefined if there is none. */
  lastBelow(address: number): number | undefined {
    return this.#rows.findLast((row) => row.address < address)?.index
  }
}
