/**
 * A heap of deadlines for waiting items (delayed fetches, member sessions, open transactions), earliest first.
 *
 * It is an indexed binary heap: add, remove and move are O(log n), so an item that completes early leaves no entry
 * behind. Time is passed in and can have any unit. Equal deadlines expire in insertion order. The heap has no timer;
 * its owner sets one for `nextDeadline()`.
 */
import { assert } from "./Assert.ts"

/** The handle for one item. The heap owns it: callers may read it and pass it back, but must not modify it. */
export interface DeadlineHandle<A> {
  /** Undefined once the item has expired or been removed. */
  readonly item: A | undefined
  readonly deadline: number
  /** The position in the heap, or -1 once the item has expired or been removed. */
  readonly index: number
}

interface Entry<A> {
  item: A | undefined
  deadline: number
  order: number
  index: number
}

export class DeadlineHeap<A extends {}> {
  private readonly entries: Array<Entry<A>> = []
  private added = 0

  get size(): number {
    return this.entries.length
  }

  add(deadline: number, item: A): DeadlineHandle<A> {
    assert(!Number.isNaN(deadline), "a deadline must be a number")
    const entry: Entry<A> = { item, deadline, order: this.added++, index: this.entries.length }
    this.entries.push(entry)
    this.siftUp(entry)
    return entry
  }

  /** Removes an item. Returns false if it has already expired or been removed, so removing twice is safe. */
  remove(handle: DeadlineHandle<A>): boolean {
    const entry = this.entryOf(handle)
    if (entry === undefined) return false
    this.removeEntry(entry)
    return true
  }

  /**
   * Changes an item's deadline, or returns false if the item is no longer in the heap. Among equal deadlines, the item
   * then counts as the newest.
   */
  move(handle: DeadlineHandle<A>, deadline: number): boolean {
    assert(!Number.isNaN(deadline), "a deadline must be a number")
    const entry = this.entryOf(handle)
    if (entry === undefined) return false
    entry.deadline = deadline
    entry.order = this.added++
    this.siftUp(entry)
    this.siftDown(entry)
    return true
  }

  /** Moves all deadlines by the same amount, which keeps their order. */
  postpone(delay: number): void {
    for (const entry of this.entries) entry.deadline += delay
  }

  /** Removes and returns one item whose deadline is at or before `now`. Call it until it returns undefined. */
  popExpired(now: number): A | undefined {
    const first = this.entries[0]
    if (first === undefined || first.deadline > now) return undefined
    const { item } = first
    this.removeEntry(first)
    return item
  }

  /** Returns the earliest deadline, or Infinity if the heap is empty. */
  nextDeadline(): number {
    return this.entries.length === 0 ? Number.POSITIVE_INFINITY : this.entries[0]!.deadline
  }

  /**
   * Returns all items in no particular order. The array is a copy, so the caller may add and remove items while
   * iterating.
   */
  items(): Array<A> {
    return this.entries.map((entry) => entry.item!)
  }

  private entryOf(handle: DeadlineHandle<A>): Entry<A> | undefined {
    if (handle.index < 0) return undefined
    const entry = this.entries[handle.index]
    assert(entry === handle, "a deadline handle must belong to this heap")
    return entry
  }

  private removeEntry(entry: Entry<A>): void {
    const index = entry.index
    const last = this.entries.pop()!
    entry.index = -1
    // V8 may allocate entries in the old generation, where each would keep its request alive until a full collection.
    entry.item = undefined
    if (last === entry) return
    last.index = index
    this.entries[index] = last
    this.siftUp(last)
    this.siftDown(last)
  }

  private siftUp(entry: Entry<A>): void {
    const { entries } = this
    let index = entry.index
    while (index > 0) {
      const above = entries[(index - 1) >> 1]!
      if (!before(entry, above)) break
      entries[index] = above
      const next = above.index
      above.index = index
      index = next
    }
    entries[index] = entry
    entry.index = index
  }

  private siftDown(entry: Entry<A>): void {
    const { entries } = this
    let index = entry.index
    for (;;) {
      let child = 2 * index + 1
      if (child >= entries.length) break
      if (child + 1 < entries.length && before(entries[child + 1]!, entries[child]!)) child++
      const below = entries[child]!
      if (!before(below, entry)) break
      entries[index] = below
      below.index = index
      index = child
    }
    entries[index] = entry
    entry.index = index
  }
}

function before<A>(a: Entry<A>, b: Entry<A>): boolean {
  return a.deadline < b.deadline || (a.deadline === b.deadline && a.order < b.order)
}
