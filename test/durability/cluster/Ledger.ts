/**
 * The bank's entries as a read_committed consumer sees them, checked at each entry.
 *
 * Partitions are read one by one, so one side of an order may be seen before the other. But each partition keeps the
 * orders of an input in sequence, so the other side is lost as soon as its partition shows a later order.
 */
import type { Entry } from "./TransactionalProcessor.ts"

export const ACCOUNTS_PARTITIONS = 3
/** The value of entries whose transaction is never committed. */
export const VOID = "void"

export class BankViolation extends Error {}

/** Returns the two sides of an order, which are in one partition or in two. */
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
  /** The entries whose other side has been seen, with their order numbers. */
  readonly awaited: Map<string, number>
}

export class Ledger {
  readonly booked = new Set<string>()
  readonly #columns = new Map<string, Column>()

  /** Throws `BankViolation`. */
  read({ partition, value }: Entry, offset: number): void {
    const place = `${partition}/${offset}`
    if (value === VOID) throw new BankViolation(`an uncommitted entry was read at ${place}`)
    if (this.booked.has(value)) throw new BankViolation(`${value} is booked twice, again at ${place}`)
    this.booked.add(value)
    const [input, order] = value.split(":").map(Number) as [number, number]
    const here = this.#column(input, partition)
    if (order < here.lastOrder) throw new BankViolation(`${value} is booked after a later order, at ${place}`)
    here.lastOrder = order
    const other = sidesOf(input, order).find((side) => side.value !== value)!
    const there = this.#column(input, other.partition)
    if (!here.awaited.delete(value)) there.awaited.set(other.value, order)
    for (const { awaited, lastOrder } of [here, there]) {
      for (const [missing, its] of awaited) {
        if (its < lastOrder) throw new BankViolation(`${missing} is missing, but its other side is booked (${place})`)
      }
    }
  }

  #column(input: number, partition: number): Column {
    const key = `${input} ${partition}`
    if (!this.#columns.has(key)) this.#columns.set(key, { lastOrder: -1, awaited: new Map() })
    return this.#columns.get(key)!
  }
}
