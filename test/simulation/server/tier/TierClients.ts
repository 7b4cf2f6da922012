/**
 * The clients that the option `tiers` adds. The usual topics are tiered too, but only `TIERED` has timestamps, a
 * retention, unclean elections, and an operator who turns tiered storage on and off.
 */

import { reassign } from "@chronik-effect/client/admin/ClusterAdmin.ts"
import { alterConfigs } from "@chronik-effect/client/admin/ConfigAdmin.ts"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import type { Prng } from "@chronik-effect/core/base/Prng.ts"
import { toController } from "@chronik-effect/core/protocol/codec/Destination.ts"
import { ElectLeadersApi } from "@chronik-effect/core/protocol/messages/43_ElectLeaders.ts"
import type { RecordInput } from "@chronik-effect/core/record/BatchBuilder.ts"
import { Effect } from "effect"
import { deleteRecords } from "../../../support/DeleteRecords.ts"
import { makeProducer } from "../../../support/Producer.ts"
import { exponential } from "../../kernel/Draw.ts"
import type { Options } from "../../kernel/Options.ts"
import type { ClientWorld } from "../clients/ClientWorld.ts"
import { type Act, again } from "../clients/Operators.ts"
import { EPOCH_MS } from "../SimProcess.ts"
import { Writer } from "../scenes/Writer.ts"
import { fetchAt, leaderOf, search } from "./TierReads.ts"
import type { TierWatch } from "./TierWatch.ts"

export const TIERED = "tiered"
const NAME = `${TIERED}/0`

export type Configs = Readonly<Record<string, string | number | boolean>>

export const configsOf = (configs: Configs): Map<string, string> =>
  new Map(Object.entries(configs).map(([name, value]) => [name, String(value)]))

export const tierConfigs = (options: Options, topic: string): Map<string, string> =>
  configsOf({
    "remote.storage.enable": topic !== TIERED || options.toggleEveryMs === 0,
    "remote.log.delete.on.disable": true,
    "segment.ms": 40,
    "file.delete.delay.ms": 0,
    "local.retention.ms": options.localRetentionMs,
    "local.retention.bytes": options.localRetentionBytes,
    ...(topic === TIERED && {
      "retention.ms": options.retentionMs || -1,
      "retention.bytes": options.retentionBytes || -1
    })
  })

export const configure = (kafka: KafkaClient, topic: string, configs: Configs): Effect.Effect<void, ClientError> =>
  alterConfigs(
    kafka,
    { kind: "topic", name: topic },
    [...configsOf(configs)].map(([name, value]) => ({ _tag: "Set", name, value }))
  )

export const deleteBelow = (
  { records }: TierWatch,
  kafka: KafkaClient,
  offset: number
): Effect.Effect<void, ClientError> =>
  Effect.suspend(() => {
    records.deleting(NAME, offset)
    return Effect.map(deleteRecords(kafka, TIERED, 0, offset), () => records.deleted(NAME, offset))
  })

export const electUnclean = (kafka: KafkaClient): Effect.Effect<unknown, ClientError> =>
  kafka.at(toController(), (connection) => {
    const topicPartitions = [{ topic: TIERED, partitions: [0] }]
    return connection.request(ElectLeadersApi, { electionType: 1, topicPartitions, timeoutMs: kafka.timeoutMs })
  })

/** The timestamps are not in order. */
const recordsOf = (world: ClientWorld, random: Prng): ReadonlyArray<RecordInput> => {
  const nowMs = EPOCH_MS + Math.floor(world.cluster.kernel.nowMs())
  return world.batch(random).records.map((record) => ({ ...record, timestamp: nowMs - random.below(100) }))
}

const write: Act = (world, kafka, random) =>
  Effect.flatMap(makeProducer(kafka), (producer) => producer.send(TIERED, 0, recordsOf(world, random)))

/** A transaction often spans several extents. */
const transact = (id: string): Act =>
  Effect.fnUntraced(function* (world, kafka, random) {
    const writer = new Writer(id, random.pick([1, 2] as const))
    yield* writer.initialize(kafka, 1_000)
    for (;;) {
      yield* writer.send(kafka, TIERED, recordsOf(world, random)[0]!)
      yield* Effect.sleep(exponential(random, 40))
      if (random.chance(0.5)) yield* writer.end(kafka, random.chance(0.5))
    }
  })

const reread = (watch: TierWatch): Act =>
  Effect.fnUntraced(function* ({ cluster }, kafka, random) {
    const log = random.chance(0.6) ? watch.logs.get(NAME)! : random.pick([...watch.logs.values()])
    if (random.chance(0.2))
      return yield* search(watch, kafka, log, EPOCH_MS + random.below(Math.ceil(cluster.kernel.nowMs())))
    const node = random.chance(0.75) ? leaderOf(watch, log) : random.pick(cluster.nodes).node
    const limits = { isolationLevel: random.below(2), maxBytes: random.pick([1, 1_000, 30_000]) }
    let offset = random.between(log.startOffset, Math.max(log.startOffset, log.written.last?.endOffset ?? 0))
    for (let i = 0; i < 3 && node > 0; i++) offset = yield* fetchAt(watch, kafka, log, node, { offset, ...limits })
  })

const move: Act = ({ cluster, options }, kafka, random) =>
  reassign(
    kafka,
    TIERED,
    [0],
    random.shuffle(cluster.nodes.map(({ node }) => node)).slice(0, options.replicationFactor)
  )

const toggle: Act = (_, kafka, random) => configure(kafka, TIERED, { "remote.storage.enable": random.chance(0.7) })

export const tierClients = (options: Options, watch: TierWatch): ReadonlyArray<ReturnType<typeof again>> => {
  const remove: Act = (_, kafka, random) =>
    deleteBelow(watch, kafka, random.between(0, watch.logs.get(NAME)!.written.last?.endOffset ?? 0))
  const acts: ReadonlyArray<readonly [string, number, Act]> = [
    ["write", 25, write],
    ["transact", options.retryMs, transact("first")],
    ["transact", options.tellers > 0 ? 0 : options.retryMs, transact("second")],
    ["read", 20, reread(watch)],
    ["read", 50, reread(watch)],
    ["delete", options.deleteRecordsEveryMs, remove],
    ["move", options.reassignEveryMs, move],
    ["toggle", options.toggleEveryMs, toggle],
    ["elect", options.losesMajority ? 100 : 0, (_, kafka) => electUnclean(kafka)]
  ]
  return acts.flatMap(([name, everyMs, act]) => (everyMs > 0 ? [again(`tier ${name}`, everyMs, act)] : []))
}
