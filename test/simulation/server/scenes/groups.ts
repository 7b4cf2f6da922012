/** Groups and their committed offsets, where coordinators come and go. */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { OffsetCommitApi } from "@chronik-effect/core/protocol/messages/08_OffsetCommit.ts"
import { ListGroupsApi } from "@chronik-effect/core/protocol/messages/16_ListGroups.ts"
import { createTopic } from "@chronik-effect/server/client/kafka/Admin.ts"
import { brokerError } from "@chronik-effect/server/client/kafka/ClientError.ts"
import type { Connection } from "@chronik-effect/server/client/kafka/Connection.ts"
import type { KafkaClient } from "@chronik-effect/server/client/kafka/KafkaClient.ts"
import { Effect } from "effect"
import { committedOffset, committedOffsetAt } from "../clients/CommittedReads.ts"
import type { Play, Scene } from "./Scene.ts"

const GROUP = "g"
const TOPIC = "t"
const OFFSETS = "__consumer_offsets"
/** Versions that name topics. */
const BY_NAME_MAX = 9

const commitAt = (connection: Connection, committedOffset: number) =>
  Effect.gen(function* () {
    const topics = [{ name: TOPIC, partitions: [{ partitionIndex: 0, committedOffset, committedMetadata: "" }] }]
    const answer = yield* connection.requestIn(OffsetCommitApi, BY_NAME_MAX, { groupId: GROUP, topics })
    const { errorCode } = answer.topics[0]!.partitions[0]!
    if (errorCode !== ErrorCode.NONE) return yield* brokerError(errorCode, "The commit")
  })

const commit = (kafka: KafkaClient, offset: number) =>
  kafka.atCoordinator(GROUP, (connection) => commitAt(connection, offset))

/** What this broker says; undefined: it does not say. */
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
  // It finds the question in its socket.
  scene.cluster.node(old).process!.resume()
  const exit = scene.ended("the question to the old coordinator", asked)
  scene.must("it is answered", exit._tag === "Success")
  const found = exit._tag === "Success" ? exit.value : undefined
  scene.must(`it says ${found}, and 2 is committed`, found === undefined || found === 2)
}

const cutOff = (scene: Scene): void => {
  const old = begun(scene)
  const others = scene.cluster.nodes.map(({ node }) => node).filter((node) => node !== old)
  const ask = Effect.flatMap(scene.connection(old), committedAt)
  scene.must("the coordinator knows it", scene.finish("the first question", ask) === 1)
  scene.part(old, others)
  coordinatorOf(scene, old)
  scene.ask("the second commit", (kafka) => commit(kafka, 2))
  const found = scene.finish("the question to the old coordinator", ask)
  scene.must(`it says ${found}, and 2 is committed`, found === undefined)
}

/** The coordinator writes it down and can tell nobody: whoever follows does not have it. */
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

/** Nobody else takes over: what was asked for is to be had again when the others are back, and members are members still. */
const alone = (scene: Scene): void => {
  const old = begun(scene)
  const ask = Effect.flatMap(scene.connection(old), committedAt)
  const others = scene.cluster.nodes.map(({ node }) => node).filter((node) => node !== old)
  for (const node of others) scene.cluster.node(node).process!.pause()
  scene.until("the coordinator is out of reach", () => scene.finish("the question", ask) === undefined)
  for (const node of others) scene.cluster.node(node).process!.resume()
  const found = scene.ask("the committed offset", (kafka) => committedOffset(kafka, GROUP, TOPIC))
  scene.must(`it says ${found}, and 1 is committed`, found === 1)
}

/** The list of groups wakes no coordinator. That it is cut off is said to it: the moment must fall within one write. */
const unasked = (scene: Scene): void => {
  const node = begun(scene)
  const partition = [0, 1].map((at) => scene.partition(node, OFFSETS, at)!).find((one) => one.logEndOffset > 0)!
  for (const other of scene.othersThan(node)) scene.cluster.disk(other).slowDown(100)
  scene.start(Effect.flatMap(scene.connection(node), (connection) => commitAt(connection, 2)))
  scene.until("a write is under way", () => partition.logEndOffset > partition.highWatermark)
  for (const value of [true, false]) {
    Object.defineProperty(partition, "isCutOff", { value, configurable: true })
    const found = scene.finish("the question", Effect.flatMap(scene.connection(node), committedAt))
    scene.must("it does not answer yet", found === undefined)
  }
  scene.until("it is written", () => partition.logEndOffset === partition.highWatermark)
  const listed = Effect.flatMap(scene.connection(node), (connection) => connection.requestIn(ListGroupsApi, 0, {}))
  scene.must("the group has a coordinator", scene.finish("the list", listed).groups.length === 1)
}

export const GROUP_SCENES: ReadonlyArray<Play> = [
  { name: "a coordinator that slept tells no old offsets", nodes: 3, play: sleeper },
  { name: "a coordinator that is cut off tells no old offsets", nodes: 3, play: cutOff },
  { name: "a commit that no other node has is not acknowledged", nodes: 3, play: unheard },
  { name: "a coordinator that was cut off goes on when the others are back", nodes: 3, play: alone },
  { name: "a coordinator that was cut off during a write goes on without being asked", nodes: 3, play: unasked }
]
