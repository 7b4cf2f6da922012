/** An operator resets a partition whose only replica is lost. */

import { reassign } from "@chronik-effect/client/admin/ClusterAdmin.ts"
import { setDesiredMembership } from "@chronik-effect/client/admin/MemberAdmin.ts"
import { resetPartition } from "@chronik-effect/client/admin/ResetAdmin.ts"
import { createTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { OffsetForLeaderEpochApi } from "@chronik-effect/core/protocol/messages/23_OffsetForLeaderEpoch.ts"
import { Effect } from "effect"
import { atLeader } from "../../../support/OnePartition.ts"
import { makeProducer } from "../../../support/Producer.ts"
import { imageAt } from "../ServerWiping.ts"
import type { Play, Scene } from "./Scene.ts"

const TOPIC = "t"

const write = (scene: Scene, partition: number, count: number): void => {
  const records = Array.from({ length: count }, () => ({ value: new Uint8Array(100) }))
  scene.ask("the records", (kafka) =>
    Effect.flatMap(makeProducer(kafka, { idempotent: true }), (producer) => producer.send(TOPIC, partition, records))
  )
}

const reset = (scene: Scene, execute: boolean) =>
  scene.ask("the reset", (kafka) => resetPartition(kafka, TOPIC, 0, execute))

const endOf = (scene: Scene, partition: number): number =>
  scene.partition(scene.leaderOf(TOPIC, partition), TOPIC, partition)!.logEndOffset

/** Partition 0 has five records on a node that is down. Partition 1 is on the other nodes. */
const begin = (scene: Scene) => {
  const { cluster, controller } = scene
  const lost = cluster.node(scene.othersThan(controller)[0]!)
  const placed = () => imageAt(cluster.node(controller))!.topic(TOPIC)!.partitions[0]!
  // The other nodes have held the partition before, so the reset must not be confused with their removal.
  const assignments = [scene.othersThan(lost.node), scene.othersThan(lost.node)]
  scene.ask("the topic", (kafka) => createTopic(kafka, { name: TOPIC, assignments }))
  scene.ask("the reassignment", (kafka) => reassign(kafka, TOPIC, [0], [lost.node]))
  scene.until("the partition has moved", () => String(placed().replicas) === String(lost.node))
  write(scene, 0, 5)
  write(scene, 1, 3)
  scene.must("a partition with a leader is not reset", !reset(scene, true).accepted)
  lost.crash("killed")
  scene.until("the partition is offline", () => placed().leader === -1)
  const { accepted, message } = reset(scene, true)
  scene.must(`a node that may return prevents the reset: ${message}`, !accepted && message.includes("may return"))
  return { lost, placed }
}

const newDisk = (scene: Scene): void => {
  const { lost, placed } = begin(scene)
  lost.wipe()
  lost.settings = { acceptedLoss: [`${TOPIC}:0`] }
  lost.start()
  scene.until("all nodes are ready", () => scene.cluster.serves)
  const before = placed().leaderEpoch
  scene.must("the plan says what is lost", reset(scene, false).message.includes("All records are lost"))
  const plan = reset(scene, false)
  scene.must("the plan has the offset", plan.restartOffset === 0 && !plan.isRepair)
  scene.must("the plan changes nothing", placed().leader === -1)
  scene.must("the reset is accepted", reset(scene, true).accepted)
  write(scene, 0, 7)
  scene.must("the leader epoch has risen", placed().leaderEpoch > before)
  scene.must("a second reset is rejected", !reset(scene, true).accepted)
  lost.crash("killed")
  lost.start()
  scene.must("the new records survive a restart", endOf(scene, 0) === 7)
  scene.must("the other partition keeps its records", endOf(scene, 1) === 3)
  const topics = [{ topic: TOPIC, partitions: [{ partition: 0, leaderEpoch: 0 }] }]
  const response = scene.ask("the end of the lost epoch", (kafka) =>
    atLeader(kafka, TOPIC, 0, (connection) => connection.request(OffsetForLeaderEpochApi, { topics }))
  )
  scene.must("a consumer of the lost epoch detects the truncation", response.topics[0]!.partitions[0]!.endOffset === 0)
}

const removedNode = (scene: Scene): void => {
  const { cluster, controller } = scene
  const { lost, placed } = begin(scene)
  cluster.leaving = lost.node
  scene.ask("the removal", (kafka) => setDesiredMembership(kafka, lost.node, "leaving"))
  scene.must("the reset is accepted", reset(scene, true).accepted)
  write(scene, 0, 2)
  const leader = cluster.node(placed().leader)
  leader.crash("killed")
  leader.start()
  scene.must("the new records survive a restart", endOf(scene, 0) === 2)
  scene.until("the removal completes", () => !imageAt(cluster.node(controller))!.brokers.has(lost.node))
  lost.start()
  scene.pass(2_000)
  scene.must("the old disk gets no replica", !placed().replicas.includes(lost.node))
  scene.must("the old records do not return", endOf(scene, 0) === 2)
}

export const RESET_SCENES: ReadonlyArray<Play> = [
  { name: "a partition whose disk is lost is reset on request", nodes: 3, play: newDisk },
  { name: "a partition on a removed node is reset, and the old disk changes nothing", nodes: 3, play: removedNode }
]
