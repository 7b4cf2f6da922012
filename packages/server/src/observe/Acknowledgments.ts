/** The recent acknowledgments of a leader's followers. The flight recorder looks up which of them covered a write. */
import { Ring } from "./Rows.ts"

const CAPACITY = 4_096
const COLUMNS = 5
/** Replaces the log id in the row of a hold. */
const HOLD = -2

export interface Acknowledged {
  readonly node: number
  readonly atMicros: number
  /** When the write was sent, if the leader held it back because the follower was spare. */
  readonly heldUntilMicros?: number | undefined
}

export class Acknowledgments {
  readonly #ring = new Ring(CAPACITY, COLUMNS)

  /** Records that a follower has advanced from `previousOffset`, which is -1 if it is unknown, to `endOffset`. */
  add(logId: number, node: number, previousOffset: number, endOffset: number, nowMicros: number): void {
    const { rows } = this.#ring
    const at = (this.#ring.count++ % CAPACITY) * COLUMNS
    rows[at] = nowMicros
    rows[at + 1] = logId
    rows[at + 2] = node
    rows[at + 3] = previousOffset
    rows[at + 4] = endOffset
  }

  addHold(node: number, fromMicros: number, nowMicros: number): void {
    this.add(HOLD, node, fromMicros, -1, nowMicros)
  }

  /**
   * Returns each follower's first acknowledgment of `endOffset` within the interval, earliest first. A follower is left
   * out if its first acknowledgment may have been overwritten, because a later one would make it look slow.
   */
  of(logId: number, endOffset: number, fromMicros: number, toMicros: number): ReadonlyArray<Acknowledged> {
    const { rows, count, oldest } = this.#ring
    const isComplete = oldest === 0 || rows[(oldest % CAPACITY) * COLUMNS]! < fromMicros
    const first = new Map<number, number>()
    const holds = new Map<number, number>()
    for (let i = count - 1; i >= oldest; i--) {
      const at = (i % CAPACITY) * COLUMNS
      const atMicros = rows[at]!
      if (atMicros < fromMicros) break
      if (rows[at + 1] === HOLD && rows[at + 3]! < fromMicros) holds.set(rows[at + 2]!, atMicros)
      if (atMicros > toMicros || rows[at + 1] !== logId || rows[at + 4]! < endOffset) continue
      const previousOffset = rows[at + 3]!
      if (previousOffset < 0 ? isComplete : previousOffset < endOffset) first.set(rows[at + 2]!, atMicros)
    }
    return [...first]
      .map(([node, atMicros]) => ({ node, atMicros, heldUntilMicros: holds.get(node) }))
      .sort((a, b) => a.atMicros - b.atMicros)
  }
}
