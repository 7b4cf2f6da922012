/**
 * The history of producer epoch changes made by batches that have no sequence number: transaction markers and
 * transactional offset commits. Such a batch sets the producer epoch and coordinator epoch, but is not among the
 * batches that `ProducerState` remembers. The latest changes ("marks") are stored with their offsets, so that a
 * truncation undoes exactly the changes that it removes.
 *
 * **Shape** The encoding is a list of (producer id, number) pairs. A producer has three pairs per mark (offset, epoch,
 * coordinator epoch), oldest first, or a single pair with its coordinator epoch. Either way, its last pair holds the
 * coordinator epoch, so reading the pairs into a map yields each producer's coordinator epoch.
 *
 * **Memory** Up to 500 bytes per transactional producer, and nothing for other producers.
 */
import { assert, costlyAssertions } from "../base/Assert.ts"

/**
 * The number of marks kept per producer. A coordinator waits for each marker to commit, so a failover undoes only one
 * or two.
 */
export const MARKS_REMEMBERED = 5
/** A placeholder epoch: the marks from this offset on were evicted, and can be recovered only from the log. */
export const FORGOTTEN = -2
const NONE = -1

interface Mark {
  readonly offset: number
  readonly epoch: number
  readonly coordinatorEpoch: number
}

type Pair = readonly [producerId: number, value: number]

export class ProducerMarks {
  /** Invariant: each list is non-empty and sorted by offset. */
  readonly #marks = new Map<number, Array<Mark>>()

  /** Returns the producer's latest marked epoch, -1 if it has none, or `FORGOTTEN`. */
  epochOf(producerId: number): number {
    return this.#newest(producerId)?.epoch ?? NONE
  }

  coordinatorEpochOf(producerId: number): number {
    return this.#newest(producerId)?.coordinatorEpoch ?? NONE
  }

  /** Returns the producers that have a mark at or after `offset`. */
  markedFrom(offset: number): ReadonlySet<number> {
    const found = new Set<number>()
    for (const [producerId, marks] of this.#marks) if (marks.at(-1)!.offset >= offset) found.add(producerId)
    return found
  }

  /** Adds a mark, unless it changes nothing. */
  add(producerId: number, offset: number, epoch: number, coordinatorEpoch: number): void {
    const marks = this.#marks.get(producerId)
    if (marks === undefined) {
      this.#marks.set(producerId, [{ offset, epoch, coordinatorEpoch }])
      return
    }
    const newest = marks.at(-1)!
    if (costlyAssertions) assert(newest.offset <= offset, "marks must be added in offset order")
    if (epoch <= newest.epoch && coordinatorEpoch === newest.coordinatorEpoch) return
    marks.push({ offset, epoch: Math.max(epoch, newest.epoch), coordinatorEpoch })
    if (marks.length > MARKS_REMEMBERED + 1) marks.splice(0, 2, { ...marks[0]!, epoch: FORGOTTEN })
  }

  truncateTo(endOffset: number): void {
    for (const [producerId, marks] of this.#marks) {
      while (marks.length > 0 && marks.at(-1)!.offset >= endOffset) marks.pop()
      if (marks.length === 0) this.#marks.delete(producerId)
    }
  }

  forget(producerId: number): void {
    this.#marks.delete(producerId)
  }

  clear(): void {
    this.#marks.clear()
  }

  encode(): ReadonlyArray<Pair> {
    const pairs: Array<Pair> = []
    for (const [id, marks] of this.#marks) {
      for (const mark of marks) pairs.push([id, mark.offset], [id, mark.epoch], [id, mark.coordinatorEpoch])
    }
    return pairs
  }

  /**
   * Restores the marks. `markerOffsets` has the offset of each producer's last marker, if it is known from another
   * source.
   */
  decode(pairs: ReadonlyArray<Pair>, markerOffsets: ReadonlyMap<number, number>): void {
    this.clear()
    for (let i = 0; i < pairs.length;) {
      const [producerId, first] = pairs[i++]!
      const marks = this.#marks.getOrInsert(producerId, [])
      if (pairs[i]?.[0] === producerId) {
        marks.push({ offset: first, epoch: pairs[i++]![1], coordinatorEpoch: pairs[i++]![1] })
        continue
      }
      const offset = markerOffsets.get(producerId)
      if (offset !== undefined) marks.push({ offset: 0, epoch: FORGOTTEN, coordinatorEpoch: NONE })
      marks.push({ offset: offset ?? 0, epoch: FORGOTTEN, coordinatorEpoch: first })
    }
  }

  #newest(producerId: number): Mark | undefined {
    return this.#marks.get(producerId)?.at(-1)
  }
}
