/**
 * Keeps the first items of an order, of any number that it is given. Equal items stay in the order of their arrival.
 *
 * **Invariant** The kept items before the last one weigh less than `weightMax`.
 */
export class Top<A> {
  readonly #weightMax: number
  readonly #compare: (a: A, b: A) => number
  readonly #weightOf: (item: A) => number
  readonly #items: Array<A> = []
  #weight = 0
  /** The weight of the items that were not kept. */
  omitted = 0

  constructor(weightMax: number, compare: (a: A, b: A) => number, weightOf: (item: A) => number = () => 1) {
    this.#weightMax = weightMax
    this.#compare = compare
    this.#weightOf = weightOf
  }

  get items(): ReadonlyArray<A> {
    return this.#items
  }

  add(item: A): void {
    const items = this.#items
    let low = 0
    for (let high = items.length; low < high;) {
      const middle = (low + high) >> 1
      if (this.#compare(items[middle]!, item) <= 0) low = middle + 1
      else high = middle
    }
    items.splice(low, 0, item)
    this.#weight += this.#weightOf(item)
    while (items.length > 0 && this.#weight - this.#weightOf(items.at(-1)!) >= this.#weightMax) {
      const weight = this.#weightOf(items.pop()!)
      this.#weight -= weight
      this.omitted += weight
    }
  }
}
