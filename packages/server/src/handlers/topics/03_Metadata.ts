/**
 * Metadata (key 3): returns brokers, topics and partition leaders, all from local memory. A requested topic that does
 * not exist is created if both the broker and the client allow it.
 *
 * Versions: v0 an empty list means all topics; v1 null means all and an empty list means none; v4 the client may forbid
 * auto-creation; v6 LISTENER_NOT_FOUND if a leader lacks the listener that the client connected through; v8 authorized
 * operations (for the cluster only in v8 to v10); v10 topic ids in responses; v12 lookup by topic id; v13 top-level
 * error code.
 *
 * Differences from Kafka:
 * - A topic without a name gets INVALID_REQUEST. Kafka fails the whole request, including the broker list.
 * - Kafka returns UNKNOWN_TOPIC_OR_PARTITION to the request that auto-creates a topic, and lets the client retry. This
 *   handler waits up to 2 s for the new partitions to start serving, and returns a retriable error only after that.
 * - Before v7, a node with stale metadata names another node in place of an unknown leader (`ClientView`).
 *
 * Concurrent creations of the same name share one command. A request creates no more partitions than a CreateTopics
 * request may. Topics beyond that limit get UNKNOWN_TOPIC_OR_PARTITION, and the client retries.
 */

import { ZERO_UUID } from "@chronik-effect/core/base/Uuid.ts"
import { UNFINISHED } from "@chronik-effect/core/config/TopicConfig.ts"
import { isInternalTopic, NEW_PARTITIONS_MAX, topicNameProblem } from "@chronik-effect/core/metadata/Decide.ts"
import type { MetadataImage, TopicImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { replicaCountsOf } from "@chronik-effect/core/metadata/ReplicationFactor.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import {
  MetadataApi,
  type MetadataRequest,
  type MetadataResponse
} from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { Deferred, Effect, Exit, Result } from "effect"
import { AccessControl } from "../../access/AccessControl.ts"
import type { Audit } from "../../access/Audit.ts"
import { type ClientView, makeClientView } from "../../metadata/ClientView.ts"
import {
  brokersWithout,
  CLUSTER_OPERATIONS,
  nodeIds,
  OPERATIONS_NOT_REQUESTED,
  partitionView,
  TOPIC_OPERATIONS
} from "../../metadata/ClusterView.ts"
import { MetadataStore, PROPOSE_TIMEOUT_MS } from "../../metadata/MetadataStore.ts"
import * as StartingTopics from "../../metadata/StartingTopics.ts"
import { automaticTopic, createTopic } from "../../metadata/TopicCreation.ts"
import { Partitions } from "../../replication/Partitions.ts"
import { isById } from "../access/TopicGuards.ts"
import type { Handler, RequestContext } from "../request/Handler.ts"

type TopicResponse = MetadataResponse["topics"][number]

/** The result of looking up a requested topic: the topic, or the error for its name or id. */
type Found =
  | { readonly topic: TopicImage; readonly serves: boolean }
  | { readonly topic: undefined; readonly name: string | null; readonly topicId: string; readonly errorCode: ErrorCode }

const LISTENER_NOT_FOUND_FROM = 6
/** A client that knows leader epochs keeps a response that lacks a leader, and asks the brokers in it. */
const EPOCHS_FROM = 7
/** The maximum number of concurrent topic creations per request. */
const CREATIONS_AT_ONCE = 256

export const make = Effect.gen(function* () {
  const store = yield* MetadataStore
  const partitions = yield* Partitions
  const viewFor = yield* makeClientView
  const starting = StartingTopics.make(store, partitions.awaitServing, yield* Effect.clockWith(Effect.succeed))
  const create = yield* makeAutoCreation(store, (yield* AccessControl).audit)

  const lookUpCurrent = currentLookupOf(store)
  const whenServing = servingWaitOf(store, starting)

  const byName = (
    name: string,
    mayCreate: () => boolean,
    context: RequestContext,
    isJobTopic: boolean
  ): Effect.Effect<Found> =>
    Effect.flatMap(
      lookUpCurrent(() => store.image().topic(name)),
      (known) => {
        if (known !== undefined) return whenServing(known)
        const problem = topicNameProblem(name)
        if (problem !== undefined) return Effect.succeed(missing(name, ZERO_UUID, ErrorCode.INVALID_TOPIC_EXCEPTION))
        if (!mayCreate()) return Effect.succeed(missing(name, ZERO_UUID, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION))
        return Effect.flatMap(create(name, context, isJobTopic), (errorCode) => {
          const created = store.image().topic(name)
          return created === undefined ? Effect.succeed(missing(name, ZERO_UUID, errorCode)) : whenServing(created)
        })
      }
    )

  const byId = (topicId: string): Effect.Effect<Found> =>
    Effect.suspend(() => {
      // The entry has neither a name nor an id, or it has an id in a version that does not support lookup by id.
      if (topicId === ZERO_UUID) return Effect.succeed(missing("", ZERO_UUID, ErrorCode.INVALID_REQUEST))
      return Effect.flatMap(
        lookUpCurrent(() => store.image().topicById(topicId)),
        (known) =>
          known === undefined ? Effect.succeed(missing(null, topicId, ErrorCode.UNKNOWN_TOPIC_ID)) : whenServing(known)
      )
    })

  const find = (request: MetadataRequest, context: RequestContext): Effect.Effect<ReadonlyArray<Found>> => {
    const { apiVersion } = context
    const requested = request.topics
    if (requested === null || (apiVersion === 0 && requested.length === 0)) {
      return Effect.sync(() => Array.from(store.image().topics(), (topic) => ({ topic, serves: true })))
    }
    const broker = store.brokerConfig()
    const isAllowed = (apiVersion < 4 || request.allowAutoTopicCreation) && broker.boolean("auto.create.topics.enable")
    let creations = isAllowed ? Math.floor(NEW_PARTITIONS_MAX / Math.max(1, broker.integer("num.partitions"))) : 0
    const mayCreate = () => creations-- > 0
    return Effect.forEach(
      distinct(requested, apiVersion),
      ({ name, topicId }) =>
        name === null ? byId(topicId) : byName(name, mayCreate, context, request.createsJobTopics),
      { concurrency: CREATIONS_AT_ONCE }
    )
  }

  const handler: Handler<MetadataRequest, MetadataResponse> = {
    api: MetadataApi,
    handle: (request, context) =>
      Effect.map(find(request, context), (found) =>
        responseTo(request, found, store.image(), viewFor(context.listener), context)
      )
  }
  return handler
})

/**
 * Wraps a lookup so that a miss is retried with current metadata. Another node may have just created the topic
 * (replication rule 24).
 */
const currentLookupOf =
  (store: MetadataStore["Service"]) =>
  <A>(known: () => A | undefined): Effect.Effect<A | undefined> =>
    Effect.suspend(() => {
      const found = known()
      if (found !== undefined || store.shared === undefined) return Effect.succeed(found)
      return Effect.map(store.shared.awaitCurrent(PROPOSE_TIMEOUT_MS), known)
    })

/** Returns a function that waits for a new topic's partitions to serve. */
const servingWaitOf =
  (store: MetadataStore["Service"], starting: ReturnType<typeof StartingTopics.make>) =>
  (topic: TopicImage): Effect.Effect<Found> =>
    Effect.map(starting.awaitServing(topic.topicId, PROPOSE_TIMEOUT_MS), (serves): Found => {
      // Partitions may have been added, or the topic deleted, during the wait.
      const now = store.image().topicById(topic.topicId)
      return now === undefined
        ? missing(topic.name, ZERO_UUID, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
        : { topic: now, serves }
    })

const responseTo = (
  request: MetadataRequest,
  found: ReadonlyArray<Found>,
  image: MetadataImage,
  view: ClientView,
  { apiVersion, listener }: RequestContext
): MetadataResponse => {
  const live = nodeIds(view.live)
  // If one response both moves a partition off a broker and drops that broker, librdkafka loses the new leader, and
  // asks again up to a second later. So a response with named topics briefly keeps listing a lost broker.
  const brokers = (request.topics?.length ?? 0) > 0 ? view.recent : view.live
  const hidden = apiVersion >= LISTENER_NOT_FOUND_FROM ? brokersWithout(image, listener) : undefined
  const operations = request.includeTopicAuthorizedOperations ? TOPIC_OPERATIONS : OPERATIONS_NOT_REQUESTED
  const topics = found.map((one) => responseOf(one, live, hidden, operations, request))
  return {
    throttleTimeMs: 0,
    brokers: brokers.map(({ nodeId, endpoint, rack }) => ({ nodeId, host: endpoint.host, port: endpoint.port, rack })),
    clusterId: image.clusterId,
    controllerId: view.controllerId,
    topics: apiVersion < EPOCHS_FROM && view.referrals.length > 0 ? topics.map(withReferrals(view)) : topics,
    clusterAuthorizedOperations: request.includeClusterAuthorizedOperations
      ? CLUSTER_OPERATIONS
      : OPERATIONS_NOT_REQUESTED,
    errorCode: ErrorCode.NONE
  }
}

/** Names another node in place of each unknown leader. An in-sync replica is the most likely successor. */
const withReferrals =
  ({ referrals }: ClientView) =>
  (topic: TopicResponse): TopicResponse => ({
    ...topic,
    partitions: topic.partitions.map((partition) => {
      if (partition.errorCode !== ErrorCode.LEADER_NOT_AVAILABLE) return partition
      const replica = partition.isrNodes.find((node) => referrals.some(({ nodeId }) => nodeId === node))
      return { ...partition, errorCode: ErrorCode.NONE, leaderId: replica ?? referrals[0]!.nodeId }
    })
  })

/**
 * Returns a function that creates a topic, once for all concurrent callers. That function returns the error code to use
 * if the topic still does not exist.
 */
const makeAutoCreation = Effect.fnUntraced(function* (store: MetadataStore["Service"], audit: Audit | undefined) {
  const scope = yield* Effect.scope
  const creating = new Map<string, Deferred.Deferred<ErrorCode>>()
  const attempt = (name: string, context: RequestContext, isJobTopic: boolean) =>
    createTopic(store, automaticTopic(name, isJobTopic)).pipe(
      Effect.map((created) => {
        if (Result.isFailure(created)) return toMetadataError(created.failure.errorCode)
        audit?.logChange(context, MetadataApi.name, `${name} (created automatically)`, "done")
        return ErrorCode.NONE
      })
    )
  return (name: string, context: RequestContext, isJobTopic: boolean): Effect.Effect<ErrorCode> =>
    Effect.suspend(() => {
      const others = creating.get(name)
      if (others !== undefined) return Deferred.await(others)
      const done = Deferred.makeUnsafe<ErrorCode>()
      creating.set(name, done)
      // Fork, because the first client may disconnect while other clients are still waiting.
      return attempt(name, context, isJobTopic).pipe(
        Effect.onExit((exit) =>
          Effect.sync(() => {
            creating.delete(name)
            Deferred.doneUnsafe(done, Exit.isSuccess(exit) ? exit : Exit.succeed(ErrorCode.UNKNOWN_SERVER_ERROR))
          })
        ),
        Effect.forkIn(scope, { startImmediately: true }),
        Effect.andThen(Deferred.await(done))
      )
    })
})

/**
 * Maps a creation error to a Metadata error. An invalid name is a final error. Kafka's client retries on the two other
 * codes that this function returns. If another request created the topic meanwhile, the caller finds the topic and
 * ignores this code.
 */
const toMetadataError = (errorCode: number): ErrorCode => {
  switch (errorCode) {
    case ErrorCode.INVALID_TOPIC_EXCEPTION:
    case ErrorCode.INVALID_REQUEST:
      return ErrorCode.INVALID_TOPIC_EXCEPTION
    case ErrorCode.INVALID_REPLICATION_FACTOR:
      return ErrorCode.INVALID_REPLICATION_FACTOR
    default:
      return ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
  }
}

const distinct = (
  requested: NonNullable<MetadataRequest["topics"]>,
  apiVersion: number
): ReadonlyArray<{ readonly name: string | null; readonly topicId: string }> => {
  const found = new Map<string, { readonly name: string | null; readonly topicId: string }>()
  for (const { name, topicId } of requested) {
    if (isById(topicId, apiVersion)) found.set(`id ${topicId}`, { name: null, topicId })
    else found.set(`name ${name}`, { name, topicId: ZERO_UUID })
  }
  return [...found.values()]
}

const missing = (name: string | null, topicId: string, errorCode: ErrorCode): Found => ({
  topic: undefined,
  name,
  topicId,
  errorCode
})

const responseOf = (
  found: Found,
  live: ReadonlySet<number>,
  hidden: ReadonlySet<number> | undefined,
  operations: number,
  { createsJobTopics, includeReplicaCounts }: MetadataRequest
): TopicResponse => {
  if (found.topic === undefined) {
    return {
      errorCode: found.errorCode,
      name: found.name,
      topicId: found.topicId,
      isInternal: found.name !== null && isInternalTopic(found.name),
      partitions: [],
      topicAuthorizedOperations: OPERATIONS_NOT_REQUESTED,
      hasJobRetention: false,
      replicaCounts: []
    }
  }
  const { topic, serves } = found
  return {
    errorCode: serves ? ErrorCode.NONE : ErrorCode.LEADER_NOT_AVAILABLE,
    name: topic.name,
    topicId: topic.topicId,
    isInternal: topic.internal,
    partitions: topic.partitions.map((partition) => partitionView(partition, live, hidden)),
    topicAuthorizedOperations: operations,
    hasJobRetention:
      createsJobTopics && (topic.configs.has(UNFINISHED) || topic.configs.get("retention.ms")?.trim() === "-1"),
    replicaCounts: includeReplicaCounts ? replicaCountsOf(topic) : []
  }
}
