/**
 * Admin handlers for topics. They read from this node's copy of the cluster metadata, and make changes through the
 * Kafka protocol.
 */

import { END, LOCAL_START, PAGED, readOffsets, START } from "@chronik-effect/client/admin/LogOffsets.ts"
import * as Admin from "@chronik-effect/client/admin/TopicAdmin.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { NotFound } from "@chronik-effect/core/admin/AdminErrors.ts"
import type { Input } from "@chronik-effect/core/admin/AdminRpcs.ts"
import { effectiveConfigs } from "@chronik-effect/core/config/TopicSettings.ts"
import { topicConfigValue } from "@chronik-effect/core/config/TopicValues.ts"
import { isMoving, listedReplicasOf } from "@chronik-effect/core/metadata/ListedReplicas.ts"
import type { MetadataImage, PartitionImage, TopicImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { replicationFactorOf } from "@chronik-effect/core/metadata/ReplicationFactor.ts"
import { isTiered } from "@chronik-effect/core/metadata/Tiers.ts"
import { roleOf } from "@chronik-effect/core/model/TopicRoles.ts"
import { onCluster, onTopic } from "@chronik-effect/core/security/Denial.ts"
import { observeAndDecide } from "@chronik-effect/plans/engine/Engine.ts"
import { createTopic } from "@chronik-effect/plans/kinds/TopicCreation.ts"
import { Effect } from "effect"
import { MetadataStore } from "../../metadata/MetadataStore.ts"
import { Partitions } from "../../replication/Partitions.ts"
import { type InternalClient, pageOf } from "../caller/InternalClient.ts"
import type { Allows } from "../caller/Permissions.ts"
import { diskSizes, recordCounts } from "./TopicUsage.ts"

const isHidden = ({ name, internal }: TopicImage, { hideInternal, hideLibrary }: Input<"Topics">): boolean => {
  const role = roleOf(name)
  // Kafka does not mark the schema registry's topic as internal, but it holds no user records either.
  return (internal || role === "schemas" ? hideInternal : role !== undefined && hideLibrary) === true
}

const nameOf = ({ name }: TopicImage): string => name

/** As in `cluster status`, an unfinished copy is out of sync, and a replica that was removed already is not. */
const lacksReplicas = ({ replicas, target, isr }: PartitionImage): boolean =>
  [...replicas, ...target].some((node) => !isr.includes(node))

/** Returns a lookup of the requested figures that only other nodes know. */
const measure = Effect.fnUntraced(function* (
  kafka: InternalClient,
  { brokers }: MetadataImage,
  topics: ReadonlyArray<TopicImage>,
  { records, diskUsage }: Input<"Topics">
) {
  const nodes = [...brokers.values()].filter(({ fenced }) => !fenced).map(({ nodeId }) => nodeId)
  const [counts, sizeOf] = yield* Effect.all(
    [records ? recordCounts(kafka, topics) : Effect.undefined, diskUsage ? diskSizes(kafka, nodes) : Effect.undefined],
    { concurrency: 2 }
  )
  return (topic: TopicImage) => ({ ...(counts && { records: counts.get(topic.name) ?? null }), ...sizeOf?.(topic) })
})

const positionsOf = Effect.fnUntraced(function* (client: KafkaClient, topic: TopicImage) {
  const queries = { start: START, ...(isTiered(topic) && { local: LOCAL_START }), end: END }
  const led = topic.partitions.flatMap(({ partition, leader }) => (leader < 0 ? [] : { topic: topic.name, partition }))
  const logs = new Map((yield* readOffsets(client, led, queries, PAGED)).map((log, at) => [led[at]!.partition, log]))
  return topic.partitions.map((image) => {
    const { partition, leader } = image
    const listed = listedReplicasOf(image)
    const log = logs.get(partition)
    return {
      partition,
      leader,
      leaderEpoch: image.leaderEpoch,
      ...(isMoving(image) ? listed : { replicas: listed.replicas }),
      inSync: image.isr,
      startOffset: log?.start ?? null,
      ...(isTiered(topic) && { localStartOffset: log?.local ?? null }),
      endOffset: log?.end ?? null
    }
  })
})

export const topicHandlers = Effect.fnUntraced(function* (kafka: InternalClient, allows: Allows) {
  const { image, brokerConfig } = yield* MetadataStore
  const partitions = yield* Partitions

  const seesSizes = allows(onCluster("DESCRIBE"))
  const policyOf = (topic: TopicImage) =>
    allows(onTopic("DESCRIBE_CONFIGS", topic.name))
      ? { cleanupPolicy: topicConfigValue(effectiveConfigs(topic), brokerConfig(), "cleanup.policy") }
      : {}
  const summaryOf = ({ name, topicId, internal, partitions: all }: TopicImage) => ({
    topic: name,
    id: topicId,
    internal,
    partitions: all.length,
    replicationFactor: replicationFactorOf({ partitions: all }),
    underReplicated: all.filter(lacksReplicas).length,
    offline: all.filter(({ leader }) => leader < 0).length,
    bytesHere: seesSizes
      ? all.reduce((sum, { partition }) => sum + (partitions.find(name, partition)?.store.sizeBytes ?? 0), 0)
      : -1
  })

  return {
    Topics: (request: Input<"Topics">) =>
      Effect.gen(function* () {
        const all = [...image().topics()].filter(({ name }) => allows(onTopic("DESCRIBE", name)))
        const { hideInternal, hideLibrary, search } = request
        const listed = all.filter((topic) => !isHidden(topic, request))
        const { page, leftOut } = yield* pageOf(listed, nameOf, request)
        const omitted = all.filter((topic) => isHidden(topic, request))
        const hidden =
          hideInternal || hideLibrary ? { hidden: (yield* pageOf(omitted, nameOf, { search, limit: 0 })).leftOut } : {}
        const usageOf = yield* measure(kafka, image(), page, { ...request, diskUsage: seesSizes && request.diskUsage })
        const topics = page.map((topic) => ({ ...summaryOf(topic), ...policyOf(topic), ...usageOf(topic) }))
        return { topics, leftOut, ...hidden }
      }),
    Topic: ({ topic: name }: { readonly topic: string }) =>
      Effect.gen(function* () {
        const topic = image().topic(name)
        if (topic === undefined) return yield* new NotFound({ message: `Topic "${name}" does not exist.` })
        const positions = yield* kafka((client) => positionsOf(client, topic))
        const { topicId: id, internal } = topic
        const configs = allows(onTopic("DESCRIBE_CONFIGS", name)) ? topic.configs : []
        return {
          topic: name,
          id,
          internal,
          partitions: positions,
          ...policyOf(topic),
          configs: Object.fromEntries(configs)
        }
      }),
    CreateTopic: (request: Input<"CreateTopic">) =>
      Effect.map(
        kafka.request((client) => createTopic.perform(client, request)),
        ({ findings, ...sizes }) => ({ ...sizes, ...(findings.length > 0 && { findings }) })
      ),
    CheckTopic: (request: Input<"CheckTopic">) =>
      Effect.map(
        kafka.request((client) => observeAndDecide(createTopic, client, request)),
        ({ findings }) => ({ findings })
      ),
    DeleteTopic: ({ topic }: Input<"DeleteTopic">) => kafka((client) => Admin.deleteTopic(client, topic)),
    AddPartitions: ({ topic, partitions: count }: { readonly topic: string; readonly partitions: number }) =>
      kafka((client) => Admin.addPartitions(client, topic, count))
  }
})
