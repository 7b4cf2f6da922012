/** Two of three nodes are lost for good, and `cluster recover` turns the third into a cluster of one. */

import { groupOffsets, setGroupOffsets } from "@chronik-effect/client/admin/GroupAdmin.ts"
import { createTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { utf8Bytes, utf8Text } from "@chronik-effect/core/base/Bytes.ts"
import { readClusterFile } from "@chronik-effect/server/cluster/ClusterFile.ts"
import { recover } from "@chronik-effect/server/cluster/Recovery.ts"
import { Disk } from "@chronik-effect/server/io/disk/Disk.ts"
import { MetadataLog } from "@chronik-effect/server/metadata/MetadataLog.ts"
import { Context, Effect, Exit } from "effect"
import type { SimulatedDisk } from "../../../durability/SimulatedDisk.ts"
import { lastStableOffset } from "../../../support/Offsets.ts"
import { readPartition } from "../../../support/ReadRecords.ts"
import { whyNotConverged } from "../ServerConvergence.ts"
import { WAL } from "../ServerNode.ts"
import { imageAt } from "../ServerWiping.ts"
import type { Play, Scene } from "./Scene.ts"
import { Writer } from "./Writer.ts"

const TOPIC = "t"
const GROUP = "g"
const OTHERS = [2, 3]

/** Runs a command on the disk of a node that is down. */
const onDisk = <A, E>(scene: Scene, disk: SimulatedDisk, command: Effect.Effect<A, E, Disk>): Exit.Exit<A, E> => {
  const client = scene.cluster.makeClient()
  disk.later = (_, done) => void scene.kernel.after(0.1, "disk", () => client.process.receive(done))
  return scene.ended("the command", scene.start(Effect.provideService(command, Disk, disk.service), client))
}

export const recoverOn = (scene: Scene, disk: SimulatedDisk, execute: boolean) => {
  const exit = onDisk(scene, disk, recover({ directory: "/data", execute, geometry: WAL }))
  if (Exit.isFailure(exit)) throw new Error(`cluster recover fails: ${exit.cause}`)
  return exit.value
}

const commit = (scene: Scene, writer: Writer, value: string): void =>
  scene.ask(`the transaction ${value}`, (kafka) =>
    Effect.andThen(writer.send(kafka, TOPIC, { value: utf8Bytes(value) }), writer.end(kafka, true))
  )

const valuesOf = (scene: Scene, topic = TOPIC): string =>
  scene
    .ask("the records", (kafka) =>
      Effect.flatMap(lastStableOffset(kafka, topic, 0), (end) => readPartition(kafka, topic, 0, 0, end))
    )
    .map(({ value }) => utf8Text(value!))
    .join()

/** Node 1 is the survivor. It has no replica of the topic "elsewhere". */
const majorityLost = (scene: Scene): Writer => {
  const configs = new Map([["retention.ms", "123456789"]])
  scene.ask("the topic", (kafka) => createTopic(kafka, { name: TOPIC, assignments: [[2, 1, 3]], configs }))
  scene.ask("another", (kafka) => createTopic(kafka, { name: "elsewhere", assignments: [OTHERS] }))
  const writer = new Writer("x", 2)
  scene.ask("the producer", writer.initialize)
  commit(scene, writer, "before")
  scene.ask("the offset", (kafka) => setGroupOffsets(kafka, GROUP, [{ topic: TOPIC, partition: 0, offset: 1 }]))
  scene.pass(200)
  for (const node of scene.cluster.nodes) node.crash(node.node === 1 ? "lost" : "killed")
  return writer
}

const startAlone = (scene: Scene): void => {
  const node = scene.cluster.node(1)
  node.start()
  scene.until("the survivor is ready", () => node.services !== undefined)
  scene.leaderOf(TOPIC)
}

const recovered = (scene: Scene): void => {
  const { cluster } = scene
  const survivor = cluster.node(1)
  const writer = majorityLost(scene)
  const { operations } = survivor.disk
  const plan = recoverOn(scene, survivor.disk, false)
  const states = plan.partitions.filter(({ topic }) => !topic.startsWith("__")).map(({ state }) => state)
  scene.must(`the losses are listed, not ${states}`, String(states) === "no-replica,in-sync")
  scene.must("the list changes nothing", survivor.disk.operations - operations <= 2)
  scene.must("it is recovered", recoverOn(scene, survivor.disk, true).outcome === "recovered")
  scene.must("a second run changes nothing", recoverOn(scene, survivor.disk, true).outcome === "unchanged")
  startAlone(scene)
  commit(scene, writer, "alone")
  const offsets = scene.ask("the offsets", (kafka) => groupOffsets(kafka, GROUP))
  scene.must("the group has its offset", offsets[0]?.offset === 1)
  scene.must("the lost partition is empty", valuesOf(scene, "elsewhere") === "")
  scene.must("the config is there", imageAt(survivor)!.topic(TOPIC)!.configs.get("retention.ms") === "123456789")

  for (const node of OTHERS) cluster.node(node).start()
  scene.pass(3_000)
  scene.must("the former members stay outside", imageAt(survivor)!.brokers.size === 1)

  for (const node of OTHERS.map((node) => cluster.node(node))) {
    node.crash("killed")
    node.wipe()
    node.start()
  }
  const hasGrown = () =>
    imageAt(survivor)!.topic(TOPIC)!.partitions[0]!.isr.length === 3 &&
    Context.get(survivor.services!, MetadataLog).quorum().configuration.voters.length === 3
  scene.until("it has three nodes again", () => hasGrown() && whyNotConverged(cluster.nodes) === undefined)
  survivor.crash("killed")
  scene.leaderOf(TOPIC, 0, 1)
  scene.must("the new nodes have all records", valuesOf(scene) === "before,alone")
}

const interrupted = (scene: Scene): void => {
  const survivor = scene.cluster.node(1)
  majorityLost(scene)
  const { disk } = survivor
  const before = recoverOn(scene, disk, false).clusterId
  const crashes: Array<SimulatedDisk> = []
  disk.onOperation = () => void crashes.push(disk.snapshot("some", disk.operations))
  recoverOn(scene, disk, true)
  const halfDone = crashes.filter((crashed) => {
    const mayStart = Exit.isSuccess(onDisk(scene, crashed, readClusterFile("/data", 1)))
    const { outcome, clusterId, removedNodes } = recoverOn(scene, crashed, false)
    const isWhole = clusterId === before ? removedNodes.length === 2 : outcome === "unchanged"
    scene.must("a directory that may start is the old or the new one", !mayStart || isWhole)
    return !mayStart
  })
  survivor.disk = halfDone.at(-1)!
  scene.must("it can be repeated", recoverOn(scene, survivor.disk, true).outcome === "recovered")
  startAlone(scene)
  scene.must("the records are there", valuesOf(scene) === "before")
}

export const RECOVERY_SCENES: ReadonlyArray<Play> = [
  { name: "the survivor of a lost majority becomes a cluster of one, and grows again", nodes: 3, play: recovered },
  { name: "a recovery that is interrupted at any point can be repeated", nodes: 3, play: interrupted }
]
