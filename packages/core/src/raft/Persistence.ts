/**
 * Tracks which part of a Raft participant's state is durable, with any number of writes in flight.
 *
 * Writes become durable in order. Each in-flight write records the index up to which it makes the *current* log
 * durable. A truncation lowers that index for all in-flight writes, so the write of a truncated entry never counts for
 * its replacement. For example, if entry 7 of term 1 is in flight and is replaced by entry 7 of term 2, the first
 * `advance` does not make the new entry durable.
 *
 * This class also holds back messages until the hard state (the term and vote) is durable. It does no I/O: `takeWrite`
 * returns the next write.
 */
import { assert } from "../base/Assert.ts"
import type { Entry, HardState, Snapshot } from "./Entry.ts"
import type { RaftLog } from "./Log.ts"
import type { Message } from "./Message.ts"
import type { Write } from "./Ready.ts"

interface InflightWrite {
  readonly sequence: number
  /** The last index that this write makes durable, lowered by any later truncation. */
  lastIndex: number
}

export class Persistence {
  #hardState: HardState
  #hardStateDirty = false
  /** The sequence number of the write that contains the hard state. */
  #hardStateSequence = 0
  #snapshot: Snapshot | undefined
  #unwrittenFirst: number
  #issuedSequence = 0
  #durableSequence = 0
  #persistedIndex: number
  #inflight: Array<InflightWrite> = []
  #held: Array<Message> = []

  constructor(hardState: HardState, persistedIndex: number) {
    this.#hardState = hardState
    this.#persistedIndex = persistedIndex
    this.#unwrittenFirst = persistedIndex + 1
  }

  get hardState(): HardState {
    return this.#hardState
  }
  /** The index up to which the current log is durable. It decreases only when entries are truncated. */
  get persistedIndex(): number {
    return this.#persistedIndex
  }
  /** Whether the term and vote would survive a crash. */
  get hardStateDurable(): boolean {
    return !this.#hardStateDirty && this.#durableSequence >= this.#hardStateSequence
  }
  get heldCount(): number {
    return this.#held.length
  }

  /** Marks the whole log as durable after it was loaded from disk at startup. */
  recovered(lastIndex: number): void {
    assert(this.#issuedSequence === 0, "a log must be recovered before anything is written")
    this.#persistedIndex = lastIndex
    this.#unwrittenFirst = lastIndex + 1
  }

  setHardState(hardState: HardState): void {
    const old = this.#hardState
    assert(hardState.term >= old.term, "the term must not decrease")
    assert(hardState.term > old.term || old.vote === null, "a vote must not change within a term (Raft section 5.2)")
    // Drop the held messages. They belong to an older term and are obsolete.
    if (hardState.term > old.term) this.#held = []
    this.#hardState = hardState
    this.#hardStateDirty = true
  }

  /** Holds a message until the term and vote are durable. No other node may see a vote that a crash could undo. */
  hold(message: Message): void {
    this.#held.push(message)
  }

  /** Returns the held messages that may now be sent. */
  release(): ReadonlyArray<Message> {
    if (this.#held.length === 0 || !this.hardStateDurable) return []
    const released = this.#held
    this.#held = []
    return released
  }

  /** Records that the entries from `index` on were truncated, so that their replacements must be written. */
  truncatedFrom(index: number): void {
    this.#lowerTo(index - 1)
    if (index < this.#unwrittenFirst) this.#unwrittenFirst = index
  }

  /**
   * Records that a snapshot replaces the log, which was committed up to `agreedIndex`. Only entries up to that index
   * count as durable until the snapshot is durable, because a crash would restore the old log, whose later entries may
   * differ from the leader's.
   */
  replacedBy(snapshot: Snapshot, agreedIndex: number): void {
    this.#lowerTo(agreedIndex)
    this.#snapshot = snapshot
    this.#unwrittenFirst = snapshot.index + 1
  }

  /** Returns the next write, or undefined if there is nothing to write. */
  takeWrite(log: RaftLog): Write | undefined {
    const first = this.#unwrittenFirst
    const last = log.lastIndex
    if (!this.#hardStateDirty && this.#snapshot === undefined && first > last) return undefined
    const sequence = ++this.#issuedSequence
    const entries: Array<Entry> = []
    for (let index = first; index <= last; index++) entries.push(log.entryAt(index)!)
    const hardState = this.#hardStateDirty ? this.#hardState : undefined
    if (this.#hardStateDirty) this.#hardStateSequence = sequence
    const write: Write = { sequence, hardState, snapshot: this.#snapshot, entries }
    // A write with only a hard state makes no entry durable.
    const lastIndex = entries.length > 0 || this.#snapshot !== undefined ? last : 0
    this.#inflight.push({ sequence, lastIndex })
    this.#hardStateDirty = false
    this.#snapshot = undefined
    this.#unwrittenFirst = last + 1
    return write
  }

  /** Records that write `sequence` and all earlier writes are durable. */
  advance(sequence: number): void {
    assert(sequence <= this.#issuedSequence, "a write must be issued before it is durable")
    if (sequence <= this.#durableSequence) return
    this.#durableSequence = sequence
    let done = 0
    for (const write of this.#inflight) {
      if (write.sequence > sequence) break
      if (write.lastIndex > this.#persistedIndex) this.#persistedIndex = write.lastIndex
      done++
    }
    this.#inflight.splice(0, done)
  }

  #lowerTo(index: number): void {
    if (this.#persistedIndex > index) this.#persistedIndex = index
    for (const write of this.#inflight) if (write.lastIndex > index) write.lastIndex = index
  }
}
