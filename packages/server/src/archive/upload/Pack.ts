/** Collects the batches of many logs in one buffer. They are copied, so that a slow store pins no memory of the log. */

import type { Obstacle, UploadRange } from "@chronik-effect/core/archive/Calls.ts"
import { ExtentScan } from "@chronik-effect/core/archive/ExtentScan.ts"
import type { Extent } from "@chronik-effect/core/archive/Format.ts"
import { resetEpochs } from "@chronik-effect/core/archive/InheritedExtents.ts"
import type { Piece } from "@chronik-effect/core/archive/PackPlan.ts"
import { assert } from "@chronik-effect/core/base/Assert.ts"
import { crc32c } from "@chronik-effect/core/base/Crc32c.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { pace } from "@chronik-effect/platform/runtime/Slices.ts"
import type { StoreError } from "@chronik-effect/transfer/objects/ObjectStore.ts"
import { Effect } from "effect"
import type { Partition } from "../../replication/Partition.ts"
import { readRange } from "./LedLog.ts"

/** An extent with its position in the buffer, and the index of its range in the request. */
export interface PackPiece extends Piece {
  readonly index: number
  readonly extent: Omit<Extent, "pack" | "packBytes">
}

export interface PackObject {
  readonly name: string
  readonly chunks: ReadonlyArray<Uint8Array>
  readonly crc32c: number
  readonly extents: ReadonlyArray<readonly [index: number, Extent]>
}

export class Pack {
  crc32c = 0
  /** The extents, by the index of their range in the request. */
  readonly #extents = new Map<number, Omit<Extent, "pack" | "packBytes">>()
  readonly #fullBytes: number
  #buffer: Uint8Array
  #length = 0
  /** A range has one extent per pack, so its rest needs the next pack. */
  #hasRest = false

  constructor(buffer: Uint8Array, fullBytes: number) {
    this.#buffer = buffer
    this.#fullBytes = fullBytes
  }

  get isFull(): boolean {
    return this.#length >= this.#fullBytes || this.#hasRest
  }
  /** A large batch replaces the first buffer with a larger one. */
  get buffer(): Uint8Array {
    return this.#buffer
  }
  get bytes(): Uint8Array {
    return this.#buffer.subarray(0, this.#length)
  }

  piecesOf(ranges: ReadonlyArray<UploadRange>): ReadonlyArray<PackPiece> {
    return Array.from(this.#extents, ([index, extent]) => ({
      topicId: ranges[index]!.topicId,
      bytes: extent.bytes,
      index,
      extent
    }))
  }

  /** Returns the object that stores some of the pieces. Its chunks are views of the buffer. */
  objectOf(name: string, pieces: ReadonlyArray<PackPiece>): PackObject {
    const packBytes = pieces.reduce((sum, { bytes }) => sum + bytes, 0)
    const spans: Array<[start: number, end: number]> = []
    const extents: Array<readonly [number, Extent]> = []
    let position = 0
    for (const { index, extent, bytes } of pieces) {
      if (spans.at(-1)?.[1] === extent.position) spans.at(-1)![1] += bytes
      else spans.push([extent.position, extent.position + bytes])
      extents.push([index, { ...extent, pack: name, packBytes, position }])
      position += bytes
    }
    const chunks = spans.map((span) => this.#buffer.subarray(...span))
    const checksum =
      packBytes === this.#length ? this.crc32c : chunks.reduce((crc, one) => crc32c(one, 0, one.length, crc), 0)
    return { name, chunks, crc32c: checksum, extents }
  }

  /** Adds as much of a range as fits. Returns the rest of it, or the obstacle. */
  *add(log: Partition, range: UploadRange, index: number): Effect.fn.Return<UploadRange | Obstacle> {
    const scan = new ExtentScan(range.previous?.open)
    const position = this.#length
    let rest = range
    let crc = 0
    while (rest.baseOffset < rest.endOffset && !this.isFull) {
      const obstacle = yield* readRange(log, rest, ({ slices, bytes, nextOffset: endOffset }) => {
        const from = this.#length
        this.#append(slices, bytes)
        // A file's slice is checksummed in place. The WAL's many small ones are cheaper together.
        const added = slices.length === 1 ? slices[0]! : this.bytes.subarray(from)
        this.crc32c = crc32c(added, 0, bytes, this.crc32c)
        crc = position === 0 ? this.crc32c : crc32c(added, 0, bytes, crc)
        scan.add(added)
        const epoch = log.store.epochs.epochAt(endOffset - 1)
        const place = { position, bytes: this.#length - position, crc32c: crc }
        const extent = { baseOffset: range.baseOffset, endOffset, epoch, ...place, ...scan.result }
        this.#extents.set(index, extent)
        rest = { ...range, baseOffset: endOffset, previous: { epoch, open: extent.open ?? [] } }
      })
      if (obstacle !== undefined) return obstacle
      yield* pace
    }
    return rest
  }

  /** Like `add`, for a range with `stored` extents. `read` returns undefined for one that is lost or damaged. */
  *addStored(
    read: (extent: Extent) => Effect.Effect<Uint8Array | undefined, StoreError>,
    range: UploadRange,
    index: number
  ): Effect.fn.Return<UploadRange | Obstacle, StoreError> {
    const position = this.#length
    const stored = [...range.stored!]
    assert(stored.length > 0 && !this.isFull, "a pack must have room for one of the stored extents")
    const taken: Array<Extent> = []
    let bytes = 0
    while (stored.length > 0 && position + bytes < this.#fullBytes) {
      bytes += stored[0]!.bytes
      taken.push(stored.shift()!)
    }
    // Only the first batch of an extent may overlap the batches before it.
    const slices = (yield* Effect.forEach(taken, read, { concurrency: 16 })).filter(
      (one, i): one is Uint8Array =>
        one !== undefined && (i === 0 || RecordBatch.baseOffset(one, 0) === taken[i]!.baseOffset)
    )
    if (slices.length < taken.length) return "unreadable"
    for (const [i, slice] of slices.entries()) resetEpochs(taken[i]!, slice)
    // The log may start inside the first extent.
    while (RecordBatch.endOffset(slices[0]!, 0) <= range.baseOffset) {
      const size = RecordBatch.sizeInBytes(slices[0]!, 0)
      slices[0] = slices[0]!.subarray(size)
      bytes -= size
    }
    this.#append(slices, bytes)
    const scan = new ExtentScan()
    scan.add(this.bytes.subarray(position))
    this.crc32c = crc32c(this.#buffer, position, this.#length, this.crc32c)
    const aborted = taken.flatMap((one) => one.aborted ?? [])
    const { timeline: _formerOwner, ...last } = taken.at(-1)!
    this.#extents.set(index, {
      ...last,
      baseOffset: range.baseOffset,
      maxTimestamp: scan.result.maxTimestamp,
      position,
      bytes,
      crc32c: crc32c(this.#buffer, position, this.#length),
      ...(aborted.length > 0 && { aborted })
    })
    this.#hasRest = stored.length > 0
    return { ...range, baseOffset: last.endOffset, stored }
  }

  #append(slices: ReadonlyArray<Uint8Array>, bytes: number): void {
    if (this.#length + bytes > this.#buffer.length) {
      const larger = new Uint8Array(this.#fullBytes + bytes)
      larger.set(this.bytes)
      this.#buffer = larger
    }
    for (const slice of slices) {
      this.#buffer.set(slice, this.#length)
      this.#length += slice.length
    }
  }
}
