/** Scenarios for nodes that fail and restart, and for appends that wait. */
import { createTopic, deleteTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { Effect } from "effect"
import { makeProducer } from "../../../support/Producer.ts"
import type { Left } from "../ServerNode.ts"
import type { Play, Scene } from "./Scene.ts"

const failedStart = ({ cluster, until, must }: Scene): void => {
  cluster.node(1).crash("killed")
  const { synced } = cluster.disk(1)
  cluster.node(1).start()
  until("it writes what the others know", () => cluster.disk(1).synced > synced)
  must("it is not ready before that", !cluster.serves)
  cluster.disk(1).trouble = "broken"
  until("node 1 exits", () => cluster.node(1).lives === 3)
  cluster.disk(1).trouble = undefined
  until("all nodes are ready again", () => cluster.serves)
}

const LARGE = new Uint8Array(60_000)

const noSpace = (scene: Scene): void => {
  const responded = scene.ask("more than fits into the WAL at once", (kafka) =>
    Effect.gen(function* () {
      yield* createTopic(kafka, { name: "t", partitions: 8, replicationFactor: 1 })
      const producer = yield* makeProducer(kafka, { idempotent: true })
      const sends = Array.from({ length: 16 }, (_, i) => producer.send("t", i % 8, [{ value: LARGE }]))
      return (yield* Effect.all(sends, { concurrency: "unbounded" })).length
    })
  )
  scene.must("all are acknowledged", responded === 16)
}

const deleted = (scene: Scene): void => {
  const configs = new Map([["file.delete.delay.ms", "0"]])
  scene.ask("more records than the log keeps", (kafka) =>
    Effect.gen(function* () {
      yield* createTopic(kafka, { name: "doomed", partitions: 1, replicationFactor: 1, configs })
      const producer = yield* makeProducer(kafka, { idempotent: true })
      for (let i = 0; i < 8; i++) yield* producer.send("doomed", 0, [{ value: LARGE }])
    })
  )
  const { disk, directory } = scene.partition(1, "doomed")!.store.context
  const isThere = () => disk.list(directory).some((name) => name.includes("doomed"))
  scene.until("it has a directory", isThere)
  scene.ask("the deletion", (kafka) => deleteTopic(kafka, "doomed"))
  scene.until("its directory is gone", () => !isThere())
}

const stops = (scene: Scene): void => {
  scene.ask("the topic", (kafka) => createTopic(kafka, { name: "t", partitions: 1, replicationFactor: 3 }))
  const old = scene.leaderOf("t")
  let left: Left | undefined
  scene.cluster.node(old).stop((found) => {
    left = found
  })
  scene.until("it has stopped", () => left !== undefined)
  const { fibers, owed, sockets } = left!
  scene.must("it leaves nothing behind", fibers.length + owed + sockets.length === 0)
  scene.must(
    "another node leads already",
    scene.othersThan(old).some((node) => scene.partition(node, "t")!.leads)
  )
}

export const NODE_SCENES: ReadonlyArray<Play> = [
  {
    name: "a node whose disk fails during startup exits and is restarted",
    nodes: 3,
    play: failedStart
  },
  { name: "an append that waits for space is acknowledged", nodes: 1, play: noSpace },
  { name: "the directory of a deleted topic is removed", nodes: 1, play: deleted },
  { name: "a stopping node transfers leadership first", nodes: 3, play: stops }
]
