/** Scenarios for replica logs and their consumers while leaders change. */

import { alterConfigs } from "@chronik-effect/client/admin/ConfigAdmin.ts"
import { createTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import type { Connection } from "@chronik-effect/client/connection/Connection.ts"
import { fetchOnce } from "@chronik-effect/client/consume/Fetch.ts"
import { type Acks, produceLane } from "@chronik-effect/client/produce/Produce.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { Partitions } from "@chronik-effect/server/replication/Partitions.ts"
import { Context, Effect } from "effect"
import { makeProducer } from "../../../support/Producer.ts"
import { compareLogs, logOf } from "../ServerConvergence.ts"
import type { Play, Scene } from "./Scene.ts"

const READ_FAILURE = /Cannot read \S+ at offset \d+ for node \d+; retrying/
const TOPIC = "t"
const PLACE = { topic: TOPIC, partition: 0 }
const LATER_MS = 20
const TIMEOUT_MS = 5_000

const bytesOf = (text: string): Uint8Array => new TextEncoder().encode(text)

const makeTopic = (scene: Scene): string =>
  scene.ask("the topic", (kafka) =>
    Effect.gen(function* () {
      yield* createTopic(kafka, { name: TOPIC, partitions: 1, replicationFactor: 3 })
      return (yield* kafka.topic(TOPIC)).topicId
    })
  )

const write = (scene: Scene, text: string) =>
  scene.ask(text, (kafka) =>
    Effect.flatMap(makeProducer(kafka, { idempotent: true }), (producer) =>
      producer.send(TOPIC, 0, [{ value: bytesOf(text) }])
    )
  )

const writeAt = (connection: Connection, topicId: string, acks: Acks, text: string) =>
  Effect.flatMap(produceLane(connection, { ...PLACE, topicId }, acks, TIMEOUT_MS), (lane) =>
    lane.produce(buildBatch([{ value: bytesOf(text) }]))
  )

const deposed = (scene: Scene): void => {
  const topicId = makeTopic(scene)
  write(scene, "of all")
  const old = scene.leaderOf(TOPIC)
  const others = scene.cluster.nodes.map(({ node }) => node).filter((node) => node !== old)
  const written = scene.start(
    Effect.flatMap(scene.connection(old), (connection) =>
      Effect.andThen(Effect.sleep(LATER_MS), writeAt(connection, topicId, 1, "of the old leader alone"))
    )
  )
  scene.pass(LATER_MS / 2)
  scene.part(old, others)
  scene.must("the old leader accepts it", scene.ended("a record with acks=1", written)._tag === "Success")
  scene.leaderOf(TOPIC, 0, old)
  write(scene, "of the next")
  scene.part(old, others, false)
  const ends = () => new Set(scene.cluster.nodes.map(({ node }) => scene.partition(node, TOPIC)?.highWatermark))
  scene.until("all have the same end", () => ends().size === 1)
  // A replica that fails is rebuilt, and would then have the right log too.
  const { errors } = scene.cluster.node(old)
  scene.must(`the old leader truncates its log without an error: ${errors[0]}`, errors.length === 0)
  const logs = scene.cluster.nodes.map(({ node }) => {
    const partition = scene.partition(node, TOPIC)!
    return [node, scene.finish(`the log of node ${node}`, logOf(partition, partition.highWatermark))] as const
  })
  compareLogs(PLACE, new Map(logs))
}

const waits = (scene: Scene): void => {
  const topicId = makeTopic(scene)
  const leader = scene.leaderOf(TOPIC)
  const from = { ...PLACE, topicId, offset: 0, maxBytes: 1_000, minBytes: 1, maxWaitMs: TIMEOUT_MS / 2 }
  const read = scene.start(Effect.flatMap(scene.connection(leader), (connection) => fetchOnce(connection, from)))
  scene.pass(LATER_MS)
  scene.must("nothing is there to be read", read.exit === undefined)
  write(scene, "news")
  const since = scene.kernel.nowMs()
  scene.ended("the fetch", read)
  const tookMs = scene.kernel.nowMs() - since
  scene.must(`the consumer receives it immediately, not after ${tookMs.toFixed(0)} ms`, tookMs < LATER_MS)
}

/** Produces to that node with acks=all. The result is the error code. */
const askAll = (scene: Scene, node: number, topicId: string) =>
  scene.start(
    scene.connection(node).pipe(
      Effect.flatMap((connection) => writeAt(connection, topicId, -1, "for all")),
      Effect.match({ onSuccess: () => ErrorCode.NONE, onFailure: ({ code }) => code })
    )
  )

const outlived = (scene: Scene): void => {
  const topicId = makeTopic(scene)
  write(scene, "of all")
  const old = scene.leaderOf(TOPIC)
  scene.part(old, scene.othersThan(old))
  const asked = askAll(scene, old, topicId)
  scene.until("the old leader has appended it", () => scene.partition(old, TOPIC)!.logEndOffset === 2)
  scene.leaderOf(TOPIC, 0, old)
  write(scene, "of the next, at the same offset")
  scene.part(old, scene.othersThan(old), false)
  const exit = scene.ended("the produce", asked)
  scene.must("it is sent to the new leader", exit._tag === "Success" && exit.value === ErrorCode.NOT_LEADER_OR_FOLLOWER)
}

const stricter = (scene: Scene): void => {
  const topicId = makeTopic(scene)
  write(scene, "of a majority")
  scene.ask("the config", (kafka) =>
    alterConfigs(kafka, { kind: "broker", name: "" }, [{ _tag: "Set", name: "min.insync.replicas", value: "3" }])
  )
  scene.pass(LATER_MS)
  const leader = scene.leaderOf(TOPIC)
  const disk = scene.cluster.disk(scene.othersThan(leader)[0]!)
  disk.slowDown(1_000_000)
  const asked = askAll(scene, leader, topicId)
  scene.pass(LATER_MS)
  scene.must("two disks are not enough", asked.exit === undefined)
  disk.slowDown(1)
  const exit = scene.ended("the produce", asked)
  scene.must("three are", exit._tag === "Success" && exit.value === ErrorCode.NONE)
}

const BATCHES = 60
const BATCH_RECORDS = 1_000

const farBehind = (scene: Scene): void => {
  const topicId = makeTopic(scene)
  const leader = scene.leaderOf(TOPIC)
  const away = scene.cluster.node(scene.othersThan(leader).find((node) => node !== scene.controller)!)
  away.crash("killed")
  scene.ask("the records", (kafka) =>
    Effect.gen(function* () {
      const producer = yield* makeProducer(kafka, { idempotent: true })
      const records = Array.from({ length: BATCH_RECORDS }, () => ({ value: new Uint8Array(40) }))
      for (let i = 0; i < BATCHES; i++) yield* producer.send(TOPIC, 0, records)
    })
  )
  away.start()
  scene.until("it has caught up", () => {
    const hosted = away.services && Context.get(away.services, Partitions).replication!.hostedReplicas.get(topicId, 0)
    if (hosted === undefined) return false
    const { offset } = hosted.replica.durablePosition
    scene.must("everything that it considers durable is written", offset <= hosted.shell.partition.store.logEndOffset)
    return offset === BATCHES * BATCH_RECORDS
  })
  scene.must(`it was sent nothing damaged: ${away.errors}`, away.errors.length === 0)
}

const unreadable = (scene: Scene): void => {
  makeTopic(scene)
  const leader = scene.cluster.node(scene.leaderOf(TOPIC))
  const away = scene.cluster.node(scene.othersThan(leader.node).find((node) => node !== scene.controller)!)
  away.crash("killed")
  const large = 8
  scene.ask("more than the leader keeps in memory", (kafka) =>
    Effect.gen(function* () {
      const producer = yield* makeProducer(kafka, { idempotent: true })
      for (let i = 0; i < large; i++) yield* producer.send(TOPIC, 0, [{ value: new Uint8Array(50_000) }])
    })
  )
  const { disk } = leader
  const { reject } = disk
  disk.reject = (operation, path) => (operation === "read" ? "ENOMEM" : reject(operation, path))
  away.start()
  scene.until("the leader logs the failure", () => leader.errors.some((line) => READ_FAILURE.test(line)))
  write(scene, "the others go on")
  scene.pass(3_000)
  const lines = leader.errors.filter((line) => READ_FAILURE.test(line))
  scene.must(
    `it logs the failure once, without a stack trace: ${lines}`,
    lines.length === 1 && !lines[0]!.includes("\n")
  )
  disk.reject = reject
  scene.until("the follower gets it later", () => scene.partition(away.node, TOPIC)?.logEndOffset === large + 1)
}

export const REPLICA_SCENES: ReadonlyArray<Play> = [
  { name: "records that only a deposed leader has are replaced by the next leader's", nodes: 3, play: deposed },
  { name: "a delayed fetch completes as soon as records are committed", nodes: 3, play: waits },
  { name: "a produce request waiting at a deposed leader is rejected", nodes: 3, play: outlived },
  { name: "a file that cannot be read for a follower does not stop the leader", nodes: 3, play: unreadable },
  {
    name: "a cluster-wide min.insync.replicas applies to existing topics",
    nodes: 3,
    sets: ["fsyncJitterMs=0"],
    play: stricter
  },
  {
    name: "a follower that lacks more than fits into its WAL receives everything in order",
    nodes: 3,
    sets: ["fsyncJitterMs=0"],
    play: farBehind
  }
]
