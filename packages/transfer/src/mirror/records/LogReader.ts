/** Reads a partition of either cluster in the form in which it is imported, so that a batch and its copy are equal. */
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { Connection } from "@chronik-effect/client/connection/Connection.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import type { RangeRead } from "@chronik-effect/client/consume/RangeRead.ts"
import { type ReadOptions, readNext } from "@chronik-effect/client/consume/RangeReader.ts"
import type { ProduceTarget } from "@chronik-effect/client/produce/Produce.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { countDownloaded, freeBuffer } from "@chronik-effect/platform/memory/HeapGarbage.ts"
import * as Clock from "effect/Clock"
import * as Effect from "effect/Effect"
import { BATCH_READ } from "../../backup/FetchBatches.ts"
import { placeholderFor, withoutProducer } from "../../import/Importer.ts"
import { withStorableTimestamps } from "../source/Timestamps.ts"
import { fetchMerged } from "./MergedFetch.ts"

export const FETCH_BYTES = 1024 * 1024
/** Reads of up to this many offsets share their requests. */
export const SHORT_READ = { offsets: 1_024, bytes: FETCH_BYTES / 4 } as const
/** A read of a few offsets should not download a megabyte of what follows them. */
const BYTES_PER_OFFSET = 16 * 1024
/** A buffer up to this size may be one read of a socket, with several responses. */
const SHARED_BYTES_MAX = 128 * 1024

/** Limits the rate of reads. */
export class Throttle {
  readonly fetchBytes: number
  readonly #bytesPerMs: number
  #freeAtMs = 0

  constructor(bytesPerSecond: number = Number.POSITIVE_INFINITY) {
    this.#bytesPerMs = bytesPerSecond / 1_000
    this.fetchBytes = Math.min(FETCH_BYTES, Math.ceil(bytesPerSecond / 16))
  }

  pay(bytes: number): Effect.Effect<void> {
    if (this.#bytesPerMs === Number.POSITIVE_INFINITY) return Effect.void
    return Effect.flatMap(Clock.currentTimeMillis, (nowMs) => {
      // The credit of 100 ms covers the time between two reads.
      this.#freeAtMs = Math.max(this.#freeAtMs, nowMs - 100) + bytes / this.#bytesPerMs
      return Effect.sleep(Math.max(0, this.#freeAtMs - nowMs))
    })
  }
}

export interface Log extends ProduceTarget, Pick<ReadOptions, "onThrottle" | "skipsGap"> {
  readonly client: KafkaClient
  readonly throttle: Throttle
  readonly onOddTimestamp?: () => void
}

export interface Read extends Pick<RangeRead, "batches" | "nextOffset" | "logStartOffset"> {
  /** Absent if the records were deleted. */
  readonly connection?: Connection
  readonly bytes: number
}

const replace = (batch: Uint8Array): Uint8Array => {
  const placeholder = placeholderFor(batch)
  RecordBatch.setPartitionLeaderEpoch(placeholder, 0, RecordBatch.partitionLeaderEpoch(batch, 0))
  return placeholder
}

/** Frees the response, which empties its batches. Leaving that to the garbage collector costs a full collection every few megabytes. */
export const release = ({ batches }: Read): void => {
  for (const { buffer } of batches) if (buffer.byteLength > SHARED_BYTES_MAX) freeBuffer(new Uint8Array(buffer))
}

const fetch: NonNullable<ReadOptions["fetch"]> = (connection, places, limits) =>
  Effect.forEach(places, (place) => Effect.catch(fetchMerged(connection, { ...limits, ...place }), Effect.succeed))

/** If the log no longer has `offset`, the result is empty, and its next offset is the log's start. */
export const readLog = Effect.fnUntraced(function* (
  log: Log,
  offset: number,
  endOffset: number
): Effect.fn.Return<Read, ClientError> {
  const { client, throttle, onThrottle, skipsGap } = log
  const maxBytes = Math.min(throttle.fetchBytes, (endOffset - offset) * BYTES_PER_OFFSET)
  const short = endOffset - offset <= SHORT_READ.offsets && {
    maxBytes: Math.min(maxBytes, SHORT_READ.bytes),
    fetch
  }
  const options = { ...BATCH_READ, maxBytes, replace, onThrottle, skipsGap, ...short }
  const { connection, ...read } = yield* readNext(client, { ...log, from: offset, end: endOffset }, options)
  const batches = read.batches.map((batch) => withStorableTimestamps(withoutProducer(batch, true), log.onOddTimestamp))
  const bytes = batches.reduce((sum, { length }) => sum + length, 0)
  countDownloaded(read.receivedBytes)
  yield* throttle.pay(read.receivedBytes)
  return { ...read, batches, bytes, ...(read.state !== "deleted" && { connection }) }
})
