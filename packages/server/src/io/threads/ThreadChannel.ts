/**
 * One end of an ordered channel between two threads, which carries the bytes and events of many connections.
 *
 * Bytes travel through a ring of shared memory, so sending them allocates nothing. Only their positions are posted,
 * together with the events, in one message per flush. Bytes that do not fit into the ring are posted as a copy.
 */
import { copyShared } from "./SharedCopy.ts"

const RING_BYTES = 4 * 1024 * 1024
const COUNTER_BYTES = 4

/** Creates the memory for one direction: a ring, followed by the number of bytes that were taken from it. */
export const makeRing = (bytes = RING_BYTES): SharedArrayBuffer => new SharedArrayBuffer(bytes + COUNTER_BYTES)

class Ring {
  readonly bytes: Uint8Array
  /** Counts modulo 2^32. */
  readonly taken: Int32Array

  constructor(memory: SharedArrayBuffer) {
    this.bytes = new Uint8Array(memory, 0, memory.byteLength - COUNTER_BYTES)
    this.taken = new Int32Array(memory, this.bytes.length)
  }
}

interface InRing {
  readonly id: number
  readonly start: number
  end: number
}

export type Item<Event> =
  InRing | { readonly id: number; readonly copy: Uint8Array<ArrayBuffer> } | { readonly event: Event }

export interface ChannelParts<Sent, Received> {
  readonly outgoing: SharedArrayBuffer
  readonly incoming: SharedArrayBuffer
  readonly post: (items: ReadonlyArray<Item<Sent>>, transfers: Array<ArrayBuffer>) => void
  /** Schedules a flush. */
  readonly later: (flush: () => void) => void
  /** The bytes are valid only during the call. */
  readonly onBytes: (id: number, bytes: Uint8Array) => void
  readonly onEvent: (event: Received) => void
}

export class ThreadChannel<Sent, Received> {
  readonly #parts: ChannelParts<Sent, Received>
  readonly #outgoing: Ring
  readonly #incoming: Ring
  /** The number of bytes that were put into the outgoing ring, modulo 2^32, and the position of the next byte. */
  #put = 0
  #position = 0
  #items: Array<Item<Sent>> = []

  constructor(parts: ChannelParts<Sent, Received>) {
    this.#parts = parts
    this.#outgoing = new Ring(parts.outgoing)
    this.#incoming = new Ring(parts.incoming)
  }

  sendEvent(event: Sent): void {
    this.#add({ event })
  }

  /** Copies the bytes. They may arrive in other pieces. */
  sendBytes(id: number, bytes: Uint8Array): void {
    const { bytes: ring, taken } = this.#outgoing
    for (let rest = bytes; rest.length > 0;) {
      const used = (this.#put - Atomics.load(taken, 0)) | 0
      // An empty ring starts over, so that light traffic touches little memory.
      const start = used === 0 ? 0 : this.#position % ring.length
      const count = Math.min(rest.length, ring.length - used, ring.length - start)
      if (count === 0) return this.#add({ id, copy: new Uint8Array(rest) })
      copyShared(rest.subarray(0, count), ring, start)
      rest = rest.subarray(count)
      this.#put = (this.#put + count) | 0
      this.#position = start + count
      const last = this.#items.at(-1)
      if (last !== undefined && "end" in last && last.id === id && last.end === start) last.end += count
      else this.#add({ id, start, end: start + count })
    }
  }

  /** Handles a message from the other end. */
  receive(items: ReadonlyArray<Item<Received>>): void {
    const { onBytes, onEvent } = this.#parts
    const { bytes: ring, taken } = this.#incoming
    for (const item of items) {
      if ("event" in item) onEvent(item.event)
      else if ("copy" in item) onBytes(item.id, item.copy)
      else {
        onBytes(item.id, ring.subarray(item.start, item.end))
        Atomics.add(taken, 0, item.end - item.start)
      }
    }
  }

  #add(item: Item<Sent>): void {
    if (this.#items.push(item) === 1) this.#parts.later(this.#flush)
  }

  readonly #flush = (): void => {
    const items = this.#items
    this.#items = []
    const transfers: Array<ArrayBuffer> = []
    for (const item of items) if ("copy" in item) transfers.push(item.copy.buffer)
    this.#parts.post(items, transfers)
  }
}
