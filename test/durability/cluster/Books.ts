/**
 * What a reader of committed records has seen of the bank, checked at each entry.
 *
 * Partitions are read one by one, so one side of an order may be seen before the other: that money is under way. But each partition has
 * the orders of an input in their order, so it is lost as soon as the partition of the other side shows a later one.
 */
import type { Entry } from "./Teller.ts"

export const ACCOUNTS_PARTITIONS = 3
/** The value of entries whose transaction is never committed. */
export const VOID = "void"

export class BrokenPromise extends Error {}

/** The two sides of an order: they lie in one partition, or in two. */
export const sidesOf = (input: number, order: number): ReadonlyArray<Entry> => {
  const from = order % ACCOUNTS_PARTITIONS
  const to = (from + (order % 2)) % ACCOUNTS_PARTITIONS
  return [
    { partition: from, value: `${input}:${order}:-` },
    { partition: to, value: `${input}:${order}:+` }
  ]
}

/** One input in one partition. */
interface Column {
  lastOrder: number
  /** Entries whose other side has been seen, with their orders. */
  readonly awaited: Map<string, number>
}

export class Books {
  readonly booked = new Set<string>()
  readonly #columns = new Map<string, Column>()

  /** Throws `BrokenPromise`. */
  read({ partition, value }: Entry, offset: number): void {
    const place = `${partition}/${offset}`
    if (value === VOID) throw new BrokenPromise(`an entry that nobody has committed is read at ${place}`)
    if (this.booked.has(value)) throw new BrokenPromise(`${value} is booked twice, again at ${place}`)
    this.booked.add(value)
    const [input, order] = value.split(":").map(Number) as [number, number]
    const here = this.#column(input, partition)
    if (order < here.lastOrder) throw new BrokenPromise(`${value} is booked behind a later order, at ${place}`)
    here.lastOrder = order
    const other = sidesOf(input, order).find((side) => side.value !== value)!
    const there = this.#column(input, other.partition)
    if (!here.awaited.delete(value)) there.awaited.set(other.value, order)
    for (const { awaited, lastOrder } of [here, there]) {
      for (const [missing, its] of awaited) {
        if (its < lastOrder) throw new BrokenPromise(`${missing} is left out, and its other side is booked (${place})`)
      }
    }
  }

  #column(input: number, partition: number): Column {
    const key = `${input} ${partition}`
    if (!this.#columns.has(key)) this.#columns.set(key, { lastOrder: -1, awaited: new Map() })
    return this.#columns.get(key)!
  }
}
