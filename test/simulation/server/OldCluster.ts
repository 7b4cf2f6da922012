/**
 * Makes a simulated cluster old before its faults and clients start, and checks the old records at the end of the run.
 *
 * Clients write the leftovers, and a wide gap at the start of the workload's partitions. Thousands of elections would
 * take too long, so the old logs are written straight to the stores of isolated nodes, which then restart.
 */

import { alterConfigs } from "@chronik-effect/client/admin/ConfigAdmin.ts"
import { createTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { FILLER_OFFSETS_MAX, fillerBatch } from "@chronik-effect/core/log/CleanBatch.ts"
import { MetadataStore } from "@chronik-effect/server/metadata/MetadataStore.ts"
import { Partitions } from "@chronik-effect/server/replication/Partitions.ts"
import { LogCleaner } from "@chronik-effect/server/storage/cleaning/LogCleaner.ts"
import { Flusher } from "@chronik-effect/server/storage/flush/Flusher.ts"
import { importBatches } from "@chronik-effect/transfer/import/Importer.ts"
import { Context, Effect, type Scope } from "effect"
import { differenceFrom } from "../../endurance/OldChecks.ts"
import { elect, writeLeftovers } from "../../endurance/OldHistory.ts"
import { batchOf, compactedLog, epochsLog, mergedLog, type OldLog } from "../../endurance/OldLogs.ts"
import { Violation } from "../check/Checker.ts"
import type { ClientWorld } from "./clients/ClientWorld.ts"
import { whyNotConverged } from "./ServerConvergence.ts"
import type { ServerNode, Services } from "./ServerNode.ts"
import type { SimProcess } from "./SimProcess.ts"

const WRITTEN_MS = 1_600_000_000_000
const OLD_LOGS: ReadonlyArray<OldLog> = [
  compactedLog(WRITTEN_MS),
  epochsLog(WRITTEN_MS, 1_500, (epoch) => epoch % 50 < 2),
  mergedLog(WRITTEN_MS)
]
const LEFTOVERS = { groups: 20, producers: 20, transactionalIds: 10, deletedTopics: 2 }
/** The workload's offsets cross 2^32 during the run. */
const FIRST_OFFSET = 2 ** 32 - 10
const TIMEOUT_MS = 20_000

export interface Steps {
  readonly until: (missing: () => string | undefined) => void
  readonly finish: <A, E>(what: string, effect: Effect.Effect<A, E, Scope.Scope>, on?: SimProcess) => A
}

const createTopics = Effect.fnUntraced(function* ({ options, places }: ClientWorld, kafka: KafkaClient) {
  const { replicationFactor, minInSync } = options
  const create = (name: string, partitions: number, configs: OldLog["configs"]) =>
    createTopic(kafka, { name, partitions, replicationFactor, configs: new Map(Object.entries(configs)) })
  for (const [topic, partitions] of Map.groupBy(places, (place) => place.topic)) {
    yield* create(topic, partitions.length, { "min.insync.replicas": String(minInSync), "import.source": "past" })
    const { topicId } = yield* kafka.retry(() => kafka.topic(topic))
    for (const place of partitions)
      yield* importBatches(kafka, { ...place, topicId, source: "past" }, [], { offset: 0, endOffset: FIRST_OFFSET })
    yield* alterConfigs(kafka, { kind: "topic", name: topic }, [{ _tag: "Unset", name: "import.source" }])
  }
  yield* writeLeftovers(kafka, LEFTOVERS, { partitions: 1, replicationFactor })
  for (const { topic, configs } of OLD_LOGS) yield* create(topic, 1, configs)
})

const skipEpochs = Effect.fnUntraced(function* ({ topic, epochEnds }: OldLog) {
  const { image } = yield* MetadataStore
  // The controller may change the partition first.
  while (image().topic(topic)!.partitions[0]!.leaderEpoch < epochEnds.length) yield* elect(topic, epochEnds.length)
})

const writeLog = Effect.fnUntraced(function* ({ topic, records, epochEnds, mergedInto = 0 }: OldLog) {
  const store = (yield* Partitions).find(topic, 0)?.store
  if (store === undefined) return
  const { latestEpoch } = store.epochs
  const append = Effect.fnUntraced(function* (batch: Uint8Array, epoch: number) {
    while (store.append(batch, 0, batch.length, store.logEndOffset, epoch, 0) < 0) yield* Effect.sleep(1)
  })
  store.reset(0, mergedInto, false, undefined)
  for (const epoch of epochEnds.keys()) {
    store.beginEpoch(epoch)
    for (const record of records.filter((one) => one.epoch === epoch)) {
      for (let end = store.logEndOffset; end < record.offset; end = store.logEndOffset)
        yield* append(fillerBatch(end, Math.min(record.offset, end + FILLER_OFFSETS_MAX), epoch), epoch)
      yield* append(batchOf(record), epoch)
    }
  }
  store.beginEpoch(latestEpoch)
  yield* store.context.journal.durable
})

const flushAndCompact = Effect.fnUntraced(function* ({ topic }: OldLog) {
  const store = (yield* Partitions).find(topic, 0)?.store
  if (store !== undefined) yield* (yield* Flusher).flushNow(store)
  yield* Effect.repeat((yield* LogCleaner).round, { until: (passes) => passes === 0 })
})

export const growOld = (world: ClientWorld, { until, finish }: Steps): void => {
  const { nodes, network } = world.cluster
  const converge = () => until(() => whyNotConverged(nodes))
  const onNode = ({ services, process }: ServerNode, work: (log: OldLog) => Effect.Effect<void, unknown, Services>) =>
    finish("the old logs", Effect.provide(Effect.forEach(OLD_LOGS, work), services!), process)
  const links = nodes.flatMap((from) => nodes.filter((to) => to !== from).map((to) => [from.node, to.node] as const))
  converge()
  finish(
    "the old topics",
    Effect.flatMap(world.kafka(TIMEOUT_MS), (kafka) => createTopics(world, kafka))
  )
  converge()
  onNode(nodes[0]!, skipEpochs)
  converge()
  for (const link of links) network.cut(...link)
  for (const node of nodes) {
    onNode(node, writeLog)
    node.crash("killed")
  }
  for (const link of links) network.mend(...link)
  world.cluster.start()
  converge()
  for (const node of nodes) onNode(node, flushAndCompact)
  world.oldPlaces = OLD_LOGS
  world.isGrowingOld = false
  world.cover("aged")
}

/** Retention deletes whole files, so each must have rolled by its records' time. Only compaction may join files. */
const checkRolls = ({ node, services }: ServerNode, { topic, records }: OldLog): void => {
  const store = services && Context.get(services, Partitions).find(topic, 0)?.store
  if (store === undefined || store.identity.settings().compacts) return
  for (const { baseOffset, endOffset, logPath } of store.segments.files) {
    const times = records.filter(({ offset }) => offset >= baseOffset && offset < endOffset).map((one) => one.timestamp)
    if (Math.max(...times) - Math.min(...times) > store.identity.settings().segmentMs)
      throw new Violation("segment-not-rolled", `${logPath} on node ${node} spans more than segment.ms`)
  }
}

export const checkOldLogs = Effect.fnUntraced(function* (world: ClientWorld) {
  const kafka = yield* world.kafka(TIMEOUT_MS)
  for (const log of OLD_LOGS) {
    const difference = yield* differenceFrom(kafka, log)
    if (difference !== undefined) throw new Violation("old-log-differs", difference)
    for (const node of world.cluster.nodes) checkRolls(node, log)
  }
})
