/** How a node reads the records below a partition's local start. `archive/` implements it. */
import type { AbortedTransaction, Extent } from "@chronik-effect/core/archive/Format.ts"
import { Context, Data, Effect } from "effect"
import type { Partition } from "./Partition.ts"

/** Clients always get a retriable error for it. */
export class TierUnavailable extends Data.TaggedError("TierUnavailable")<{ readonly message: string }> {}

export interface TieredRead {
  /** Whole, verified batches. The bytes never change. */
  readonly batches: Uint8Array
  readonly nextOffset: number
  /** The aborted transactions that overlap the batches. */
  readonly aborted: ReadonlyArray<AbortedTransaction>
}

export interface TieredLogs {
  /** Returns extents that cover at least the partition's tier, as of the call. They may begin before it and end after it. */
  readonly extents: (log: Partition) => Effect.Effect<ReadonlyArray<Extent>, TierUnavailable>
  /** Reads the batch that contains `offset`, and possibly further ones up to `maxBytes`. */
  readonly read: (log: Partition, offset: number, maxBytes: number) => Effect.Effect<TieredRead, TierUnavailable>
}

const withoutArchive = () => Effect.fail(new TierUnavailable({ message: "This node runs without --archive." }))

export const TieredLogs: Context.Reference<TieredLogs> = Context.Reference("chronik/TieredLogs", {
  defaultValue: (): TieredLogs => ({ extents: withoutArchive, read: withoutArchive })
})
