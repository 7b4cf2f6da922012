/**
 * DeleteTopics (key 20): deletes topics by name or by id. The response is ready when this node and the nodes that
 * store the topics have applied the deletion (rule 24). From then on their partitions reject all requests.
 *
 * Versions: v3 TOPIC_DELETION_DISABLED (INVALID_REQUEST before); v4 flexible; v5 error messages; v6 topic ids.
 *
 * Edge cases: an entry with both a name and an id, or with neither, gets INVALID_REQUEST. So does a topic that is
 * listed twice, even once by name and once by id. A duplicate gets a single result, whether the topic exists or not.
 */

import { ZERO_UUID } from "@chronik-effect/core/base/Uuid.ts"
import { topicSettings } from "@chronik-effect/core/config/TopicSettings.ts"
import type { MetadataImage, TopicImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { SCHEMAS_TOPIC } from "@chronik-effect/core/model/TopicRoles.ts"
import {
  DeleteTopicsApi,
  type DeleteTopicsRequest,
  type DeleteTopicsResponse
} from "@chronik-effect/core/protocol/messages/20_DeleteTopics.ts"
import { Effect } from "effect"
import { Archive } from "../../archive/service/Archive.ts"
import { MetadataStore, PROPOSE_TIMEOUT_MS } from "../../metadata/MetadataStore.ts"
import { rejectionOf } from "../../metadata/TopicCreation.ts"
import { ClientQuotas, type MutationQuota } from "../../quota/ClientQuotas.ts"
import { Partitions } from "../../replication/Partitions.ts"
import type { Handler } from "../request/Handler.ts"

type TopicResponse = DeleteTopicsResponse["responses"][number]

interface RequestedTopic {
  readonly name: string | null
  readonly topicId: string
}

/** A requested topic that was found, or the error result if it was not. */
type Resolved =
  | { readonly topic: TopicImage; readonly response?: undefined }
  | { readonly topic?: undefined; readonly response: TopicResponse }

/**
 * The maximum number of concurrent deletions per request. The metadata store can queue the proposals of many such
 * requests.
 */
const DELETIONS_AT_ONCE = 1_000

const HOLDS_SCHEMAS =
  "The schema registry stores its schemas in this topic. Without them, records cannot be decoded, and ids are given " +
  "again. To delete the topic anyway, first set its cleanup.policy to delete."

export const make = Effect.gen(function* () {
  const store = yield* MetadataStore
  const quotas = yield* ClientQuotas
  const archive = yield* Archive
  const { replication } = yield* Partitions
  const clock = yield* Effect.clockWith(Effect.succeed)
  const nowMs = (): number => Number(clock.monotonicTimeNanosUnsafe()) / 1e6

  const holdsSchemas = (topic: TopicImage): boolean =>
    topic.name === SCHEMAS_TOPIC &&
    topic.partitions.length === 1 &&
    !topicSettings(topic, store.brokerConfig()).deletes &&
    [...store.image().brokers.values()].some((broker) => broker.runsRegistry)

  const remove = (topic: TopicImage, timeoutMs: number, quota: MutationQuota): Effect.Effect<TopicResponse> => {
    if (holdsSchemas(topic)) return Effect.succeed(respond(topic, ErrorCode.POLICY_VIOLATION, HOLDS_SCHEMAS))
    if (!quota.take(topic.partitions.length)) return Effect.succeed(quotaExceeded(topic))
    return store.propose({ _tag: "DeleteTopic", topicId: topic.topicId }, timeoutMs).pipe(
      Effect.map((result) =>
        result._tag === "Rejected"
          ? respond(topic, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, "Another request has already deleted the topic.")
          : respond(topic, ErrorCode.NONE, null)
      ),
      Effect.catchTag("MetadataError", (error) =>
        Effect.sync(() => {
          if (store.image().topicById(topic.topicId) === undefined) return respond(topic, ErrorCode.NONE, null)
          const rejection = rejectionOf(error)
          return respond(topic, rejection.errorCode, rejection.message)
        })
      )
    )
  }

  /** The topics are deleted either way, so the wait leaves half of the remaining time for the response. */
  const awaitReplicas = (resolved: ReadonlyArray<Resolved>, deadlineMs: number): Effect.Effect<unknown> => {
    const deleted = resolved.flatMap(({ topic }) => (topic && !store.image().topicById(topic.topicId) ? [topic] : []))
    if (replication === undefined || deleted.length === 0) return Effect.void
    const remainingMs = deadlineMs - nowMs()
    return Effect.timeoutOption(replication.controller.awaitDeletion(deleted), remainingMs / 2)
  }

  const handler: Handler<DeleteTopicsRequest, DeleteTopicsResponse> = {
    api: DeleteTopicsApi,
    handle: (request, client) =>
      Effect.suspend(() => {
        const { apiVersion } = client
        const quota = quotas.mutations(client, apiVersion >= 5)
        const requested: ReadonlyArray<RequestedTopic> =
          apiVersion >= 6 ? request.topics : request.topicNames.map((name) => ({ name, topicId: ZERO_UUID }))
        const timeoutMs = request.timeoutMs > 0 ? request.timeoutMs : PROPOSE_TIMEOUT_MS
        const deadlineMs = nowMs() + timeoutMs
        const resolved: ReadonlyArray<Resolved> = store.brokerConfig().boolean("delete.topic.enable")
          ? resolve(requested, store.image())
          : requested.map((one) => ({ response: disabled(one, apiVersion) }))
        const deletion = Effect.forEach(
          resolved,
          (one) => (one.topic === undefined ? Effect.succeed(one.response) : remove(one.topic, timeoutMs, quota)),
          { concurrency: DELETIONS_AT_ONCE }
        ).pipe(
          Effect.tap(() => awaitReplicas(resolved, deadlineMs)),
          Effect.map((responses) => ({ throttleTimeMs: quota.throttleMs(), responses }))
        )
        // No later round could archive a topic's last records.
        const isArchived = archive !== undefined && resolved.some(({ topic }) => topic !== undefined)
        return isArchived ? Effect.andThen(archive.trySync(timeoutMs / 2), deletion) : deletion
      })
  }
  return handler
})

const respond = (topic: RequestedTopic, errorCode: number, errorMessage: string | null): TopicResponse => ({
  name: topic.name,
  topicId: topic.topicId,
  errorCode,
  errorMessage
})

const quotaExceeded = (topic: RequestedTopic): TopicResponse =>
  respond(
    topic,
    ErrorCode.THROTTLING_QUOTA_EXCEEDED,
    "The controller_mutation_rate quota is exceeded. Retry after the throttle time."
  )

const disabled = (requested: RequestedTopic, apiVersion: number): TopicResponse =>
  respond(
    requested,
    apiVersion >= 3 ? ErrorCode.TOPIC_DELETION_DISABLED : ErrorCode.INVALID_REQUEST,
    "Topic deletion is disabled: set delete.topic.enable=true to allow it."
  )

const resolve = (requested: ReadonlyArray<RequestedTopic>, image: MetadataImage): ReadonlyArray<Resolved> => {
  const names = countOccurrences(requested.map(({ name }) => name))
  const ids = countOccurrences(requested.map(({ topicId }) => (topicId === ZERO_UUID ? null : topicId)))
  const responded = new Set<string>()
  return requested.flatMap((one): ReadonlyArray<Resolved> => {
    const found = lookUp(one, image)
    const key = one.name ?? one.topicId
    const byName = one.name !== null
    const twice = byName ? (names.get(one.name) ?? 0) > 1 : (ids.get(one.topicId) ?? 0) > 1
    // An entry with both a name and an id, or with neither, identifies no topic, so it is never a duplicate.
    if (isAmbiguous(one)) return [found]
    if (twice) {
      if (responded.has(key)) return []
      responded.add(key)
      return [{ response: respond(one, ErrorCode.INVALID_REQUEST, `Duplicate topic ${byName ? "name" : "id"}.`) }]
    }
    if (found.topic === undefined || !(byName ? ids.has(found.topic.topicId) : names.has(found.topic.name))) {
      return [found]
    }
    return byName ? [{ response: respond(found.topic, ErrorCode.INVALID_REQUEST, TWO_WAYS) }] : []
  })
}

const TWO_WAYS = "The provided topic name maps to an ID that was already supplied."

const countOccurrences = (values: ReadonlyArray<string | null>): ReadonlyMap<string, number> => {
  const times = new Map<string, number>()
  for (const value of values) if (value !== null) times.set(value, (times.get(value) ?? 0) + 1)
  return times
}

const isAmbiguous = ({ name, topicId }: RequestedTopic): boolean => (name !== null) === (topicId !== ZERO_UUID)

const lookUp = (requested: RequestedTopic, image: MetadataImage): Resolved => {
  const bad = (errorCode: ErrorCode, message: string): Resolved => ({
    response: respond(requested, errorCode, message)
  })
  const byId = requested.topicId !== ZERO_UUID
  if (requested.name !== null && byId) {
    return bad(ErrorCode.INVALID_REQUEST, "You may not specify both topic name and topic id.")
  }
  if (requested.name === null && !byId)
    return bad(ErrorCode.INVALID_REQUEST, "Neither topic name nor id were specified.")
  const topic = requested.name === null ? image.topicById(requested.topicId) : image.topic(requested.name)
  if (topic !== undefined) return { topic }
  return byId
    ? bad(ErrorCode.UNKNOWN_TOPIC_ID, "This server does not host this topic ID.")
    : bad(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, "This server does not host this topic-partition.")
}
