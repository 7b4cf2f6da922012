/** A partition has lost the majority of its replicas, and an operator requests an unclean election. */

import { createTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { ElectLeadersApi } from "@chronik-effect/core/protocol/messages/43_ElectLeaders.ts"
import { MetadataStore } from "@chronik-effect/server/metadata/MetadataStore.ts"
import { Context, Effect } from "effect"
import { makeProducer } from "../../../support/Producer.ts"
import type { Play, Scene } from "./Scene.ts"

const TOPIC = "t"

const write = (scene: Scene): void => {
  scene.ask("a record", (kafka) =>
    Effect.flatMap(makeProducer(kafka, { idempotent: true }), (producer) =>
      producer.send(TOPIC, 0, [{ value: new Uint8Array(100) }])
    )
  )
}

const electAt = (scene: Scene, node: number): number => {
  const request = { electionType: 1, topicPartitions: [{ topic: TOPIC, partitions: [0] }], timeoutMs: 2_000 }
  const response = scene.finish(
    "the election",
    Effect.flatMap(scene.connection(node), (connection) => connection.request(ElectLeadersApi, request, 3_000))
  )
  return response.replicaElectionResults[0]!.partitionResult[0]!.errorCode
}

const onRequest = (scene: Scene): void => {
  const { cluster, controller } = scene
  const [first, second, behind, other] = scene.othersThan(controller) as [number, number, number, number]
  const placed = () => Context.get(cluster.node(other).services!, MetadataStore).image().topic(TOPIC)!.partitions[0]!
  scene.ask("the topic", (kafka) => createTopic(kafka, { name: TOPIC, assignments: [[first, second, behind]] }))
  write(scene)
  scene.pass(200)
  cluster.node(behind).crash("killed")
  write(scene)
  scene.must("no election is needed while there is a leader", electAt(scene, other) === ErrorCode.ELECTION_NOT_NEEDED)
  cluster.node(first).crash("killed")
  cluster.node(behind).start()
  cluster.node(second).crash("killed")
  scene.until("there is no leader", () => placed().leader === -1 && cluster.node(behind).services !== undefined)
  scene.pass(10_000)
  scene.must("no leader is elected without a request", placed().leader === -1)
  scene.must("the election succeeds", electAt(scene, other) === ErrorCode.NONE)
  scene.must("the surviving replica leads when the response arrives", placed().leader === behind && placed().unclean)
  cluster.node(first).start()
  write(scene)
  scene.pass(200)
  const ends = [first, behind].map((node) => scene.partition(node, TOPIC)!.logEndOffset)
  scene.must(
    `the returning replica drops the records that the new leader lacked, but the logs end at ${ends}`,
    String(ends) === "2,2"
  )
}

export const UNCLEAN_SCENES: ReadonlyArray<Play> = [
  { name: "an unclean election is held when an operator requests it", nodes: 5, play: onRequest }
]
