/**
 * Runs the steps of `core/log/CleanSteps` in slices of 0.3 ms between event-loop ticks. Codec work on more than a few
 * KiB goes to the codec thread.
 *
 * Most batches are small and are processed inline, without an effect. Only one batch is processed at a time, so memory
 * use is bounded by its decompressed size.
 */

import {
  type CodecRequest,
  type CodecResult,
  type Codecs,
  runCodec,
  type Steps
} from "@chronik-effect/core/log/CleanSteps.ts"
import { CompressionFault } from "@chronik-effect/core/record/Compression.ts"
import { isSliceOver, nextSlice } from "@chronik-effect/platform/runtime/Slices.ts"
import { Effect } from "effect"
import type { DiskError } from "../../io/disk/Disk.ts"
import { compressInThread, decompressInThread } from "../../io/threads/CodecPool.ts"
import type { CodecThreadFailed } from "../../io/threads/CodecThread.ts"
import { attempt, StorageError } from "../segment/StorageError.ts"
import type { StoreContext } from "./StoreContext.ts"

/**
 * The part of a slice that the cleaner uses. It is short because acknowledging a record takes several ticks, and each
 * tick may have to wait for one slice.
 */
export const SLICE_MICROS = 300

/** Sizes that a codec handles in much less than a millisecond, which is faster than a round trip to the thread. */
const COMPRESSED_INLINE_BYTES_MAX = 8 * 1024
const DECOMPRESSED_INLINE_BYTES_MAX = 32 * 1024

/** The result of visiting a batch: `stop` to end the walk, or undefined to continue. */
export type WalkDecision = "stop" | undefined
export type VisitResult = Effect.Effect<WalkDecision, DiskError | StorageError> | WalkDecision

export class CleanWork {
  readonly #codecs: Codecs

  constructor(context: StoreContext, compress: Codecs["compress"]) {
    this.#codecs = { compress, decompress: context.decompress }
  }

  /**
   * Runs the steps and passes their result to `then`: immediately if they finish within one slice, or else in the
   * returned effect.
   */
  run<A>(steps: Steps<A>, then: (result: A) => VisitResult): VisitResult {
    const next = this.#advance(steps, undefined)
    return next.done === true ? then(next.value) : this.#runAsync(steps, next, then)
  }

  readonly #runAsync = Effect.fnUntraced(function* <A>(
    this: CleanWork,
    steps: Steps<A>,
    paused: IteratorYieldResult<CodecRequest | undefined>,
    then: (result: A) => VisitResult
  ): Effect.fn.Return<WalkDecision, DiskError | StorageError> {
    let next: IteratorResult<CodecRequest | undefined, A> = paused
    while (next.done !== true) {
      const request: CodecRequest | undefined = next.value
      if (request === undefined) yield* nextSlice
      next = this.#advance(steps, request && (yield* inCodecThread(request)))
    }
    const { value } = next
    const after = yield* attempt(() => then(value))
    return after === undefined || after === "stop" ? after : yield* after
  })

  /** Advances the steps until they finish, the slice ends, or a job needs the codec thread. */
  #advance<A>(steps: Steps<A>, response: CodecResult | undefined): IteratorResult<CodecRequest | undefined, A> {
    let next = steps.next(response)
    while (next.done !== true) {
      const request = next.value
      const inlineResult = request && this.#runInline(request)
      if (request !== undefined && inlineResult === undefined) return next
      if (request === undefined && isSliceOver(SLICE_MICROS)) return next
      next = steps.next(inlineResult)
    }
    return next
  }

  /** Runs a codec job inline. Returns undefined if it is too large for the event loop. */
  #runInline(request: CodecRequest): CodecResult | undefined {
    if (request.bytes.length > COMPRESSED_INLINE_BYTES_MAX) return undefined
    if (request.kind === "compress") return runCodec(request, this.#codecs)
    const bytesMax = Math.min(request.bytesMax, DECOMPRESSED_INLINE_BYTES_MAX)
    const result = runCodec({ ...request, bytesMax }, this.#codecs)
    return result instanceof CompressionFault && result.kind === "tooLarge" && bytesMax < request.bytesMax
      ? undefined
      : result
  }
}

const inCodecThread = (request: CodecRequest): Effect.Effect<CodecResult, StorageError> =>
  (request.kind === "decompress"
    ? decompressInThread(request.codec, request.bytes, request.bytesMax)
    : compressInThread(request.codec, request.bytes, request.level)
  ).pipe(Effect.mapError(asStorageError))

/**
 * Reports a codec thread failure as a resource shortage, which may be over by the next round. Such a failure says
 * nothing about the log.
 */
const asStorageError = (error: CodecThreadFailed): StorageError =>
  new StorageError({ path: "memory", reason: { _tag: "codec-thread-failed", detail: error.reason } })
