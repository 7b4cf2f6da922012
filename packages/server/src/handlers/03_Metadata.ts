/**
 * Metadata (key 3): brokers, topics, and who leads which partition, all from local memory. A topic that is named and does not
 * exist is created, if broker and client allow it.
 *
 * Versions: 0 empty list = all topics, from 1 null = all and empty = none; 4 the client may forbid auto-creation; 6
 * LISTENER_NOT_FOUND where a leader has no listener of the name that the client has come by; 8 authorized
 * operations (of the cluster in 8-10 only); 10 topic ids in answers; 12 topics asked for by id; 13 an error of its own.
 *
 * Traps: a topic without a name is INVALID_REQUEST, by itself; Kafka gives up the whole request for it, brokers and all.
 *
 * Unlike Kafka, which answers UNKNOWN_TOPIC_OR_PARTITION to the very request that creates a topic and lets the client try
 * again, the answer waits up to 2 s until the new topic's partitions serve; only when time is up it is Kafka's. Creations of one name
 * that arrive together share one command. A request makes no more partitions than one to CreateTopics may; for the topics beyond
 * them the answer is Kafka's, too, and the client asks again.
 */
import { ZERO_UUID } from "@chronik-effect/core/base/Uuid.ts"
import { isInternalTopic, NEW_PARTITIONS_MAX, topicNameProblem } from "@chronik-effect/core/metadata/Decide.ts"
import type { MetadataImage, TopicImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import {
  MetadataApi,
  type MetadataRequest,
  type MetadataResponse
} from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { Deferred, Effect, Exit, Result } from "effect"
import { AccessControl } from "../access/AccessControl.ts"
import type { Audit } from "../access/Audit.ts"
import { type ClientView, makeClientView } from "../metadata/ClientView.ts"
import {
  brokersWithout,
  CLUSTER_OPERATIONS,
  nodeIds,
  OPERATIONS_NOT_ASKED,
  partitionView,
  TOPIC_OPERATIONS
} from "../metadata/ClusterView.ts"
import { MetadataStore, PROPOSE_TIMEOUT_MS } from "../metadata/MetadataStore.ts"
import * as StartingTopics from "../metadata/StartingTopics.ts"
import { createTopic } from "../metadata/TopicCreation.ts"
import { Partitions } from "../replication/Partitions.ts"
import { isById } from "./access/TopicGuards.ts"
import type { Handler, RequestContext } from "./Handler.ts"

type TopicAnswer = MetadataResponse["topics"][number]

/** A topic of the request after it was looked up: what is there, or the error of a name or id. */
type Found =
  | { readonly topic: TopicImage; readonly serves: boolean }
  | { readonly topic: undefined; readonly name: string | null; readonly topicId: string; readonly errorCode: ErrorCode }

const LISTENER_NOT_FOUND_FROM = 6
/** Creations of one request that are on their way at once. */
const CREATIONS_AT_ONCE = 256

export const make = Effect.gen(function* () {
  const store = yield* MetadataStore
  const partitions = yield* Partitions
  const viewFor = yield* makeClientView
  const starting = StartingTopics.make(store, partitions.awaitServing, yield* Effect.clockWith(Effect.succeed))
  const create = yield* makeAutoCreation(store, (yield* AccessControl).audit)

  const unlessBehind = behindOf(store)

  const byName = (name: string, mayCreate: () => boolean, context: RequestContext): Effect.Effect<Found> =>
    Effect.flatMap(
      unlessBehind(() => store.image().topic(name)),
      (known) => {
        if (known !== undefined) return whenServing(known)
        const problem = topicNameProblem(name)
        if (problem !== undefined) return Effect.succeed(missing(name, ZERO_UUID, ErrorCode.INVALID_TOPIC_EXCEPTION))
        if (!mayCreate()) return Effect.succeed(missing(name, ZERO_UUID, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION))
        return Effect.flatMap(create(name, context), (errorCode) => {
          const made = store.image().topic(name)
          return made === undefined ? Effect.succeed(missing(name, ZERO_UUID, errorCode)) : whenServing(made)
        })
      }
    )

  const byId = (topicId: string): Effect.Effect<Found> =>
    Effect.suspend(() => {
      // Neither a name nor an id, or an id before ids were known.
      if (topicId === ZERO_UUID) return Effect.succeed(missing("", ZERO_UUID, ErrorCode.INVALID_REQUEST))
      return Effect.flatMap(
        unlessBehind(() => store.image().topicById(topicId)),
        (known) =>
          known === undefined ? Effect.succeed(missing(null, topicId, ErrorCode.UNKNOWN_TOPIC_ID)) : whenServing(known)
      )
    })

  const whenServing = (topic: TopicImage): Effect.Effect<Found> =>
    Effect.map(starting.awaitServing(topic.topicId, PROPOSE_TIMEOUT_MS), (serves): Found => {
      // Partitions may have been added, or the topic deleted, while we waited.
      const now = store.image().topicById(topic.topicId)
      return now === undefined
        ? missing(topic.name, ZERO_UUID, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
        : { topic: now, serves }
    })

  const find = (request: MetadataRequest, context: RequestContext): Effect.Effect<ReadonlyArray<Found>> => {
    const { apiVersion } = context
    const asked = request.topics
    if (asked === null || (apiVersion === 0 && asked.length === 0)) {
      return Effect.sync(() => Array.from(store.image().topics(), (topic) => ({ topic, serves: true })))
    }
    const broker = store.brokerConfig()
    const isAllowed = (apiVersion < 4 || request.allowAutoTopicCreation) && broker.boolean("auto.create.topics.enable")
    let creations = isAllowed ? Math.floor(NEW_PARTITIONS_MAX / Math.max(1, broker.integer("num.partitions"))) : 0
    const mayCreate = () => creations-- > 0
    return Effect.forEach(
      distinct(asked, apiVersion),
      ({ name, topicId }) => (name === null ? byId(topicId) : byName(name, mayCreate, context)),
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

/** Replication rule 24: what is not known here may have been made a moment ago on another node. */
const behindOf =
  (store: MetadataStore["Service"]) =>
  <A>(known: () => A | undefined): Effect.Effect<A | undefined> =>
    Effect.suspend(() => {
      const found = known()
      if (found !== undefined || store.shared === undefined) return Effect.succeed(found)
      return Effect.map(store.shared.current(PROPOSE_TIMEOUT_MS), known)
    })

const responseTo = (
  request: MetadataRequest,
  found: ReadonlyArray<Found>,
  image: MetadataImage,
  { live: brokers, controllerId }: ClientView,
  { apiVersion, listener }: RequestContext
): MetadataResponse => {
  const live = nodeIds(brokers)
  const hidden = apiVersion >= LISTENER_NOT_FOUND_FROM ? brokersWithout(image, listener) : undefined
  const operations = request.includeTopicAuthorizedOperations ? TOPIC_OPERATIONS : OPERATIONS_NOT_ASKED
  return {
    throttleTimeMs: 0,
    brokers: brokers.map(({ nodeId, endpoint, rack }) => ({ nodeId, host: endpoint.host, port: endpoint.port, rack })),
    clusterId: image.clusterId,
    controllerId,
    topics: found.map((one) => answerOf(one, live, hidden, operations)),
    clusterAuthorizedOperations: request.includeClusterAuthorizedOperations ? CLUSTER_OPERATIONS : OPERATIONS_NOT_ASKED,
    errorCode: ErrorCode.NONE
  }
}

/** Creates a topic by name once for all who ask at the same time; gives the error code for those who find nothing after it. */
const makeAutoCreation = Effect.fnUntraced(function* (store: MetadataStore["Service"], audit: Audit | undefined) {
  const scope = yield* Effect.scope
  const creating = new Map<string, Deferred.Deferred<ErrorCode>>()
  const attempt = (name: string, context: RequestContext) =>
    createTopic(store, { name, numPartitions: -1, replicationFactor: -1, assignments: [], configs: [] }).pipe(
      Effect.map((made) => {
        if (Result.isFailure(made)) return answerTo(made.failure.errorCode)
        audit?.did(context, MetadataApi.name, `${name} (created automatically)`, "done")
        return ErrorCode.NONE
      })
    )
  return (name: string, context: RequestContext): Effect.Effect<ErrorCode> =>
    Effect.suspend(() => {
      const others = creating.get(name)
      if (others !== undefined) return Deferred.await(others)
      const done = Deferred.makeUnsafe<ErrorCode>()
      creating.set(name, done)
      // In a fiber of its own: the client that asked first may hang up while others wait.
      return attempt(name, context).pipe(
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

/** Kafka's client retries these two; a name that cannot be is final. Whoever else created it meanwhile made it exist. */
const answerTo = (errorCode: number): ErrorCode => {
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
  asked: NonNullable<MetadataRequest["topics"]>,
  apiVersion: number
): ReadonlyArray<{ readonly name: string | null; readonly topicId: string }> => {
  const found = new Map<string, { readonly name: string | null; readonly topicId: string }>()
  for (const { name, topicId } of asked) {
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

const answerOf = (
  found: Found,
  live: ReadonlySet<number>,
  hidden: ReadonlySet<number> | undefined,
  operations: number
): TopicAnswer => {
  if (found.topic === undefined) {
    return {
      errorCode: found.errorCode,
      name: found.name,
      topicId: found.topicId,
      isInternal: found.name !== null && isInternalTopic(found.name),
      partitions: [],
      topicAuthorizedOperations: OPERATIONS_NOT_ASKED
    }
  }
  const { topic, serves } = found
  return {
    errorCode: serves ? ErrorCode.NONE : ErrorCode.LEADER_NOT_AVAILABLE,
    name: topic.name,
    topicId: topic.topicId,
    isInternal: topic.internal,
    partitions: topic.partitions.map((partition) => partitionView(partition, live, hidden)),
    topicAuthorizedOperations: operations
  }
}
