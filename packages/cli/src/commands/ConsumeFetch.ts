/** The requests of `consume` that depend on its isolation level. */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { FetchApi } from "@chronik-effect/core/protocol/messages/01_Fetch.ts"
import * as Admin from "@chronik-effect/server/client/kafka/Admin.ts"
import { brokerError, type ClientError } from "@chronik-effect/server/client/kafka/ClientError.ts"
import type { FetchedRecords } from "@chronik-effect/server/client/kafka/Fetch.ts"
import type { KafkaClient } from "@chronik-effect/server/client/kafka/KafkaClient.ts"
import type { StartAt } from "@chronik-effect/server/client/kafka/TopicReader.ts"
import * as Effect from "effect/Effect"

/** The index of each name is its value in Kafka's protocol. */
export const ISOLATION_LEVELS = ["read_uncommitted", "read_committed"] as const

export interface Source {
  readonly client: KafkaClient
  readonly topic: string
  readonly isolationLevel: number
}

const FETCH_BYTES = 4 * 1024 * 1024

/** Returns the last stable offset for read_committed, and the high watermark for read_uncommitted. */
export const endOffset = (
  { client, topic, isolationLevel }: Source,
  partition: number
): Effect.Effect<number, ClientError> => Admin.listOffset(client, topic, partition, Admin.LATEST, isolationLevel)

/** Returns the offset that `start` stands for, limited to the offsets that the partition has. */
export const startOffset = (source: Source, partition: number, start: StartAt): Effect.Effect<number, ClientError> =>
  Effect.gen(function* () {
    const at = (timestamp: number) => Admin.listOffset(source.client, source.topic, partition, timestamp)
    const [first, end] = [yield* at(Admin.EARLIEST), yield* endOffset(source, partition)]
    if (start._tag === "Offset") return Math.min(end, Math.max(first, start.offset))
    if (start._tag === "Last") return Math.max(first, end - start.count)
    const found = yield* at(start.timestampMs)
    return found < 0 ? end : found
  })

export const fetchFrom = (
  { client, topic, isolationLevel }: Source,
  partition: number,
  fetchOffset: number,
  maxWaitMs: number
): Effect.Effect<FetchedRecords, ClientError> =>
  client.atLeader(topic, partition, (connection) =>
    Effect.gen(function* () {
      const { topicId } = yield* client.placement(topic)
      const topics = [{ topic, topicId, partitions: [{ partition, fetchOffset, partitionMaxBytes: FETCH_BYTES }] }]
      const request = { maxWaitMs, minBytes: 1, maxBytes: FETCH_BYTES, isolationLevel, topics }
      const response = yield* connection.request(FetchApi, request, maxWaitMs)
      const fetched = response.responses[0]?.partitions[0]
      const code = response.errorCode || (fetched?.errorCode ?? ErrorCode.NONE)
      if (code !== ErrorCode.NONE) return yield* brokerError(code, `Fetching ${topic}-${partition} at ${fetchOffset}`)
      return fetched ?? { records: null, abortedTransactions: null }
    })
  )
