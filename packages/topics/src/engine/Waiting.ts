/** A consumer outlasts any outage, and warns while it waits. */
import { brokerError, type ClientError, notRetriable } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient, TopicMetadata } from "@chronik-effect/client/connection/KafkaClient.ts"
import type { Range } from "@chronik-effect/client/consume/RangeRead.ts"
import { ensureTopic } from "@chronik-effect/client/produce/BatchingProducer.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { runtime } from "@chronik-effect/platform/runtime/Runtime.ts"
import * as Effect from "effect/Effect"
import * as Schedule from "effect/Schedule"

const PAUSE_MS = 500

const waitingText = (place: string, { message }: ClientError): string => `Still waiting to read ${place}. ${message}`

/** Returns a reader's `onWaiting`. The partitions that one failed request holds up share a warning. */
export function warnOfWaits(onWarning: (message: string) => void): (range: Range, error: ClientError) => void {
  let count = 0
  return ({ topic, partition }, error) => {
    if (count++ > 0) return
    runtime.afterCallback(() => {
      onWarning(waitingText(count === 1 ? `${topic}-${partition}` : `${count} partitions of ${topic}`, error))
      count = 0
    })
  }
}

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
