/**
 * Scenarios in which a compacted partition is moved off a node that is down, drops a tombstone, and is moved back to
 * that node, which still has the key.
 */

import { reassign } from "@chronik-effect/client/admin/ClusterAdmin.ts"
import { createTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { MetadataStore } from "@chronik-effect/server/metadata/MetadataStore.ts"
import { Context, Effect } from "effect"
import { makeProducer } from "../../../support/Producer.ts"
import type { Play, Scene } from "./Scene.ts"

const TOPIC = "t"
const CONFIGS = new Map([
  ["cleanup.policy", "compact"],
  ["delete.retention.ms", "100"],
  ["segment.ms", "100"],
  ["min.cleanable.dirty.ratio", "0"],
  ["max.compaction.lag.ms", "100"]
])

const bytesOf = (text: string) => new TextEncoder().encode(text)

const put = (scene: Scene, key: string, value: string | null): void => {
  const record = { key: bytesOf(key), value: value === null ? null : bytesOf(value) }
  scene.ask(key, (kafka) =>
    Effect.flatMap(makeProducer(kafka, { idempotent: true }), (producer) => producer.send(TOPIC, 0, [record]))
  )
}

const holds = (scene: Scene, node: number, key: string): boolean => {
  const { store } = scene.partition(node, TOPIC)!
  for (let at = store.logStartOffset; at < store.logEndOffset; at++) {
    const read = store.read(at, store.logEndOffset, 1e6, true)
    const { slices } = read.cold === undefined ? read : scene.finish("a read", store.readCold(read.cold))
    if (slices.some((slice) => Buffer.from(slice).includes(key))) return true
  }
  return false
}

const storeOf = (scene: Scene, node: number) => Context.get(scene.cluster.node(node).services!, MetadataStore)

const saveSnapshot = (scene: Scene, node: number): void => {
  const { cluster } = scene
  const process = cluster.node(node).process!
  process.call(() =>
    cluster.network.run(process, storeOf(scene, node).releaseSegment({ endAddress: Number.MAX_SAFE_INTEGER }))
  )
  scene.pass(100)
}

/** A node that has started from a snapshot has none of the entries before it to send. */
const forgetEntries = (scene: Scene, nodes: ReadonlyArray<number>): void => {
  for (const id of nodes) {
    const node = scene.cluster.node(id)
    saveSnapshot(scene, id)
    node.crash("killed")
    node.start()
    scene.until("it is ready again", () => node.services !== undefined)
  }
  scene.pass(3_000)
  // Each election has removed the learner and added it once more.
  for (const id of nodes) saveSnapshot(scene, id)
}

const awayAndBack =
  (bySnapshot: boolean) =>
  (scene: Scene): void => {
    const { controller } = scene
    const [leader, away] = scene.othersThan(controller) as [number, number]
    const stay = [leader, controller]
    const node = scene.cluster.node(away)
    const placed = () => storeOf(scene, leader).image().topic(TOPIC)!.partitions[0]!
    const isKept = () => stay.some((one) => holds(scene, one, "doomed"))
    scene.ask("the topic", (kafka) =>
      createTopic(kafka, { name: TOPIC, assignments: [[...stay, away]], configs: CONFIGS })
    )
    put(scene, "doomed", "value")
    scene.pass(200)
    node.crash("killed")
    scene.ask("the reassignment", (kafka) => reassign(kafka, TOPIC, [0], stay))
    scene.until("it is reassigned", () => placed().target.length === 0 && placed().replicas.length === 2)
    put(scene, "doomed", null)
    for (let i = 0; i < 40 && isKept(); i++) {
      put(scene, "other", `${i}`)
      scene.pass(1_000)
    }
    scene.must("the tombstone is gone", !isKept())
    scene.ask("the reassignment back", (kafka) => reassign(kafka, TOPIC, [0], [...stay, away]))
    scene.pass(500)
    if (bySnapshot) forgetEntries(scene, stay)
    for (const life of ["when it is back", "after another start"]) {
      node.start()
      scene.until("it counts", () => node.services !== undefined && placed().isr.length === 3)
      scene.pass(3_000)
      scene.must(`it has what was written meanwhile, ${life}`, holds(scene, away, "other"))
      scene.must(`the key stays deleted, ${life}`, !holds(scene, away, "doomed"))
      node.crash("killed")
    }
  }

const broker = { "log.cleaner.backoff.ms": "100" }

export const INCARNATION_SCENES: ReadonlyArray<Play> = [
  { name: "a node that replays its removal and its return resets its log", nodes: 3, broker, play: awayAndBack(false) },
  { name: "a node whose removal is hidden by a snapshot resets its log", nodes: 3, broker, play: awayAndBack(true) }
]
