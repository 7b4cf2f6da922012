/** Replicas of a tiered partition are added, lost and repaired. Offsets 0 to 2 are only in the archive. */

import { reassign } from "@chronik-effect/client/admin/ClusterAdmin.ts"
import { resetPartition } from "@chronik-effect/client/admin/ResetAdmin.ts"
import { createTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { utf8Bytes, utf8Text } from "@chronik-effect/core/base/Bytes.ts"
import { ProduceApi } from "@chronik-effect/core/protocol/messages/00_Produce.ts"
import { ElectLeadersApi } from "@chronik-effect/core/protocol/messages/43_ElectLeaders.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { Archive } from "@chronik-effect/server/archive/service/Archive.ts"
import { Clock, Context, Effect } from "effect"
import { MemoryStore } from "../../../../packages/transfer/test/objects/MemoryStore.ts"
import { readPartition } from "../../../support/ReadRecords.ts"
import { imageAt } from "../ServerWiping.ts"
import { recoverOn } from "./recovery.ts"
import type { Play, Scene } from "./Scene.ts"

const TOPIC = "t"
const configs = new Map([
  ["remote.storage.enable", "true"],
  ["local.retention.bytes", "0"]
])

const create = (scene: Scene, replicas: ReadonlyArray<number>): void =>
  void scene.ask("the topic", (kafka) => createTopic(kafka, { name: TOPIC, assignments: [replicas], configs }))

const placed = (scene: Scene) => imageAt(scene.cluster.node(scene.controller))!.topic(TOPIC)!.partitions[0]!

/** Sends a batch of one idempotent producer, and returns its offset. */
const write = (scene: Scene, node: number, value: string, baseSequence: number, acks = -1): number =>
  scene.finish(
    "a record",
    Effect.gen(function* () {
      const record = { timestamp: yield* Clock.currentTimeMillis, value: utf8Bytes(value) }
      const records = buildBatch([record], { producerId: 7, producerEpoch: 0, baseSequence })
      const topicData = [{ name: TOPIC, partitionData: [{ index: 0, records }] }]
      const connection = yield* scene.connection(node)
      const { responses } = yield* connection.requestIn(ProduceApi, 11, { acks, timeoutMs: 2_000, topicData })
      return responses[0]!.partitionResponses[0]!.baseOffset
    })
  )

const offload = (scene: Scene, leader = scene.leaderOf(TOPIC)): void => {
  for (const [sequence, value] of [..."abc"].entries()) write(scene, leader, value, sequence)
  scene.until("the records leave the disk", () => scene.partition(leader, TOPIC)!.localStartOffset === 3)
  scene.pass(50)
}

const mustContinue = (scene: Scene, node: number): void => {
  scene.must(`node ${node} leads`, scene.leaderOf(TOPIC) === node)
  const log = scene.partition(node, TOPIC)!
  scene.must(`its disk starts at the tier's end, not at ${log.localStartOffset}`, log.localStartOffset === 3)
  scene.must("the next record follows the tier", write(scene, node, "d", 3) === 3)
  scene.until("the tier grows again", () => log.localStartOffset === 4)
  const records = scene.ask("the records", (kafka) => readPartition(kafka, TOPIC, 0, 0, 4))
  scene.must("it serves all records", records.map(({ value }) => utf8Text(value!)).join("") === "abcd")
}

const moveTo = (scene: Scene, node: number): void => {
  scene.ask("the reassignment", (kafka) => reassign(kafka, TOPIC, [0], [node]))
  scene.until("the partition has moved", () => String(placed(scene).replicas) === String(node))
  scene.must("a retry of an offloaded batch is recognized", write(scene, scene.leaderOf(TOPIC), "c", 2) === 2)
  mustContinue(scene, node)
}

const reassigned = (scene: Scene): void => {
  create(scene, [1])
  offload(scene)
  moveTo(scene, 2)
}

const rebuilt = (cause: "damage" | "wipe") => (scene: Scene) => {
  const others = scene.othersThan(scene.controller)
  const node = scene.cluster.node(others[0]!)
  create(scene, [scene.controller, ...others])
  offload(scene)
  if (cause === "damage")
    node.process!.receive(() => scene.partition(node.node, TOPIC)!.store.fail({ kind: "damaged", reason: "Planted." }))
  else {
    node.crash("killed")
    node.wipe()
    node.start()
  }
  const isRebuilt = ({ configVersion, isr, adding } = placed(scene)) =>
    configVersion > 2 && isr.length === 3 && adding.length === 0
  scene.until("the replica is rebuilt", () => isRebuilt() && scene.cluster.serves)
  moveTo(scene, node.node)
}

const unclean = (scene: Scene): void => {
  const { cluster, controller } = scene
  const [stale, ...others] = scene.othersThan(controller).slice(0, 3) as [number, number, number]
  create(scene, [stale, ...others])
  scene.part(stale, others)
  for (let i = 0; i < 4; i++) scene.must("a stale record is stored", write(scene, stale, "x", i, 1) === i)
  cluster.node(stale).crash("killed")
  scene.part(stale, others, false)
  offload(scene, scene.leaderOf(TOPIC, 0, stale))
  for (const node of others) cluster.node(node).crash("killed")
  cluster.node(stale).start()
  scene.until("there is no leader", () => cluster.node(stale).services !== undefined && placed(scene).leader === -1)
  const request = { electionType: 1, topicPartitions: [{ topic: TOPIC, partitions: [0] }], timeoutMs: 2_000 }
  scene.finish(
    "the election",
    Effect.flatMap(scene.connection(stale), (one) => one.request(ElectLeadersApi, request))
  )
  for (const node of others) cluster.node(node).start()
  scene.until("the others follow", () => cluster.serves && placed(scene).isr.length === 3)
  mustContinue(scene, stale)
}

const reset = (scene: Scene): void => {
  const lost = scene.cluster.node(scene.othersThan(scene.controller)[0]!)
  create(scene, [lost.node])
  offload(scene)
  lost.crash("killed")
  lost.wipe()
  lost.settings = { ...lost.settings, acceptedLoss: [`${TOPIC}:0`] }
  lost.start()
  scene.until("all nodes are ready", () => scene.cluster.serves)
  const { message, restartOffset } = scene.ask("the reset", (kafka) => resetPartition(kafka, TOPIC, 0, true))
  scene.must(`the reset names the offset: ${message}`, message.includes("restarts at offset 3"))
  scene.must("the response has the offset", restartOffset === 3)
  mustContinue(scene, lost.node)
}

const recovered = (isStale: boolean) => (scene: Scene) => {
  const survivor = scene.cluster.node(scene.othersThan(scene.controller)[0]!)
  const leader = scene.controller
  create(scene, [leader])
  offload(scene)
  survivor.crash("killed")
  for (const sequence of isStale ? [3, 4] : []) {
    write(scene, leader, "x", sequence)
    scene.until("the tier grows", () => scene.partition(leader, TOPIC)!.localStartOffset > sequence)
  }
  for (const node of scene.cluster.nodes) if (node.up) node.crash("killed")
  recoverOn(scene, survivor.disk, true)
  survivor.start()
  mustContinue(scene, survivor.node)
  if (!isStale) return
  const { status } = Context.get(survivor.services!, Archive)!
  const warnings = () => JSON.stringify(status().warnings ?? [])
  scene.until("it names the way to the newer records", () => /offsets 3 to 4.*--timeline/.test(warnings()))
}

const tierScene = (name: string, nodes: number, play: Play["play"]): Play => ({
  name,
  nodes,
  startsNodes: true,
  sets: ["nodeHeartbeatMs=100", "nodeSessionMs=400"],
  broker: { "archive.lag.max.ms": "200" },
  play: (scene) => {
    const store = new MemoryStore()
    for (const node of scene.cluster.nodes) {
      node.settings = { archive: store.location }
      node.sizes = { ...node.sizes, objectStore: () => store }
    }
    scene.begin()
    play(scene)
  }
})

export const TIER_REPAIR_SCENES: ReadonlyArray<Play> = [
  tierScene("a reassigned replica copies only the local part, and continues the tier", 2, reassigned),
  tierScene("a repaired replica copies only the local part, and continues the tier", 3, rebuilt("damage")),
  tierScene("a replica on a new disk copies only the local part, and continues the tier", 3, rebuilt("wipe")),
  tierScene("an unclean leader with other records continues the tier", 5, unclean),
  tierScene("a partition that is reset continues the tier", 3, reset),
  tierScene("a recovered node without a replica continues the tier", 3, recovered(false)),
  tierScene(
    "a recovered node that is older than the archive forks, and names what it leaves behind",
    3,
    recovered(true)
  )
]
