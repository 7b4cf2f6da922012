/**
 * Writes to a stream one slice at a time. TLS encrypts a whole write at once, and keeps a buffer of that size for as
 * long as the connection is open. With slices, a slow reader costs only the original bytes and one slice.
 *
 * **Ownership** A chunk must stay unchanged until `unsentBytes` is 0 or the stream has closed.
 */
import { concatBytes } from "@chronik-effect/core/base/Bytes.ts"

type Write = (slice: Uint8Array, done: (error?: Error | null) => void) => void

export class SlicedWriter {
  unsentBytes = 0
  readonly #write: Write
  readonly #sliceBytes: number
  /** The chunks that are left, and the callbacks that wait for the chunks before them. */
  #queue: Array<Uint8Array | (() => void)> = []
  #isWriting = false

  constructor(write: Write, sliceBytes: number) {
    this.#write = write
    this.#sliceBytes = sliceBytes
  }

  add(chunks: ReadonlyArray<Uint8Array>): void {
    for (const chunk of chunks) {
      this.#queue.push(chunk)
      this.unsentBytes += chunk.length
    }
    this.#next()
  }

  /** Calls back once everything added so far is written. Does not call back if the stream fails first. */
  whenSent(callback: () => void): void {
    this.#queue.push(callback)
    this.#next()
  }

  #next(): void {
    while (!this.#isWriting && this.#queue.length > 0) {
      const first = this.#queue[0]!
      if (typeof first !== "function") return this.#writeSlice()
      this.#queue.shift()
      first()
    }
  }

  #writeSlice(): void {
    const parts: Array<Uint8Array> = []
    let room = this.#sliceBytes
    for (let chunk = this.#queue[0]; room > 0 && typeof chunk === "object"; chunk = this.#queue[0]) {
      if (chunk.length > room) this.#queue[0] = chunk.subarray(room)
      else this.#queue.shift()
      parts.push(chunk.subarray(0, room))
      room -= Math.min(room, chunk.length)
    }
    const slice = parts.length === 1 ? parts[0]! : concatBytes(parts)
    this.#isWriting = true
    this.#write(slice, (error) => {
      if (error !== undefined && error !== null) this.#queue = []
      else {
        this.#isWriting = false
        this.unsentBytes -= slice.length
        this.#next()
      }
    })
  }
}
