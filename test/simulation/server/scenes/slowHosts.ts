/** Scenarios for hosts that are slow but working: disks with fsyncs of seconds, and pauses within the session timeout. */

import { createTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { MetadataLog } from "@chronik-effect/server/metadata/MetadataLog.ts"
import { MetadataStore } from "@chronik-effect/server/metadata/MetadataStore.ts"
import { Context, Effect, Exit } from "effect"
import { makeProducer } from "../../../support/Producer.ts"
import type { Play, Scene } from "./Scene.ts"
import { Writer } from "./Writer.ts"

const TOPIC = "t"
const PARTITIONS = [0, 1, 2]
const FSYNC_MS = 2_000
export const SHIPPED = {
  "broker.heartbeat.interval.ms": "100",
  "broker.session.timeout.ms": "2000",
  "replica.lag.time.max.ms": "30000"
}

export const makeTopic = (scene: Scene): void => {
  const topic = { name: TOPIC, partitions: PARTITIONS.length, replicationFactor: 3 }
  scene.ask("the topic", (kafka) => createTopic(kafka, topic))
}

/** Writes to every partition with a new idempotent producer, which needs a producer id from the metadata log. */
export const mustWrite = (scene: Scene, withinMs: number): void => {
  const writing = Effect.gen(function* () {
    const kafka = yield* makeKafkaClient({
      bootstrap: scene.cluster.bootstrap,
      waitForBroker: true,
      timeoutMs: withinMs
    })
    const producer = yield* makeProducer(kafka, { idempotent: true })
    const send = (partition: number) => producer.send(TOPIC, partition, [{ value: new Uint8Array(1) }])
    yield* Effect.forEach(PARTITIONS, send, { concurrency: "unbounded" })
  })
  const begun = scene.start(writing)
  scene.until("every partition has accepted a record", () => begun.exit !== undefined, withinMs)
  scene.must(`the writes succeed: ${begun.exit}`, Exit.isSuccess(begun.exit!))
}

const slowDown = (scene: Scene, nodes: ReadonlyArray<number>, fsyncMs = FSYNC_MS): void => {
  for (const node of nodes) scene.cluster.disk(node).throttle(fsyncMs)
}

export const storeOf = (scene: Scene, node: number) => Context.get(scene.cluster.node(node).services!, MetadataStore)

export const termOf = (scene: Scene, node: number): number =>
  Context.get(scene.cluster.node(node).services!, MetadataLog).quorum().term

export const epochsOf = (scene: Scene, node: number): string => {
  const image = storeOf(scene, node).image()
  const topic = [...image.topics()].find(({ name }) => name === TOPIC)!
  return topic.partitions.map(({ leader, leaderEpoch }) => `${leader}@${leaderEpoch}`).join()
}

const allSlow = (scene: Scene): void => {
  makeTopic(scene)
  slowDown(scene, [1, 2, 3])
  const killed = scene.cluster.node(scene.controller)
  const survivor = scene.othersThan(killed.node)[0]!
  const termBefore = termOf(scene, survivor)
  killed.crash("killed")
  mustWrite(scene, 30_000)
  scene.must("one election is enough", termOf(scene, survivor) === termBefore + 1)

  let wasFenced = false
  storeOf(scene, survivor).subscribe((delta, { brokers }) => {
    wasFenced ||= delta.brokersChanged && brokers.get(killed.node)!.fenced
  })
  killed.start()
  scene.until("the node is back", () => scene.cluster.serves, 60_000)
  scene.pass(4 * FSYNC_MS)
  scene.must("the node is not fenced again", !wasFenced)
  mustWrite(scene, 30_000)
}

const registersSlowly = (scene: Scene): void => {
  const { controller, cluster } = scene
  const restarted = cluster.node(scene.othersThan(controller)[0]!)
  restarted.crash("killed")
  scene.pass(500)
  let wasFenced = false
  storeOf(scene, controller).subscribe((delta, { brokers }) => {
    wasFenced ||= delta.brokersChanged && brokers.get(restarted.node)!.fenced
  })
  slowDown(scene, [restarted.node])
  restarted.start()
  scene.until("the node is back", () => cluster.serves, 60_000)
  scene.must("the node is not fenced again", !wasFenced)
}

/** The slow node lacks the last metadata entry, so only the fast node can win, and it must wait for the slow vote. */
const slowVoter = (scene: Scene): void => {
  makeTopic(scene)
  const killed = scene.cluster.node(scene.controller)
  const [slow] = scene.othersThan(killed.node)
  scene.part(slow!, [killed.node])
  const change = storeOf(scene, killed.node).propose({ _tag: "AllocateProducerIds", nodeId: killed.node, count: 1 })
  killed.process!.call(() => scene.cluster.network.run(killed.process!, change))
  scene.pass(20)
  slowDown(scene, [slow!])
  killed.crash("killed")
  scene.part(slow!, [killed.node], false)
  mustWrite(scene, 40_000)

  slowDown(scene, [slow!], 0)
  killed.start()
  scene.until("the node is back", () => scene.cluster.serves)
  scene.pass(2_000)
  scene.cluster.node(scene.controller).crash("killed")
  mustWrite(scene, 500)
}

const formsSlowly = (scene: Scene): void => {
  for (const node of scene.cluster.nodes) {
    node.crash("killed")
    node.wipe()
  }
  slowDown(scene, [1, 2, 3])
  scene.cluster.start()
  scene.until("the cluster has formed", () => scene.cluster.serves, 90_000)
  const topic = { name: TOPIC, partitions: PARTITIONS.length, replicationFactor: 3 }
  const { bootstrap } = scene.cluster
  const kafka = makeKafkaClient({ bootstrap, timeoutMs: 30_000 })
  const created = scene.start(Effect.flatMap(kafka, (client) => createTopic(client, topic)))
  scene.until("the topic is created", () => created.exit !== undefined, 30_000)
  mustWrite(scene, 30_000)
}

const transactionEnds = (scene: Scene): void => {
  makeTopic(scene)
  const writer = new Writer("slow", 2)
  scene.ask("the producer starts", (kafka) => writer.initialize(kafka, 60_000))
  for (const partition of PARTITIONS)
    scene.ask("a record", (kafka) => writer.send(kafka, TOPIC, { value: new Uint8Array(1) }, partition))
  slowDown(scene, [1, 2, 3])
  scene.ask("the commit", (kafka) => writer.end(kafka, true))
  const ends = () => PARTITIONS.map((one) => scene.partition(1, TOPIC, one)!.logEndOffset).join()
  scene.pass(15_000)
  const before = ends()
  scene.pass(3 * FSYNC_MS)
  scene.must(`the coordinator has stopped writing markers, at ${before}`, ends() === before)
}

const paused =
  (pick: (scene: Scene) => number) =>
  (scene: Scene): void => {
    makeTopic(scene)
    const { node, process } = scene.cluster.node(pick(scene))
    const before = epochsOf(scene, node)
    const term = termOf(scene, node)
    process!.pause()
    scene.pass(25_000)
    process!.resume()
    scene.pass(1_000)
    scene.must("the controller has not changed", termOf(scene, node) === term)
    scene.must(`no partition has changed its leader: ${epochsOf(scene, node)}`, epochsOf(scene, node) === before)
    mustWrite(scene, 500)
    scene.cluster.node(node).crash("killed")
    mustWrite(scene, 500)
  }

const PATIENT = { ...SHIPPED, "broker.session.timeout.ms": "60000" }

export const SLOW_HOST_SCENES: ReadonlyArray<Play> = [
  { name: "writes resume after the controller fails on slow disks", play: allSlow, broker: SHIPPED },
  // With the default timeout, the node's other traffic alone would keep it alive while it stores its registration.
  {
    name: "a node with a short session registers on slow disks",
    play: registersSlowly,
    broker: { ...SHIPPED, "broker.session.timeout.ms": "200" }
  },
  { name: "a fast candidate waits for a slow voter", play: slowVoter, broker: SHIPPED },
  { name: "a transaction ends on slow disks", play: transactionEnds, broker: SHIPPED },
  { name: "a cluster forms on slow disks", play: formsSlowly, broker: SHIPPED },
  {
    name: "a paused leader keeps its partitions within the session timeout",
    play: paused((scene) => scene.othersThan(scene.controller)[0]!),
    broker: PATIENT
  },
  {
    name: "a paused controller keeps its partitions within the session timeout",
    play: paused((scene) => scene.controller),
    broker: PATIENT
  }
].map((scene) => ({ ...scene, nodes: 3, sets: ["fsyncJitterMs=0.1", "clockDrift=0"] }))
