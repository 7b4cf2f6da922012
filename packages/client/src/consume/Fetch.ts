/**
 * Fetches whole batches, and reads their records. To read up to an end, use `Reader.ts`.
 *
 * It uses no fetch sessions: each request names its partitions. Every batch's CRC is verified before its records
 * are read.
 *
 * **Bytes** The returned bytes are views of the response frame, which is not reused.
 */
import { EMPTY_BYTES } from "@chronik-effect/core/base/Bytes.ts"
import { ZERO_UUID } from "@chronik-effect/core/base/Uuid.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { FetchApi } from "@chronik-effect/core/protocol/messages/01_Fetch.ts"
import { CompressionFault } from "@chronik-effect/core/record/Compression.ts"
import { ControlType, controlType } from "@chronik-effect/core/record/ControlRecord.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { openRecords, type ReadRecord, type RecordReader } from "@chronik-effect/core/record/Records.ts"
import { onTopic } from "@chronik-effect/core/security/Denial.ts"
import { decompress } from "@chronik-effect/platform/compression/Compression.ts"
import * as Effect from "effect/Effect"
import { brokerError, type ClientError, clientError } from "../connection/ClientError.ts"
import type { Connection } from "../connection/Connection.ts"

export interface FetchPlace {
  readonly topic: string
  /** Required from version 13 on. */
  readonly topicId: string
  readonly partition: number
  readonly offset: number
  /** The first batch of a response is returned whole even if it is larger. */
  readonly maxBytes: number
}

export interface FetchLimits {
  readonly maxBytes: number
  readonly minBytes: number
  readonly maxWaitMs: number
  /** Kafka's isolation level. Default: 1 (read_committed). */
  readonly isolationLevel?: number
}

export type FetchFrom = FetchPlace & FetchLimits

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
  readonly throttleMs: number
}

const READ_COMMITTED = 1
/** The last version that identifies topics by name. */
const BY_NAME_MAX = 12
/** The decompression limit. No batch that a broker accepts decompresses to more than this. */
const DECOMPRESSED_BYTES_MAX = 256 * 1024 * 1024

/** Returns the retriable error for empty responses below the end of a log, which is how a slow archive looks. */
export const noRecordsError = (topic: string, partition: number, offset: number, isGap = false): ClientError =>
  clientError(
    "timeout",
    `${topic}-${partition} returns no committed records at offset ${offset}. ` +
      (isGap
        ? "If Kafka has compacted away the last records, write another record to the partition, such as a tombstone."
        : 'If the topic is tiered, its archive may be slow or unavailable. Run "chronik-effect doctor". ' +
          "If the log ends in a gap instead, write another record to the partition.")
  )

/** A throttled response leaves its partitions out. */
const LEFT_OUT = {
  errorCode: ErrorCode.NONE,
  records: null,
  abortedTransactions: null,
  highWatermark: -1,
  lastStableOffset: -1,
  logStartOffset: -1
}

/** Sends one Fetch request for distinct partitions. Returns a result for each, in order. */
export const fetchMany = Effect.fnUntraced(function* (
  connection: Connection,
  places: ReadonlyArray<FetchPlace>,
  { maxBytes, minBytes, maxWaitMs, isolationLevel = READ_COMMITTED }: FetchLimits
): Effect.fn.Return<Array<Fetched | ClientError>, ClientError> {
  const topics = Array.from(
    Map.groupBy(places, ({ topic }) => topic),
    ([topic, all]) => ({
      topic,
      topicId: all[0]!.topicId,
      partitions: all.map((one) => ({
        partition: one.partition,
        fetchOffset: one.offset,
        partitionMaxBytes: one.maxBytes
      }))
    })
  )
  const request = { maxWaitMs, minBytes, maxBytes, isolationLevel, topics }
  // A broker can offer fetches by id although its topics have no ids, for example during an upgrade.
  const needsNames =
    topics.some(({ topicId }) => topicId === ZERO_UUID) && Number(connection.versionOf(FetchApi)) > BY_NAME_MAX
  const response = yield* needsNames
    ? connection.requestIn(FetchApi, BY_NAME_MAX, request, maxWaitMs)
    : connection.request(FetchApi, request, maxWaitMs)
  if (response.errorCode !== ErrorCode.NONE) return yield* brokerError(response.errorCode, "Fetch")
  // Depending on the version, the response has the topic's name or its id.
  const found = new Map(
    response.responses.flatMap(({ topic, topicId, partitions }) =>
      partitions.map((one) => [`${topic || topicId} ${one.partitionIndex}`, one] as const)
    )
  )
  return places.map(({ topic, topicId, partition, offset }) => {
    const data = found.get(`${topicId} ${partition}`) ?? found.get(`${topic} ${partition}`) ?? LEFT_OUT
    return data.errorCode === ErrorCode.NONE
      ? { ...data, records: data.records ?? EMPTY_BYTES, throttleMs: response.throttleTimeMs }
      : brokerError(data.errorCode, `Fetching ${topic}-${partition} at ${offset}`, null, [onTopic("READ", topic)])
  })
})

/** Sends one Fetch request for one partition. */
export const fetchOnce = (connection: Connection, from: FetchFrom): Effect.Effect<Fetched, ClientError> =>
  Effect.flatMap(fetchMany(connection, [from], from), ([one]) => ("records" in one! ? Effect.succeed(one) : one!))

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

/** Returns those records of the batches that are in a range. */
export function recordsIn(
  batches: ReadonlyArray<Uint8Array>,
  { from, end }: { readonly from: number; readonly end: number }
): Array<ReadRecord> | ClientError {
  const records: Array<ReadRecord> = []
  const collect = collectRecords(records, (offset) => offset >= from && offset < end)
  for (const batch of batches) {
    const problem = collect(batch, 0)
    if (problem !== undefined) return problem
  }
  return records
}
