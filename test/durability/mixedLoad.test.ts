/**
 * Three replicas of logs that drop records by retention, DeleteRecords and compaction, written by idempotent producers
 * while their leaders are killed. At the end, all replicas must be identical.
 */

import { alterConfigs } from "@chronik-effect/client/admin/ConfigAdmin.ts"
import { brokerError } from "@chronik-effect/client/connection/ClientError.ts"
import { type KafkaClient, makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { initProducerId, type ProducerIdentity } from "@chronik-effect/client/produce/Produce.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { DeleteRecordsApi } from "@chronik-effect/core/protocol/messages/21_DeleteRecords.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { Effect, Fiber } from "effect"
import { expect, it } from "vitest"
import { Nodes } from "../support/cluster/Nodes.ts"
import { atLeader } from "../support/OnePartition.ts"
import { makeTopic, statusOf, untilHealthy } from "./cluster/Cluster.ts"
import { compareDisks } from "./cluster/Disks.ts"
import { heldByAll, produced } from "./cluster/Produced.ts"

const PATIENCE_MS = 120_000
const ROUNDS = 3
/** The number of records per partition and round. */
const RECORDS_A_ROUND = 150
const KEYS = 20
const PARTITIONS = 2
const SEGMENTS: ReadonlyArray<readonly [string, string]> = [
  ["min.insync.replicas", "2"],
  ["segment.ms", "500"]
]
const NAMES = ["expiring", "shortened", "compacted"] as const
const TOPICS: Readonly<Record<(typeof NAMES)[number], ReadonlyArray<readonly [string, string]>>> = {
  expiring: [...SEGMENTS, ["retention.bytes", "8192"]],
  shortened: SEGMENTS,
  compacted: [...SEGMENTS, ["cleanup.policy", "compact"], ["min.cleanable.dirty.ratio", "0"]]
}
const BROKER = ["log.retention.check.interval.ms=200", "log.cleaner.backoff.ms=200"]

interface Written {
  readonly topic: string
  readonly partition: number
  readonly producer: ProducerIdentity
  count: number
}

/** Writes each record exactly once, whatever happens to the leader. */
const write = (client: KafkaClient, one: Written, until: number) =>
  Effect.gen(function* () {
    for (; one.count < until; one.count++) {
      const i = one.count
      const value = i % 7 === 3 ? null : Buffer.from(`value ${i} `.repeat(8))
      const record = { timestamp: Date.now(), key: Buffer.from(`key ${(i * 7) % KEYS}`), value }
      yield* produced(client, one.topic, one.partition, buildBatch([record], { ...one.producer, baseSequence: i }))
    }
  })

const begin = (client: KafkaClient) =>
  Effect.gen(function* () {
    const all: Array<Written> = []
    for (const topic of NAMES) {
      for (let partition = 0; partition < PARTITIONS; partition++) {
        all.push({ topic, partition, producer: yield* initProducerId(client), count: 0 })
      }
    }
    return all
  })

/** Deletes the older half of the records. */
const shorten = (client: KafkaClient, { topic: name, partition: partitionIndex, count }: Written) =>
  atLeader(client, name, partitionIndex, (connection) =>
    Effect.gen(function* () {
      const topics = [{ name, partitions: [{ partitionIndex, offset: Math.floor(count / 2) }] }]
      const response = yield* connection.request(DeleteRecordsApi, { topics, timeoutMs: 10_000 }, 12_000)
      const errorCode = response.topics[0]!.partitions[0]!.errorCode as ErrorCode
      if (errorCode !== ErrorCode.NONE) return yield* brokerError(errorCode, "DeleteRecords")
    })
  )

/** Kills a leader during writes to all partitions, then restarts it. */
const round = (nodes: Nodes, client: KafkaClient, all: ReadonlyArray<Written>, number: number) =>
  Effect.gen(function* () {
    const shortened = all.filter(({ topic }) => topic === "shortened")
    const until = (number + 1) * RECORDS_A_ROUND
    const writing = yield* Effect.forkChild(
      Effect.forEach(all, (one) => write(client, one, until), { concurrency: "unbounded", discard: true })
    )
    yield* Effect.forEach(shortened, (one) => shorten(client, one), { discard: true })
    const { partitions } = yield* Effect.promise(() => statusOf(nodes.bootstrap))
    const { leader } = partitions.find(({ topic }) => topic === NAMES[number % NAMES.length])!
    const node = nodes.processes[leader - 1]!
    yield* Effect.promise(() => node.end("SIGKILL"))
    yield* Effect.forEach(shortened, (one) => shorten(client, one), { discard: true })
    yield* Fiber.join(writing)
    yield* Effect.promise(() => node.start())
    yield* Effect.promise(() => untilHealthy(nodes.bootstrap, PATIENCE_MS))
  })

it("replicas are identical after retention, DeleteRecords, compaction and leader crashes", {
  timeout: 4 * PATIENCE_MS
}, async () => {
  const nodes = await Nodes.make({ links: false, args: BROKER.flatMap((setting) => ["--set", setting]) })
  try {
    await nodes.start()
    for (const name of NAMES) await makeTopic(nodes, name, PARTITIONS, TOPICS[name])
    const program = Effect.gen(function* () {
      const client = yield* makeKafkaClient({ bootstrap: nodes.bootstrap, waitForBroker: true, timeoutMs: PATIENCE_MS })
      const all = yield* begin(client)
      for (let number = 0; number < ROUNDS; number++) yield* round(nodes, client, all, number)
      // Turns off retention, so that the logs no longer change.
      const enough = { _tag: "Set", name: "retention.bytes", value: "-1" } as const
      yield* alterConfigs(client, { kind: "topic", name: "expiring" }, [enough])
      for (const name of NAMES) yield* heldByAll(client, name, PARTITIONS)
    })
    await Effect.runPromise(Effect.scoped(program))
    const { clusterId } = await untilHealthy(nodes.bootstrap, PATIENCE_MS)
    await Promise.all(nodes.processes.map((node) => node.end("SIGKILL")))
    const disks = nodes.processes.map(({ dataDir }) => dataDir)
    const { logs } = await compareDisks(disks, clusterId)
    for (const name of NAMES) {
      const { start, end, newest, producers } = logs.get(`${name}-0`)!
      expect(end).toBe(ROUNDS * RECORDS_A_ROUND + 1)
      expect(producers.size).toBe(1)
      if (newest === undefined) expect(start).toBeGreaterThan(RECORDS_A_ROUND)
      else expect(newest.size).toBeGreaterThan(KEYS / 2)
    }
  } finally {
    await nodes.dispose()
  }
})
