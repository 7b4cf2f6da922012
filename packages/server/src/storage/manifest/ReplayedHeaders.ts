/**
 * The headers of the batches that the replay has visited, by WAL address. Producer recovery needs them again, one log
 * at a time, and would otherwise make a system call for each batch.
 */
import { assert } from "@chronik-effect/core/base/Assert.ts"
import { HEADER_BYTES } from "@chronik-effect/core/record/RecordBatch.ts"

export class ReplayedHeaders {
  #addresses: Array<number> = []
  #bytes = new Uint8Array(0)

  /** Addresses must be added in ascending order. */
  add(address: number, batch: Uint8Array, at: number): void {
    assert(address > (this.#addresses.at(-1) ?? -1), "batches must be replayed in address order")
    const position = this.#addresses.length * HEADER_BYTES
    if (position === this.#bytes.length) {
      const larger = new Uint8Array(2 * (position + HEADER_BYTES))
      larger.set(this.#bytes)
      this.#bytes = larger
    }
    for (let i = 0; i < HEADER_BYTES; i++) this.#bytes[position + i] = batch[at + i]!
    this.#addresses.push(address)
  }

  /** Returns false if the batch was not visited. */
  copyTo(address: number, header: Uint8Array): boolean {
    let low = 0
    for (let high = this.#addresses.length; low < high;) {
      const middle = (low + high) >>> 1
      if (this.#addresses[middle]! < address) low = middle + 1
      else high = middle
    }
    if (this.#addresses[low] !== address) return false
    for (let i = 0; i < HEADER_BYTES; i++) header[i] = this.#bytes[low * HEADER_BYTES + i]!
    return true
  }

  clear(): void {
    this.#addresses = []
    this.#bytes = new Uint8Array(0)
  }
}
