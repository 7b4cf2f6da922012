/** Collects the start and end offsets of whole topics for reports. Unreadable ones stay unknown. */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { LogSpan } from "@chronik-effect/core/model/Lag.ts"
import type { MetadataResponse } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { forEachInSlices, pace } from "@chronik-effect/platform/runtime/Slices.ts"
import * as Effect from "effect/Effect"
import type { ClientError } from "../connection/ClientError.ts"
import type { KafkaClient } from "../connection/KafkaClient.ts"
import { isError, type Place } from "../connection/Leaders.ts"
import { RetryMsMax } from "../connection/Retry.ts"
import { END, PARTITIONS_PER_REQUEST, pollOffsets, START } from "./LogOffsets.ts"

/** It covers a change of leader. After that, a partial result is more useful than a late one. */
const RETRY_MS = 1_000

/** Each topic's logs, by partition. */
export type LogSpans = Map<string, Array<LogSpan | undefined>>

export interface TopicLogs {
  /** It has an element for each partition of each topic that exists. */
  readonly spans: LogSpans
  /** The topics that the client may not describe. */
  readonly hidden: ReadonlySet<string>
}

/** Asks the leaders for the logs that are still unknown. Returns an error if one of them stays unknown. */
const askLeaders = Effect.fnUntraced(function* (
  client: KafkaClient,
  metadata: MetadataResponse,
  spans: LogSpans,
  timeoutMs: number
) {
  const live = new Set(metadata.brokers.map(({ nodeId }) => nodeId))
  const places: Array<Place> = []
  for (const { name, partitions } of metadata.topics) {
    const topic = name ?? ""
    const logs = Array.from(partitions, (_, partition) => spans.get(topic)?.[partition])
    spans.set(topic, logs)
    for (const { partitionIndex: partition, leaderId } of partitions)
      if (logs[partition] === undefined && live.has(leaderId)) places.push({ topic, partition })
    yield* pace
  }
  const options = { metadata, timeoutMs, partitionsMax: PARTITIONS_PER_REQUEST }
  const results = yield* pollOffsets(client, places, { start: START, end: END }, options)
  yield* forEachInSlices(results.entries(), ([at, log]) => {
    const { topic, partition } = places[at]!
    if (!isError(log)) spans.get(topic)![partition] = { start: log.start, end: log.end }
  })
  return results.find(isError)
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
    const error = yield* askLeaders(client, metadata, spans, timeoutMs)
    if (error !== undefined) return yield* error.with({ retriable: true })
  })
  yield* client.retry(attempt).pipe(
    Effect.provideService(RetryMsMax, RETRY_MS),
    Effect.catch((error) => Effect.logDebug("The offsets of some partitions stay unknown.", error))
  )
  const hidden = first.topics.filter(({ errorCode }) => errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED)
  return { spans, hidden: new Set(hidden.map(({ name }) => name ?? "")) }
})
