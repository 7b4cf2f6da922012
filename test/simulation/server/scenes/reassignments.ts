/** Scenarios for reassignments: replicas that are added under a throttle, and replicas that are removed. */

import { reassign } from "@chronik-effect/client/admin/ClusterAdmin.ts"
import { alterConfigs } from "@chronik-effect/client/admin/ConfigAdmin.ts"
import { createTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { FOLLOWER_THROTTLED_RATE, LEADER_THROTTLED_RATE } from "@chronik-effect/core/config/ReassignmentThrottle.ts"
import { encodeSnapshot } from "@chronik-effect/core/metadata/Snapshot.ts"
import { MetadataLog } from "@chronik-effect/server/metadata/MetadataLog.ts"
import { MetadataStore } from "@chronik-effect/server/metadata/MetadataStore.ts"
import * as SnapshotFile from "@chronik-effect/server/metadata/SnapshotFile.ts"
import { Context, Effect } from "effect"
import { makeProducer } from "../../../support/Producer.ts"
import type { Play, Scene } from "./Scene.ts"

const TOPIC = "t"
const VALUE = new Uint8Array(50_000)
const RECORDS = 100

const throttle = (scene: Scene, rate: number | undefined, { name } = LEADER_THROTTLED_RATE, broker = ""): void => {
  scene.ask("the throttle", (kafka) =>
    alterConfigs(kafka, { kind: "broker", name: broker }, [
      rate === undefined ? { _tag: "Unset", name } : { _tag: "Set", name, value: String(rate) }
    ])
  )
}

const makeTopic = (scene: Scene, replicationFactor: number) => {
  scene.ask("the topic", (kafka) => createTopic(kafka, { name: TOPIC, partitions: 1, replicationFactor }))
  const leader = scene.leaderOf(TOPIC)
  return { leader, other: scene.othersThan(leader)[0]! }
}

const write = (scene: Scene, records: number, partition = 0): void =>
  scene.ask("the records", (kafka) =>
    Effect.gen(function* () {
      const producer = yield* makeProducer(kafka, { idempotent: true })
      for (let i = 0; i < records; i++) yield* producer.send(TOPIC, partition, [{ value: VALUE }])
    })
  )

const endAt = (scene: Scene, node: number, partition = 0): number =>
  scene.partition(node, TOPIC, partition)?.logEndOffset ?? 0

/** Starts a throttled reassignment, and returns the node that gets the new replica. */
const move = (scene: Scene, records: number, rate: number): number => {
  const { leader, other } = makeTopic(scene, 1)
  write(scene, records)
  throttle(scene, rate)
  scene.ask("the reassignment", (kafka) => reassign(kafka, TOPIC, [0], [leader, other]))
  return other
}

const paced = (scene: Scene): void => {
  const node = move(scene, RECORDS, 1_000_000)
  const since = scene.kernel.nowMs()
  scene.until("all is copied", () => endAt(scene, node) === RECORDS)
  const tookMs = scene.kernel.nowMs() - since
  // The last chunk, of up to 1 MiB, is charged to the throttle afterward.
  scene.must(`5 MB at 1 MB/s take 3.5 to 5.5 s, not ${tookMs.toFixed(0)} ms`, tookMs > 3_500 && tookMs < 5_500)
}

const shared = (scene: Scene): void => {
  scene.ask("the topic", (kafka) => createTopic(kafka, { name: TOPIC, partitions: 2, replicationFactor: 1 }))
  const leaders = [0, 1].map((partition) => scene.leaderOf(TOPIC, partition))
  scene.must("two nodes lead", leaders[0] !== leaders[1])
  const node = scene.othersThan(leaders[0]!).find((other) => other !== leaders[1])!
  throttle(scene, 0, FOLLOWER_THROTTLED_RATE)
  for (const [partition, leader] of leaders.entries()) {
    write(scene, RECORDS / 2, partition)
    scene.ask("the reassignment", (kafka) => reassign(kafka, TOPIC, [partition], [leader, node]))
  }
  const copied = () => endAt(scene, node, 0) + endAt(scene, node, 1)
  scene.pass(200)
  scene.must("the cluster-wide rate applies to a node without its own", copied() === 0)
  throttle(scene, 1_000_000, FOLLOWER_THROTTLED_RATE, String(node))
  const since = scene.kernel.nowMs()
  scene.until("all is copied", () => copied() === RECORDS)
  const tookMs = scene.kernel.nowMs() - since
  scene.must(`5 MB at 1 MB/s take 3 to 5.5 s, not ${tookMs.toFixed(0)} ms`, tookMs > 3_000 && tookMs < 5_500)
}

const lifted = (scene: Scene): void => {
  const node = move(scene, 2, 0)
  scene.pass(1_000)
  scene.must("nothing is copied at a rate of 0", endAt(scene, node) === 0)
  throttle(scene, undefined)
  scene.until("all is copied", () => endAt(scene, node) === 2, 200)
}

const counted = (scene: Scene): void => {
  const { other } = makeTopic(scene, 3)
  throttle(scene, 0)
  scene.cluster.node(other).crash("killed")
  write(scene, 2)
  scene.cluster.node(other).start()
  scene.until("it catches up", () => endAt(scene, other) === 2)
}

/** A node starts from a metadata snapshot that does not mention its replica. */
const remains = (scene: Scene): void => {
  const { leader, other } = makeTopic(scene, 3)
  write(scene, 12)
  const node = scene.cluster.node(other)
  const { directory } = scene.partition(other, TOPIC)!.store.segments
  scene.until("it has files", () => node.disk.service.exists(directory))
  scene.pass(1_000)
  node.crash("killed")
  const third = scene.othersThan(other).find((one) => one !== leader)!
  scene.ask("the reassignment", (kafka) => reassign(kafka, TOPIC, [0], [leader, third]))
  const store = Context.get(scene.cluster.node(leader).services!, MetadataStore)
  scene.until("it is reassigned", () => store.image().topic(TOPIC)!.partitions[0]!.replicas.length === 2)
  // As after a crash that kept the node's own snapshot, but not the edit that drops the replica.
  const image = store.image()
  const { term, configuration } = Context.get(scene.cluster.node(leader).services!, MetadataLog).quorum()
  node.disk.later = (_, done) => done()
  const snapshot = { endOffset: image.offset, term, configuration, payload: encodeSnapshot(image) }
  Effect.runSync(SnapshotFile.make(node.disk.service, "/data/metadata").save(snapshot))
  node.start()
  scene.until("it is ready", () => scene.cluster.serves)
  scene.until("its files are gone", () => !node.disk.service.exists(directory), 100)
}

/**
 * A late append request is written after the entries that remove the replica and add it again, but before the slow disk
 * lets them be applied.
 */
const returned = (scene: Scene): void => {
  const { cluster, controller } = scene
  const [leader, late] = scene.othersThan(controller) as [number, number]
  const stay = [leader, controller]
  scene.ask("the topic", (kafka) => createTopic(kafka, { name: TOPIC, assignments: [[...stay, late]] }))
  scene.leaderOf(TOPIC)
  write(scene, 1)
  const store = Context.get(cluster.node(controller).services!, MetadataStore)
  const placed = () => store.image().topic(TOPIC)!.partitions[0]!
  const former = scene.partition(late, TOPIC)!
  scene.pass(200)
  scene.part(leader, [late])
  write(scene, 1)
  const disk = cluster.disk(late)
  disk.slowDown(1_000)
  const { synced } = disk
  // Two blocks are in flight then, and all that follows shares the third.
  for (const name of ["a", "b"]) scene.ask(name, (kafka) => createTopic(kafka, { name, assignments: [[controller]] }))
  scene.ask("the reassignment", (kafka) => reassign(kafka, TOPIC, [0], stay))
  scene.until("it is reassigned", () => placed().target.length === 0)
  scene.ask("the reassignment back", (kafka) => reassign(kafka, TOPIC, [0], [...stay, late]))
  scene.until("the entries are on their way to the disk", () => disk.synced > synced)
  scene.pass(20)
  scene.part(leader, [late], false)
  scene.until("the old incarnation accepts the append", () => former.logEndOffset === 2)
  scene.until("the next incarnation starts", () => ![former, undefined].includes(scene.partition(late, TOPIC)))
  disk.slowDown(1)
  scene.until("it counts again", () => placed().isr.length === 3)
  const { errors } = cluster.node(late)
  scene.must(`nothing has gone wrong: ${errors}`, errors.length === 0)
}

export const REASSIGNMENT_SCENES: ReadonlyArray<Play> = [
  { name: "a reassignment obeys its throttle", nodes: 3, play: paced },
  { name: "reassignments from two nodes share the receiver's throttle", nodes: 3, play: shared },
  { name: "a reassignment continues when its throttle is lifted", nodes: 3, play: lifted },
  { name: "a replica that counts is not throttled", nodes: 3, play: counted },
  { name: "a start removes what is left of a replica that has moved away", nodes: 3, play: remains },
  {
    name: "a replica that is added again is not notified of its old incarnation's writes",
    nodes: 3,
    sets: ["fsyncJitterMs=0"],
    play: returned
  }
]
