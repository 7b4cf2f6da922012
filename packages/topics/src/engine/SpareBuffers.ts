/** Reuses the memory of large reads. V8 collects its whole heap after every 64 MB of new buffers that outlive a short while. */
import type { RangeRead } from "@chronik-effect/client/consume/RangeRead.ts"

const BYTES_MIN = 32 * 1024
const SPARE_BYTES_MAX = 16 * 1024 * 1024

export class SpareBuffers {
  /** By their size, which is a power of two. */
  readonly #spare = new Map<number, Array<ArrayBufferLike>>()
  #spareBytes = 0

  readonly copy = (bytes: Uint8Array): Uint8Array => {
    if (bytes.length < BYTES_MIN || bytes.length > SPARE_BYTES_MAX) return new Uint8Array(bytes)
    const size = 2 ** Math.ceil(Math.log2(bytes.length))
    const spare = this.#spare.get(size)?.pop()
    if (spare !== undefined) this.#spareBytes -= size
    const copy = new Uint8Array(spare ?? new ArrayBuffer(size), 0, bytes.length)
    copy.set(bytes)
    return copy
  }

  /** Nothing may use the bytes of the read afterwards. */
  giveBack({ batches: [batch] }: RangeRead): void {
    const size = batch?.buffer.byteLength ?? 0
    if (size < BYTES_MIN || this.#spareBytes + size > SPARE_BYTES_MAX) return
    this.#spare.getOrInsert(size, []).push(batch!.buffer)
    this.#spareBytes += size
  }
}
