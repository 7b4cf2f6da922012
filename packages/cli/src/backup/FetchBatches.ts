/** Reads the committed batches of one partition, across leader changes. */

import { type ClientError, clientError } from "@chronik-effect/client/ClientError.ts"
import type { Connection } from "@chronik-effect/client/Connection.ts"
import { fetchOnce, noRecordsError, visitBatches } from "@chronik-effect/client/Fetch.ts"
import type { KafkaClient } from "@chronik-effect/client/KafkaClient.ts"
import type { ProduceTarget } from "@chronik-effect/client/Produce.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import * as Effect from "effect/Effect"
import { toRecordBatches } from "./OldFormats.ts"

/**
 * The number of partitions copied concurrently. Together with the fetch size and the batch size, it bounds memory use.
 */
export const CONCURRENCY = 4

const LIMITS = { maxBytes: 4 * 1024 * 1024, minBytes: 1, maxWaitMs: 500 }

export interface FetchedBatches {
  /** The batches, without transaction markers, aborted transactions and empty batches. */
  readonly batches: ReadonlyArray<Uint8Array>
  /** Always greater than the offset that was requested. */
  readonly nextOffset: number
  readonly logStartOffset: number
  readonly receivedBytes: number
  readonly connection: Connection
}

interface FetchOptions {
  readonly maxBytes?: number
  readonly fetch?: typeof fetchOnce
  /** Returns a batch to include in place of a marker or an aborted batch. */
  readonly replace?: (batch: Uint8Array) => Uint8Array
}

/**
 * Fetches once at `offset`, which must be below `endOffset`. A fetch that makes no progress is retried until the
 * client's timeout.
 */
export const fetchBatches = (
  client: KafkaClient,
  source: ProduceTarget,
  offset: number,
  endOffset: number,
  { maxBytes = LIMITS.maxBytes, fetch = fetchOnce, replace }: FetchOptions = {}
): Effect.Effect<FetchedBatches, ClientError> =>
  client.atLeader(source.topic, source.partition, (connection) =>
    Effect.gen(function* () {
      const fetched = yield* fetch(connection, { ...source, offset, ...LIMITS, maxBytes })
      const batches: Array<Uint8Array> = []
      const take =
        (change = (batch: Uint8Array) => batch) =>
        (bytes: Uint8Array, pos: number): undefined => {
          if (RecordBatch.baseOffset(bytes, pos) >= endOffset || RecordBatch.recordsCount(bytes, pos) === 0) return
          batches.push(change(bytes.subarray(pos, pos + RecordBatch.sizeInBytes(bytes, pos))))
        }
      const records = toRecordBatches(fetched.records)
      const next =
        records instanceof Uint8Array
          ? visitBatches({ ...fetched, records }, offset, take(), replace && take(replace))
          : records
      const name = `${source.topic}-${source.partition}`
      if (typeof next !== "number") return yield* clientError("protocol", `Fetching ${name}: ${next.message}`)
      if (next === offset) return yield* noRecordsError(source.topic, source.partition, offset)
      return {
        batches,
        nextOffset: Math.min(next, endOffset),
        logStartOffset: fetched.logStartOffset,
        receivedBytes: fetched.records.length,
        connection
      }
    })
  )
