/** A tiered topic frees the disks of all its replicas, even after they have filled up. */
import { createTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { Effect } from "effect"
import { expect, test } from "vitest"
import { makeProducer } from "../../support/Producer.ts"
import { LOCATION, SimObjectStore } from "./archive/SimObjectStore.ts"
import { diskProblemAt } from "./HealthyMajority.ts"
import { WAL } from "./ServerNode.ts"
import { playScene, type Scene } from "./scenes/Scene.ts"

const MIB = 1 << 20
const VALUE = new Uint8Array(50_000)
const CONFIGS = new Map([
  ["remote.storage.enable", "true"],
  ["local.retention.bytes", String(MIB / 2)],
  ["segment.bytes", String(MIB)],
  ["file.delete.delay.ms", "3600000"]
])

/** Node 1 leads the topic, and the store is down. */
const play = (nodes: number, steps: (scene: Scene, store: SimObjectStore) => void, wal = WAL): void =>
  void playScene({
    name: "tiered disks",
    nodes,
    startsNodes: true,
    sets: ["storeDelayMs=1", "fsyncJitterMs=0.1", "nodeHeartbeatMs=200", "nodeSessionMs=1000", "clockDrift=0"],
    broker: { "archive.lag.max.ms": "1000", "replica.lag.time.max.ms": "10000" },
    play: (scene) => {
      const store = new SimObjectStore(scene.kernel)
      for (const node of scene.cluster.nodes) {
        node.settings = { archive: LOCATION }
        node.sizes = { ...node.sizes, wal, objectStore: () => store }
        node.hasTimeServer = true
      }
      scene.begin()
      store.faults.add(() => "down")
      const topic = { name: "t", assignments: [scene.othersThan(0)], configs: CONFIGS }
      scene.ask("the topic", (kafka) => createTopic(kafka, topic))
      steps(scene, store)
    }
  })

/** Writes, ignoring errors, until the condition holds. */
const writeUntil = (scene: Scene, what: string, holds: (acknowledgedBytes: number) => boolean): void => {
  const { cluster } = scene
  const client = cluster.makeClient()
  let bytes = 0
  const writes = Effect.gen(function* () {
    const kafka = yield* makeKafkaClient({ bootstrap: cluster.bootstrap, waitForBroker: true, timeoutMs: 200 })
    const producer = yield* makeProducer(kafka, { idempotent: false })
    while (true) {
      if (yield* Effect.isSuccess(producer.send("t", 0, [{ value: VALUE }]))) bytes += VALUE.length
      else yield* Effect.sleep(100)
    }
  })
  for (let i = 0; i < 3; i++) scene.start(writes, client)
  scene.until(what, () => holds(bytes))
  cluster.network.died(client.process, true)
  client.process.die()
}

const write = (scene: Scene, bytes: number): void =>
  writeUntil(scene, "records are acknowledged", (acknowledged) => acknowledged >= bytes)

const fullNodes = ({ cluster }: Scene): number => cluster.nodes.filter((node) => diskProblemAt(node) === "full").length

const fill = (scene: Scene, nodes: ReadonlyArray<number>): void => {
  for (const node of nodes) scene.cluster.disk(node).fill(scene.cluster.node(node).disk)
  writeUntil(scene, "the disks are full", () => fullNodes(scene) === nodes.length)
}

const recover = (scene: Scene, store: SimObjectStore): void => {
  store.release()
  scene.until("the disks have space", () => fullNodes(scene) === 0)
  write(scene, MIB / 4)
}

test("a full node recovers when the store is back, and then takes more than its disk holds", () =>
  play(1, (scene, store) => {
    write(scene, 3 * MIB)
    fill(scene, [1])
    recover(scene, store)
    write(scene, 4 * MIB)
  }))

test("full followers recover even if their writes wait for space", () =>
  play(3, (scene, store) => {
    write(scene, 3 * MIB)
    for (const node of [2, 3]) scene.cluster.node(node).disk.service.remove("/data/wal/reserve")
    fill(scene, [2, 3])
    recover(scene, store)
  }))

test("full followers keep their reserve, and use it to commit the epoch of a restarted leader", () =>
  play(
    3,
    (scene, store) => {
      write(scene, 13 * MIB)
      fill(scene, [2, 3])
      scene.pass(500)
      expect(scene.partition(1, "t")!.logEndOffset).toBeGreaterThan(scene.partition(2, "t")!.logEndOffset)
      expect(scene.cluster.node(2).disk.service.open("/data/wal/reserve", "read").size()).toBeGreaterThanOrEqual(
        4 * MIB
      )
      scene.cluster.node(1).crash("killed")
      scene.cluster.node(1).start()
      recover(scene, store)
    },
    { ...WAL, chunkBytes: MIB / 2, segmentChunks: 24 }
  ))

test("replicas whose segments end at different offsets free their disks under each leader (KAFKA-15168)", () =>
  play(3, (scene, store) => {
    const logs = () => [1, 2, 3].map((node) => scene.partition(node, "t")!.store)
    for (const node of [2, 3]) {
      write(scene, MIB / 4)
      scene.cluster.node(node).process!.call(() => scene.partition(node, "t")!.store.closeFile())
    }
    write(scene, 2 * MIB)
    expect(new Set(logs().map(({ segments }) => segments.files[1]!.endOffset)).size).toBe(3)
    store.release()
    const hasFreed = (offset: number) => () =>
      scene.cluster.serves &&
      logs().every(({ segments, context }) => segments.files[0]!.baseOffset > offset && context.garbage.size === 0)
    scene.until("the first files are gone", hasFreed(0))
    const { logEndOffset } = logs()[0]!
    scene.cluster.node(1).crash("killed")
    write(scene, 3 * MIB)
    scene.cluster.node(1).start()
    scene.until("it has caught up", () => (scene.partition(1, "t")?.store.segments.endOffset ?? 0) > logEndOffset + 50)
    scene.until("the first leader's records are gone", hasFreed(logEndOffset))
    expect(scene.partition(1, "t")!.logStartOffset).toBe(0)
  }))
