/** Scenarios for the number of replicas that topics get by default, and for raising it in an existing cluster. */

import { clusterStatus, reassign } from "@chronik-effect/client/admin/ClusterAdmin.ts"
import { defaultFactorOf, growCluster } from "@chronik-effect/client/admin/ClusterGrowth.ts"
import { describeConfigs } from "@chronik-effect/client/admin/ConfigAdmin.ts"
import { createTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { ConfigOp, ConfigResource } from "@chronik-effect/core/metadata/Command.ts"
import { REPLICAS_CONFIG } from "@chronik-effect/core/metadata/WantedReplicas.ts"
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { MetadataStore } from "@chronik-effect/server/metadata/MetadataStore.ts"
import { Context, Effect } from "effect"
import { imageAt } from "../ServerWiping.ts"
import type { Play, Scene } from "./Scene.ts"

const replicasOf = (scene: Scene, topic: string): number | undefined =>
  imageAt(scene.cluster.node(scene.controller))!.topic(topic)?.partitions[0]?.replicas.length

/** Checks what every node reports as its default, and what it gives a topic that a Metadata request creates. */
const mustDefaultTo = (scene: Scene, count: number): void => {
  for (const { node } of scene.cluster.nodes) {
    const name = `automatic-${node}-${count}`
    const request = { topics: [{ name }], allowAutoTopicCreation: true }
    scene.finish(
      "auto-creation",
      Effect.flatMap(scene.connection(node), (to) => to.request(MetadataApi, request))
    )
    scene.must(`${name} has ${count} replicas`, replicasOf(scene, name) === count)
    const { factor } = scene.ask("the node's configs", (kafka) => defaultFactorOf(kafka, node))
    scene.must(`node ${node} reports ${count}, not ${factor}`, factor === count)
  }
}

/** Makes the metadata look as if the cluster had grown from one node. */
const forgetDefault = (scene: Scene): void => {
  const { services, process } = scene.cluster.node(scene.controller)
  const store = Context.get(services!, MetadataStore)
  const changes = [{ name: REPLICAS_CONFIG, op: ConfigOp.DELETE, value: null }]
  const proposal = store.propose({ _tag: "AlterConfigs", resourceType: ConfigResource.BROKER, resource: "", changes })
  process!.call(() => scene.cluster.network.run(process!, proposal))
  scene.until("no node has a default", () => scene.cluster.nodes.every((one) => !imageAt(one)!.brokerConfigs.has("")))
}

const hasStoredDefault = (scene: Scene): boolean => imageAt(scene.cluster.node(scene.controller))!.brokerConfigs.has("")

const newCluster = (scene: Scene): void => {
  mustDefaultTo(scene, 3)
  scene.must("the default is stored for nodes that have yet to register", hasStoredDefault(scene))
  const listed = scene.ask("the cluster's configs", (kafka) => describeConfigs(kafka, { kind: "broker", name: "" }))
  scene.must("the default is not listed as a dynamic config", listed.length === 0)
  mustIgnoreDownNode(scene)
}

const mustIgnoreDownNode = (scene: Scene): void => {
  const away = scene.othersThan(scene.controller)[0]!
  scene.cluster.node(away).crash("killed")
  scene.pass(200)
  const created = scene.ask("a topic while a node is down", (kafka) => createTopic(kafka, { name: "t", partitions: 3 }))
  scene.must("it has three replicas", created.replicationFactor === 3)
}

const grownCluster = (scene: Scene): void => {
  forgetDefault(scene)
  for (const node of scene.cluster.nodes) node.crash("killed")
  scene.begin()
  scene.must("a restart stores no default", !hasStoredDefault(scene))
  mustDefaultTo(scene, 3)
  mustIgnoreDownNode(scene)
}

const grows = (scene: Scene): void => {
  forgetDefault(scene)
  const onFirst = (count: number) => Array.from({ length: count }, () => [1])
  scene.ask("topics on node 1, one of them on the move", (kafka) =>
    Effect.gen(function* () {
      yield* createTopic(kafka, { name: "wide", assignments: onFirst(6) })
      for (const name of ["a", "b", "moving"]) yield* createTopic(kafka, { name, assignments: onFirst(1) })
      yield* reassign(kafka, "moving", [0], [2])
    })
  )
  const grow = () => scene.ask("the growth", (kafka) => growCluster(kafka, 3, () => {}))
  grow()
  const { nodes, moves, partitions } = scene.ask("the status", clusterStatus)
  const shares = nodes.map(({ leads, replicas }) => `${leads}/${replicas}`).join()
  scene.must(`each node leads 3 of 9 partitions, not ${shares}`, shares === "3/9,3/9,3/9" && moves?.length === 0)
  scene.must("a second run changes nothing", JSON.stringify(grow().partitions) === JSON.stringify(partitions))
  mustDefaultTo(scene, 3)

  scene.cluster.node(scene.othersThan(scene.controller)[0]!).crash("killed")
  scene.pass(200)
  const { message } = scene.ask("a run while a node is down", (kafka) => Effect.flip(growCluster(kafka, 3, () => {})))
  scene.must(`it names the node: ${message}`, /not spread yet\. Node \d is down\./.test(message))
}

export const DEFAULT_SCENES: ReadonlyArray<Play> = [
  { name: "a new cluster of three nodes gives topics three replicas", nodes: 3, play: newCluster },
  { name: "a new cluster of two nodes gives topics two replicas", nodes: 2, play: (scene) => mustDefaultTo(scene, 2) },
  { name: "a grown cluster gives topics three replicas, and stores no default", nodes: 3, play: grownCluster },
  {
    name: "a node's own default replication factor wins over the cluster's",
    nodes: 3,
    broker: { "default.replication.factor": "1" },
    play: (scene) => mustDefaultTo(scene, 1)
  },
  { name: "one call gives all topics three replicas and spreads their leaders", nodes: 3, play: grows }
]
