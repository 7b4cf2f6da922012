/** Scenarios for writes to a partition that cannot commit them (rule 38). */

import { createTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { ErrorCode, errorName } from "@chronik-effect/core/model/ErrorCode.ts"
import { encodeRequestFrame } from "@chronik-effect/core/protocol/Frame.ts"
import { ProduceApi } from "@chronik-effect/core/protocol/messages/00_Produce.ts"
import { BatchBuilder } from "@chronik-effect/core/record/BatchBuilder.ts"
import { Effect } from "effect"
import type { Play, Scene } from "./Scene.ts"

const TOPIC = "t"
const SESSION_MS = 1_000
const LAG_MS = 3_000
/** Enough to find a closed port, but far less than a session. */
const PROMPT_MS = 50
const BROKER = {
  "broker.heartbeat.interval.ms": "100",
  "broker.session.timeout.ms": String(SESSION_MS),
  "replica.lag.time.max.ms": String(LAG_MS)
}

const makeTopic = (scene: Scene, replicas: ReadonlyArray<number>): void =>
  void scene.ask("the topic", (kafka) => createTopic(kafka, { name: TOPIC, assignments: [replicas] }))

const oneRecord = () => {
  const builder = new BatchBuilder()
  builder.reset(0)
  builder.append({ key: null, value: null, timestamp: 0 })
  return [{ name: TOPIC, partitionData: [{ index: 0, records: builder.finish({}) }] }]
}

const write = (scene: Scene, node: number, acks: number, timeoutMs: number) =>
  scene.connection(node).pipe(
    Effect.flatMap((to) => to.requestIn(ProduceApi, 9, { acks, timeoutMs, topicData: oneRecord() })),
    Effect.map(({ responses }) => responses[0]!.partitionResponses[0]!.errorCode)
  )

const mustRespond = (scene: Scene, node: number, acks: number, expected: ErrorCode, timeoutMs = 100): void => {
  const errorCode = scene.finish("a write", write(scene, node, acks, timeoutMs))
  scene.must(`acks=${acks} gets ${errorName(expected)}, not ${errorName(errorCode)}`, errorCode === expected)
}

const mustReject = (scene: Scene, node: number, expected: ErrorCode = ErrorCode.NOT_ENOUGH_REPLICAS): void => {
  const before = scene.partition(node, TOPIC)!.logEndOffset
  for (const acks of [-1, 1]) mustRespond(scene, node, acks, expected)
  scene.must("nothing is stored", scene.partition(node, TOPIC)!.logEndOffset === before)
}

const silentFollower = (scene: Scene): void => {
  const leader = scene.controller
  const follower = scene.othersThan(leader)[0]!
  makeTopic(scene, [leader, follower])
  // A follower that has responded to its first probe does not lag in an empty log, so only the fence counts.
  scene.pass(SESSION_MS)
  scene.part(follower, scene.othersThan(follower))
  scene.until("the follower is fenced", () => scene.partition(leader, TOPIC)!.inSyncReplicas === 1)
  mustReject(scene, leader)
  scene.finish(
    "a request that follows acks=0 on its connection",
    Effect.flatMap(scene.connection(leader), (to) => {
      to.submitOneWay(encodeRequestFrame(ProduceApi, 9, 0, "scene", { acks: 0, topicData: oneRecord() }))
      return to.requestIn(ProduceApi, 9, { acks: 1, timeoutMs: 100, topicData: oneRecord() })
    })
  )
  scene.part(follower, scene.othersThan(follower), false)
  scene.until("the follower is back", () => scene.partition(leader, TOPIC)!.inSyncReplicas === 2)
  mustRespond(scene, leader, -1, ErrorCode.NONE)
  scene.must("the acks=0 record is committed too", scene.partition(leader, TOPIC)!.highWatermark === 2)
}

/** Without a controller, no node is fenced. */
const twoKilled = (scene: Scene): void => {
  makeTopic(scene, [1, 2, 3])
  scene.cluster.node(2).crash("killed")
  scene.pass(PROMPT_MS)
  mustRespond(scene, 1, -1, ErrorCode.NONE)
  scene.cluster.node(3).crash("killed")
  scene.pass(PROMPT_MS)
  mustReject(scene, 1)
  scene.pass(2 * SESSION_MS)
  mustReject(scene, 1, ErrorCode.NOT_LEADER_OR_FOLLOWER)
  scene.cluster.node(2).start()
  scene.until("node 2 is ready", () => scene.cluster.node(2).services !== undefined)
  scene.pass(SESSION_MS)
  mustRespond(scene, scene.leaderOf(TOPIC), -1, ErrorCode.NONE)
}

/** The controller reaches both nodes, so it fences neither. */
const unreachableFollower = (scene: Scene): void => {
  const [leader, follower] = scene.othersThan(scene.controller) as [number, number]
  makeTopic(scene, [leader, follower])
  scene.part(leader, [follower])
  mustRespond(scene, leader, 1, ErrorCode.NONE)
  scene.pass(LAG_MS)
  mustReject(scene, leader)
  scene.part(leader, [follower], false)
  scene.until("the follower catches up", () => scene.partition(leader, TOPIC)!.highWatermark === 1)
  mustRespond(scene, leader, -1, ErrorCode.NONE)
}

const parked = (scene: Scene): void => {
  const leader = scene.othersThan(scene.controller)[0]!
  makeTopic(scene, [leader])
  const partition = scene.partition(leader, TOPIC)!
  // Without a controller, the leader stays in its epoch.
  const isolateAll = (parted: boolean) => {
    for (const node of [1, 2]) scene.part(node, scene.othersThan(node), parted)
  }
  isolateAll(true)
  scene.pass(SESSION_MS + PROMPT_MS)
  mustRespond(scene, leader, -1, ErrorCode.REQUEST_TIMED_OUT, 10)
  isolateAll(false)
  mustRespond(scene, leader, -1, ErrorCode.NONE, SESSION_MS)
  scene.must("only the second record is stored", partition.logEndOffset === 1)
}

/** The leader commits alone once the lost replica no longer counts. */
const lostDuringAppend = (scene: Scene): void => {
  const [leader, follower] = scene.othersThan(scene.controller) as [number, number]
  const topic = { name: TOPIC, assignments: [[leader, follower]], configs: new Map([["min.insync.replicas", "2"]]) }
  scene.ask("the topic", (kafka) => createTopic(kafka, topic))
  mustRespond(scene, leader, -1, ErrorCode.NONE, SESSION_MS)
  scene.pass(SESSION_MS)
  scene.part(leader, [follower])
  const writing = scene.start(write(scene, leader, -1, 20 * SESSION_MS))
  scene.until("the leader has the record", () => scene.partition(leader, TOPIC)!.logEndOffset === 2)
  const lost = scene.cluster.node(follower)
  lost.crash("killed")
  lost.wipe()
  scene.part(leader, [follower], false)
  lost.start()
  const errorCode = scene.finish("the response", scene.ended("the write", writing))
  scene.must(
    `acks=all gets NOT_ENOUGH_REPLICAS_AFTER_APPEND, not ${errorName(errorCode)}`,
    errorCode === ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND
  )
}

export const MAJORITY_SCENES: ReadonlyArray<Play> = [
  { name: "two replicas reject writes while one of them is fenced", play: silentFollower },
  { name: "three replicas reject writes as soon as two of them have exited", play: twoKilled },
  { name: "two replicas reject writes once the follower has lagged for too long", play: unreachableFollower },
  { name: "acks=all fails after the append if a needed replica loses its disk meanwhile", play: lostDuringAppend },
  { name: "a paused append is dropped if its request times out", play: parked }
].map((scene) => ({ ...scene, nodes: 3, broker: BROKER }))
