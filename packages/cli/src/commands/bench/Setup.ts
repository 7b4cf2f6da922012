/**
 * The setup of a benchmark run: its topic, the end offsets before the run, and its dedicated connections.
 *
 * A topic that the run created is deleted when the scope closes, even after a failure or an interrupt.
 */

import { END, readOffsets, START } from "@chronik-effect/client/admin/LogOffsets.ts"
import * as Admin from "@chronik-effect/client/admin/TopicAdmin.ts"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { BrokerAddress } from "@chronik-effect/client/connection/ClientOptions.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { leadersOf, requireAll } from "@chronik-effect/client/connection/Leaders.ts"
import { initProducerId, produceLane } from "@chronik-effect/client/produce/Produce.ts"
import { ProduceApi } from "@chronik-effect/core/protocol/messages/00_Produce.ts"
import { warn } from "@chronik-effect/platform/terminal/Output.ts"
import * as Effect from "effect/Effect"
import type * as Scope from "effect/Scope"
import { BatchSource } from "./Content.ts"
import type { Ledger } from "./Ledger.ts"
import type { Plan } from "./Plan.ts"
import { SharedProducer, type Sink } from "./SharedProducer.ts"

export interface Setup {
  readonly client: KafkaClient
  readonly topic: string
  readonly topicId: string
  /** Whether the topic existed before the run. If so, it may contain other records, and is not deleted. */
  readonly preexisting: boolean
  /** The leader of each partition when the run began. */
  readonly leaders: ReadonlyArray<BrokerAddress>
  /** The log start offset of each partition. */
  readonly firstOffsets: ReadonlyArray<number>
  /** End offset of each partition when the run began. */
  readonly startOffsets: ReadonlyArray<number>
}

/** One sender that produces to one partition. */
export interface Lane {
  readonly index: number
  readonly partition: number
  readonly sink: Sink
  readonly source: BatchSource
}

/** The number of connections that are opened concurrently. */
const CONNECT_CONCURRENCY = 32

export const prepareSetup = (
  client: KafkaClient,
  plan: Plan,
  ownName: string
): Effect.Effect<Setup, ClientError, Scope.Scope> =>
  Effect.gen(function* () {
    const preexisting = plan.topic !== undefined
    const name = plan.topic ?? ownName
    if (!preexisting) {
      const { partitions, replicationFactor } = plan
      yield* Effect.acquireRelease(Admin.createTopic(client, { name, partitions, replicationFactor }), () =>
        Effect.catch(Admin.deleteTopic(client, name), ({ message }) =>
          Effect.sync(() => warn(`The temporary topic ${name} may still exist. ${message}`))
        )
      )
    }
    // Each attempt fetches fresh metadata: the cluster may need a moment to elect a leader for every partition.
    const topic = yield* client.retry(() => client.topic(name, true))
    const places = topic.partitions.map((_, partition) => ({ topic: name, partition }))
    const logs = yield* readOffsets(client, places, { start: START, end: END })
    const firstOffsets = logs.map(({ start }) => start)
    const startOffsets = logs.map(({ end }) => end)
    const leaders = yield* Effect.flatMap(leadersOf(client, places), requireAll)
    return { client, topic: name, topicId: topic.topicId, preexisting, leaders, firstOffsets, startOffsets }
  })

/**
 * Opens `count` lanes, round-robin across the partitions. Each lane has its own connection to the partition's leader,
 * unless the plan has a shared producer.
 */
export const openLanes = (
  setup: Setup,
  plan: Plan,
  ledger: Ledger,
  count: number,
  recordsPerBatch: number
): Effect.Effect<ReadonlyArray<Lane>, ClientError, Scope.Scope> => {
  const { client, topic, topicId, startOffsets } = setup
  const open = (partition: number) =>
    Effect.gen(function* () {
      const index = ledger.openLane(partition)
      const connection = yield* client.dedicated(setup.leaders[partition]!, { reuseFrames: true })
      const sink = yield* produceLane(connection, { topic, topicId, partition }, plan.acks, client.timeoutMs)
      const source = new BatchSource(plan, ledger.tag, index, recordsPerBatch)
      if (plan.idempotent) source.setProducer(yield* initProducerId(client))
      return { index, partition, sink, source }
    })
  const partitions = Array.from({ length: count }, (_, i) => i % startOffsets.length)
  if (plan.sharedProducer) return openSharedLanes(setup, plan, ledger, partitions)
  return Effect.forEach(partitions, open, { concurrency: CONNECT_CONCURRENCY })
}

/** Opens a lane for each entry of `partitions`. The lanes share one producer id, and one connection per leader. */
const openSharedLanes = Effect.fnUntraced(function* (
  { client, topic, topicId, leaders }: Setup,
  plan: Plan,
  ledger: Ledger,
  partitions: ReadonlyArray<number>
): Effect.fn.Return<ReadonlyArray<Lane>, ClientError, Scope.Scope> {
  const identity = plan.idempotent ? yield* initProducerId(client) : undefined
  const options = { topic, topicId, acks: plan.acks, codec: plan.codec, timeoutMs: client.timeoutMs, identity }
  const producers = new Map<number, SharedProducer>()
  const lanes: Array<Lane> = []
  for (const partition of partitions) {
    const leader = leaders[partition]!
    if (!producers.has(leader.nodeId)) {
      const connection = yield* client.dedicated(leader)
      const version = connection.versionOf(ProduceApi)
      if (typeof version !== "number") return yield* version
      producers.set(leader.nodeId, new SharedProducer(connection, version, options))
    }
    const index = ledger.openLane(partition)
    const sink = producers.get(leader.nodeId)!.sinkOf(partition)
    lanes.push({ index, partition, sink, source: new BatchSource(plan, ledger.tag, index, 1) })
  }
  return lanes
})
