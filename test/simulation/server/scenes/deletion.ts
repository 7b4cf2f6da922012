/** Scenarios for the deletion of a topic that another node stores (rule 24). */

import { createTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { ErrorCode, errorName } from "@chronik-effect/core/model/ErrorCode.ts"
import { ProduceApi } from "@chronik-effect/core/protocol/messages/00_Produce.ts"
import { DeleteTopicsApi } from "@chronik-effect/core/protocol/messages/20_DeleteTopics.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { Effect } from "effect"
import type { Play, Scene } from "./Scene.ts"

const TOPIC = "t"
const SESSION_MS = 1_500
/** Enough for the controller to fence a node that has lost its connection, and less than a session. */
const FENCE_MS = 700
/** Many round trips and syncs, and less than any timeout. */
const AMPLE_MS = 50
/** Turns the usual delay of 0.5 ms into 300 ms. */
const LAGGING = 600
const BROKER = { "broker.heartbeat.interval.ms": "100", "broker.session.timeout.ms": String(SESSION_MS) }

/** Creates the topic. `other` is its only replica, or the last of three. */
const begun = (scene: Scene, replicas: 1 | 3) => {
  scene.pass(500)
  const { controller } = scene
  const [third = -1, other = -1] = scene.othersThan(controller)
  const assignments = [[controller, third, other].slice(-replicas)]
  scene.ask("the topic", (kafka) => createTopic(kafka, { name: TOPIC, assignments }))
  return { controller, third, other }
}

/** Deletes the topic through a node, and returns how long that took. */
const remove = (scene: Scene, node: number, timeoutMs = 5_000): number => {
  const sinceMs = scene.kernel.nowMs()
  const request = { topics: [{ name: TOPIC }], timeoutMs }
  const { responses } = scene.finish(
    "the deletion",
    Effect.flatMap(scene.connection(node), (to) => to.request(DeleteTopicsApi, request))
  )
  scene.must("the deletion succeeds", responses[0]!.errorCode === ErrorCode.NONE)
  return scene.kernel.nowMs() - sinceMs
}

const mustRespond = (scene: Scene, node: number, expected: ErrorCode): void => {
  const records = buildBatch([{ key: null, value: null, timestamp: 0 }])
  const request = { acks: -1, timeoutMs: 100, topicData: [{ name: TOPIC, partitionData: [{ index: 0, records }] }] }
  const { responses } = scene.finish(
    "a write",
    Effect.flatMap(scene.connection(node), (to) => to.requestIn(ProduceApi, 9, request))
  )
  const { errorCode } = responses[0]!.partitionResponses[0]!
  scene.must(`a write gets ${errorName(expected)}, not ${errorName(errorCode)}`, errorCode === expected)
}

const lagging = (scene: Scene): void => {
  const { controller, third, other } = begun(scene, 1)
  scene.cluster.network.slowDown(controller, other, LAGGING)
  const tookMs = remove(scene, third)
  scene.must(`${tookMs} ms is less than a session`, tookMs < SESSION_MS / 2)
  mustRespond(scene, other, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
}

const fenced = (scene: Scene): void => {
  const { controller, third, other } = begun(scene, 1)
  scene.part(other, [controller, third])
  scene.cluster.network.reset(controller, other)
  scene.pass(FENCE_MS)
  mustRespond(scene, other, ErrorCode.NONE)
  remove(scene, controller)
  // The node holds the write back, in case the controller returns.
  mustRespond(scene, other, ErrorCode.REQUEST_TIMED_OUT)
  scene.must("only the first write is stored", scene.partition(other, TOPIC)!.logEndOffset === 1)
}

const mustBePrompt = (scene: Scene, node: number): void => {
  const tookMs = remove(scene, node)
  scene.must(`${tookMs} ms is prompt`, tookMs < AMPLE_MS)
}

const fencedFollower = (scene: Scene): void => {
  const { controller, third, other } = begun(scene, 3)
  scene.part(other, [controller, third])
  scene.pass(2 * SESSION_MS)
  mustBePrompt(scene, controller)
}

const exited = (scene: Scene): void => {
  const { third, other } = begun(scene, 1)
  scene.cluster.node(other).crash("killed")
  scene.pass(FENCE_MS)
  mustBePrompt(scene, third)
}

const impatient = (scene: Scene): void => {
  const { controller, third, other } = begun(scene, 3)
  const timeoutMs = SESSION_MS / 3
  scene.part(other, [controller, third])
  const tookMs = remove(scene, controller, timeoutMs)
  scene.must(`${tookMs} ms is about half of the timeout`, Math.abs(tookMs - timeoutMs / 2) < AMPLE_MS)
}

export const DELETION_SCENES: ReadonlyArray<Play> = Object.entries({
  "a lagging leader acknowledges no write after its topic's deletion": lagging,
  "a fenced leader acknowledges no write after its topic's deletion": fenced,
  "a topic's deletion does not wait for a fenced follower": fencedFollower,
  "a topic's deletion does not wait for a leader that has exited": exited,
  "a topic's deletion succeeds within its timeout although a replica is silent": impatient
}).map(([name, play]) => ({ name, nodes: 3, broker: BROKER, play }))
