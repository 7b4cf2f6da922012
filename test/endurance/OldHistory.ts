/**
 * Gives a running standalone node the history of a year. Clients write everything through the Kafka protocol. Import
 * requests stand in for the billions of records that compaction has removed, and elections are metadata commands.
 */

import { alterConfigs } from "@chronik-effect/client/admin/ConfigAdmin.ts"
import { createTopic, deleteTopic, type NewTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { brokerError, type ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { toGroup, toTransaction } from "@chronik-effect/core/protocol/codec/Destination.ts"
import { OffsetCommitApi } from "@chronik-effect/core/protocol/messages/08_OffsetCommit.ts"
import { InitProducerIdApi } from "@chronik-effect/core/protocol/messages/22_InitProducerId.ts"
import { MetadataStore } from "@chronik-effect/server/metadata/MetadataStore.ts"
import { importBatches } from "@chronik-effect/transfer/import/Importer.ts"
import { Clock, Effect } from "effect"
import { makeProducer } from "../support/Producer.ts"
import { batchOf, compactedLog, epochsLog, type OldLog, range, segmentsLog } from "./OldLogs.ts"

export interface Age {
  /** The segments of the topic `segments`, with one record each. */
  readonly segments: number
  /** The partitions that share those segments. The time to build a partition grows with the square of its files. */
  readonly segmentPartitions: number
  /** The leader epochs of the topic `epochs`. Every third epoch is empty. */
  readonly epochs: number
  /** The groups `job-0` and up. Each has committed an offset for every partition of the topic `jobs`. */
  readonly groups: number
  /** Idempotent producers that have each written one record to `jobs`. */
  readonly producers: number
  /** The transactional ids `job-0` and up. */
  readonly transactionalIds: number
  readonly deletedTopics: number
}

export const YEAR: Age = {
  segments: 50_000,
  segmentPartitions: 10,
  epochs: 3_000,
  groups: 20_000,
  producers: 10_000,
  transactionalIds: 10_000,
  deletedTopics: 1_000
}
/** Has the same wide gaps, and more than 1,024 epochs with records. */
export const MONTH: Age = {
  segments: 500,
  segmentPartitions: 2,
  epochs: 1_800,
  groups: 200,
  producers: 100,
  transactionalIds: 100,
  deletedTopics: 10
}

export const JOB_PARTITIONS = 50

const SOURCE = "history"

/** Gives the leader of a topic's first partition a new epoch. */
export const elect = Effect.fnUntraced(function* (topic: string, leaderEpoch: number) {
  const metadata = yield* MetadataStore
  const { topicId, partitions } = metadata.image().topic(topic)!
  const { leader, isr, leaderEpoch: expectedEpoch, configVersion: expectedConfigVersion } = partitions[0]!
  const directoryId = metadata.image().brokers.get(leader)?.directoryId ?? ""
  const change = { election: { leader, leaderEpoch, unclean: false, directoryId }, isr }
  const expected = { topicId, partition: 0, expectedEpoch, expectedConfigVersion }
  const ops = [{ ...expected, ...change, replicas: null, adding: null, removing: null }]
  yield* metadata.propose({ _tag: "PartitionOps", ops }, Number.POSITIVE_INFINITY)
})

const writeTopic = Effect.fnUntraced(function* (client: KafkaClient, logs: ReadonlyArray<OldLog>) {
  const { topic } = logs[0]!
  const configs = new Map(Object.entries({ ...logs[0]!.configs, "import.source": SOURCE }))
  yield* createTopic(client, { name: topic, partitions: logs.length, configs })
  const { topicId } = yield* client.topic(topic)
  for (const { partition, records, epochEnds } of logs) {
    const byEpoch = Map.groupBy(records, ({ epoch }) => epoch)
    for (const [epoch, endOffset] of epochEnds.entries()) {
      if (epoch > 0) yield* elect(topic, epoch)
      const [batches, offset] = [byEpoch.get(epoch)?.map(batchOf) ?? [], epochEnds[epoch - 1] ?? 0]
      yield* importBatches(client, { topic, topicId, partition, source: SOURCE }, batches, { offset, endOffset })
    }
  }
  yield* alterConfigs(client, { kind: "topic", name: topic }, [{ _tag: "Unset", name: "import.source" }])
})

const repeat = (count: number, task: (index: number) => Effect.Effect<unknown, ClientError>) =>
  Effect.forEach(range(count), task, { concurrency: 32, discard: true })

const check = (what: string, errorCode: number): Effect.Effect<void, ClientError> =>
  errorCode === 0 ? Effect.void : Effect.fail(brokerError(errorCode, what))

/** Leaves behind what short-lived clients do. `jobs` has the shape of the topic that they use. */
export const writeLeftovers = Effect.fnUntraced(function* (
  client: KafkaClient,
  age: Pick<Age, "groups" | "producers" | "transactionalIds" | "deletedTopics">,
  jobs: Omit<NewTopic, "name"> & { readonly partitions: number }
) {
  const timestamp = yield* Clock.currentTimeMillis
  const produce = (topic: string, partition: number) =>
    Effect.flatMap(makeProducer(client, { idempotent: true }), ({ send }) =>
      send(topic, partition, [{ timestamp, value: Buffer.from("job") }])
    )
  yield* createTopic(client, { name: "jobs", ...jobs })
  yield* repeat(age.producers, (i) => produce("jobs", i % jobs.partitions))
  yield* repeat(age.deletedTopics, (i) => {
    const name = `deleted-${i}`
    return Effect.all([createTopic(client, { name, partitions: 1 }), produce(name, 0), deleteTopic(client, name)])
  })
  const partitions = range(jobs.partitions).map((partitionIndex) => ({ partitionIndex, committedOffset: 1 }))
  const topics = [{ name: "jobs", topicId: (yield* client.topic("jobs")).topicId, partitions }]
  yield* repeat(age.groups, (i) =>
    client.at(toGroup(`job-${i}`), (at) =>
      Effect.flatMap(at.request(OffsetCommitApi, { groupId: `job-${i}`, topics }), (response) =>
        check("OffsetCommit", response.topics[0]!.partitions[0]!.errorCode)
      )
    )
  )
  yield* repeat(age.transactionalIds, (i) => {
    const request = { transactionalId: `job-${i}`, transactionTimeoutMs: 60_000 }
    return client.at(toTransaction(request.transactionalId), (at) =>
      Effect.flatMap(at.request(InitProducerIdApi, request), (one) => check("InitProducerId", one.errorCode))
    )
  })
})

export const writeHistory = Effect.fnUntraced(function* (
  client: KafkaClient,
  age: Age
): Effect.fn.Return<ReadonlyArray<OldLog>, unknown, MetadataStore> {
  const nowMs = yield* Clock.currentTimeMillis
  const segments = range(age.segmentPartitions).map((i) => segmentsLog(nowMs, i, age.segments / age.segmentPartitions))
  const topics = [[compactedLog(nowMs)], [epochsLog(nowMs, age.epochs, (epoch) => epoch % 3 < 2)], segments]
  yield* writeLeftovers(client, age, { partitions: JOB_PARTITIONS })
  for (const logs of topics) yield* writeTopic(client, logs)
  return topics.flat()
})
