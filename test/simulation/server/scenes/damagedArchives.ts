/** An archive loses single objects. */

import { createTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { SKIP_DAMAGED } from "@chronik-effect/core/config/TopicConfig.ts"
import { Archive } from "@chronik-effect/server/archive/service/Archive.ts"
import { choosePoint } from "@chronik-effect/transfer/archive/Points.ts"
import { committedBatches } from "@chronik-effect/transfer/import/ArchivedBatches.ts"
import { Losses } from "@chronik-effect/transfer/import/Losses.ts"
import { Context, Effect, Stream } from "effect"
import { MemoryStore, storeFailure } from "../../../../packages/transfer/test/objects/MemoryStore.ts"
import { lastStableOffset } from "../../../support/Offsets.ts"
import { readPartition } from "../../../support/ReadRecords.ts"
import { put, recordOf } from "../archive/ArchiveClients.ts"
import { configsOf, configure } from "../tier/TierClients.ts"
import type { Play, Scene } from "./Scene.ts"
import { Writer } from "./Writer.ts"

const TOPIC = "t"

/** Returns the number of batches that a restore would import and the offsets that it would lose, or its error. */
const restorable = (scene: Scene, store: MemoryStore, skips = false): string => {
  const read = Effect.gen(function* () {
    const point = yield* choosePoint(store, {})
    const { topicId } = point.catalog.state.topics.find(({ name }) => name === TOPIC)!
    const losses = new Losses(store, point, { skips, flag: "--skip", warn: () => {} })
    const count = yield* Stream.runCount(
      committedBatches(store, point.timeline, [point.catalog.log({ topicId, partition: 0 })], losses)
    )
    return [count, ...losses.lost.map(({ firstOffset }) => firstOffset), ...point.warnings].join()
  })
  return scene.finish(
    "a restore",
    Effect.catch(read, ({ message }) => Effect.succeed(message))
  )
}

const lostDocuments = (scene: Scene, store: MemoryStore): void => {
  scene.ask("the topic", (kafka) => createTopic(kafka, { name: TOPIC }))
  for (const value of "abc") {
    scene.ask("a record", (kafka) => put(kafka, TOPIC, recordOf("key", value)))
    scene.pass(500)
  }
  for (const lost of [...store.objects.keys()].filter((key) => !key.includes("/packs/"))) {
    const copy = new MemoryStore()
    copy.pageObjects = 2
    for (const [key, bytes] of store.objects) if (key !== lost) copy.objects.set(key, bytes)
    const found = restorable(scene, copy)
    scene.must(`a restore without ${lost} has all records, not ${found}`, found === "3")
  }
}

const lostMarker = (scene: Scene, store: MemoryStore): void => {
  const configs = configsOf({ "remote.storage.enable": true, "local.retention.bytes": 0, "retention.ms": -1 })
  scene.ask("the topic", (kafka) => createTopic(kafka, { name: TOPIC, configs }))
  const writer = new Writer("writer", 2)
  scene.ask("a producer id", (kafka) => writer.initialize(kafka))
  for (const commits of [false, true]) {
    scene.ask("a record", (kafka) => writer.send(kafka, TOPIC, recordOf("key", "value"), 0))
    scene.pass(500)
    scene.ask("a marker", (kafka) => writer.end(kafka, commits))
    scene.pass(500)
  }
  scene.until("the records leave the disk", () => scene.partition(1, TOPIC)!.localStartOffset === 4)
  const [, marker] = [...store.objects.keys()].filter((key) => key.includes("/packs/"))
  store.fault = ({ key }, perform) => (key === marker ? storeFailure("rejected") : perform)
  scene.must("a denied read is not skipped", restorable(scene, store, true).includes("(rejected)"))
  store.fault = undefined
  store.objects.delete(marker!)
  scene.must("a restore names its flag", restorable(scene, store).includes("add --skip"))
  scene.must("a restore with the flag loses only the marker", restorable(scene, store, true) === "1,1")
  const read = (): string =>
    scene.ask("the records", (kafka) =>
      Effect.flatMap(lastStableOffset(kafka, TOPIC, 0), (end) => readPartition(kafka, TOPIC, 0, 0, end)).pipe(
        Effect.map((records) => records.map(({ offset }) => offset).join()),
        Effect.timeoutOrElse({ duration: 2_000, orElse: () => Effect.succeed("waits") })
      )
    )
  scene.must("a consumer waits at the damage", read() === "waits")
  const { lastFailure } = Context.get(scene.cluster.node(1).services!, Archive)!.tierReads
  scene.must("the node names the config", lastFailure?.message.includes(SKIP_DAMAGED) === true)
  scene.ask("the config", (kafka) => configure(kafka, TOPIC, { [SKIP_DAMAGED]: true }))
  // The second read gets all batches in one response.
  scene.must("a consumer gets the committed record", read() === "2" && read() === "2")
}

const withStore = (name: string, play: (scene: Scene, store: MemoryStore) => void): Play => ({
  name,
  nodes: 1,
  startsNodes: true,
  broker: { "archive.lag.max.ms": "200", "transaction.state.log.num.partitions": "1" },
  play: (scene) => {
    const [store, node] = [new MemoryStore(), scene.cluster.node(1)]
    node.settings = { archive: store.location }
    node.sizes = { ...node.sizes, objectStore: () => store }
    scene.begin()
    play(scene, store)
  }
})

export const DAMAGED_ARCHIVE_SCENES: ReadonlyArray<Play> = [
  withStore("a restore needs no single document of an untiered archive", lostDocuments),
  withStore("a lost abort marker is skipped only on request, and hides no later transaction", lostMarker)
]
