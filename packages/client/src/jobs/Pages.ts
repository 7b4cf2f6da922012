/** Reads ranges of offsets one fetch at a time, so that memory does not depend on their size. */

import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { ListOffsetsApi } from "@chronik-effect/core/protocol/messages/02_ListOffsets.ts"
import type { ReadRecord } from "@chronik-effect/core/record/Records.ts"
import * as Effect from "effect/Effect"
import { EARLIEST, LATEST, listOffset } from "../admin/TopicAdmin.ts"
import type { ClientError } from "../connection/ClientError.ts"
import type { KafkaClient } from "../connection/KafkaClient.ts"
import { recordsIn } from "../consume/Fetch.ts"
import { readNext } from "../consume/RangeReader.ts"
import { sizeOf } from "../produce/BatchingProducer.ts"

const FETCH = { maxBytes: 256 * 1024, skipsGap: true }
/** A page ends after the batch that reaches this size, however well the batches were compressed. */
const PAGE_BYTES = 1024 * 1024
const READ_COMMITTED = 1

/** The offsets from `from` up to `end` (exclusive). */
export interface Range {
  readonly topic: string
  /** With it, a read fails if the topic was created again. */
  readonly topicId?: string
  readonly partition: number
  readonly from: number
  readonly end: number
}

export interface Page {
  readonly records: ReadonlyArray<ReadRecord>
  readonly bytes: number
  /** Where the next page begins. */
  readonly end: number
}

/** Returns each partition's offsets. All starts are read before any end, so a job that moves is in at least one range. */
export const rangesOf = Effect.fnUntraced(function* (
  client: KafkaClient,
  topic: string,
  isolationLevel: number = READ_COMMITTED
): Effect.fn.Return<Array<Range>, ClientError> {
  const { topicId, partitions } = yield* client.atAny(() => client.placement(topic, true))
  const leaders = [...Map.groupBy(partitions, ({ leaderId }) => leaderId).values()]
  const offsetsAt = Effect.fnUntraced(function* (timestamp: number) {
    const offsets: Array<number> = []
    for (const led of leaders) {
      const topics = [{ name: topic, partitions: led.map(({ partitionIndex }) => ({ partitionIndex, timestamp })) }]
      const request = { replicaId: -1, isolationLevel, topics, timeoutMs: client.timeoutMs }
      const response = yield* client.atLeader(topic, led[0]!.partitionIndex, (at) =>
        at.request(ListOffsetsApi, request)
      )
      for (const { partitionIndex, errorCode, offset } of response.topics[0]?.partitions ?? [])
        if (errorCode === ErrorCode.NONE) offsets[partitionIndex] = offset
    }
    // A single request follows a new leader, or reports the error.
    for (const index of partitions.keys())
      offsets[index] ??= yield* listOffset(client, topic, index, timestamp, isolationLevel)
    return offsets
  })
  const starts = yield* offsetsAt(EARLIEST)
  const ends = yield* offsetsAt(LATEST)
  return starts.map((from, partition) => ({ topic, topicId, partition, from, end: ends[partition]! }))
})

/** Reads the first committed records of a range. It passes over offsets that were deleted. */
export const readPage = Effect.fnUntraced(function* (
  client: KafkaClient,
  range: Range
): Effect.fn.Return<Page, ClientError> {
  const topicId = range.topicId ?? (yield* client.retry(() => client.placement(range.topic, true))).topicId
  const { batches, nextOffset } = yield* readNext(client, { ...range, topicId }, FETCH)
  const records: Array<ReadRecord> = []
  let bytes = 0
  for (const batch of batches) {
    const found = recordsIn([batch], range)
    if (!Array.isArray(found)) return yield* found
    for (const record of found) {
      records.push(record)
      bytes += sizeOf(record)
    }
    if (bytes >= PAGE_BYTES) return { records, bytes, end: records.at(-1)!.offset + 1 }
  }
  return { records, bytes, end: Math.min(nextOffset, range.end) }
})

/** Visits the records of ranges, which share `bytesMax`. Returns whether that was enough for all of them. */
export const scan = Effect.fnUntraced(function* (
  client: KafkaClient,
  ranges: ReadonlyArray<Range>,
  visit: (record: ReadRecord, range: Range) => void,
  bytesMax: number = Number.POSITIVE_INFINITY
): Effect.fn.Return<boolean, ClientError> {
  const unread = ranges.filter(({ from, end }) => from < end)
  for (let bytes = 0; unread.length > 0 && bytes < bytesMax; ) {
    const range = unread.shift()!
    const page = yield* readPage(client, range)
    for (const record of page.records) visit(record, range)
    bytes += page.bytes
    if (page.end < range.end) unread.push({ ...range, from: page.end })
  }
  return unread.length === 0
})
