/**
 * CreatePartitions (key 37): adds partitions to existing topics. Responds when the new partitions are serving on this
 * node. `assignments` is null or has one replica list per new partition.
 *
 * Versions: v2 flexible; v3 THROTTLING_QUOTA_EXCEEDED.
 *
 * Edge cases:
 * - A count that is not an increase gets INVALID_PARTITIONS.
 * - A topic that is listed twice gets one result, with INVALID_REQUEST.
 * - A request for more than 10,000 new partitions in total creates none (POLICY_VIOLATION).
 * - The coordinators' internal topics cannot grow, because their partition count determines where each group is stored.
 *   Kafka checks this only in its command-line tool.
 */

import type { CreatePartitions } from "@chronik-effect/core/metadata/Command.ts"
import {
  type Decision,
  decideCreatePartitions,
  NEW_PARTITIONS_MAX,
  type Rejection
} from "@chronik-effect/core/metadata/Decide.ts"
import type { MetadataImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import {
  CreatePartitionsApi,
  type CreatePartitionsRequest,
  type CreatePartitionsResponse
} from "@chronik-effect/core/protocol/messages/37_CreatePartitions.ts"
import { Effect, Result } from "effect"
import { MetadataStore, PROPOSE_TIMEOUT_MS } from "../../metadata/MetadataStore.ts"
import { rejectionOf } from "../../metadata/TopicCreation.ts"
import { ClientQuotas } from "../../quota/ClientQuotas.ts"
import { Partitions } from "../../replication/Partitions.ts"
import type { Handler } from "../request/Handler.ts"

type RequestedTopic = CreatePartitionsRequest["topics"][number]
type TopicResponse = CreatePartitionsResponse["results"][number]

/**
 * The maximum number of concurrent changes per request. The metadata store can queue the proposals of many such
 * requests.
 */
const CHANGES_AT_ONCE = 1_000

const makeSteps = Effect.gen(function* () {
  const store = yield* MetadataStore
  const partitions = yield* Partitions

  const decide = (requested: RequestedTopic): Decision<CreatePartitions> => {
    const image = store.image()
    const topic = image.topic(requested.name)
    if (topic === undefined) {
      return Result.fail({
        errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
        message: `The topic '${requested.name}' does not exist.`
      })
    }
    const assignments = requested.assignments === null ? null : requested.assignments.map(({ brokerIds }) => brokerIds)
    // Continue the round-robin placement from the topic's own starting position, which differs between topics.
    const start = topic.partitions[0]!.logId - 1 + topic.partitions.length
    return decideCreatePartitions(
      { topic, count: requested.count, assignments },
      { image, broker: store.brokerConfig(), start }
    )
  }

  const apply = (
    requested: RequestedTopic,
    command: CreatePartitions,
    timeoutMs: number
  ): Effect.Effect<TopicResponse> => {
    const { name } = requested
    /** Decides again if another request has grown the topic first. That ends, because a topic never shrinks. */
    const afterRejection = (rejection: Outcome): Effect.Effect<TopicResponse> => {
      const count = store.image().topicById(command.topicId)?.partitions.length ?? 0
      if (count <= command.from) return Effect.succeed(respond(name, rejection))
      const decision = decide(requested)
      return Result.isFailure(decision)
        ? Effect.succeed(respond(name, decision.failure))
        : apply(requested, decision.success, timeoutMs)
    }
    return store.propose(command, timeoutMs).pipe(
      Effect.flatMap((result) =>
        result._tag === "Rejected"
          ? afterRejection(result)
          : partitions
              .awaitServing(command.topicId)
              .pipe(
                Effect.as(respond(name, DONE)),
                Effect.timeoutOrElse({ duration: timeoutMs, orElse: () => Effect.succeed(respond(name, NOT_SERVING)) })
              )
      ),
      Effect.catchTag("MetadataError", (error) =>
        Effect.sync(() => {
          const count = store.image().topicById(command.topicId)?.partitions.length ?? 0
          return respond(name, count === command.from + command.partitions.length ? DONE : rejectionOf(error))
        })
      )
    )
  }
  return { decide, apply }
})

export const make = Effect.gen(function* () {
  const store = yield* MetadataStore
  const quotas = yield* ClientQuotas
  const { decide, apply } = yield* makeSteps

  const handler: Handler<CreatePartitionsRequest, CreatePartitionsResponse> = {
    api: CreatePartitionsApi,
    handle: (request, client) => {
      const quota = quotas.mutations(client, client.apiVersion >= 3)
      const timeoutMs = request.timeoutMs > 0 ? request.timeoutMs : PROPOSE_TIMEOUT_MS
      const times = new Map<string, number>()
      for (const { name } of request.topics) times.set(name, (times.get(name) ?? 0) + 1)
      const once = request.topics.filter(({ name }) => times.get(name) === 1)
      const twice = [...times].filter(([, count]) => count > 1).map(([name]) => respond(name, DUPLICATE))
      const tooMany = addedBy(once, store.image()) > NEW_PARTITIONS_MAX
      return Effect.forEach(
        once,
        (requested) => {
          if (tooMany) return Effect.succeed(respond(requested.name, TOO_MANY))
          const decision = decide(requested)
          if (Result.isFailure(decision)) return Effect.succeed(respond(requested.name, decision.failure))
          if (!quota.take(decision.success.partitions.length))
            return Effect.succeed(respond(requested.name, QUOTA_EXCEEDED))
          if (request.validateOnly)
            return Effect.succeed(respond(requested.name, store.lackOfRoom(decision.success) ?? DONE))
          return apply(requested, decision.success, timeoutMs)
        },
        { concurrency: CHANGES_AT_ONCE }
      ).pipe(Effect.map((results) => ({ throttleTimeMs: quota.throttleMs(), results: [...twice, ...results] })))
    }
  }
  return handler
})

type Outcome = Rejection | { readonly errorCode: number; readonly message: null }

const DONE: Outcome = { errorCode: ErrorCode.NONE, message: null }
const NOT_SERVING: Outcome = {
  errorCode: ErrorCode.REQUEST_TIMED_OUT,
  message: "The partitions were created, but not all of them were ready in time. Refresh the topic's metadata."
}
const QUOTA_EXCEEDED: Outcome = {
  errorCode: ErrorCode.THROTTLING_QUOTA_EXCEEDED,
  message: "The controller_mutation_rate quota is exceeded. Retry after the throttle time."
}
const TOO_MANY: Outcome = {
  errorCode: ErrorCode.POLICY_VIOLATION,
  message: "Excessively large number of partitions per request."
}
const DUPLICATE: Outcome = { errorCode: ErrorCode.INVALID_REQUEST, message: "Duplicate topic name." }

const addedBy = (topics: ReadonlyArray<RequestedTopic>, image: MetadataImage): number =>
  topics.reduce((sum, { name, count }) => {
    const topic = image.topic(name)
    return topic === undefined ? sum : sum + Math.max(0, count - topic.partitions.length)
  }, 0)

const respond = (name: string, outcome: Outcome): TopicResponse => ({
  name,
  errorCode: outcome.errorCode,
  errorMessage: outcome.message
})
