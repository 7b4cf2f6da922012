/** Reads the start and end offsets of many partitions, with few requests per leader. Unreadable ones stay unknown. */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { LogSpan } from "@chronik-effect/core/model/Lag.ts"
import { ListOffsetsApi } from "@chronik-effect/core/protocol/messages/02_ListOffsets.ts"
import type { MetadataResponse } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { pace } from "@chronik-effect/platform/runtime/Slices.ts"
import { chunksOf } from "effect/Array"
import * as Effect from "effect/Effect"
import { type ClientError, clientError } from "../connection/ClientError.ts"
import type { BrokerAddress } from "../connection/ClientOptions.ts"
import type { Connection } from "../connection/Connection.ts"
import type { KafkaClient } from "../connection/KafkaClient.ts"
import { RetryMsMax } from "../connection/Retry.ts"
import type { TopicPartition } from "./GroupAdmin.ts"
import { EARLIEST, LATEST } from "./TopicAdmin.ts"

/** It bounds how long one request occupies a broker. */
const PARTITIONS_PER_REQUEST = 500
/** It covers a change of leader. After that, a partial result is more useful than a late one. */
const RETRY_MS = 1_000

/** Each topic's logs, by partition. */
export type LogSpans = Map<string, Array<LogSpan | undefined>>

/** Adds the logs of distinct partitions that a broker leads to `spans`, except those for which it returns an error. */
export const readSpansAt = Effect.fnUntraced(function* (
  connection: Connection,
  places: ReadonlyArray<TopicPartition>,
  spans: LogSpans
): Effect.fn.Return<void, ClientError> {
  for (const batch of chunksOf(places, PARTITIONS_PER_REQUEST)) {
    yield* pace
    const offsetsAt = Effect.fnUntraced(function* (timestamp: number) {
      const topics = Array.from(
        Map.groupBy(batch, ({ topic }) => topic),
        ([name, own]) => ({ name, partitions: own.map(({ partition }) => ({ partitionIndex: partition, timestamp })) })
      )
      const response = yield* connection.request(ListOffsetsApi, { replicaId: -1, topics })
      return new Map(
        response.topics.flatMap(({ name, partitions }) =>
          partitions
            .filter(({ errorCode }) => errorCode === ErrorCode.NONE)
            .map(({ partitionIndex, offset }) => [`${name} ${partitionIndex}`, offset])
        )
      )
    })
    // The start is read first, so that it cannot overtake the end.
    const starts = yield* offsetsAt(EARLIEST)
    const ends = yield* offsetsAt(LATEST)
    for (const { topic, partition } of batch) {
      const start = starts.get(`${topic} ${partition}`)
      const end = ends.get(`${topic} ${partition}`)
      if (start === undefined || end === undefined) continue
      const logs = spans.get(topic) ?? []
      logs[partition] = { start, end }
      spans.set(topic, logs)
    }
  }
})

export interface TopicLogs {
  /** It has an element for each partition of each topic that exists. */
  readonly spans: LogSpans
  /** The topics that the client may not describe. */
  readonly hidden: ReadonlySet<string>
}

/** Asks the leaders for the logs that are still unknown. Returns whether they returned all of them. */
const askLeaders = Effect.fnUntraced(function* (
  client: KafkaClient,
  { brokers, topics }: MetadataResponse,
  spans: LogSpans,
  timeoutMs: number
) {
  const byLeader = new Map(brokers.map(({ nodeId }) => [nodeId, [] as Array<TopicPartition>]))
  for (const { name, partitions } of topics) {
    const topic = name ?? ""
    const logs = Array.from(partitions, (_, partition) => spans.get(topic)?.[partition])
    spans.set(topic, logs)
    for (const { partitionIndex: partition, leaderId } of partitions)
      if (logs[partition] === undefined) byLeader.get(leaderId)?.push({ topic, partition })
    yield* pace
  }
  const ask = (broker: BrokerAddress) =>
    client
      .unlessSilent(client.reach(broker), (connection) => readSpansAt(connection, byLeader.get(broker.nodeId)!, spans))
      .pipe(
        Effect.timeout(timeoutMs),
        Effect.catch((error) => Effect.logDebug(`Cannot read the offsets on node ${broker.nodeId}.`, error))
      )
  const leaders = brokers.filter(({ nodeId }) => byLeader.get(nodeId)!.length > 0)
  yield* Effect.forEach(leaders, ask, { concurrency: "unbounded", discard: true })
  return [...byLeader.values()].flat().every(({ topic, partition }) => spans.get(topic)?.[partition] !== undefined)
})

/** A leader that is missing, fails or takes longer than `timeoutMs` affects no other result. */
export const readTopicLogs = Effect.fnUntraced(function* (
  client: KafkaClient,
  names: Iterable<string>,
  timeoutMs: number
): Effect.fn.Return<TopicLogs, ClientError> {
  const spans: LogSpans = new Map()
  const distinct = [...new Set(names)]
  if (distinct.length === 0) return { spans, hidden: new Set() }
  const first = yield* client.retry(() => client.metadata(distinct))
  const attempt = Effect.fnUntraced(function* (tries: number) {
    const metadata = tries === 0 ? first : yield* client.metadata(distinct)
    if (!(yield* askLeaders(client, metadata, spans, timeoutMs)))
      return yield* clientError("timeout", "A leader did not return its offsets.")
  })
  yield* client.retry(attempt).pipe(
    Effect.provideService(RetryMsMax, RETRY_MS),
    Effect.catch((error) => Effect.logDebug("The offsets of some partitions stay unknown.", error))
  )
  const hidden = first.topics.filter(({ errorCode }) => errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED)
  return { spans, hidden: new Set(hidden.map(({ name }) => name ?? "")) }
})
