/** Looks up the topic of a write. */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import * as Effect from "effect/Effect"
import { creatingOnDemand } from "../admin/Denials.ts"
import { brokerError, type ClientError, notRetriable } from "../connection/ClientError.ts"
import type { KafkaClient, TopicMetadata } from "../connection/KafkaClient.ts"

/** About three seconds of retries. Kafka reports a topic as unknown while it creates it. */
const UNKNOWN_TOPIC_TRIES = 10

export interface Creation {
  /** With false, a missing topic is an error even if the broker would create it. */
  readonly create?: boolean
  /** Whether a missing topic is created as a job topic. */
  readonly jobs?: boolean
}

/** Returns a topic's current metadata. If it is configured to, the broker creates a missing one. */
export const ensureTopic = Effect.fnUntraced(function* (
  client: KafkaClient,
  name: string,
  { create = true, jobs = false }: Creation = {}
): Effect.fn.Return<TopicMetadata, ClientError> {
  let tries = 0
  return yield* client
    .retry(() =>
      Effect.flatMap(client.metadata([name], create, create && jobs), ({ topics: [topic] }) => {
        if (topic?.errorCode === ErrorCode.NONE) return Effect.succeed(topic)
        const code = topic?.errorCode ?? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
        if (code === ErrorCode.INVALID_TOPIC_EXCEPTION) {
          const advice = /^(?!\.\.?$)[\w.-]{1,249}$/.test(name)
            ? 'it collides with a topic whose name differs only in "." and "_". Use that topic, or another name.'
            : 'use up to 249 ASCII letters, digits, ".", "_" and "-".'
          return brokerError(code, `Topic ${name}`, advice)
        }
        if (code !== ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) return brokerError(code, `Topic ${name}`)
        const why = create
          ? "it was not created automatically. Create the topic first."
          : "check its name, or create it first."
        const error = brokerError(code, `Topic ${name}`, why)
        return ++tries < UNKNOWN_TOPIC_TRIES ? error : notRetriable(error)
      })
    )
    .pipe(creatingOnDemand(client, name))
})
