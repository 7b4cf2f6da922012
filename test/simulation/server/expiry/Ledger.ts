/** Knows the true age of everything that a run has written, and checks its expiry in both directions. */

export const HOUR_MS = 3_600_000
export const DAY_MS = 24 * HOUR_MS
/** Covers the seconds of virtual time between a write and its timestamp, and the rounding of the peers' clocks. */
const SLACK_MS = 600_000

export interface Item {
  readonly kind: "record" | "tombstone" | "offset" | "producer" | "restore point"
  readonly name: string
  readonly retentionMs: number
  readonly isHeld?: () => boolean
  /** Returns whether each replica still has the item. */
  readonly copies: () => ReadonlyArray<boolean>
  /** Returns the item whose expiry lets this one go, if that is not itself. Null if there is none yet. */
  readonly goesWith?: () => Item | null
}

interface Age {
  readonly bornMs: number
  /** The time that a node without peers must not count. */
  doubtedMs: number
}

export class Ledger {
  /** How many items of each kind have expired. */
  readonly expired = new Map<Item["kind"], number>()
  readonly #live = new Set<Item>()
  readonly #ages = new Map<Item, Age>()
  readonly #trueMs: () => number

  constructor(trueMs: () => number) {
    this.#trueMs = trueMs
  }

  add(item: Item): void {
    this.#live.add(item)
    this.#ages.set(item, { bornMs: this.#trueMs(), doubtedMs: 0 })
  }

  /** Changes the doubt about every item. `change` gets the item's doubt and its true age. */
  doubt(change: (doubtedMs: number, ageMs: number) => number): void {
    for (const age of this.#ages.values()) age.doubtedMs = change(age.doubtedMs, this.#trueMs() - age.bornMs)
  }

  /** Returns the items that are gone too early, and those that are still there too late. */
  audit(): { readonly early: ReadonlyArray<string>; readonly late: ReadonlyArray<string> } {
    const early: Array<string> = []
    const late: Array<string> = []
    for (const item of this.#live) {
      const copies = item.copies()
      const isHeld = item.isHeld?.() === true
      const text = `${item.kind} ${item.name} (${(this.#overdueMs(item) / HOUR_MS).toFixed(1)} h overdue)`
      if (copies.includes(false) && (isHeld || this.#overdueMs(item) < -SLACK_MS)) early.push(text)
      if (copies.includes(true) && !isHeld && this.#isDue(item, (one) => this.#overdueMs(one))) late.push(text)
      if (copies.includes(true)) continue
      this.#live.delete(item)
      this.expired.set(item.kind, (this.expired.get(item.kind) ?? 0) + 1)
    }
    return { early, late }
  }

  /** Returns whether an item of this kind would be gone without its doubt. Call it after an audit without findings. */
  isSpared(kind: Item["kind"]): boolean {
    const undoubtedMs = (item: Item): number => this.#overdueMs(item) + this.#ages.get(item)!.doubtedMs
    return [...this.#live].some((item) => item.kind === kind && !item.isHeld?.() && this.#isDue(item, undoubtedMs))
  }

  #isDue(item: Item, overdueMs: (item: Item) => number): boolean {
    const last = item.goesWith === undefined ? item : item.goesWith()
    return last !== null && overdueMs(last) > SLACK_MS
  }

  #overdueMs(item: Item): number {
    const { bornMs, doubtedMs } = this.#ages.get(item)!
    return this.#trueMs() - bornMs - doubtedMs - item.retentionMs
  }
}
