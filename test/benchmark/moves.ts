/**
 * `npm run bench -- moves`: how long the reassignment of a partition takes under load, and how long its producers wait.
 *
 * The cluster has three nodes, and one partition with two replicas. Each round replaces the leader's replica: the third
 * node gets a copy, the leadership moves, and the old leader is removed.
 *
 *   npm run bench -- moves [--rounds 50] [--record-size 1000] [--batch 100]
 */

import { parseArgs } from "node:util"
import { brokerError } from "@chronik-effect/client/connection/ClientError.ts"
import { type KafkaClient, makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { toController } from "@chronik-effect/core/protocol/codec/Destination.ts"
import { ProduceApi } from "@chronik-effect/core/protocol/messages/00_Produce.ts"
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { AlterPartitionReassignmentsApi } from "@chronik-effect/core/protocol/messages/45_AlterPartitionReassignments.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { Effect } from "effect"
import { DevCluster } from "../support/cluster/DevCluster.ts"
import { atLeader } from "../support/OnePartition.ts"

const { values } = parseArgs({
  options: {
    rounds: { type: "string", default: "50" },
    "record-size": { type: "string", default: "100" },
    batch: { type: "string", default: "10" }
  }
})
const TOPIC = "moved"
const WRITERS = 8
const NODES = [1, 2, 3]

const say = (line: string): void => void process.stdout.write(`${line}\n`)

const value = new Uint8Array(Number(values["record-size"]))
const records = buildBatch(Array.from({ length: Number(values.batch) }, () => ({ value, timestamp: 0 })))

const write = (client: KafkaClient) =>
  atLeader(client, TOPIC, 0, (connection) =>
    Effect.gen(function* () {
      const { topicId } = yield* client.topic(TOPIC)
      const topicData = [{ name: TOPIC, topicId, partitionData: [{ index: 0, records }] }]
      const { responses } = yield* connection.request(ProduceApi, { acks: -1, timeoutMs: 30_000, topicData }, 30_000)
      const errorCode = responses[0]!.partitionResponses[0]!.errorCode as ErrorCode
      if (errorCode !== ErrorCode.NONE) return yield* brokerError(errorCode, "The produce")
    })
  )

const partition = (client: KafkaClient) =>
  Effect.gen(function* () {
    const connection = yield* client.any
    const { topics } = yield* connection.request(MetadataApi, { topics: [{ name: TOPIC }] }, 5_000)
    const { replicaNodes, leaderId } = topics[0]!.partitions[0]!
    return { replicas: replicaNodes, leader: leaderId }
  })

const move = (client: KafkaClient, replicas: ReadonlyArray<number>) =>
  client.at(toController(), (connection) =>
    Effect.gen(function* () {
      const topics = [{ name: TOPIC, partitions: [{ partitionIndex: 0, replicas }] }]
      const response = yield* connection.request(AlterPartitionReassignmentsApi, { timeoutMs: 10_000, topics }, 10_000)
      const errorCode = response.responses[0]!.partitions[0]!.errorCode as ErrorCode
      if (errorCode !== ErrorCode.NONE) return yield* brokerError(errorCode, "The reassignment")
    })
  )

const quantile = (sorted: ReadonlyArray<number>, share: number): number =>
  sorted[Math.min(sorted.length - 1, Math.floor(sorted.length * share))]!

const shown = (times: Array<number>): string => {
  times.sort((a, b) => a - b)
  return (
    `p50 ${quantile(times, 0.5).toFixed(0)} ms, p90 ${quantile(times, 0.9).toFixed(0)} ms, max ` +
    `${times.at(-1)!.toFixed(0)} ms`
  )
}

const program = (bootstrap: string) =>
  Effect.gen(function* () {
    const client = yield* makeKafkaClient({ bootstrap, waitForBroker: true, timeoutMs: 60_000 })
    let silence = 0
    let respondedAt = performance.now()
    const writer = Effect.forever(
      Effect.tap(write(client), () =>
        Effect.sync(() => {
          const now = performance.now()
          silence = Math.max(silence, now - respondedAt)
          respondedAt = now
        })
      )
    )
    for (let i = 0; i < WRITERS; i++) yield* Effect.forkScoped(writer)
    const times: Array<number> = []
    const silences: Array<number> = []
    for (let round = 0; round < Number(values.rounds); round++) {
      const { replicas, leader } = yield* partition(client)
      const others = NODES.filter((node) => node !== leader)
      const target = round % 2 === 0 ? others : [...others].reverse()
      silence = 0
      const began = performance.now()
      yield* move(client, target)
      while (String((yield* partition(client)).replicas) !== String(target)) yield* Effect.sleep(2)
      const took = performance.now() - began
      yield* write(client)
      times.push(took)
      silences.push(silence)
      say(
        `${replicas} (leader ${leader}) to ${target}: ${took.toFixed(0)} ms, no acknowledgement for ` +
          `${silence.toFixed(0)} ms`
      )
    }
    say(`${times.length} reassignments under load: ${shown(times)}`)
    say(`longest time without an acknowledgement per reassignment: ${shown(silences)}`)
  })

const cluster = await DevCluster.start()
try {
  await cluster.run("topic", "create", TOPIC, "--partitions", "1", "--replication-factor", "2")
  await Effect.runPromise(Effect.scoped(program(cluster.bootstrap)))
} finally {
  await cluster.dispose()
}
