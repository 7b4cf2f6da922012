/**
 * What batches without a sequence have made of their producers: markers, and offsets that a transaction commits. They bring a producer's
 * epoch and that of its coordinator, and are not among its remembered batches. The last changes are kept with their offsets, so that a
 * cut takes back just what the cut part had brought.
 *
 * **Shape** pairs of a producer id and a number. The last pair of a producer has the epoch of its coordinator, and who reads them into a
 * map gets just that. A producer has three pairs a mark, oldest first (offset, epoch, coordinator's epoch), or that last pair alone.
 * **Memory** up to 500 bytes for a producer that writes in transactions, nothing for others.
 */

/** A coordinator waits until its marker is committed: a fail-over takes back one or two. */
export const MARKS_REMEMBERED = 5
/** In the place of an epoch: from this offset on there were marks, and only the log tells which. */
export const FORGOTTEN = -2
const NONE = -1

interface Mark {
  readonly offset: number
  readonly epoch: number
  readonly coordinatorEpoch: number
}

type Pair = readonly [producerId: number, value: number]

export class ProducerMarks {
  /** Invariant: no list is empty, and each is in the order of offsets. */
  readonly #marks = new Map<number, Array<Mark>>()

  /** The newest epoch that such a batch has brought; -1: there was none; or `FORGOTTEN`. */
  epochOf(producerId: number): number {
    return this.#newest(producerId)?.epoch ?? NONE
  }

  coordinatorEpochOf(producerId: number): number {
    return this.#newest(producerId)?.coordinatorEpoch ?? NONE
  }

  /** Producers that have a mark at or beyond `offset`. */
  markedFrom(offset: number): ReadonlySet<number> {
    const found = new Set<number>()
    for (const [producerId, marks] of this.#marks) if (marks.at(-1)!.offset >= offset) found.add(producerId)
    return found
  }

  /** One that changes nothing is not kept. */
  add(producerId: number, offset: number, epoch: number, coordinatorEpoch: number): void {
    const marks = this.#marks.get(producerId)
    if (marks === undefined) {
      this.#marks.set(producerId, [{ offset, epoch, coordinatorEpoch }])
      return
    }
    const newest = marks.at(-1)!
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

  /** `markerOffsets`: where the last marker of a producer lies, as far as that is known otherwise. */
  decode(pairs: ReadonlyArray<Pair>, markerOffsets: ReadonlyMap<number, number>): void {
    this.clear()
    for (let i = 0; i < pairs.length; ) {
      const [producerId, first] = pairs[i++]!
      const marks = this.#marks.get(producerId) ?? []
      this.#marks.set(producerId, marks)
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
