/**
 * Fetches whole batches of one partition from an offset, and reads their records.
 *
 * It uses no fetch sessions: each request names its partition. Every batch's CRC is verified before its records are
 * read.
 *
 * **Bytes** The returned bytes are views of the response frame, which is not reused.
 */
import { EMPTY_BYTES } from "@chronik-effect/core/base/Bytes.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { FetchApi } from "@chronik-effect/core/protocol/messages/01_Fetch.ts"
import { CompressionFault } from "@chronik-effect/core/record/Compression.ts"
import { ControlType, controlType } from "@chronik-effect/core/record/ControlRecord.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { openRecords, type ReadRecord, type RecordReader } from "@chronik-effect/core/record/Records.ts"
import * as Effect from "effect/Effect"
import { brokerError, type ClientError, clientError } from "./ClientError.ts"
import type { Connection } from "./Connection.ts"
import { decompress } from "./io/Compression.ts"
import type { KafkaClient } from "./KafkaClient.ts"

export interface FetchFrom {
  readonly topic: string
  /** Required from version 13 on. */
  readonly topicId: string
  readonly partition: number
  readonly offset: number
  /** The size limit of the response. The first batch is returned whole even if it is larger. */
  readonly maxBytes: number
  readonly minBytes: number
  readonly maxWaitMs: number
  /** Kafka's isolation level. Default: 1 (read_committed). */
  readonly isolationLevel?: number
}

/** The data of one partition in a Fetch response. */
export interface FetchedRecords {
  /** Whole batches, possibly followed by a partial batch. The first batch may start before the requested offset. */
  readonly records: Uint8Array | null
  /**
   * The aborted transactions. Skip each producer's records from `firstOffset` to that producer's next abort
   * marker.
   */
  readonly abortedTransactions: ReadonlyArray<{ readonly producerId: number; readonly firstOffset: number }> | null
}

export interface Fetched extends FetchedRecords {
  readonly records: Uint8Array
  readonly highWatermark: number
  readonly lastStableOffset: number
  readonly logStartOffset: number
}

const READ_COMMITTED = 1
/** The decompression limit. No batch that a broker accepts decompresses to more than this. */
const DECOMPRESSED_BYTES_MAX = 256 * 1024 * 1024

/** Returns the retriable error for empty responses below the end of a log, which is how a slow archive looks. */
export const noRecordsError = (topic: string, partition: number, offset: number): ClientError =>
  clientError(
    "timeout",
    `${topic}-${partition} returns no committed records at offset ${offset}. If the topic is tiered, its archive may ` +
      'be slow or unavailable. Run "chronik-effect doctor". If Kafka has compacted away the last records, write ' +
      "another record to the partition, such as a tombstone."
  )

/** Sends one Fetch request for one partition. */
export const fetchOnce = (connection: Connection, from: FetchFrom): Effect.Effect<Fetched, ClientError> =>
  Effect.gen(function* () {
    const response = yield* connection.request(
      FetchApi,
      {
        maxWaitMs: from.maxWaitMs,
        minBytes: from.minBytes,
        maxBytes: from.maxBytes,
        isolationLevel: from.isolationLevel ?? READ_COMMITTED,
        topics: [
          {
            topic: from.topic,
            topicId: from.topicId,
            partitions: [{ partition: from.partition, fetchOffset: from.offset, partitionMaxBytes: from.maxBytes }]
          }
        ]
      },
      from.maxWaitMs
    )
    if (response.errorCode !== ErrorCode.NONE) return yield* brokerError(response.errorCode, "Fetch")
    const partition = response.responses[0]?.partitions[0]
    if (partition === undefined) {
      return {
        records: EMPTY_BYTES,
        abortedTransactions: null,
        highWatermark: -1,
        lastStableOffset: -1,
        logStartOffset: -1
      }
    }
    if (partition.errorCode !== ErrorCode.NONE) {
      return yield* brokerError(partition.errorCode, `Fetching ${from.topic}-${from.partition} at ${from.offset}`)
    }
    const { records, abortedTransactions, highWatermark, lastStableOffset, logStartOffset } = partition
    return { records: records ?? EMPTY_BYTES, abortedTransactions, highWatermark, lastStableOffset, logStartOffset }
  })

/**
 * Visits the whole batches of a response, and returns the next offset to fetch. Fails on a CRC mismatch. Control
 * batches and batches of aborted transactions go to `skipped` instead.
 */
export function visitBatches(
  { records, abortedTransactions }: FetchedRecords,
  offset: number,
  visit: (bytes: Uint8Array, pos: number) => ClientError | undefined,
  skipped?: (bytes: Uint8Array, pos: number) => undefined
): number | ClientError {
  const bytes = records ?? EMPTY_BYTES
  const aborted = new AbortedTransactions(abortedTransactions ?? [])
  let next = offset
  let pos = 0
  while (bytes.length - pos >= RecordBatch.HEADER_BYTES) {
    const size = RecordBatch.sizeInBytes(bytes, pos)
    if (size < RecordBatch.HEADER_BYTES)
      return clientError("protocol", `A batch has the invalid size of ${size} bytes.`)
    if (pos + size > bytes.length) break
    if (!RecordBatch.verifyCrc(bytes, pos)) {
      return clientError("protocol", `The batch at offset ${RecordBatch.baseOffset(bytes, pos)} has an invalid CRC.`)
    }
    const end = RecordBatch.endOffset(bytes, pos)
    if (end > next) {
      const problem = (aborted.shouldSkip(bytes, pos) ? skipped : visit)?.(bytes, pos)
      if (problem !== undefined) return problem
      next = end
    }
    pos += size
  }
  return next
}

/**
 * Tracks which producers have an aborted transaction at the current position, while iterating over the batches of a
 * response.
 */
class AbortedTransactions {
  readonly #producers = new Set<number>()
  readonly #upcoming: Array<{ readonly producerId: number; readonly firstOffset: number }>

  constructor(transactions: NonNullable<FetchedRecords["abortedTransactions"]>) {
    this.#upcoming = [...transactions].sort((a, b) => b.firstOffset - a.firstOffset)
  }

  /** Returns whether to skip the batch: it is aborted, or it is a transaction marker. */
  shouldSkip(bytes: Uint8Array, pos: number): boolean {
    const end = RecordBatch.endOffset(bytes, pos)
    while ((this.#upcoming.at(-1)?.firstOffset ?? end) < end) this.#producers.add(this.#upcoming.pop()!.producerId)
    const producerId = RecordBatch.producerId(bytes, pos)
    const isAborting = this.#producers.size > 0 && this.#producers.has(producerId)
    if (!RecordBatch.isControl(bytes, pos)) return isAborting && RecordBatch.isTransactional(bytes, pos)
    if (isAborting && endsAbort(bytes, pos)) this.#producers.delete(producerId)
    return true
  }
}

/** Other brokers have more types of control records, and markers without a value. Compaction can empty a marker. */
function endsAbort(bytes: Uint8Array, pos: number): boolean {
  const reader = recordsOf(bytes, pos)
  return "next" in reader && (!reader.next() || controlType(reader.key()) === ControlType.ABORT)
}

/** Returns a reader for the records of one batch, decompressing them if necessary. */
export function recordsOf(bytes: Uint8Array, pos: number): RecordReader | ClientError {
  const reader = openRecords(bytes, pos, decompress, DECOMPRESSED_BYTES_MAX)
  return reader instanceof CompressionFault
    ? clientError("protocol", `The batch at offset ${RecordBatch.baseOffset(bytes, pos)}: ${reader.message}`)
    : reader
}

/** Returns a visitor for `visitBatches` that appends the wanted records to `records`. */
export const collectRecords =
  (records: Array<ReadRecord>, isWanted: (offset: number) => boolean) =>
  (bytes: Uint8Array, pos: number): ClientError | undefined => {
    const reader = recordsOf(bytes, pos)
    if (!("next" in reader)) return reader
    while (reader.next()) {
      if (!isWanted(reader.offset)) continue
      const { offset, timestamp } = reader
      records.push({ offset, timestamp, key: reader.key(), value: reader.value(), headers: reader.headers() })
    }
    return reader.malformed ? clientError("protocol", `A batch is malformed: ${reader.problem}.`) : undefined
  }

/** Returns every record in [from, end) of a partition, in order. For tests and small topics. */
export const readPartition = (
  client: KafkaClient,
  topic: string,
  partition: number,
  from: number,
  end: number
): Effect.Effect<ReadonlyArray<ReadRecord>, ClientError> =>
  Effect.gen(function* () {
    const records: Array<ReadRecord> = []
    const take = collectRecords(records, (offset) => offset >= from && offset < end)
    let offset = from
    while (offset < end) {
      const fetched = yield* client.atLeader(topic, partition, (connection) =>
        Effect.gen(function* () {
          const { topicId } = yield* client.placement(topic)
          const maxBytes = 4 * 1024 * 1024
          return yield* fetchOnce(connection, {
            topic,
            topicId,
            partition,
            offset,
            maxBytes,
            minBytes: 1,
            maxWaitMs: 500
          })
        })
      )
      const next = visitBatches(fetched, offset, take)
      if (typeof next !== "number") return yield* next
      offset = next
    }
    return records
  })
