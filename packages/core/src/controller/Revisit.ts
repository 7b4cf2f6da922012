/**
 * A set of items to revisit together after a delay. Adding the first item starts the delay, and all items are released
 * when it ends. There is one deadline however many items wait, and none while the set is empty.
 */
export class Revisit<A> {
  readonly #periodMs: number
  readonly #items = new Set<A>()
  #deadline = Number.POSITIVE_INFINITY

  constructor(periodMs: number) {
    this.#periodMs = periodMs
  }

  get deadline(): number {
    return this.#deadline
  }

  has(item: A): boolean {
    return this.#items.has(item)
  }

  add(nowMs: number, item: A): void {
    if (this.#items.size === 0) this.#deadline = nowMs + this.#periodMs
    this.#items.add(item)
  }

  delete(item: A): void {
    if (this.#items.delete(item) && this.#items.size === 0) this.#deadline = Number.POSITIVE_INFINITY
  }

  /** Removes and returns all items in insertion order if the delay has ended. */
  takeDue(nowMs: number): ReadonlyArray<A> {
    if (nowMs < this.#deadline) return []
    const items = [...this.#items]
    this.clear()
    return items
  }

  clear(): void {
    this.#items.clear()
    this.#deadline = Number.POSITIVE_INFINITY
  }
}
