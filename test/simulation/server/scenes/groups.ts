/** Scenarios for groups and their committed offsets while coordinators change. */

import { reassign } from "@chronik-effect/client/admin/ClusterAdmin.ts"
import { alterConfigs } from "@chronik-effect/client/admin/ConfigAdmin.ts"
import { createTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { brokerError } from "@chronik-effect/client/connection/ClientError.ts"
import type { Connection } from "@chronik-effect/client/connection/Connection.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { toGroup } from "@chronik-effect/core/protocol/codec/Destination.ts"
import { OffsetCommitApi } from "@chronik-effect/core/protocol/messages/08_OffsetCommit.ts"
import { ListGroupsApi } from "@chronik-effect/core/protocol/messages/16_ListGroups.ts"
import { DescribeLogDirsApi } from "@chronik-effect/core/protocol/messages/35_DescribeLogDirs.ts"
import { Effect } from "effect"
import { committedOffset, committedOffsetAt } from "../clients/CommittedReads.ts"
import type { Play, Scene } from "./Scene.ts"
import { Volumes } from "./Volumes.ts"
import { Writer } from "./Writer.ts"

const GROUP = "g"
const TOPIC = "t"
const OFFSETS = "__consumer_offsets"
/** The last version that identifies topics by name. */
const BY_NAME_MAX = 9

const commitAt = (connection: Connection, committedOffset: number) =>
  Effect.gen(function* () {
    const topics = [{ name: TOPIC, partitions: [{ partitionIndex: 0, committedOffset, committedMetadata: "" }] }]
    const response = yield* connection.requestIn(OffsetCommitApi, BY_NAME_MAX, { groupId: GROUP, topics })
    const { errorCode } = response.topics[0]!.partitions[0]!
    if (errorCode !== ErrorCode.NONE) return yield* brokerError(errorCode, "The commit")
  })

const commit = (kafka: KafkaClient, offset: number) =>
  kafka.at(toGroup(GROUP), (connection) => commitAt(connection, offset))

/** Returns the committed offset according to this broker, or undefined if it returns an error. */
const committedAt = (connection: Connection) =>
  Effect.catch(committedOffsetAt(connection, GROUP, TOPIC), (error) =>
    error.kind === "broker" ? Effect.succeed(undefined) : error
  )

const coordinatorOf = (scene: Scene, but = -1): number => {
  const led = [0, 1].filter((partition) =>
    scene.cluster.nodes.some(({ node }) => (scene.partition(node, OFFSETS, partition)?.logEndOffset ?? 0) > 0)
  )
  scene.must("one partition has the group's offsets", led.length === 1)
  return scene.leaderOf(OFFSETS, led[0], but)
}

const begun = (scene: Scene): number => {
  scene.ask("the topic", (kafka) => createTopic(kafka, { name: TOPIC, partitions: 1, replicationFactor: 3 }))
  scene.ask("the first commit", (kafka) => commit(kafka, 1))
  return coordinatorOf(scene)
}

const LATER_MS = 20

const sleeper = (scene: Scene): void => {
  const old = begun(scene)
  const asked = scene.start(
    Effect.flatMap(scene.connection(old), (connection) =>
      Effect.andThen(Effect.sleep(LATER_MS), committedAt(connection))
    )
  )
  scene.pass(LATER_MS / 2)
  scene.cluster.node(old).process!.pause()
  coordinatorOf(scene, old)
  scene.ask("the second commit", (kafka) => commit(kafka, 2))
  // The old coordinator finds the request in its socket.
  scene.cluster.node(old).process!.resume()
  const exit = scene.ended("the request to the old coordinator", asked)
  scene.must("it gets a response", exit._tag === "Success")
  const found = exit._tag === "Success" ? exit.value : undefined
  scene.must(`it returns ${found}, but 2 is committed`, found === undefined || found === 2)
}

const cutOff = (scene: Scene): void => {
  const old = begun(scene)
  const others = scene.cluster.nodes.map(({ node }) => node).filter((node) => node !== old)
  const ask = Effect.flatMap(scene.connection(old), committedAt)
  scene.must("the coordinator knows it", scene.finish("the first request", ask) === 1)
  scene.part(old, others)
  coordinatorOf(scene, old)
  scene.ask("the second commit", (kafka) => commit(kafka, 2))
  const found = scene.finish("the request to the old coordinator", ask)
  scene.must(`it returns ${found}, but 2 is committed`, found === undefined)
}

/** The coordinator writes the commit but cannot replicate it, so its successor does not have it. */
const unheard = (scene: Scene): void => {
  const old = begun(scene)
  const others = scene.cluster.nodes.map(({ node }) => node).filter((node) => node !== old)
  const asked = scene.start(
    Effect.flatMap(scene.connection(old), (connection) =>
      Effect.andThen(Effect.sleep(LATER_MS), Effect.result(commitAt(connection, 2)))
    )
  )
  scene.pass(LATER_MS / 2)
  scene.part(old, others)
  coordinatorOf(scene, old)
  scene.part(old, others, false)
  const exit = scene.ended("the commit", asked)
  const isTold = exit._tag === "Success" && exit.value._tag === "Success"
  const found = scene.ask("the committed offset", (kafka) => committedOffset(kafka, GROUP, TOPIC))
  scene.must(`${found} is committed, and 2 was ${isTold ? "" : "not "}acknowledged`, found === (isTold ? 2 : 1))
}

/**
 * No other node takes over. When the others are back, the offsets are available again and the members are still in the
 * group.
 */
const alone = (scene: Scene): void => {
  const old = begun(scene)
  const ask = Effect.flatMap(scene.connection(old), committedAt)
  const others = scene.cluster.nodes.map(({ node }) => node).filter((node) => node !== old)
  for (const node of others) scene.cluster.node(node).process!.pause()
  scene.until("the coordinator is isolated", () => scene.finish("the request", ask) === undefined)
  for (const node of others) scene.cluster.node(node).process!.resume()
  const found = scene.ask("the committed offset", (kafka) => committedOffset(kafka, GROUP, TOPIC))
  scene.must(`it returns ${found}, but 1 is committed`, found === 1)
}

/** ListGroups does not wake a coordinator. The isolation is faked, because it must fall within a single write. */
const unasked = (scene: Scene): void => {
  const node = begun(scene)
  const partition = [0, 1].map((at) => scene.partition(node, OFFSETS, at)!).find((one) => one.logEndOffset > 0)!
  for (const other of scene.othersThan(node)) scene.cluster.disk(other).slowDown(100)
  scene.start(Effect.flatMap(scene.connection(node), (connection) => commitAt(connection, 2)))
  scene.until("a write is under way", () => partition.logEndOffset > partition.highWatermark)
  for (const value of [true, false]) {
    Object.defineProperty(partition, "isIsolated", { value, configurable: true })
    const found = scene.finish("the request", Effect.flatMap(scene.connection(node), committedAt))
    scene.must("it returns no offset yet", found === undefined)
  }
  scene.until("it is written", () => partition.logEndOffset === partition.highWatermark)
  const listed = Effect.flatMap(scene.connection(node), (connection) => connection.requestIn(ListGroupsApi, 0, {}))
  scene.must("the group has a coordinator", scene.finish("the list", listed).groups.length === 1)
}

/** The new directory has no earlier run whose time would reveal the wrong clock. */
const newNodeAhead = (scene: Scene): void => {
  const volumes = new Volumes(scene, [1, 2, 3])
  volumes.write(3)
  scene.ask("the commit", (kafka) => commit(kafka, 1))
  scene.cluster.node(3).wallOffsetMs = 365 * 86_400_000
  volumes.swap(3, "empty")
  volumes.mustCatchUp(3)
  scene.ask("the moves", (kafka) =>
    Effect.all([reassign(kafka, TOPIC, [0], [3]), reassign(kafka, OFFSETS, [0, 1], [3])])
  )
  scene.pass(5_000)
  scene.must("it leads", scene.leaderOf(TOPIC) === 3 && coordinatorOf(scene) === 3)
  scene.must("the records stay", scene.partition(3, TOPIC)!.logStartOffset === 0)
  scene.must("the offset stays", scene.finish("a read", Effect.flatMap(scene.connection(3), committedAt)) === 1)
}

/** With transactions v1, a producer keeps its epoch, and its offset commits have no sequence that would record it. */
const oldMarkers = (scene: Scene): void => {
  const volumes = new Volumes(scene, [1])
  const writer = new Writer("w", 1)
  scene.ask("the producer starts", (kafka) => writer.initialize(kafka))
  scene.ask("the first commit", (kafka) => commit(kafka, 0))
  const changes = Object.entries({
    "segment.ms": "1000",
    "delete.retention.ms": "1000",
    "min.cleanable.dirty.ratio": "0.01"
  }).map(([name, value]) => ({ _tag: "Set", name, value }) as const)
  scene.ask("the configs", (kafka) => alterConfigs(kafka, { kind: "topic", name: OFFSETS }, changes))
  for (let offset = 1; offset <= 60; offset++) {
    scene.ask("a transaction", (kafka) =>
      Effect.andThen(writer.commitOffset(kafka, GROUP, TOPIC, offset), writer.end(kafka, offset % 5 !== 0))
    )
    scene.pass(500)
  }
  const describing = Effect.flatMap(scene.connection(1), (connection) =>
    connection.request(DescribeLogDirsApi, { topics: [{ topic: OFFSETS, partitions: [0] }] })
  )
  const bytes = scene.finish("the size", describing).results[0]!.topics[0]!.partitions[0]!.partitionSize
  scene.must(`the log has only recent markers, not ${bytes} bytes`, bytes < 3_000)
  volumes.swap(1, volumes.stop(1))
  volumes.mustServe(1)
  scene.must("the last commit stays", scene.ask("the offset", (kafka) => committedOffset(kafka, GROUP, TOPIC)) === 59)
}

export const GROUP_SCENES: ReadonlyArray<Play> = [
  { name: "a coordinator that was paused returns no stale offsets", nodes: 3, play: sleeper },
  { name: "an isolated coordinator returns no stale offsets", nodes: 3, play: cutOff },
  { name: "a commit that no other node has is not acknowledged", nodes: 3, play: unheard },
  { name: "an isolated coordinator resumes when the others are back", nodes: 3, play: alone },
  {
    name: "a coordinator that was isolated during a write resumes without a request",
    nodes: 3,
    sets: ["fsyncJitterMs=0"],
    play: unasked
  },
  {
    name: "a new node whose clock is a year ahead expires no record and no offset",
    nodes: 3,
    broker: { "offsets.retention.check.interval.ms": "500" },
    play: newNodeAhead
  },
  {
    name: "the markers of a long-lived producer do not pile up in the offsets topic",
    nodes: 1,
    broker: { "offsets.topic.num.partitions": "1", "log.cleaner.backoff.ms": "1000" },
    play: oldMarkers
  }
]
