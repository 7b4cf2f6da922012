/**
 * The appends of one partition that are waiting for an offset, in offset order. This is the part of the batch proposer
 * that completes the waiting producers. Each partition has its own queue, so that none waits for another.
 *
 * The queue is a growable ring buffer. Pushing at the end and completing from the front are O(1), and allocate nothing
 * once the buffer has grown. The end offset of a duplicate (a producer's retry) may be lower than that of the entry
 * before it. The duplicate then completes together with that entry, never before its own offset.
 */
import { assert } from "../base/Assert.ts"
import { ErrorCode } from "../model/ErrorCode.ts"
import type { Batch } from "./Batch.ts"
import type { Batches } from "./Batches.ts"

export interface Waiter {
  /** The exclusive end offset of the append's records. */
  readonly endOffset: number
  /** Whether its batch may wait for more requests. See `Sender`. */
  readonly isPatient: boolean
  /** The batch that has its records. A duplicate has none. Only the queue sets it. */
  batch: Batch | undefined
  complete(errorCode: ErrorCode): void
}

const INITIAL = 8

export class WaiterQueue<Append extends Waiter> {
  readonly #batches: Batches
  #ring: Array<Append | undefined> = []
  #head = 0
  #size = 0

  constructor(batches: Batches) {
    this.#batches = batches
  }

  get size(): number {
    return this.#size
  }

  get first(): Append | undefined {
    return this.#ring[this.#head]
  }

  /** Adds an append whose records have just joined the newest batch. */
  push(append: Append): void {
    assert(append.batch === undefined, "an append must belong to one batch")
    append.batch = this.#batches.follow(append.isPatient)
    this.pushDuplicate(append)
  }

  /** Adds an append that waits for the records of an earlier one. */
  pushDuplicate(append: Append): void {
    if (this.#size === this.#ring.length) this.#grow()
    this.#ring[(this.#head + this.#size) & (this.#ring.length - 1)] = append
    this.#size++
  }

  /** Completes every append whose end offset is at most `offset`, by default with success. */
  completeBelow(offset: number, errorCode: ErrorCode = ErrorCode.NONE): void {
    while (this.#size > 0) {
      const first = this.#ring[this.#head]!
      if (first.endOffset > offset) return
      this.#shift()
      first.complete(errorCode)
    }
  }

  /**
   * Fails the appends that are waiting now. A notified waiter may append again immediately; that append is not failed.
   */
  failAll(errorCode: ErrorCode): void {
    for (let left = this.#size; left > 0 && this.#size > 0; left--) {
      const first = this.#ring[this.#head]!
      this.#shift()
      first.complete(errorCode)
    }
  }

  #shift(): void {
    const { batch } = this.#ring[this.#head]!
    if (batch !== undefined) this.#batches.settled(batch)
    this.#ring[this.#head] = undefined
    this.#head = (this.#head + 1) & (this.#ring.length - 1)
    this.#size--
  }

  #grow(): void {
    const grown: Array<Append | undefined> = new Array(Math.max(INITIAL, this.#ring.length * 2))
    for (let i = 0; i < this.#size; i++) grown[i] = this.#ring[(this.#head + i) & (this.#ring.length - 1)]
    this.#ring = grown
    this.#head = 0
  }
}
