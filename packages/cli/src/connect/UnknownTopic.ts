/** Explains UNKNOWN_TOPIC_OR_PARTITION when the cause is a topic name that the user gave. */

import { listTopics } from "@chronik-effect/client/admin/TopicAdmin.ts"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { didYouMean } from "@chronik-effect/core/base/Suggest.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { CliFailure, EXIT_FAILED } from "@chronik-effect/platform/terminal/CliFailure.ts"
import * as Effect from "effect/Effect"

/** Fails with a "Did you mean" message if one of `topics` does not exist, and with the original error otherwise. */
export const explainUnknownTopic = (
  client: KafkaClient,
  topics: ReadonlyArray<string>,
  error: ClientError | CliFailure
): Effect.Effect<never, ClientError | CliFailure> =>
  Effect.gen(function* () {
    if (error instanceof CliFailure || error.code !== ErrorCode.UNKNOWN_TOPIC_OR_PARTITION || topics.length === 0) {
      return yield* Effect.fail(error)
    }
    const known = (yield* Effect.mapError(listTopics(client), () => error)).map(({ name }) => name ?? "")
    const missing = topics.find((topic) => !known.includes(topic))
    if (missing === undefined) return yield* Effect.fail(error)
    const advice = didYouMean(missing, known) || ' "chronik-effect topic list" shows the existing topics.'
    const message = `Topic ${missing} does not exist (UNKNOWN_TOPIC_OR_PARTITION).${advice}`
    return yield* Effect.fail(new CliFailure(message, EXIT_FAILED, { cause: error }))
  })
