/**
 * CreateTopics (key 19): creates topics. Each topic is validated separately, and all valid topics are proposed together
 * and share a commit. A topic's result is ready when its partitions are serving on this node.
 *
 * Versions: v5 flexible, and the response includes the new topic's partition count, replication factor and configs
 * (KIP-525); v6 THROTTLING_QUOTA_EXCEEDED; v7 topic id.
 *
 * Edge cases:
 * - A duplicate name is not created. It gets one INVALID_REQUEST result, after all other results.
 * - -1 selects the broker's default.
 * - `validateOnly` returns the same response but creates nothing.
 * - Configs are sorted by name.
 * - A request for more than 10,000 partitions in total creates nothing (POLICY_VIOLATION).
 */
import { ZERO_UUID } from "@chronik-effect/core/base/Uuid.ts"
import type { BrokerConfig } from "@chronik-effect/core/config/BrokerConfig.ts"
import type { CreateTopic } from "@chronik-effect/core/metadata/Command.ts"
import { NEW_PARTITIONS_MAX, type Rejection } from "@chronik-effect/core/metadata/Decide.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import {
  CreateTopicsApi,
  type CreateTopicsRequest,
  type CreateTopicsResponse
} from "@chronik-effect/core/protocol/messages/19_CreateTopics.ts"
import { Effect, Result } from "effect"
import { logLoweredSizes } from "../metadata/ConfigChanges.ts"
import { topicEntries } from "../metadata/ConfigEntries.ts"
import { MetadataStore, PROPOSE_TIMEOUT_MS } from "../metadata/MetadataStore.ts"
import { commit, decide, type NewTopic } from "../metadata/TopicCreation.ts"
import { ClientQuotas, type MutationQuota } from "../quota/ClientQuotas.ts"
import { Partitions } from "../replication/Partitions.ts"
import type { Handler } from "./Handler.ts"

type RequestedTopic = CreateTopicsRequest["topics"][number]
type TopicResponse = CreateTopicsResponse["topics"][number]

/**
 * The maximum number of concurrent creations per request. The metadata store can queue the proposals of many such
 * requests.
 */
const CREATIONS_AT_ONCE = 1_000

export const make = Effect.gen(function* () {
  const store = yield* MetadataStore
  const partitions = yield* Partitions
  const quotas = yield* ClientQuotas

  const create = Effect.fnUntraced(function* (
    requested: RequestedTopic,
    timeoutMs: number,
    validateOnly: boolean,
    quota: MutationQuota
  ) {
    const decision = yield* decide(store, requestOf(requested))
    if (Result.isFailure(decision)) return rejected(requested.name, decision.failure)
    const command = decision.success
    if (!quota.take(command.partitions.length)) return rejected(requested.name, QUOTA_EXCEEDED)
    if (validateOnly) return created(command, store.brokerConfig())
    const made = yield* commit(store, command, timeoutMs)
    if (Result.isFailure(made)) return rejected(requested.name, made.failure)
    yield* logLoweredSizes(requested.name, requested.configs)
    return yield* partitions.awaitServing(command.topicId).pipe(
      Effect.map(() => created(command, store.brokerConfig())),
      Effect.timeoutOrElse({ duration: timeoutMs, orElse: () => Effect.succeed(notServing(requested.name, timeoutMs)) })
    )
  })

  const handler: Handler<CreateTopicsRequest, CreateTopicsResponse> = {
    api: CreateTopicsApi,
    handle: (request, client) => {
      const quota = quotas.mutations(client, client.apiVersion >= 6)
      const timeoutMs = request.timeoutMs > 0 ? request.timeoutMs : PROPOSE_TIMEOUT_MS
      const { once, twice } = splitDuplicates(request.topics)
      const tooMany = partitionsOf(once, store.brokerConfig()) > NEW_PARTITIONS_MAX
      return Effect.forEach(
        once,
        (topic) =>
          tooMany
            ? Effect.succeed(rejected(topic.name, TOO_MANY))
            : create(topic, timeoutMs, request.validateOnly, quota),
        { concurrency: CREATIONS_AT_ONCE }
      ).pipe(
        Effect.map((topics) => ({
          throttleTimeMs: quota.throttleMs(),
          topics: [...topics, ...twice.map((name) => rejected(name, DUPLICATE))]
        }))
      )
    }
  }
  return handler
})

const QUOTA_EXCEEDED: Rejection = {
  errorCode: ErrorCode.THROTTLING_QUOTA_EXCEEDED,
  message: "The controller_mutation_rate quota is exceeded. Retry after the throttle time."
}
const DUPLICATE: Rejection = { errorCode: ErrorCode.INVALID_REQUEST, message: "Duplicate topic name." }

const TOO_MANY: Rejection = {
  errorCode: ErrorCode.POLICY_VIOLATION,
  message: "Excessively large number of partitions per request."
}

const splitDuplicates = (
  topics: ReadonlyArray<RequestedTopic>
): { readonly once: ReadonlyArray<RequestedTopic>; readonly twice: ReadonlyArray<string> } => {
  const times = new Map<string, number>()
  for (const { name } of topics) times.set(name, (times.get(name) ?? 0) + 1)
  return {
    once: topics.filter(({ name }) => times.get(name) === 1),
    twice: [...times].filter(([, count]) => count > 1).map(([name]) => name)
  }
}

/**
 * Returns the total number of requested partitions. Each topic counts as at least one, so the limit also bounds the
 * number of topics.
 */
const partitionsOf = (topics: ReadonlyArray<RequestedTopic>, broker: BrokerConfig): number => {
  const fallback = broker.integer("num.partitions")
  return topics.reduce((sum, { numPartitions, assignments }) => {
    const count = numPartitions === -1 && assignments.length === 0 ? fallback : numPartitions
    return sum + Math.max(1, count, assignments.length)
  }, 0)
}

const requestOf = (requested: RequestedTopic): NewTopic => ({
  name: requested.name,
  numPartitions: requested.numPartitions,
  replicationFactor: requested.replicationFactor,
  assignments: requested.assignments.map(({ partitionIndex, brokerIds }) => ({
    partition: partitionIndex,
    replicas: brokerIds
  })),
  configs: requested.configs
})

const rejected = (name: string, rejection: Rejection): TopicResponse => ({
  name,
  topicId: ZERO_UUID,
  errorCode: rejection.errorCode,
  errorMessage: rejection.message,
  topicConfigErrorCode: ErrorCode.NONE,
  numPartitions: -1,
  replicationFactor: -1,
  configs: []
})

const notServing = (name: string, timeoutMs: number): TopicResponse =>
  rejected(name, {
    errorCode: ErrorCode.REQUEST_TIMED_OUT,
    message:
      `The topic was created, but not all of its partitions were ready after ${timeoutMs} ms. Refresh the ` +
      "topic's metadata."
  })

const created = (command: CreateTopic, broker: BrokerConfig): TopicResponse => ({
  name: command.name,
  topicId: command.topicId,
  errorCode: ErrorCode.NONE,
  errorMessage: null,
  topicConfigErrorCode: ErrorCode.NONE,
  numPartitions: command.partitions.length,
  replicationFactor: command.partitions[0]!.replicas.length,
  configs: topicEntries(new Map(command.configs), broker).map((entry) => ({
    name: entry.name,
    value: entry.value,
    readOnly: entry.readOnly,
    configSource: entry.configSource,
    isSensitive: entry.isSensitive
  }))
})
