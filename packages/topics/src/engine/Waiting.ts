/** A consumer outlasts any outage, and warns while it waits. */
import { brokerError, type ClientError, notRetriable } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient, TopicMetadata } from "@chronik-effect/client/connection/KafkaClient.ts"
import { ensureTopic } from "@chronik-effect/client/produce/BatchingProducer.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import * as Effect from "effect/Effect"
import * as Schedule from "effect/Schedule"

const PAUSE_MS = 500

export const waitingText = (place: string, { message }: ClientError): string =>
  `Still waiting to read ${place}. ${message}`

/** `call` must retry by itself, so that there is one warning per timeout. */
export const patiently = <A>(
  call: Effect.Effect<A, ClientError>,
  topic: string,
  onWarning: (message: string) => void
): Effect.Effect<A, ClientError> =>
  call.pipe(
    Effect.tapError((error) => Effect.sync(() => error.retriable && onWarning(waitingText(topic, error)))),
    Effect.retry({ schedule: Schedule.spaced(PAUSE_MS), while: ({ retriable }) => retriable })
  )

/** Returns the current metadata of a topic that is being read, and fails if that topic no longer exists. */
export function stillExisting(
  client: KafkaClient,
  { topic, topicId }: { readonly topic: string; readonly topicId: string },
  onWarning: (message: string) => void
): Effect.Effect<TopicMetadata, ClientError> {
  const deleted = () => notRetriable(brokerError(ErrorCode.UNKNOWN_TOPIC_ID, `Topic ${topic}`, "it was deleted."))
  return patiently(ensureTopic(client, topic, { create: false }), topic, onWarning).pipe(
    Effect.mapError((error) => (error.code === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION ? deleted() : error)),
    Effect.filterOrFail((now) => now.topicId === topicId, deleted)
  )
}
