/**
 * The in-memory Raft log of one participant. `Persistence` tracks which part of it is durable.
 *
 * ```
 *   snapshot.index      cacheFirst               appliedIndex   commitIndex      lastIndex
 *   ──────┤ on disk only    │ cached for slow peers   │  to apply   │  uncommitted   │
 * ```
 * Entries above `appliedIndex` are always cached, and older entries are cached up to `cacheBytesMax`. The terms of
 * evicted entries are kept as runs, one per term, so that `termAt` works for every index above the latest snapshot.
 *
 * The log knows nothing about peers, roles or disks. It only stores entries and asserts its invariants.
 */
import { assert } from "../base/Assert.ts"
import { ByteMarks } from "./ByteMarks.ts"
import type { Configuration, Entry, EntryId, Snapshot } from "./Entry.ts"

/** The size charged for an entry in addition to its payload, so that empty entries are bounded too. */
export const ENTRY_OVERHEAD_BYTES = 32

export const entryBytes = (entry: Entry): number => entry.payload.length + ENTRY_OVERHEAD_BYTES

/** The latest locally durable snapshot, without its payload. */
export interface SnapshotInfo {
  readonly index: number
  readonly term: number
  readonly configuration: Configuration
  readonly totalBytes: number
}

export class RaftLog {
  #snapshot: SnapshotInfo
  /**
   * The cached entries. Slot 0 is for index `#slotFirst`. Slots for indexes below `#cacheFirst` are empty, and are
   * reclaimed in bulk.
   */
  #slots: Array<Entry | undefined> = []
  #slotFirst: number
  #cacheFirst: number
  #lastIndex: number
  #lastTerm: number
  /**
   * The first index of each term, ascending. The first entry is `#firstKnownIndex`, the lowest index whose term is
   * known.
   */
  #runFirsts: Array<number>
  #runTerms: Array<number>
  #firstKnownIndex: number
  #commitIndex: number
  #appliedIndex = 0
  #cacheBytes = 0
  // Running byte totals. The difference between two totals is the size of the entries between the corresponding
  // indexes.
  #appendedBytes = 0
  #committedBytes = 0
  #appliedBytes = 0
  #snapshotBytes = 0
  readonly #marks = new ByteMarks()
  /**
   * An entry that this node acknowledged and then lost, as shown by a leader's request. Elections treat the log as if
   * it still had the entry.
   */
  forgotten: EntryId | undefined = undefined

  constructor(snapshot: SnapshotInfo) {
    this.#snapshot = snapshot
    this.#slotFirst = snapshot.index + 1
    this.#cacheFirst = snapshot.index + 1
    this.#lastIndex = snapshot.index
    this.#lastTerm = snapshot.term
    this.#commitIndex = snapshot.index
    this.#firstKnownIndex = snapshot.index
    this.#runFirsts = [snapshot.index]
    this.#runTerms = [snapshot.term]
  }

  get snapshot(): SnapshotInfo {
    return this.#snapshot
  }
  /** The first index that can be sent to a peer or applied, or `lastIndex + 1` if nothing is cached. */
  get cacheFirst(): number {
    return this.#cacheFirst
  }
  get lastIndex(): number {
    return this.#lastIndex
  }
  get lastTerm(): number {
    return this.#lastTerm
  }
  /** Never decreases. Invariant: commitIndex <= lastIndex. */
  get commitIndex(): number {
    return this.#commitIndex
  }
  /** The last index that the state machine has applied. Invariant: appliedIndex <= commitIndex. */
  get appliedIndex(): number {
    return this.#appliedIndex
  }
  get cacheBytes(): number {
    return this.#cacheBytes
  }
  get uncommittedBytes(): number {
    return this.#appendedBytes - this.#committedBytes
  }
  get unappliedBytes(): number {
    return this.#committedBytes - this.#appliedBytes
  }
  /** An approximation; see `ByteMarks`. */
  get bytesSinceSnapshot(): number {
    return this.#appendedBytes - this.#snapshotBytes
  }

  /** Returns the term at `index`, or undefined if the index was compacted or is beyond the end. */
  termAt(index: number): number | undefined {
    if (index > this.#lastIndex || index < this.#firstKnownIndex) return undefined
    return this.#runTerms[this.#runOf(index)]!
  }

  entryAt(index: number): Entry | undefined {
    return index < this.#cacheFirst || index > this.#lastIndex ? undefined : this.#slots[index - this.#slotFirst]
  }

  /** Returns whether a peer that has every entry below `next` can be served from the cache. */
  canServeFrom(next: number): boolean {
    return next - 1 >= this.#firstKnownIndex && next >= this.#cacheFirst && next <= this.#lastIndex + 1
  }

  /** Whether the log still lacks an entry that it acknowledged and then lost. */
  get isIncomplete(): boolean {
    return this.#isBeforeForgotten(this.#lastIndex, this.#lastTerm)
  }

  #isBeforeForgotten(index: number, term: number): boolean {
    const { forgotten } = this
    return forgotten !== undefined && (term < forgotten.term || (term === forgotten.term && index < forgotten.index))
  }

  /**
   * Returns whether a candidate's log is at least as up to date as this log: the higher last term wins, then the longer
   * log (Raft section 5.4.1).
   */
  isUpToDate(lastIndex: number, lastTerm: number): boolean {
    if (this.#isBeforeForgotten(lastIndex, lastTerm)) return false
    return lastTerm > this.#lastTerm || (lastTerm === this.#lastTerm && lastIndex >= this.#lastIndex)
  }

  /**
   * Returns the largest index <= `index` whose term is <= `term`, or undefined if that index was compacted. Followers
   * use it to compute a mismatch hint, and leaders to apply one.
   */
  lastAtMost(index: number, term: number): number | undefined {
    let at = Math.min(index, this.#lastIndex)
    while (at >= this.#firstKnownIndex) {
      const run = this.#runOf(at)
      if (this.#runTerms[run]! <= term) return at
      at = this.#runFirsts[run]! - 1
    }
    return undefined
  }

  append(entry: Entry): void {
    assert(entry.index === this.#lastIndex + 1, "an entry must follow the last one")
    assert(entry.term >= this.#lastTerm, "terms must not decrease along a log")
    if (entry.term !== this.#lastTerm) {
      this.#runFirsts.push(entry.index)
      this.#runTerms.push(entry.term)
      this.#lastTerm = entry.term
    }
    const bytes = entryBytes(entry)
    this.#slots.push(entry)
    this.#lastIndex = entry.index
    this.#cacheBytes += bytes
    this.#appendedBytes += bytes
    this.#marks.record(entry.index, this.#appendedBytes)
  }

  /** Removes the entry at `index` and all later entries. */
  truncateFrom(index: number): void {
    assert(index > this.#commitIndex, "a committed entry must never be truncated")
    assert(index <= this.#lastIndex && index >= this.#cacheFirst, "the truncation index must be inside the log")
    for (let at = this.#lastIndex; at >= index; at--) {
      const bytes = entryBytes(this.#slots.pop()!)
      this.#cacheBytes -= bytes
      this.#appendedBytes -= bytes
    }
    while (this.#runFirsts.length > 1 && this.#runFirsts[this.#runFirsts.length - 1]! >= index) {
      this.#runFirsts.pop()
      this.#runTerms.pop()
    }
    this.#marks.truncateFrom(index)
    this.#lastIndex = index - 1
    this.#lastTerm = this.#runTerms[this.#runTerms.length - 1]!
  }

  commitTo(index: number): void {
    assert(index >= this.#commitIndex, "the commit index must not decrease")
    assert(index <= this.#lastIndex, "the commit index must not pass the end of the log")
    for (let at = this.#commitIndex + 1; at <= index; at++) this.#committedBytes += entryBytes(this.entryAt(at)!)
    this.#commitIndex = index
  }

  appliedTo(index: number): void {
    assert(index <= this.#commitIndex, "only committed entries may be applied")
    // Skip entries covered by a snapshot from the leader. Installing it already accounted for their bytes.
    for (let at = Math.max(this.#appliedIndex, this.#snapshot.index) + 1; at <= index; at++) {
      this.#appliedBytes += entryBytes(this.entryAt(at)!)
    }
    this.#appliedIndex = index
  }

  /** Evicts applied entries, oldest first, until the cache fits in `bytesMax`. */
  evict(bytesMax: number): void {
    while (this.#cacheBytes > bytesMax && this.#cacheFirst <= this.#appliedIndex) {
      const slot = this.#cacheFirst - this.#slotFirst
      this.#cacheBytes -= entryBytes(this.#slots[slot]!)
      this.#slots[slot] = undefined
      this.#cacheFirst++
    }
    this.#reclaim()
    this.#dropOldTerms()
  }

  /** Records that a newer local snapshot is durable. Cached entries are kept for peers that lag slightly. */
  compacted(snapshot: SnapshotInfo): void {
    assert(snapshot.index > this.#snapshot.index, "a snapshot must be newer than the one before")
    assert(snapshot.index <= this.#appliedIndex, "a snapshot must not include unapplied entries")
    assert(this.termAt(snapshot.index) === snapshot.term, "a snapshot must carry the term of its last entry")
    this.#snapshot = snapshot
    this.#snapshotBytes = this.#marks.takeUpTo(snapshot.index, this.#snapshotBytes)
    this.#dropOldTerms()
  }

  /** Replaces the whole log with a snapshot from the leader. */
  replacedBy(snapshot: Snapshot): void {
    assert(snapshot.index > this.#commitIndex, "a snapshot must not roll back committed entries")
    this.#snapshot = { ...snapshot, totalBytes: snapshot.payload.length }
    this.#slots = []
    this.#slotFirst = snapshot.index + 1
    this.#cacheFirst = snapshot.index + 1
    this.#cacheBytes = 0
    this.#lastIndex = snapshot.index
    this.#lastTerm = snapshot.term
    this.#runFirsts = [snapshot.index]
    this.#runTerms = [snapshot.term]
    this.#firstKnownIndex = snapshot.index
    this.#commitIndex = snapshot.index
    this.#committedBytes = this.#appendedBytes
    this.#appliedBytes = this.#appendedBytes
    this.#snapshotBytes = this.#appendedBytes
    this.#marks.truncateFrom(0)
  }

  #runOf(index: number): number {
    let low = 0
    let high = this.#runFirsts.length - 1
    if (this.#runFirsts[high]! <= index) return high
    while (low < high) {
      const middle = (low + high + 1) >> 1
      if (this.#runFirsts[middle]! <= index) low = middle
      else high = middle - 1
    }
    return low
  }

  #reclaim(): void {
    const empty = this.#cacheFirst - this.#slotFirst
    if (empty === this.#slots.length) this.#slots.length = 0
    else if (empty < 1024 || empty < this.#slots.length / 2) return
    else this.#slots.splice(0, empty)
    this.#slotFirst = this.#cacheFirst
  }

  /**
   * Discards terms that are no longer needed. They are needed from the snapshot on (for votes and commits), and from
   * the entry before the cache (for appends).
   */
  #dropOldTerms(): void {
    const firstKnownIndex = Math.min(this.#snapshot.index, this.#cacheFirst - 1)
    if (firstKnownIndex <= this.#firstKnownIndex) return
    const run = this.#runOf(firstKnownIndex)
    if (run > 0) {
      this.#runFirsts.splice(0, run)
      this.#runTerms.splice(0, run)
    }
    this.#runFirsts[0] = firstKnownIndex
    this.#firstKnownIndex = firstKnownIndex
  }
}
