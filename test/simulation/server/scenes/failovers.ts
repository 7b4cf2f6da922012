/** Scenarios for what the clients of other nodes notice when one node fails. */

import { createTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { Effect } from "effect"
import { makeProducer } from "../../../support/Producer.ts"
import type { Play, Scene } from "./Scene.ts"

const TOPIC = "t"
const PARTITIONS = [0, 1, 2]
const SHIPPED = { "broker.heartbeat.interval.ms": "100", "broker.session.timeout.ms": "2000" }
/** Enough for an election and a few round trips, but shorter than any retry backoff. */
const PROMPT_MS = 20

const makeTopic = (scene: Scene): void => {
  const topic = { name: TOPIC, partitions: PARTITIONS.length, replicationFactor: 3 }
  scene.ask("the topic", (kafka) => createTopic(kafka, topic))
}

const write = (scene: Scene, partition: number): void =>
  void scene.ask("a record", (kafka) =>
    Effect.flatMap(makeProducer(kafka, { idempotent: false }), (producer) =>
      producer.send(TOPIC, partition, [{ value: new Uint8Array(1) }])
    )
  )

/** Until the node has caught up it is not part of any quorum, so another failure would block all partitions. */
const returns = (scene: Scene): void => {
  makeTopic(scene)
  const { controller, cluster } = scene
  const away = scene.othersThan(controller)[0]!
  const partition = PARTITIONS.find((one) => scene.leaderOf(TOPIC, one) === controller)!
  cluster.node(away).crash("killed")
  scene.pass(1_600)
  write(scene, partition)
  cluster.node(away).start()
  scene.until("it is ready", () => cluster.serves)
  scene.until("it has the record", () => scene.partition(away, TOPIC, partition)?.logEndOffset === 1, PROMPT_MS)
}

/**
 * Checks that Metadata returns promptly. Responses on a connection are ordered, so produce responses would wait behind
 * it.
 */
const mustDescribe = (scene: Scene, node: number): void => {
  const asked = scene.start(
    Effect.flatMap(scene.connection(node), (to) => to.request(MetadataApi, { topics: [{ name: TOPIC }] }))
  )
  scene.until("Metadata returns", () => asked.exit?._tag === "Success", PROMPT_MS)
}

const controllerDies = (scene: Scene): void => {
  makeTopic(scene)
  const { controller } = scene
  const other = scene.othersThan(controller)[1]!
  mustDescribe(scene, other)
  scene.cluster.node(controller).crash("killed")
  mustDescribe(scene, other)
}

const leaderIsSilent = (scene: Scene): void => {
  makeTopic(scene)
  scene.pass(2_500)
  const [silent, other] = scene.othersThan(scene.controller)
  scene.part(silent!, scene.othersThan(silent!))
  mustDescribe(scene, other!)
}

/** A record that is appended but never acknowledged would still become readable once the node is back. */
const tooFew = (scene: Scene): void => {
  const configs = new Map([["min.insync.replicas", "3"]])
  scene.ask("the topic", (kafka) => createTopic(kafka, { name: TOPIC, partitions: 1, replicationFactor: 3, configs }))
  write(scene, 0)
  const leader = scene.leaderOf(TOPIC)
  const partition = scene.partition(leader, TOPIC)!
  const away = scene.cluster.node(scene.othersThan(leader)[0]!)
  away.crash("killed")
  scene.until("Metadata names two in sync", () => partition.inSyncReplicas === 2)
  const lacksReplicas = () => scene.cluster.node(leader).process!.call(() => partition.lacksReplicas)
  scene.must("acks=all is rejected before the append", lacksReplicas())
  away.start()
  scene.until("acks=all is accepted again", () => !lacksReplicas())
  write(scene, 0)
}

export const FAILOVER_SCENES: ReadonlyArray<Play> = [
  { name: "a restarted node is sent its missing records immediately", play: returns },
  { name: "Metadata waits for the next controller and no longer", play: controllerDies },
  { name: "Metadata of an old topic waits for none of its leaders", play: leaderIsSilent },
  { name: "a replica on a failed node does not count for min.insync.replicas", play: tooFew }
].map((scene) => ({ ...scene, nodes: 3, sets: ["fsyncJitterMs=0"], broker: SHIPPED }))
