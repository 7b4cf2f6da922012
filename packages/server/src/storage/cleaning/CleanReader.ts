/**
 * Reads the batches of a segment file for the cleaner. It reads large chunks through the thread pool and verifies each
 * batch.
 *
 * The reader yields to the event loop after 0.3 ms of work (`CleanWork`), so only its reads count against the node's
 * budget. If the file is truncated or removed meanwhile, the walk ends.
 */

import { MAX_MESSAGE_BYTES_LIMIT } from "@chronik-effect/core/config/TopicConfig.ts"
import { verifyCrc } from "@chronik-effect/core/log/CleanSteps.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { isSliceOver, nextSlice } from "@chronik-effect/platform/runtime/Slices.ts"
import { Effect } from "effect"
import type { DiskError } from "../../io/disk/Disk.ts"
import { type CleanWork, SLICE_MICROS, type VisitResult } from "../log/CleanWork.ts"
import { batchSizeAt, type SegmentFile } from "../segment/SegmentFile.ts"
import { BUFFER_BYTES, type PooledBuffer } from "../segment/SegmentFileBuffers.ts"
import { attempt, type StorageError } from "../segment/StorageError.ts"
import { type BackgroundPace, startStep } from "../wal/BackgroundPace.ts"

/** Above this size, a checksum is computed in steps. */
const CRC_INLINE_BYTES_MAX = 128 * 1024
/** No batch is larger than this, compacted or not. A greater length means damage, so no memory is allocated for it. */
const BATCH_BYTES_MAX = 4 * MAX_MESSAGE_BYTES_LIMIT

const PAUSE: Exclude<VisitResult, undefined> = Effect.as(nextSlice, undefined)

type BatchStart = { readonly position: number; readonly baseOffset: number }

/** The two limits on a walk: the pace of its reads, and the work runner that slices its CPU time. */
export interface WalkLimits {
  readonly pace?: BackgroundPace
  readonly work: CleanWork
}

/**
 * A callback for each batch. Return `stop` to end the walk early. The bytes stay valid until the returned effect
 * completes.
 */
export type Visit = (bytes: Uint8Array, pos: number, size: number) => VisitResult

/** Visits the batches of a file. Returns false if the file was truncated or removed during the walk. */
export const walkBatches = Effect.fnUntraced(function* (
  file: SegmentFile,
  start: BatchStart,
  { pace, work }: WalkLimits,
  visit: Visit
): Effect.fn.Return<boolean, DiskError | StorageError> {
  const walk = new Walk(file, start, work, visit)
  const { size } = file
  const isChanged = () => file.isRemoved || file.size < size
  return yield* Effect.gen(function* () {
    while (!walk.isAtEnd && !isChanged()) {
      const endStep = startStep()
      const length = yield* walk.fill
      const read = endStep(length)
      if (isChanged()) return false
      walk.begin(length)
      let next = yield* attempt(() => walk.step())
      while (next !== "more" && next !== "stop") {
        if ((yield* next) === "stop") break
        if (isChanged()) return false
        next = yield* attempt(() => walk.step())
      }
      // Rest only now, because the visits have already left the disk alone for a while.
      if (pace !== undefined) yield* pace.rest(read)
      if (next !== "more") return !isChanged()
    }
    return !isChanged()
  }).pipe(
    Effect.catchIf(isChanged, () => Effect.succeed(false)),
    Effect.ensuring(Effect.sync(() => walk.release()))
  )
})

class Walk {
  #position: number
  readonly #file: SegmentFile
  readonly #work: CleanWork
  readonly #visit: Visit
  #expectedOffset: number
  #buffer: PooledBuffer
  #length = 0
  #pos = 0

  constructor(file: SegmentFile, start: BatchStart, work: CleanWork, visit: Visit) {
    this.#file = file
    this.#work = work
    this.#visit = visit
    this.#position = start.position
    this.#expectedOffset = start.baseOffset
    this.#buffer = file.context.buffers.lease(BUFFER_BYTES)
  }

  release(): void {
    this.#buffer.release()
  }

  get isAtEnd(): boolean {
    return this.#position >= this.#file.size
  }

  /** Reads the next chunk. */
  readonly fill: Effect.Effect<number, DiskError> = Effect.suspend(() => {
    const { context, logPath, size } = this.#file
    const want = Math.min(this.#buffer.bytes.length, size - this.#position)
    return context.handles.inPool(logPath, (file, done) =>
      file.readLater(this.#buffer.bytes, 0, want, this.#position, done)
    )
  })

  begin(length: number): void {
    this.#length = length
    this.#pos = 0
  }

  /** Visits batches until an effect has to run. Returns `more` when the chunk is used up. Throws `StorageError`. */
  step(): Exclude<VisitResult, undefined> | "more" {
    const { bytes } = this.#buffer
    for (let seen = 0; this.#pos + RecordBatch.HEADER_BYTES <= this.#length; seen++) {
      if (seen > 0 && isSliceOver(SLICE_MICROS)) return PAUSE
      const pos = this.#pos
      const size = this.#sizeAt(pos)
      if (pos + size > this.#length) break
      this.#pos += size
      const next =
        size > CRC_INLINE_BYTES_MAX
          ? this.#work.run(verifyCrc(bytes, pos), (isValid) => this.#visitIfValid(isValid, pos, size))
          : this.#visitIfValid(RecordBatch.verifyCrc(bytes, pos), pos, size)
      if (next !== undefined) return next
    }
    return this.#finishChunk()
  }

  #visitIfValid(isValid: boolean, pos: number, size: number): VisitResult {
    const { bytes } = this.#buffer
    if (!isValid) throw this.#damaged(pos, "has an invalid checksum")
    this.#expectedOffset = RecordBatch.endOffset(bytes, pos)
    return this.#visit(bytes, pos, size)
  }

  #finishChunk(): "more" {
    if (this.#pos === 0) {
      const size = this.#length < RecordBatch.HEADER_BYTES ? 0 : this.#sizeAt(0)
      if (size <= this.#buffer.bytes.length) throw this.#damaged(0, "is truncated")
      if (size > BATCH_BYTES_MAX) throw this.#damaged(0, `has an impossible size of ${size} bytes`)
      const { buffers } = this.#file.context
      this.#buffer.release()
      this.#buffer = buffers.lease(size)
    }
    this.#position += this.#pos
    this.#pos = this.#length = 0
    return "more"
  }

  #sizeAt(pos: number): number {
    const { bytes } = this.#buffer
    const size = batchSizeAt(bytes, pos, this.#expectedOffset, this.#file.size - this.#position - pos)
    if (size > 0) return size
    throw this.#file.damaged(`there is no valid next batch at position ${this.#position + pos}`)
  }

  #damaged(pos: number, what: string) {
    return this.#file.damaged(`the batch at position ${this.#position + pos} ${what}`)
  }
}
