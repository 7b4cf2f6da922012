/**
 * One budget of memory for the pages that a consumer's partitions work on. It is pure.
 *
 * A partition needs a turn for each page, and gets it in the order of arrival. While the budget is used up, no turn
 * begins, and the consumer fetches nothing. So the reads that wait for a turn do not grow either.
 *
 * **Invariant** A partition waits only while the budget is used up.
 */
import { assert } from "@chronik-effect/core/base/Assert.ts"

const WORK_BYTES = 128 * 1024 * 1024
/** So many partitions can work at once, however large their batches are. One stuck handler therefore stops no other. */
const TURNS_MIN = 4

export class PageBudget<Partition> {
  readonly #bytesMax: number
  readonly #onRoom: () => void
  readonly #turns = new Map<Partition, number>()
  readonly #waiting = new Map<Partition, () => void>()
  #bytes = 0

  /** `onRoom` is called when the budget is no longer used up. */
  constructor(onRoom: () => void, bytesMax: number = WORK_BYTES) {
    this.#onRoom = onRoom
    this.#bytesMax = bytesMax
  }

  get isFull(): boolean {
    return this.#bytes >= this.#bytesMax
  }

  /** Calls `onTurn` now or later. It must not call the budget. Until `resize`, the turn counts as the largest page. */
  request(partition: Partition, onTurn: () => void): void {
    assert(!this.#turns.has(partition) && !this.#waiting.has(partition), "a partition works on one page at a time")
    this.#waiting.set(partition, onTurn)
    this.#admit()
  }

  resize(partition: Partition, bytes: number): void {
    assert(this.#turns.has(partition), "a page needs a turn")
    this.#shrink(partition, Math.min(bytes, this.#turns.get(partition)!))
  }

  /** Ends the partition's turn or its wait, if it has one. */
  release(partition: Partition): void {
    this.#waiting.delete(partition)
    if (this.#turns.has(partition)) this.#shrink(partition, undefined)
  }

  #shrink(partition: Partition, bytes: number | undefined): void {
    const wasFull = this.isFull
    this.#bytes -= this.#turns.get(partition)! - (bytes ?? 0)
    if (bytes === undefined) this.#turns.delete(partition)
    else this.#turns.set(partition, bytes)
    this.#admit()
    if (wasFull && !this.isFull) this.#onRoom()
  }

  #admit(): void {
    const bytes = Math.ceil(this.#bytesMax / TURNS_MIN)
    for (const [partition, onTurn] of this.#waiting) {
      if (this.isFull) return
      this.#waiting.delete(partition)
      this.#turns.set(partition, bytes)
      this.#bytes += bytes
      onTurn()
    }
  }
}
