/**
 * The history of the WAL's group commits: when each block was written and when it became durable, looked up by WAL
 * address.
 *
 * With this history, an append needs no notification to learn its timing. The request's record keeps the append's WAL
 * address, and the timing is looked up here later.
 */
import { Ring } from "./Rows.ts"

const CAPACITY = 8_192
const COLUMNS = 3

export class CommitHistory {
  readonly #ring = new Ring(CAPACITY, COLUMNS)
  readonly #found = { writtenMicros: 0, durableMicros: 0 }

  /** Records a group commit, after which everything below `endAddress` is durable. */
  committed(endAddress: number, writtenMicros: number, durableMicros: number): void {
    const at = (this.#ring.count++ % CAPACITY) * COLUMNS
    const { rows } = this.#ring
    rows[at] = endAddress
    rows[at + 1] = writtenMicros
    rows[at + 2] = durableMicros
  }

  /**
   * Returns the group commit that contained `address`; the result is valid until the next call. Returns undefined if it
   * is still in flight.
   */
  of(address: number): { readonly writtenMicros: number; readonly durableMicros: number } | "overwritten" | undefined {
    const { rows, count, oldest } = this.#ring
    const endAt = (number: number) => rows[(number % CAPACITY) * COLUMNS]!
    let [low, high] = [oldest, count]
    while (low < high) {
      const middle = (low + high) >>> 1
      if (endAt(middle) <= address) low = middle + 1
      else high = middle
    }
    if (low === count) return undefined
    // Once older commits have been overwritten, the oldest retained commit is not a safe match, because its start
    // address is unknown.
    if (low === oldest && oldest > 0) return "overwritten"
    const at = (low % CAPACITY) * COLUMNS
    this.#found.writtenMicros = rows[at + 1]!
    this.#found.durableMicros = rows[at + 2]!
    return this.#found
  }
}
