/** The requests with which a mover reads a wait topic and deletes its moved jobs. */

import { groupOffsetsAt, PENDING_OFFSET } from "@chronik-effect/client/admin/GroupAdmin.ts"
import { readOffsets, START } from "@chronik-effect/client/admin/LogOffsets.ts"
import { ifAllowed } from "@chronik-effect/client/admin/Permitted.ts"
import { brokerError, ClientError, clientError, notRetriable } from "@chronik-effect/client/connection/ClientError.ts"
import type { Connection } from "@chronik-effect/client/connection/Connection.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { atEveryLeader } from "@chronik-effect/client/connection/Leaders.ts"
import { recordsIn } from "@chronik-effect/client/consume/Fetch.ts"
import { type Range, readRound } from "@chronik-effect/client/consume/RangeReader.ts"
import { STAY_MS } from "@chronik-effect/client/jobs/JobTopics.ts"
import { rangesOf, scan } from "@chronik-effect/client/jobs/Pages.ts"
import { topicExists } from "@chronik-effect/client/jobs/TopicSetup.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { toGroup } from "@chronik-effect/core/protocol/codec/Destination.ts"
import { DeleteRecordsApi } from "@chronik-effect/core/protocol/messages/21_DeleteRecords.ts"
import type { ReadRecord } from "@chronik-effect/core/record/Records.ts"
import { onTopic } from "@chronik-effect/core/security/Denial.ts"
import * as Effect from "effect/Effect"
import type { Position, Progress, WaitPage } from "./Lane.ts"

const PARTITION_BYTES_MAX = 512 * 1024
const SEARCH_BYTES_MAX = 16 * 1024 * 1024
/** The leader deletes records at once. This is only how long its response waits for the followers. */
const DELETE_WAIT_MS = 100

export interface WaitTopic {
  readonly name: string
  readonly topicId: string
}

export const rangesFrom = ({ name, topicId }: WaitTopic, positions: ReadonlyArray<Position>): Array<Range> =>
  positions.map(({ partition, offset }) => ({
    topic: name,
    topicId,
    partition,
    from: offset,
    end: Number.POSITIVE_INFINITY
  }))

/** Waits for the end of any transaction that has written the offsets of the wait topic's movers. */
export function stableProgress(client: KafkaClient, name: string): Effect.Effect<ReadonlyArray<Progress>, ClientError> {
  // Unless the request names a partition, Kafka does not report that its first offset is pending.
  const topics = [{ name, partitionIndexes: [...STAY_MS.keys()] }]
  return client.at(toGroup(name), (connection) =>
    Effect.filterOrFail(
      groupOffsetsAt(connection, name, true, topics),
      (offsets) => offsets.every(({ offset }) => offset !== PENDING_OFFSET),
      () => clientError("timeout", `The jobs in ${name} wait for the broker to end another worker's transaction.`)
    )
  )
}

/** Only the first partition with records may exceed its limit, so `turn` rotates them. */
export const fetchPages = Effect.fnUntraced(function* (
  client: KafkaClient,
  topic: WaitTopic,
  from: ReadonlyArray<Position>,
  turn: number
): Effect.fn.Return<ReadonlyArray<WaitPage>, ClientError> {
  const ranges = rangesFrom(topic, from)
  ranges.push(...ranges.splice(0, turn % ranges.length))
  const pages: Array<WaitPage> = []
  const truncated: Array<Range> = []
  for (const [at, read] of (yield* readRound(client, ranges, { maxBytes: PARTITION_BYTES_MAX })).entries()) {
    const { partition } = ranges[at]!
    if (!(read instanceof ClientError)) {
      const { batches, nextOffset, logStartOffset, highWatermark } = read
      const records = recordsIn(batches, ranges[at]!)
      if (records instanceof ClientError) return yield* records
      const isLast = highWatermark >= 0 && nextOffset >= highWatermark
      pages.push({ partition, records, nextOffset, logStartOffset, isLast })
    } else if (read.code === ErrorCode.OFFSET_OUT_OF_RANGE) truncated.push(ranges[at]!)
    else if (!read.retriable) return yield* read
  }
  for (const [at, { start }] of (yield* readOffsets(client, truncated, { start: START })).entries()) {
    const { partition } = truncated[at]!
    pages.push({ partition, records: [], nextOffset: start, logStartOffset: start, isLast: false })
  }
  return pages
})

/** Visits the first records of a topic from a time on, if the client may read it. Returns whether those were all. */
export const searchSince = Effect.fnUntraced(
  function* (
    client: KafkaClient,
    topic: string,
    sinceMs: number,
    visit: (record: ReadRecord, partition: number) => void
  ): Effect.fn.Return<boolean, ClientError> {
    if (!(yield* topicExists(client, topic))) return true
    const logs = yield* rangesOf(client, topic)
    const found = yield* readOffsets(client, logs, { from: { timestamp: sinceMs } })
    const ranges = found.flatMap(({ from }, at) => (from < 0 ? [] : { ...logs[at]!, from }))
    return yield* scan(client, ranges, (record, { partition }) => visit(record, partition), SEARCH_BYTES_MAX)
  },
  (search) => ifAllowed(search, false)
)

/** Returns the new log start offsets. It leaves out a partition whose leader has changed. */
export const deleteBefore = Effect.fnUntraced(function* (
  client: KafkaClient,
  { name, topicId }: WaitTopic,
  before: ReadonlyArray<Position>
): Effect.fn.Return<ReadonlyArray<Position>, ClientError> {
  const placement = yield* client.placement(name, true)
  if (placement.topicId !== topicId)
    return yield* notRetriable(brokerError(ErrorCode.UNKNOWN_TOPIC_ID, `Topic ${name}`, "it was deleted."))
  const deleted: Array<Position> = []
  const deleteLed = Effect.fnUntraced(function* (connection: Connection, led: ReadonlyArray<Position>) {
    const partitions = led.map(({ partition, offset }) => ({ partitionIndex: partition, offset }))
    const request = { topics: [{ name, partitions }], timeoutMs: DELETE_WAIT_MS }
    const { topics } = yield* connection.request(DeleteRecordsApi, request)
    for (const { partitionIndex, errorCode, lowWatermark } of topics[0]?.partitions ?? []) {
      const error = brokerError(errorCode, `Deleting the moved jobs of ${name}, which grows otherwise`, null, [
        onTopic("DELETE", name)
      ])
      if (errorCode === ErrorCode.NONE) deleted.push({ partition: partitionIndex, offset: lowWatermark })
      else if (!error.retriable) return yield* error
    }
    return led
  })
  const places = before.map((position) => ({ ...position, topic: name }))
  yield* atEveryLeader(client, places, { call: deleteLed })
  return deleted
})
