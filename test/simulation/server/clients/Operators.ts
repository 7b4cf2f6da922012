/**
 * Operators that work alongside the clients: they reassign partitions, move leaders, delete records, and create and
 * delete topics.
 */

import { electPreferred, reassign } from "@chronik-effect/client/admin/ClusterAdmin.ts"
import { createTopic, deleteTopic, EARLIEST, LATEST } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { brokerError, type ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import type { Prng } from "@chronik-effect/core/base/Prng.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { DeleteRecordsApi } from "@chronik-effect/core/protocol/messages/21_DeleteRecords.ts"
import { Partitions } from "@chronik-effect/server/replication/Partitions.ts"
import { Context, Effect } from "effect"
import { listOffset } from "../../../support/Offsets.ts"
import { atLeader } from "../../../support/OnePartition.ts"
import { makeProducer } from "../../../support/Producer.ts"
import { readPartition } from "../../../support/ReadRecords.ts"
import { Violation } from "../../check/Checker.ts"
import { exponential } from "../../kernel/Draw.ts"
import { hasLaggingMove } from "../../kernel/LaggingMove.ts"
import { fewestReplicas } from "../ServerWiping.ts"
import { type ClientWorld, idOf, nameOf, type Place } from "./ClientWorld.ts"

export type Act = (world: ClientWorld, kafka: KafkaClient, random: Prng) => Effect.Effect<unknown, ClientError>

/** Repeats an action, whether or not it succeeds. */
export const again = (name: string, everyMs: number, act: Act) => (world: ClientWorld, random: Prng) =>
  Effect.gen(function* () {
    const kafka = yield* world.kafka()
    for (;;) {
      yield* Effect.sleep(exponential(random, everyMs))
      const done = yield* Effect.result(act(world, kafka, random))
      world.cover(`operator.${name} ${done._tag === "Success" ? "done" : "failed"}`)
      if (done._tag === "Failure") world.say(() => `${name}: ${done.failure.message}`)
    }
  })

const move: Act = (world, kafka, random) => {
  const { topic, partition } = random.pick([...world.places, ...world.oldPlaces])
  const nodes = random.shuffle(world.cluster.nodes.map(({ node }) => node))
  const most = Math.min(nodes.length, world.options.replicationFactor + 1)
  const replicas = nodes.slice(0, random.between(fewestReplicas(world.cluster), most))
  const asked = random.chance(0.15) ? null : replicas
  world.say(() => `operator: ${topic}/${partition} ${asked === null ? "stays" : `moves to ${asked}`}`)
  return reassign(kafka, topic, [partition], asked)
}

const elect: Act = (_, kafka) => electPreferred(kafka)

const deleteRecords: Act = (world, kafka, random) => {
  const place = random.pick(world.places)
  const { topic, partition } = place
  const offset = random.between(0, world.records.acknowledgedEnd(nameOf(place)))
  return atLeader(kafka, topic, partition, (connection) =>
    Effect.gen(function* () {
      world.records.deleting(nameOf(place), offset)
      const response = yield* connection.request(DeleteRecordsApi, {
        topics: [{ name: topic, partitions: [{ partitionIndex: partition, offset }] }],
        timeoutMs: kafka.timeoutMs
      })
      const { errorCode } = response.topics[0]!.partitions[0]!
      if (errorCode !== ErrorCode.NONE) return yield* brokerError(errorCode, `Deleting up to ${offset}`)
      checkDeleted(world, place, offset)
      world.records.deleted(nameOf(place), offset)
      world.say(() => `operator: ${nameOf(place)} is deleted up to ${offset}`)
    })
  )
}

/**
 * Checks that a majority has deleted the records, so that a failover cannot bring them back. Skipped while the replica
 * set can change.
 */
const checkDeleted = (world: ClientWorld, { topic, partition }: Place, offset: number): void => {
  if (hasLaggingMove(world.options)) return
  if (world.options.reassignEveryMs > 0 || world.cluster.wiped || world.cluster.leaving !== undefined) return
  const holding = world.cluster.nodes.flatMap(({ node, services }) => {
    const found = services === undefined ? undefined : Context.get(services, Partitions).find(topic, partition)
    return found !== undefined && found.localStartOffset < offset ? [node] : []
  })
  if (holding.length <= world.options.replicationFactor / 2) return
  const what =
    `the deletion of ${topic}/${partition} up to ${offset} was acknowledged, but nodes ${holding} still have the ` +
    "records"
  throw new Violation("deleted-too-early", what)
}

/** Creates, uses and deletes a topic under a reused name, and checks that it has no records of an earlier topic. */
const topicLife: Act = (world, kafka, random) =>
  Effect.gen(function* () {
    const name = `passing-${random.below(2)}`
    const { replicationFactor } = world.options
    // Removes the leftovers of an interrupted earlier attempt.
    yield* Effect.ignore(deleteTopic(kafka, name))
    yield* createTopic(kafka, { name, partitions: 1, replicationFactor })
    const { topicId } = yield* kafka.topic(name, true)
    const producer = yield* makeProducer(kafka, { idempotent: true })
    const sent: Array<string> = []
    for (let i = random.between(0, 4); i > 0; i--) {
      const { ids, records } = world.batch(random)
      yield* producer.send(name, 0, records)
      sent.push(...ids)
    }
    const start = yield* listOffset(kafka, name, 0, EARLIEST)
    const end = yield* listOffset(kafka, name, 0, LATEST)
    const found = (yield* readPartition(kafka, name, 0, start, end)).map(({ value }) => idOf(value))
    if (found.join() !== sent.join() && (yield* kafka.topic(name, true)).topicId === topicId) {
      return yield* Effect.die(new Violation("topic-life", `${name} was sent ${sent} and has ${found}`))
    }
    yield* deleteTopic(kafka, name)
    world.cover("operator.a topic's whole life")
  })

/** The operators that a run's options ask for. */
export const operatorsOf = ({ options }: ClientWorld) =>
  [
    ["move", options.reassignEveryMs, move],
    ["elect", options.handOverEveryMs, elect],
    ["delete records", options.deleteRecordsEveryMs, deleteRecords],
    ["topic", options.topicChangeEveryMs, topicLife]
  ].flatMap(([name, everyMs, act]) =>
    (everyMs as number) > 0 ? [again(name as string, everyMs as number, act as Act)] : []
  )
