/** Observes topics and the offsets of their partitions. One request covers many partitions. */

import { askingFirst } from "@chronik-effect/client/admin/AskingFirst.ts"
import type { TopicPartition } from "@chronik-effect/client/admin/GroupAdmin.ts"
import { END, PAGED, readOffsets, START } from "@chronik-effect/client/admin/LogOffsets.ts"
import { brokerError, ClientError, notRetriable } from "@chronik-effect/client/connection/ClientError.ts"
import {
  ConnectionPurpose,
  type KafkaClient,
  type TopicMetadata
} from "@chronik-effect/client/connection/KafkaClient.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { onTopic } from "@chronik-effect/core/security/Denial.ts"
import * as Effect from "effect/Effect"
import { type Look, sumOf } from "./Plan.ts"

/** A broker of Apache Kafka can learn of a new topic this much later than the client that created it. */
const METADATA_LAG_MS = 250
const MISSING = ErrorCode.UNKNOWN_TOPIC_OR_PARTITION

/** The offsets from `start` up to `end` (exclusive). */
export interface Span extends TopicPartition {
  readonly start: number
  readonly end: number
}

export const keyOf = ({ topic, partition }: TopicPartition): string => `${topic}-${partition}`

export const countOf = (spans: ReadonlyArray<Span>): number =>
  sumOf(spans, ({ start, end }) => Math.max(0, end - start))

export const placesOf = ({ name, partitions }: TopicMetadata): ReadonlyArray<TopicPartition> =>
  partitions
    .map(({ partitionIndex: partition }) => ({ topic: name ?? "", partition }))
    .sort((a, b) => a.partition - b.partition)

/** Fails if the topic does not exist. Returns undefined if the client may not describe it. */
export const lookAtTopic = Effect.fnUntraced(function* (
  client: KafkaClient,
  name: string,
  look: Look
): Effect.fn.Return<TopicMetadata | undefined, ClientError> {
  const ask = askingFirst(client.retry(() => client.metadata([name])))
  const first = yield* ask
  const mayLag = first.topics[0]?.errorCode === MISSING && first.brokers.length > 1
  const [topic] = (mayLag ? yield* Effect.delay(ask, METADATA_LAG_MS) : first).topics
  if (topic?.errorCode === ErrorCode.NONE) return topic
  const isMissing = topic === undefined || topic.errorCode === ErrorCode.INVALID_TOPIC_EXCEPTION
  const error = brokerError(isMissing ? MISSING : topic.errorCode, `Topic ${name}`, null, [onTopic("DESCRIBE", name)])
  return error.code === MISSING
    ? yield* notRetriable(error)
    : yield* look({ _tag: "topic", topic: name }, Effect.fail(error))
})

/** Fails at once if a partition does not exist, whereas a request for it would be retried until the timeout. */
export function requirePartitions(
  topic: TopicMetadata,
  asked: ReadonlyArray<number>
): Effect.Effect<void, ClientError> {
  const { length } = topic.partitions
  const unknown = asked.find((partition) => partition < 0 || partition >= length)
  if (unknown === undefined) return Effect.void
  const message = `Topic "${topic.name}" has no partition ${unknown}. Its partitions are 0 to ${length - 1}.`
  return Effect.fail(new ClientError({ kind: "broker", code: MISSING, retriable: false, message }))
}

/** Returns the offset of a timestamp in each of the places, in order. */
export const offsetsAt = (
  client: KafkaClient,
  places: ReadonlyArray<TopicPartition>,
  timestamp: number
): Effect.Effect<ReadonlyArray<number>, ClientError> =>
  Effect.map(readOffsets(client, places, { offset: { timestamp } }, PAGED), (all) => all.map(({ offset }) => offset))

export const logsOf = (
  client: KafkaClient,
  places: ReadonlyArray<TopicPartition>
): Effect.Effect<ReadonlyArray<Span>, ClientError> =>
  Effect.map(readOffsets(client, places, { start: START, end: END }, PAGED), (logs) =>
    places.map(({ topic, partition }, at) => ({ topic, partition, start: logs[at]!.start, end: logs[at]!.end }))
  ).pipe(apart)

/** Uses connections of its own, so that the change does not wait behind a slow read, such as one from an archive. */
export const apart = <A, E>(read: Effect.Effect<A, E>): Effect.Effect<A, E> =>
  Effect.provideService(read, ConnectionPurpose, "plan")

/** Returns the part of each log that precedes its first record at or after a timestamp. */
export const spansBefore = (
  client: KafkaClient,
  logs: ReadonlyArray<Span>,
  timestamp: number
): Effect.Effect<ReadonlyArray<Span>, ClientError> =>
  Effect.map(apart(offsetsAt(client, logs, timestamp)), (offsets) =>
    logs.map((log, at) => (offsets[at]! < 0 ? log : { ...log, end: Math.min(log.end, offsets[at]!) }))
  )
