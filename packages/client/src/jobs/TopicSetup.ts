/** Creates the topics that hold copies of jobs, so that a copy is as safe as its original. */

import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import * as Clock from "effect/Clock"
import * as Effect from "effect/Effect"
import type * as Scope from "effect/Scope"
import { createTopic, type NewTopic, topicConfigs, validateTopic } from "../Admin.ts"
import { brokerError, type ClientError, clientError } from "../ClientError.ts"
import { describeConfigs } from "../ConfigAdmin.ts"
import { listFeatures } from "../FeatureAdmin.ts"
import { type KafkaClient, retrying } from "../KafkaClient.ts"
import { makeProducer } from "../Produce.ts"
import { shareOffsets } from "../ShareGroupAdmin.ts"
import { makeShareConsumer } from "../share/ShareConsumer.ts"
import { recover } from "../share/ShareSession.ts"
import { isProbe } from "./JobHeaders.ts"
import { retryTopicOf, STAY_MS, waitTopicOf } from "./JobTopics.ts"

export type Configs = ReadonlyMap<string, string | null>

const SIZE = "max.message.bytes"
const MIN_IN_SYNC = "min.insync.replicas"
/** The room for the headers that a retry or a dead letter adds. */
const HEADER_BYTES_MAX = 64 * 1024
const DEFAULT_SIZE = 1_048_588
/** Kafka's codes of ACL operations. */
const OPERATIONS = { Read: 3, Write: 4 } as const

export const isForbidden = ({ code }: ClientError): boolean =>
  code === ErrorCode.TOPIC_AUTHORIZATION_FAILED ||
  code === ErrorCode.GROUP_AUTHORIZATION_FAILED ||
  code === ErrorCode.CLUSTER_AUTHORIZATION_FAILED

/** Returns `fallback` if the client lacks the permission for the call. */
export const ifAllowed = <A, B>(call: Effect.Effect<A, ClientError>, fallback: B): Effect.Effect<A | B, ClientError> =>
  Effect.catchIf(call, isForbidden, () => Effect.succeed(fallback))

/** Returns a topic's configs, or none if the client may not read them. */
export const configsOf = (client: KafkaClient, topic: string): Effect.Effect<Configs, ClientError> =>
  Effect.map(ifAllowed(topicConfigs(client, topic), []), (all) => new Map(all.map(({ name, value }) => [name, value])))

/** Tells chronik-effect from Apache Kafka, which always has this feature. */
export const isChronik = (client: KafkaClient): Effect.Effect<boolean, ClientError> =>
  Effect.map(listFeatures(client), (all) => all.every(({ feature }) => feature !== "kraft.version"))

export const topicExists = (client: KafkaClient, topic: string): Effect.Effect<boolean, ClientError> =>
  client.atAny(() =>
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
  client.atAny(
    Effect.fnUntraced(function* (connection) {
      const request = { topics: [{ name }], allowAutoTopicCreation: false, includeTopicAuthorizedOperations: true }
      const [topic] = (yield* connection.request(MetadataApi, request)).topics
      if (topic?.errorCode !== ErrorCode.NONE)
        return yield* brokerError(topic?.errorCode ?? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, `Topic ${name}`)
      // A broker that does not report the permissions returns a negative number.
      const allowed = topic.topicAuthorizedOperations
      const missing = operations.find((one) => allowed >= 0 && (allowed & (1 << OPERATIONS[one])) === 0)
      if (missing !== undefined)
        yield* brokerError(ErrorCode.TOPIC_AUTHORIZATION_FAILED, `Topic ${name}`, `${missing} is not allowed.`)
    })
  )

/** Returns the configs that a topic must change to keep whole copies of jobs for as long as their own topic does. */
export function configsToKeep(jobs: Configs, copies: Configs): Map<string, string> {
  const changes = new Map<string, string>()
  const unlimited = (value: number) => (value < 0 ? Number.POSITIVE_INFINITY : value)
  const raise = (name: string, value: string) => {
    if (unlimited(Number(copies.get(name) ?? 0)) < unlimited(Number(value))) changes.set(name, value)
  }
  raise("retention.ms", jobs.get("cleanup.policy")?.includes("delete") ? (jobs.get("retention.ms") ?? "-1") : "-1")
  raise("retention.bytes", "-1")
  raise(SIZE, `${Math.min(Number(jobs.get(SIZE) ?? DEFAULT_SIZE) + HEADER_BYTES_MAX, 0x7fff_ffff)}`)
  if (copies.get("cleanup.policy") !== "delete") changes.set("cleanup.policy", "delete")
  return changes
}

/** Creates a missing topic with the replication of `model`. Returns whether it did. */
export const createLike = Effect.fnUntraced(function* (
  client: KafkaClient,
  model: string,
  topic: NewTopic,
  configsFor: (ofModel: Configs, defaults: Configs) => Iterable<readonly [string, string]> = configsToKeep
): Effect.fn.Return<boolean, ClientError> {
  if (yield* topicExists(client, topic.name)) return false
  const { partitions } = yield* client.atAny(() => client.placement(model))
  const ofModel = yield* configsOf(client, model)
  const create = Effect.fnUntraced(function* (replicationFactor?: number, minInSync?: string | null) {
    const defaults = yield* validateTopic(client, { ...topic, replicationFactor })
    const configs = new Map([...configsFor(ofModel, defaults), ...(topic.configs ?? [])])
    if (minInSync && minInSync !== defaults.get(MIN_IN_SYNC)) configs.set(MIN_IN_SYNC, minInSync)
    yield* createTopic(client, { ...topic, replicationFactor, configs })
    return true
  })
  return yield* create(partitions[0]?.replicaNodes.length, ofModel.get(MIN_IN_SYNC)).pipe(
    Effect.catchIf(
      ({ code }) => code === ErrorCode.INVALID_REPLICATION_FACTOR,
      () => create()
    ),
    Effect.catchIf(
      ({ code }) => code === ErrorCode.TOPIC_ALREADY_EXISTS,
      () => Effect.succeed(false)
    )
  )
})

/** Retention never deletes a waiting job, and the topic rejects a job that is too large for its destination. */
export const ensureWaitTopic = (client: KafkaClient, destination: string): Effect.Effect<unknown, ClientError> =>
  createLike(client, destination, { name: waitTopicOf(destination), partitions: STAY_MS.length }, (model) =>
    Object.entries({
      "message.timestamp.type": "LogAppendTime",
      "cleanup.policy": "delete",
      "retention.ms": "-1",
      "retention.bytes": "-1",
      // Only whole segments are freed.
      "segment.bytes": `${Math.max(64 * 2 ** 20, Number(model.get(SIZE) ?? 0))}`,
      ...(model.get(SIZE) ? { [SIZE]: model.get(SIZE)! } : {})
    })
  )

/** Returns the group's retry topic for `topic`, once the group is certain to get every job that is sent to it. */
export const ensureRetryTopic = Effect.fnUntraced(function* (
  client: KafkaClient,
  group: string,
  topic: string
): Effect.fn.Return<string, ClientError, Scope.Scope> {
  const name = retryTopicOf(group, topic)
  yield* createLike(client, topic, { name, partitions: 1 })
  yield* requireAccess(client, name, "Write")
  const configs = yield* ifAllowed(describeConfigs(client, { kind: "group", name: group }), [])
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
  const producer = yield* makeProducer(client)
  const probe = producer.send(name, 0, [{ value: null, timestamp: yield* Clock.currentTimeMillis }])
  yield* retrying(client.timeoutMs, () =>
    Effect.flatMap(hasStarted, (has) => (has ? Effect.void : Effect.andThen(probe, Effect.fail(problem))))
  )
  return name
}, Effect.scoped)
