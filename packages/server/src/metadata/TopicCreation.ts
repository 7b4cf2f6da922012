/**
 * Topic creation, shared by CreateTopics, auto-creation in Metadata, and the coordinators' internal topics. One command
 * carries the topic with all of its assignments.
 *
 * A creation completes when this node has applied the command. Use `Partitions.awaitServing` to wait until the
 * partitions are serving.
 */
import { makeUuid } from "@chronik-effect/core/base/Uuid.ts"
import { UNFINISHED } from "@chronik-effect/core/config/TopicConfig.ts"
import type { CreateTopic } from "@chronik-effect/core/metadata/Command.ts"
import { type Decision, decideCreateTopic, type Rejection } from "@chronik-effect/core/metadata/Decide.ts"
import type { CommandResult, MetadataImage, TopicImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import type { TopicRequest } from "@chronik-effect/core/metadata/TopicRequest.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { Effect, Random, Result } from "effect"
import type { MetadataError, MetadataStore } from "./MetadataStore.ts"

export type NewTopic = Omit<TopicRequest, "topicId">

/** A UUID from Effect's Random service, which simulations can seed. */
export const randomUuid: Effect.Effect<string> = Effect.map(Random.Random, (random) =>
  makeUuid(new Uint8Array(16).map(() => random.nextDoubleUnsafe() * 256))
)

/** Validates the request against the current metadata, and chooses the assignments. Changes nothing. */
export const decide = (store: MetadataStore["Service"], request: TopicRequest): Decision<CreateTopic> => {
  const image = store.image()
  return decideCreateTopic(request, {
    image,
    broker: store.brokerConfig(),
    start: image.nextLogId - 1 + store.partitionsInFlight()
  })
}

/**
 * Proposes a validated creation and waits until it is applied.
 *
 * After a timeout the image is checked once more. The result is success if the topic exists, and REQUEST_TIMED_OUT
 * otherwise.
 */
export const commit = (
  store: MetadataStore["Service"],
  command: CreateTopic,
  timeoutMs?: number
): Effect.Effect<Decision<TopicImage>> =>
  store.propose(command, timeoutMs).pipe(
    Effect.map((result) => created(store.image(), command, result)),
    Effect.catchTag("MetadataError", (error) =>
      Effect.sync(() => {
        const topic = store.image().topicById(command.topicId)
        return topic === undefined ? Result.fail(rejectionOf(error)) : Result.succeed(topic)
      })
    )
  )

const created = (image: MetadataImage, command: CreateTopic, result: CommandResult): Decision<TopicImage> => {
  if (result._tag === "Rejected") return Result.fail({ errorCode: result.errorCode, message: result.message })
  const topic = image.topicById(command.topicId)
  return topic === undefined
    ? Result.fail({
        errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
        message: "The topic was deleted while it was being created."
      })
    : Result.succeed(topic)
}

/** Validates and commits a creation. */
export const createTopic = (
  store: MetadataStore["Service"],
  request: NewTopic,
  timeoutMs?: number
): Effect.Effect<Decision<TopicImage>> =>
  Effect.flatMap(randomUuid, (topicId) => {
    const decision = decide(store, { ...request, topicId })
    return Result.isFailure(decision)
      ? Effect.succeed(Result.fail(decision.failure))
      : commit(store, decision.success, timeoutMs)
  })

/** Returns the topic that a Metadata request creates. */
export const automaticTopic = (name: string, isJobTopic: boolean): NewTopic => ({
  name,
  numPartitions: -1,
  replicationFactor: -1,
  assignments: [],
  configs: isJobTopic ? [{ name: UNFINISHED, value: "keep" }] : []
})

/** Maps a failed proposal to the error that the client receives. */
export const rejectionOf = (error: MetadataError): Rejection => {
  switch (error.reason) {
    case "timeout":
    case "busy":
      return { errorCode: ErrorCode.REQUEST_TIMED_OUT, message: error.message }
    case "too-large":
      return { errorCode: ErrorCode.POLICY_VIOLATION, message: error.message }
    case "stopped":
    case "not-leader":
      return { errorCode: ErrorCode.NOT_CONTROLLER, message: error.message }
  }
}
