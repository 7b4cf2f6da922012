/**
 * A producer's pipelined first batches race the creation of their topic or a move of its leader, their verification, an
 * offset commit and an abort. If a later batch overtook a rejected one, Java's producer would retry the rejected one until
 * its delivery timeout. `SEED=100 SEEDS=50` runs other seeds.
 */

import { createTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { brokerError, type ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { Connection } from "@chronik-effect/client/connection/Connection.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { initProducerId } from "@chronik-effect/client/produce/Produce.ts"
import { Prng } from "@chronik-effect/core/base/Prng.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { toAny } from "@chronik-effect/core/protocol/codec/Destination.ts"
import { ProduceApi } from "@chronik-effect/core/protocol/messages/00_Produce.ts"
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { AlterPartitionReassignmentsApi } from "@chronik-effect/core/protocol/messages/45_AlterPartitionReassignments.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import type { ProducerIdentity } from "@chronik-effect/core/transaction/Transaction.ts"
import { Clock, Effect, Fiber, Schedule } from "effect"
import { expect, it } from "vitest"
import { atLeader } from "../../support/OnePartition.ts"
import { committedOffset, readCommitted } from "./clients/CommittedReads.ts"
import { playScene, type Scene } from "./scenes/Scene.ts"
import { Writer } from "./scenes/Writer.ts"

const SEEDS = Array.from({ length: Number(process.env.SEEDS ?? 2) }, (_, i) => Number(process.env.SEED ?? 1) + i)
const RACES = 24
const IN_FLIGHT_MAX = 5
const INPUT = "input"

interface Race {
  readonly kafka: KafkaClient
  readonly random: Prng
  readonly topic: string
  /** It leads to the node that the producer takes for the leader. */
  readonly connection: Connection
  /** Undefined for an idempotent producer without transactions. */
  readonly writer: Writer | undefined
  readonly pause: Effect.Effect<void>
}

const RETRIED: ReadonlySet<number> = new Set([
  ErrorCode.CONCURRENT_TRANSACTIONS,
  ErrorCode.UNSTABLE_OFFSET_COMMIT,
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
])
const isRetried = ({ retriable, code }: ClientError): boolean => retriable || RETRIED.has(code)
/** The scene fails a step that never ends. */
const retrying = <A>(call: Effect.Effect<A, ClientError>): Effect.Effect<A, ClientError> =>
  Effect.retry(call, { while: isRetried, schedule: Schedule.spaced(10) })

/** Sends a batch per value without waiting. Then it repeats the rejected ones in order, one at a time, as Java does. */
const sendAll = Effect.fnUntraced(function* (race: Race, producer: ProducerIdentity, values: ReadonlyArray<string>) {
  const { kafka, topic, writer } = race
  const timestamp = yield* Clock.currentTimeMillis
  const send = Effect.fnUntraced(function* (connection: Connection, baseSequence: number) {
    const header = { ...producer, baseSequence, transactional: writer !== undefined }
    const records = buildBatch([{ timestamp, value: Buffer.from(values[baseSequence]!) }], header)
    const topicData = [{ name: topic, partitionData: [{ index: 0, records }] }]
    const request = { transactionalId: writer?.transactionalId ?? null, acks: -1, timeoutMs: 5_000, topicData }
    const { responses } = yield* connection.requestIn(ProduceApi, writer?.generation === 1 ? 11 : 12, request)
    const { errorCode } = responses[0]!.partitionResponses[0]!
    if (errorCode !== ErrorCode.NONE) yield* brokerError(errorCode, `Batch ${baseSequence}`)
  })
  if (writer?.generation === 1) yield* retrying(writer.join(kafka, topic))
  const inFlight = yield* Effect.forEach(values, (_, sequence) =>
    Effect.andThen(race.pause, Effect.forkChild(send(race.connection, sequence), { startImmediately: true }))
  )
  for (const [sequence, fiber] of inFlight.entries()) {
    yield* Effect.catchIf(
      Fiber.join(fiber),
      (error) => isRetried(error) || (sequence > 0 && error.code === ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER),
      () => retrying(atLeader(kafka, topic, 0, (leader) => send(leader, sequence)))
    )
  }
})

/** Repeats a transaction until it commits. Returns the committed values. */
const produce = Effect.fnUntraced(function* (race: Race, producer: ProducerIdentity) {
  const { kafka, random, topic, writer } = race
  for (let attempt = 0; ; attempt++) {
    const values = Array.from({ length: IN_FLIGHT_MAX }, (_, i) => `${attempt}.${i}`)
    if (writer === undefined) return yield* Effect.as(sendAll(race, producer, values), values)
    const commits = random.chance(0.6)
    // An abort drops the batches that have not been sent yet.
    const sending = sendAll(race, writer, commits ? values : values.slice(0, random.between(0, IN_FLIGHT_MAX)))
    const offsets = Effect.andThen(race.pause, retrying(writer.commitOffset(kafka, topic, INPUT, attempt)))
    yield* Effect.all([sending, offsets], { concurrency: 2 })
    yield* writer.end(kafka, commits)
    if (commits || random.chance(0.5))
      expect(yield* retrying(committedOffset(kafka, topic, INPUT))).toBe(commits ? attempt : -1)
    if (commits) return values
    if (writer.generation === 1) yield* writer.initialize(kafka)
  }
})

/** Returns the change that the batches race: an automatic creation, or a move of the partition to `node`. */
const prepareChange = Effect.fnUntraced(function* (scene: Scene, { kafka, random, topic: name }: Race, node: number) {
  const others = scene.othersThan(node)
  const operator = yield* scene.connection(random.between(1, others.length + 1))
  if (others.length === 0 || random.chance(0.4))
    return Effect.asVoid(operator.request(MetadataApi, { topics: [{ name }], allowAutoTopicCreation: true }))
  yield* createTopic(kafka, { name, assignments: [[...others, node]] })
  const topics = [{ name, partitions: [{ partitionIndex: 0, replicas: [node, others[1]!] }] }]
  return Effect.asVoid(operator.request(AlterPartitionReassignmentsApi, { topics }))
})

const runRace = Effect.fnUntraced(function* (scene: Scene, random: Prng, topic: string, generation: 0 | 1 | 2) {
  const kafka = yield* scene.kafka
  const node = random.between(1, scene.cluster.nodes.length)
  const writer = generation === 0 ? undefined : new Writer(topic, generation)
  const producer = yield* writer === undefined ? initProducerId(kafka) : Effect.as(writer.initialize(kafka), writer)
  const pauseMsMax = 2 ** random.between(0, 5)
  const pause = Effect.suspend(() => (random.chance(0.3) ? Effect.void : Effect.sleep(random.between(1, pauseMsMax))))
  const race: Race = { kafka, random, topic, writer, pause, connection: yield* scene.connection(node) }
  const change = Effect.andThen(pause, yield* prepareChange(scene, race, node))
  const [committed] = yield* Effect.all([produce(race, producer), change], { concurrency: 2 })
  const read = retrying(readCommitted(kafka, { topic, partition: 0 }, 0))
  expect((yield* Effect.repeat(read, { until: ({ values }) => values.length >= IN_FLIGHT_MAX })).values).toEqual(
    committed
  )
})

it.each(SEEDS.flatMap((seed) => [1, 3].map((nodes) => [nodes, seed] as const)))(
  "first batches are stored once and in order, on %i nodes with seed %i",
  (nodes, seed) => {
    const random = new Prng(seed)
    const play = (scene: Scene): void => {
      scene.ask("the input", (kafka) => createTopic(kafka, { name: INPUT, partitions: 1 }))
      for (let i = 0; i < RACES; i++) {
        const generation = ([2, 1, 0] as const)[i % 3]!
        scene.finish(`race ${i}, with transaction version ${generation}`, runRace(scene, random, `t${i}`, generation))
      }
    }
    // A slow fsync outlasts a verification's wait for the previous transaction.
    const sets = [`fsyncMs=${nodes === 1 && seed % 2 === 0 ? 70 : random.between(1, 4) / 2}`]
    playScene({ name: "first batches keep their order", nodes, sets, broker: { "num.partitions": "1" }, play })
  }
)

it.each([
  ["the topic", 12, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION],
  ["the leadership", 12, ErrorCode.NOT_LEADER_OR_FOLLOWER],
  ["the leadership", 13, ErrorCode.NOT_LEADER_OR_FOLLOWER]
])("a second batch waits for a first one that arrived before %s, in version %i", (late, version, rejection) => {
  const name = "t"
  const play = (scene: Scene): void => {
    const create = (replicas: Array<number>) =>
      scene.ask("the topic", (kafka) => createTopic(kafka, { name, assignments: [replicas] }))
    const producer = scene.ask("a producer id", (kafka) => initProducerId(kafka))
    const send = (baseSequence: number): number => {
      const records = buildBatch([{ timestamp: 1, value: null }], { ...producer, baseSequence })
      const topic = version < 13 ? { name } : { topicId: scene.partition(2, name)!.topicId }
      const request = { acks: -1, timeoutMs: 5_000, topicData: [{ ...topic, partitionData: [{ index: 0, records }] }] }
      const sending = Effect.flatMap(scene.connection(2), (node) => node.requestIn(ProduceApi, version, request))
      return scene.finish("a batch", sending).responses[0]!.partitionResponses[0]!.errorCode
    }
    if (late === "the leadership") create([1, 2, 3])
    scene.pass(100)
    expect(send(0)).toBe(rejection)
    const topics = [{ name, partitions: [{ partitionIndex: 0, replicas: [2] }] }]
    if (late === "the topic") create([2])
    else
      scene.ask("the move", (kafka) =>
        kafka.at(toAny(), (node) => node.request(AlterPartitionReassignmentsApi, { topics }))
      )
    expect(scene.leaderOf(name, 0, 1)).toBe(2)
    expect([1, 0, 1].map(send)).toEqual([ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER, ErrorCode.NONE, ErrorCode.NONE])
  }
  playScene({ name: "a first batch is not overtaken", nodes: 3, play })
})
