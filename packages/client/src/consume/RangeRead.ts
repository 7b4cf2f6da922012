/** Decides what a Fetch response means for a range of offsets. It is pure, and `RangeReader.ts` sends the requests. */

import { assert } from "@chronik-effect/core/base/Assert.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { identity } from "effect/Function"
import { type ClientError, clientError } from "../connection/ClientError.ts"
import { type Fetched, visitBatches } from "./Fetch.ts"

/** The offsets from `from` up to `end` (exclusive). A reader that follows the log has an infinite end. */
export interface Range {
  readonly topic: string
  readonly topicId: string
  readonly partition: number
  readonly from: number
  readonly end: number
  /** The latest leader epoch of what was read before `from`. With it, a read notices a truncation. */
  readonly lastEpoch?: number | undefined
}

export interface RangeRead {
  /**
   * Only `advanced` and `deleted` (the log now starts later) move the offset. `current` means that this broker has
   * nothing more yet, and `empty` that it has withheld records without a reason. No state means the range's end.
   */
  readonly state: "advanced" | "deleted" | "current" | "throttled" | "empty"
  /** Without transaction markers, aborted transactions and empty batches. They may reach beyond the range. */
  readonly batches: ReadonlyArray<Uint8Array>
  /** The range is complete when this reaches its end. */
  readonly nextOffset: number
  readonly logStartOffset: number
  /** The end of the log at the isolation level, or -1 if it is unknown. */
  readonly stableOffset: number
  /** Includes open transactions. It is -1 if it is unknown. */
  readonly highWatermark: number
  readonly receivedBytes: number
  /** The leader epochs of the first and the last batch, counting those that `batches` leaves out. */
  readonly epochs?: { readonly first: number; readonly last: number } | undefined
}

export interface BatchOptions {
  /** Kafka's isolation level. Default: 1 (read_committed). */
  readonly isolationLevel?: number
  /** Converts older message formats to batches. */
  readonly convert?: (records: Uint8Array) => Uint8Array | ClientError
  /** Returns a batch to include in place of a marker or an aborted batch. */
  readonly replace?: (batch: Uint8Array) => Uint8Array
}

export function classify(range: Range, fetched: Fetched, options: BatchOptions): RangeRead | ClientError {
  const { topic, partition, from, end } = range
  const { isolationLevel, convert, replace } = options
  const batches: Array<Uint8Array> = []
  let epochs: { first: number; last: number } | undefined
  const take =
    (change: BatchOptions["replace"]) =>
    (bytes: Uint8Array, pos: number): undefined => {
      const epoch = RecordBatch.partitionLeaderEpoch(bytes, pos)
      epochs ??= { first: epoch, last: epoch }
      epochs.last = epoch
      if (!change || RecordBatch.baseOffset(bytes, pos) >= end || RecordBatch.recordsCount(bytes, pos) === 0) return
      batches.push(change(bytes.subarray(pos, pos + RecordBatch.sizeInBytes(bytes, pos))))
    }
  const records = convert?.(fetched.records) ?? fetched.records
  const next =
    "message" in records ? records : visitBatches({ ...fetched, records }, from, take(identity), take(replace))
  if (typeof next !== "number") return clientError("protocol", `Fetching ${topic}-${partition}: ${next.message}`)
  assert(next > from || batches.length === 0, "a read that returns batches advances")
  const stableOffset = isolationLevel === 0 ? fetched.highWatermark : fetched.lastStableOffset
  const withheld = fetched.throttleMs > 0 ? "throttled" : "empty"
  const state = next > from ? "advanced" : stableOffset >= 0 && from >= stableOffset ? "current" : withheld
  const { logStartOffset } = fetched
  return {
    state,
    batches,
    nextOffset: Math.min(next, end),
    logStartOffset,
    stableOffset,
    highWatermark: fetched.highWatermark,
    receivedBytes: fetched.records.length,
    epochs
  }
}

export const hasMoved = (read: RangeRead | ClientError): boolean =>
  "state" in read && (read.state === "advanced" || read.state === "deleted")

/** Explains an offset that is out of range. Returns undefined if the log was truncated below it. */
export const deletedUpTo = ({ from }: Range, start: number): RangeRead | undefined =>
  start > from
    ? {
        state: "deleted",
        batches: [],
        nextOffset: start,
        logStartOffset: start,
        stableOffset: -1,
        highWatermark: -1,
        receivedBytes: 0
      }
    : undefined

/** Whether a broker that has the whole range returned nothing. Compaction causes that, but so does a slow archive. */
export const resemblesGap = ({ end }: Range, read: RangeRead): boolean =>
  read.state === "empty" && read.receivedBytes === 0 && read.stableOffset >= end

const TIER_CONFIGS = ["remote.storage.enable", "redpanda.remote.read", "confluent.tier.enable"]

/** Whether the configs show a topic that is compacted and not tiered. */
export const explainsGap = (
  configs: ReadonlyArray<{ readonly name: string; readonly value: string | null }>
): boolean =>
  configs.some(({ name, value }) => name === "cleanup.policy" && value?.includes("compact")) &&
  !configs.some(({ name, value }) => TIER_CONFIGS.includes(name) && value === "true")
