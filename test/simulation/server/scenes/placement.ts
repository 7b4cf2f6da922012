/** New partitions that are decided at the same time are spread over the nodes. */

import { addPartitions, createTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { CreateTopicsApi } from "@chronik-effect/core/protocol/messages/19_CreateTopics.ts"
import { Effect } from "effect"
import { imageAt } from "../ServerWiping.ts"
import type { Play, Scene } from "./Scene.ts"

const namesOf = (prefix: string): ReadonlyArray<string> => Array.from({ length: 6 }, (_, i) => `${prefix}-${i}`)

const spread = (scene: Scene): void => {
  const { cluster, controller } = scene
  const firstReplica = (name: string, partition: number) =>
    imageAt(cluster.node(controller))!.topic(name)!.partitions[partition]!.replicas[0]
  const mustSpread = (prefix: string, partition = 0): void => {
    const counts = [1, 2, 3].map(
      (node) => namesOf(prefix).filter((name) => firstReplica(name, partition) === node).length
    )
    scene.must(`"${prefix}", partition ${partition}: the nodes lead ${counts}`, String(counts) === "2,2,2")
  }
  const connection = scene.connection(controller)

  const topics = namesOf("request").map((name) => ({ name, numPartitions: 1, replicationFactor: 1 }))
  scene.finish(
    "one request",
    Effect.flatMap(connection, (one) => one.request(CreateTopicsApi, { topics, timeoutMs: 2_000 }))
  )
  mustSpread("request")

  const unknown = { topics: namesOf("automatic").map((name) => ({ name })), allowAutoTopicCreation: true }
  scene.finish(
    "auto-creation",
    Effect.flatMap(connection, (one) => one.request(MetadataApi, unknown))
  )
  mustSpread("automatic")

  const creations = namesOf("concurrent").map((name) =>
    Effect.flatMap(scene.kafka, (kafka) => createTopic(kafka, { name, partitions: 1, replicationFactor: 1 }))
  )
  scene.finish("concurrent requests", Effect.all(creations, { concurrency: "unbounded" }))
  mustSpread("concurrent")

  scene.ask("more partitions", (kafka) => Effect.forEach(namesOf("request"), (name) => addPartitions(kafka, name, 2)))
  mustSpread("request", 1)
  const isApart = (name: string) => firstReplica(name, 0) !== firstReplica(name, 1)
  scene.must("the second partition of each topic is on another node", namesOf("request").every(isApart))
}

export const PLACEMENT_SCENES: ReadonlyArray<Play> = [
  { name: "partitions that are created at the same time are spread over the nodes", nodes: 3, play: spread }
]
