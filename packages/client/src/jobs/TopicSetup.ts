/** Creates the topics that hold copies of jobs, so that a copy is as safe as its original. */

import {
  DECOMPRESSED_BYTES,
  MAX_MESSAGE_BYTES_LIMIT,
  RECORD_BYTES_UNLIMITED,
  UNFINISHED
} from "@chronik-effect/core/config/TopicConfig.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { Operation } from "@chronik-effect/core/security/Acl.ts"
import { onGroup, onTopic } from "@chronik-effect/core/security/Denial.ts"
import * as Effect from "effect/Effect"
import type * as Scope from "effect/Scope"
import { alterConfigs, describeConfigs, describeConfigsAt } from "../admin/ConfigAdmin.ts"
import { isChronik } from "../admin/FeatureAdmin.ts"
import { ifAllowed, ifPermitted, isForbidden } from "../admin/Permitted.ts"
import { replicationFactorOf } from "../admin/ReplicationFactors.ts"
import { shareOffsets } from "../admin/ShareGroupAdmin.ts"
import { type CreatedTopic, createTopic, type NewTopic, topicConfigs } from "../admin/TopicAdmin.ts"
import { brokerError, type ClientError, clientError } from "../connection/ClientError.ts"
import type { KafkaClient } from "../connection/KafkaClient.ts"
import { retrying } from "../connection/Retry.ts"
import { BatchingProducer } from "../produce/BatchingProducer.ts"
import { makeShareConsumer } from "../share/ShareConsumer.ts"
import { recover } from "../share/ShareSession.ts"
import { isProbe } from "./JobHeaders.ts"
import { retryTopicOf, STAY_MS, waitTopicOf } from "./JobTopics.ts"
import { keepUnfinished, letsJobsExpire, RETENTION_MS } from "./KeptJobs.ts"

export type Configs = ReadonlyMap<string, string | null>

const SIZE = "max.message.bytes"
const MIN_IN_SYNC = "min.insync.replicas"
/** The room for the headers that a retry or a dead letter adds. */
const HEADER_BYTES_MAX = 64 * 1024
const DEFAULT_SIZE = 1_048_588
/** Kafka's codes of ACL operations. */
const OPERATIONS = { Read: "READ", Write: "WRITE" } as const

/** Returns a topic's configs, or none if the client may not read them. */
export const configsOf = (client: KafkaClient, topic: string): Effect.Effect<Configs, ClientError> =>
  Effect.map(
    ifPermitted(client, onTopic("DESCRIBE_CONFIGS", topic), topicConfigs(client, topic), []),
    (all) => new Map(all.map(({ name, value }) => [name, value]))
  )

export const topicExists = (client: KafkaClient, topic: string): Effect.Effect<boolean, ClientError> =>
  client.retry(() =>
    Effect.catchIf(
      Effect.as(client.placement(topic, true), true),
      (error: ClientError) => error.code === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
      () => Effect.succeed(false)
    )
  )

/** Waits until the topic is known, and fails unless the client has the permissions on it. */
export const requireAccess = (
  client: KafkaClient,
  name: string,
  ...operations: Array<keyof typeof OPERATIONS>
): Effect.Effect<void, ClientError> =>
  client.send(
    MetadataApi,
    { topics: [{ name }], allowAutoTopicCreation: false, includeTopicAuthorizedOperations: true },
    Effect.fnUntraced(function* ({ topics: [topic] }) {
      if (topic?.errorCode !== ErrorCode.NONE)
        return yield* brokerError(
          topic?.errorCode ?? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
          `Topic ${name}`,
          null,
          operations.map((one) => onTopic(OPERATIONS[one], name))
        )
      // A broker that does not report the permissions returns a negative number.
      const allowed = topic.topicAuthorizedOperations
      const missing = operations.find((one) => allowed >= 0 && (allowed & (1 << Operation[OPERATIONS[one]])) === 0)
      if (missing !== undefined)
        yield* brokerError(ErrorCode.TOPIC_AUTHORIZATION_FAILED, `Topic ${name}`, `${missing} is not allowed.`, [
          onTopic(OPERATIONS[missing], name)
        ])
    })
  )

/** Returns the configs that a topic of copies must change. `sizeMax` is the largest size that the broker allows. */
type Needs = (model: Configs, copies: Configs, sizeMax: number) => Array<readonly [name: string, value: string]>

function atLeast(copies: Configs, name: string, value: string): ReturnType<Needs> {
  const unlimited = (limit: number) => (limit < 0 ? Number.POSITIVE_INFINITY : limit)
  return unlimited(Number(copies.get(name) ?? 0)) < unlimited(Number(value)) ? [[name, value]] : []
}

/** Raises the limit for compressed records, which brokers before Kafka 4.4 lack. */
function roomForRecords(model: Configs, copies: Configs, extraBytes: number): ReturnType<Needs> {
  if (!model.has(DECOMPRESSED_BYTES) || !copies.has(DECOMPRESSED_BYTES)) return []
  const bytes = Math.min(Number(model.get(DECOMPRESSED_BYTES)) + extraBytes, RECORD_BYTES_UNLIMITED)
  return atLeast(copies, DECOMPRESSED_BYTES, `${bytes}`)
}

export const sameSize: Needs = (model, copies) => [
  ...atLeast(copies, SIZE, model.get(SIZE) ?? "0"),
  ...roomForRecords(model, copies, 0)
]

export const roomForHeaders: Needs = (jobs, copies, sizeMax) => [
  ...atLeast(copies, SIZE, `${Math.min(Number(jobs.get(SIZE) ?? DEFAULT_SIZE) + HEADER_BYTES_MAX, sizeMax)}`),
  ...roomForRecords(jobs, copies, HEADER_BYTES_MAX)
]

/** Keeps whole copies of jobs for as long as their own topic keeps them. */
const keepsCopies: Needs = (jobs, copies, sizeMax) => [
  ...atLeast(
    copies,
    "retention.ms",
    (jobs.get("cleanup.policy")?.includes("delete") && jobs.get("retention.ms")) || "-1"
  ),
  ...atLeast(copies, "retention.bytes", "-1"),
  ...roomForHeaders(jobs, copies, sizeMax),
  ...(copies.get("cleanup.policy") === "delete" ? [] : [["cleanup.policy", "delete"] as const])
]

const sizeMaxOf = (client: KafkaClient): Effect.Effect<number, ClientError> =>
  Effect.map(isChronik(client), (is) => (is ? MAX_MESSAGE_BYTES_LIMIT : 0x7fff_ffff))

/** Returns the configs that an existing topic must change, as far as the client may know. */
export const unmetNeeds = (
  client: KafkaClient,
  model: string,
  name: string,
  needs = keepsCopies
): Effect.Effect<ReturnType<Needs>, ClientError> =>
  Effect.map(
    Effect.all([configsOf(client, model), configsOf(client, name), sizeMaxOf(client)]),
    ([jobs, copies, sizeMax]) => (jobs.size > 0 && copies.size > 0 ? needs(jobs, copies, sizeMax) : [])
  )

export const keepsLess = (model: string, name: string, unmet: ReturnType<Needs>): string =>
  `Topic ${name} keeps less than ${model}, so it may lose jobs. Set ${unmet.map((one) => one.join("=")).join(" and ")} on it.`

/** Raises the limits of a topic whose model has grown, and waits until every broker applies them. */
export const growLike = Effect.fnUntraced(function* (
  client: KafkaClient,
  model: string,
  name: string,
  needs?: Needs
): Effect.fn.Return<void, ClientError> {
  const unmet = yield* unmetNeeds(client, model, name, needs)
  if (unmet.length === 0) return
  const resource = { kind: "topic", name } as const
  const changes = unmet.map(([key, value]) => ({ _tag: "Set", name: key, value }) as const)
  yield* Effect.catchIf(alterConfigs(client, resource, changes), isForbidden, () =>
    clientError("unsupported", keepsLess(model, name, unmet))
  )
  yield* client.atEach((connection) =>
    Effect.filterOrFail(
      describeConfigsAt(connection, resource),
      (configs) => unmet.every(([key, value]) => configs.some((one) => one.name === key && one.value === value)),
      () => clientError("timeout", `The broker ${connection.address} has not received the configs of ${name}.`)
    )
  )
})

/** Returns the topic as it would be with the default replication factor, unless the broker rejects that factor. */
const byDefault = (client: KafkaClient, topic: NewTopic): Effect.Effect<CreatedTopic | undefined, ClientError> =>
  Effect.catchIf(
    createTopic(client, topic, true),
    ({ code }: ClientError) => code === ErrorCode.INVALID_REPLICATION_FACTOR || code === ErrorCode.POLICY_VIOLATION,
    () => Effect.undefined
  )

/** Creates a missing topic with the replication of `model`. Returns whether it did. */
export const createLike = (
  client: KafkaClient,
  model: string,
  topic: NewTopic,
  needs?: Needs
): Effect.Effect<boolean, ClientError> =>
  // The permission to create a topic does not include the one to see it.
  Effect.flatMap(ifAllowed(topicExists(client, topic.name), false), (exists) =>
    exists ? Effect.succeed(false) : createMissing(client, model, topic, needs)
  )

const createMissing = Effect.fnUntraced(function* (
  client: KafkaClient,
  model: string,
  topic: NewTopic,
  needs: Needs = keepsCopies
): Effect.fn.Return<boolean, ClientError> {
  const factor = yield* replicationFactorOf(client, yield* client.retry(() => client.placement(model, true)))
  const ofModel = yield* configsOf(client, model)
  // A check counts toward the user's quota like a creation, so its result serves every attempt.
  const usual = yield* Effect.cached(byDefault(client, topic))
  const create = Effect.fnUntraced(function* (replicas: number, minInSync?: string | null) {
    const known = yield* usual
    // A topic that is created while nodes are missing gains replicas later only if it has the default factor.
    const replicationFactor = replicas === known?.replicationFactor ? undefined : replicas
    const checked = known ?? (yield* createTopic(client, { ...topic, replicationFactor }, true))
    const defaults = new Map(checked.configs.map(({ name, value }) => [name, value]))
    const configs = new Map([...needs(ofModel, defaults, yield* sizeMaxOf(client)), ...(topic.configs ?? [])])
    if (minInSync && minInSync !== defaults.get(MIN_IN_SYNC)) configs.set(MIN_IN_SYNC, minInSync)
    yield* createTopic(client, { ...topic, replicationFactor, configs })
    return true
  })
  const createOnFewer = Effect.fnUntraced(function* (rejection: ClientError) {
    const { brokers } = yield* client.metadata([])
    if (brokers.length < factor) return yield* create(brokers.length)
    // A node that is being removed is still listed, but takes no replica. The default factor leaves it out.
    const replicas = (yield* usual)?.replicationFactor ?? 0
    return yield* replicas >= Math.max(1, factor - 1) ? create(replicas) : rejection
  })
  return yield* create(factor, ofModel.get(MIN_IN_SYNC)).pipe(
    Effect.catchIf(({ code }) => code === ErrorCode.INVALID_REPLICATION_FACTOR, createOnFewer),
    Effect.catchIf(
      ({ code }) => code === ErrorCode.TOPIC_ALREADY_EXISTS,
      () => Effect.succeed(false)
    )
  )
})

/** Without a known retention to copy, the broker's default is enough, because it deletes only finished jobs. */
const keepsUnfinishedCopies: Needs = (jobs, copies, sizeMax) =>
  keepsCopies(jobs, copies, sizeMax).filter(([name]) => name !== RETENTION_MS || jobs.size > 0)

/**
 * Creates a missing retry or dead-letter topic that keeps its unfinished jobs. Returns whether it did. If the broker
 * lacks the config for that, dead letters get an unlimited retention, because they are few and wait for a person.
 */
export const createForCopies = Effect.fnUntraced(function* (
  client: KafkaClient,
  jobTopic: string,
  topic: NewTopic,
  holds: "retries" | "letters"
): Effect.fn.Return<boolean, ClientError> {
  if (yield* ifAllowed(topicExists(client, topic.name), false)) return false
  const createWith = (name: string, value: string, needs?: Needs) =>
    createMissing(client, jobTopic, { ...topic, configs: new Map([...(topic.configs ?? []), [name, value]]) }, needs)
  const plain = createMissing(client, jobTopic, topic)
  const isRefused = ({ code }: ClientError) => code === ErrorCode.INVALID_CONFIG || code === ErrorCode.POLICY_VIOLATION
  const unlimited = Effect.catchIf(createWith(RETENTION_MS, "-1"), isRefused, () => plain)
  const withoutConfig = holds === "letters" ? unlimited : plain
  if (yield* letsJobsExpire(client, jobTopic)) return yield* createWith(UNFINISHED, "expire")
  return yield* Effect.catchIf(createWith(UNFINISHED, "keep", keepsUnfinishedCopies), isRefused, () => withoutConfig)
})

/** Retention never deletes a waiting job, and the topic rejects a job that is too large for its destination. */
export const ensureWaitTopic = Effect.fnUntraced(function* (
  client: KafkaClient,
  destination: string
): Effect.fn.Return<void, ClientError> {
  const name = waitTopicOf(destination)
  yield* createLike(client, destination, { name, partitions: STAY_MS.length }, (model, defaults) => [
    ...roomForRecords(model, defaults, 0),
    ...Object.entries({
      "message.timestamp.type": "LogAppendTime",
      "cleanup.policy": "delete",
      "retention.ms": "-1",
      "retention.bytes": "-1",
      // Only whole segments are freed.
      "segment.bytes": `${Math.max(64 * 2 ** 20, Number(model.get(SIZE) ?? 0))}`,
      ...(model.get(SIZE) ? { [SIZE]: model.get(SIZE)! } : {})
    })
  ])
  if ((yield* client.retry(() => client.placement(name))).partitions.length < STAY_MS.length)
    yield* clientError(
      "unsupported",
      `Topic ${name} needs ${STAY_MS.length} partitions. Delete it, and the queue creates it again.`
    )
  // An operator may have created the topic.
  yield* keepUnfinished(client, { name })
})

/** Returns the group's retry topic for `topic`, once the group is certain to get every job that is sent to it. */
export const ensureRetryTopic = Effect.fnUntraced(function* (
  client: KafkaClient,
  group: string,
  topic: string
): Effect.fn.Return<string, ClientError, Scope.Scope> {
  const name = retryTopicOf(group, topic)
  yield* createForCopies(client, topic, { name, partitions: 1 }, "retries")
  yield* requireAccess(client, name, "Write")
  yield* keepUnfinished(client, { name, jobTopic: topic })
  const configs = yield* ifPermitted(
    client,
    onGroup("DESCRIBE_CONFIGS", group),
    describeConfigs(client, { kind: "group", name: group }),
    []
  )
  if (configs.some((one) => one.name === "share.auto.offset.reset" && one.value === "earliest")) return name
  // With another offset reset, the group skips what arrives before its first fetch.
  const hasStarted = Effect.map(shareOffsets(client, group), (offsets) => offsets.some((one) => one.topic === name))
  if (yield* hasStarted) return name
  let problem = clientError("timeout", `Group ${group} did not begin to read ${name} in time.`)
  const onError = (error: ClientError) => {
    problem = error
  }
  const consumer = yield* makeShareConsumer(client, { group, topic: name, onError })
  consumer.request(1)
  // Kafka stores a start offset only with the first acknowledgement.
  const taken = Effect.repeat(consumer.take, { until: (deliveries) => deliveries.length > 0 })
  yield* Effect.flatMap(taken, ([one]) => one!.acknowledge(isProbe(one!.record) ? "accept" : "release")).pipe(
    recover(onError),
    Effect.forkScoped
  )
  const producer = new BatchingProducer(client, yield* Effect.scope, { idempotent: false })
  const probe = producer.send(name, { value: null }, { partition: 0, create: false })
  yield* retrying(client.timeoutMs, () =>
    Effect.flatMap(hasStarted, (has) => (has ? Effect.void : Effect.andThen(probe, Effect.fail(problem))))
  )
  return name
}, Effect.scoped)
