/**
 * Gives a running standalone node the history of a year. Clients write everything through the Kafka protocol. Import
 * requests stand in for the billions of records that compaction has removed, and elections are metadata commands.
 */
import { createTopic, deleteTopic } from "@chronik-effect/client/Admin.ts"
import { brokerError, type ClientError } from "@chronik-effect/client/ClientError.ts"
import { alterConfigs } from "@chronik-effect/client/ConfigAdmin.ts"
import type { KafkaClient } from "@chronik-effect/client/KafkaClient.ts"
import { makeProducer } from "@chronik-effect/client/Produce.ts"
import { OffsetCommitApi } from "@chronik-effect/core/protocol/messages/08_OffsetCommit.ts"
import { InitProducerIdApi } from "@chronik-effect/core/protocol/messages/22_InitProducerId.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { importBatches } from "@chronik-effect/server/client/restore/Importer.ts"
import { MetadataStore } from "@chronik-effect/server/metadata/MetadataStore.ts"
import { Effect } from "effect"

export interface Age {
  /** The segments of the topic `segments`, with one record each. */
  readonly segments: number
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
  epochs: 3_000,
  groups: 20_000,
  producers: 10_000,
  transactionalIds: 10_000,
  deletedTopics: 1_000
}
/** Has the same wide gaps, and more than 1,024 epochs with records. */
export const MONTH: Age = {
  segments: 500,
  epochs: 1_800,
  groups: 200,
  producers: 100,
  transactionalIds: 100,
  deletedTopics: 10
}

export const JOB_PARTITIONS = 50

export interface OldRecord {
  readonly offset: number
  readonly epoch: number
  readonly timestamp: number
  readonly key: string
  readonly value: string
}

/** What was written to the three topics that have one partition. `compacted` keeps only each key's last record. */
export type OldRecords = Readonly<Record<"segments" | "epochs" | "compacted", ReadonlyArray<OldRecord>>>

type Step = "election" | { readonly key: string; readonly gap?: number }

const YEAR_MS = 365 * 24 * 3_600_000
const SOURCE = "history"

/** Compaction leaves only the numbered keys, so the gaps join across elections. */
const COMPACTED: ReadonlyArray<Step> = [0, 1, 2].flatMap((round): ReadonlyArray<Step> => {
  const [update, leap] = [{ key: "counter" }, { key: "counter", gap: 1.2e9 * (round + 1) }]
  return [update, "election", update, leap, leap, "election", update, update, { key: `key-${round}` }]
})

const range = (length: number): Array<number> => Array.from({ length }, (_, index) => index)

const elect = Effect.fnUntraced(function* (topicId: string, leaderEpoch: number) {
  const metadata = yield* MetadataStore
  const election = { leader: 1, leaderEpoch, unclean: false, directoryId: metadata.image().brokers.get(1)!.directoryId }
  const expected = { topicId, partition: 0, expectedEpoch: leaderEpoch - 1, expectedConfigVersion: 0 }
  const ops = [{ ...expected, election, isr: [1], replicas: null, adding: null, removing: null }]
  yield* metadata.propose({ _tag: "PartitionOps", ops }, Number.POSITIVE_INFINITY)
})

/** Creates a topic, and spreads the steps over the past year. */
const writeLog = Effect.fnUntraced(function* (
  client: KafkaClient,
  topic: string,
  configs: Readonly<Record<string, string>>,
  steps: ReadonlyArray<Step>
) {
  const all = new Map(Object.entries({ "retention.ms": "-1", "import.source": SOURCE, ...configs }))
  yield* createTopic(client, { name: topic, partitions: 1, configs: all })
  const target = { topic, topicId: (yield* client.topic(topic)).topicId, partition: 0, source: SOURCE }
  const records: Array<OldRecord> = []
  const batches: Array<Uint8Array> = []
  const startMs = Date.now() - YEAR_MS
  let [offset, endOffset, epoch] = [0, 0, 0]
  for (const [i, step] of steps.entries()) {
    if (step === "election") {
      offset = yield* importBatches(client, target, batches.splice(0), { offset, endOffset })
      yield* elect(target.topicId, ++epoch)
      continue
    }
    const [baseOffset, timestamp] = [endOffset + (step.gap ?? 0), startMs + Math.floor((YEAR_MS * i) / steps.length)]
    const [key, value] = [step.key, `${topic}-${baseOffset}`]
    records.push({ offset: baseOffset, epoch, timestamp, key, value })
    batches.push(buildBatch([{ timestamp, key: Buffer.from(key), value: Buffer.from(value) }], { baseOffset }))
    endOffset = baseOffset + 1
  }
  yield* importBatches(client, target, batches, { offset, endOffset })
  yield* alterConfigs(client, { kind: "topic", name: topic }, [{ _tag: "Unset", name: "import.source" }])
  return records
})

const repeat = (count: number, task: (index: number) => Effect.Effect<unknown, ClientError>) =>
  Effect.forEach(range(count), task, { concurrency: 32, discard: true })

const check = (what: string, errorCode: number): Effect.Effect<void, ClientError> =>
  errorCode === 0 ? Effect.void : Effect.fail(brokerError(errorCode, what))

const writeLeftovers = Effect.fnUntraced(function* (client: KafkaClient, age: Age) {
  const produce = (topic: string, partition: number) =>
    Effect.flatMap(makeProducer(client, { idempotent: true }), ({ send }) =>
      send(topic, partition, [{ timestamp: Date.now(), value: Buffer.from("job") }])
    )
  yield* createTopic(client, { name: "jobs", partitions: JOB_PARTITIONS })
  yield* repeat(age.producers, (i) => produce("jobs", i % JOB_PARTITIONS))
  yield* repeat(age.deletedTopics, (i) => {
    const name = `deleted-${i}`
    return Effect.all([createTopic(client, { name, partitions: 1 }), produce(name, 0), deleteTopic(client, name)])
  })
  const partitions = range(JOB_PARTITIONS).map((partitionIndex) => ({ partitionIndex, committedOffset: 1 }))
  const topics = [{ name: "jobs", topicId: (yield* client.topic("jobs")).topicId, partitions }]
  yield* repeat(age.groups, (i) =>
    client.atCoordinator(`job-${i}`, (at) =>
      Effect.flatMap(at.request(OffsetCommitApi, { groupId: `job-${i}`, topics }), (response) =>
        check("OffsetCommit", response.topics[0]!.partitions[0]!.errorCode)
      )
    )
  )
  yield* repeat(age.transactionalIds, (i) => {
    const request = { transactionalId: `job-${i}`, transactionTimeoutMs: 60_000 }
    return client.atCoordinator(
      request.transactionalId,
      (at) => Effect.flatMap(at.request(InitProducerIdApi, request), (one) => check("InitProducerId", one.errorCode)),
      "transaction"
    )
  })
})

export const writeHistory = Effect.fnUntraced(function* (
  client: KafkaClient,
  age: Age
): Effect.fn.Return<OldRecords, unknown, MetadataStore> {
  const record = (i: number): Step => ({ key: `key-${i}`, gap: i === 1 ? 2 ** 32 : 0 })
  const elections = range(age.epochs).flatMap((i): Array<Step> => [...(i % 3 === 2 ? [] : [record(i)]), "election"])
  const compacts = { "cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0" }
  yield* writeLeftovers(client, age)
  return {
    compacted: yield* writeLog(client, "compacted", compacts, COMPACTED),
    epochs: yield* writeLog(client, "epochs", {}, elections),
    segments: yield* writeLog(client, "segments", { "segment.ms": "60000" }, range(age.segments).map(record))
  }
})
