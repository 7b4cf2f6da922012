/** How a node reads the records below a partition's local start. `archive/` implements it. */
import type { AbortedTransaction, Extent } from "@chronik-effect/core/archive/Format.ts"
import type { ReadableBytes } from "@chronik-effect/core/purgatory/ByteWait.ts"
import { Context, Data, Effect, Layer } from "effect"
import type { Read } from "../storage/log/LogReader.ts"
import type { Partition } from "./Partition.ts"

/** Clients wait, or get a retriable error. */
export class TierUnavailable extends Data.TaggedError("TierUnavailable")<{ readonly message: string }> {}

export interface TieredRead {
  /** Whole, verified batches. The bytes never change. */
  readonly batches: Uint8Array
  readonly nextOffset: number
  /** The aborted transactions that overlap the batches. */
  readonly aborted: ReadonlyArray<AbortedTransaction>
}

/** The reader must copy the slices before it yields, because the next download may free them. */
export interface CachedRead extends Pick<Read, "slices" | "bytes" | "hasRecords" | "hasEmptyBatch" | "nextOffset"> {
  readonly aborted: () => ReadonlyArray<AbortedTransaction>
}

/** A read that needs a download. */
export interface TierMiss {
  readonly log: Partition
  readonly offset: number
  readonly maxBytes: number
}

export interface TieredLogs {
  /**
   * Returns extents that cover at least the partition's tier, as of the call. They may begin before it and end after it.
   * Any of them may be sealed, except those that contain one of the `offsets` within the tier.
   */
  readonly extents: (
    log: Partition,
    offsets?: ReadonlyArray<number>
  ) => Effect.Effect<ReadonlyArray<Extent>, TierUnavailable>
  /** Reads the batch that contains `offset`, and possibly further ones up to `maxBytes`. */
  readonly read: (log: Partition, offset: number, maxBytes: number) => Effect.Effect<TieredRead, TierUnavailable>
  /** Reads like `Partition.read` from what is in memory, and reads ahead. Otherwise returns the offset to request. */
  readonly readCached: (
    log: Partition,
    offset: number,
    end: number,
    maxBytes: number,
    minOneBatch: boolean
  ) => CachedRead | number
  /**
   * Starts the downloads for one fetch that fit in memory, and returns what wakes the fetch. It gets at least one, unless
   * it `isServed` other archived records.
   */
  readonly request: (misses: ReadonlyArray<TierMiss>, isServed: boolean) => ReadonlyArray<ReadableBytes>
}

const withoutArchive = () => Effect.fail(new TierUnavailable({ message: "This node runs without --archive." }))

export const TieredLogs: Context.Service<TieredLogs, TieredLogs> = Context.Service("chronik/TieredLogs")

export const layerNoTiers: Layer.Layer<TieredLogs> = Layer.succeed(TieredLogs, {
  extents: withoutArchive,
  read: withoutArchive,
  readCached: (_log, offset) => offset,
  request: () => []
})
