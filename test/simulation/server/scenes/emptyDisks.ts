/** Scenarios in which a node returns with an empty disk under its old id. */

import { createTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { ClusterBootstrap } from "@chronik-effect/server/cluster/ClusterBootstrap.ts"
import { MetadataLog } from "@chronik-effect/server/metadata/MetadataLog.ts"
import { MetadataStore } from "@chronik-effect/server/metadata/MetadataStore.ts"
import { Context, Effect } from "effect"
import { makeProducer } from "../../../support/Producer.ts"
import { whyNotConverged } from "../ServerConvergence.ts"
import type { Play, Scene } from "./Scene.ts"

const TOPIC = "t"

const write = (scene: Scene): void => {
  scene.ask("a record", (kafka) =>
    Effect.flatMap(makeProducer(kafka, { idempotent: true }), (producer) =>
      producer.send(TOPIC, 0, [{ value: new Uint8Array(100) }])
    )
  )
}

const wipe = ({ cluster }: Scene, number: number): void => {
  const node = cluster.node(number)
  node.crash("killed")
  node.wipe()
  node.start()
}

const quorumOf = (scene: Scene) => Context.get(scene.cluster.node(scene.controller).services!, MetadataLog).quorum()

const untilRejoined = (scene: Scene): void => {
  scene.until("all nodes are ready", () => scene.cluster.serves)
  scene.until("all vote and hold the topic", () =>
    scene.cluster.nodes.every(({ services }) => {
      const { voters } = Context.get(services!, MetadataLog).quorum().configuration
      const { isr, adding } = Context.get(services!, MetadataStore).image().topic(TOPIC)!.partitions[0]!
      return voters.length === 3 && isr.length === 3 && adding.length === 0
    })
  )
  scene.pass(500)
  scene.must(
    `the cluster converges, but ${whyNotConverged(scene.cluster.nodes)}`,
    whyNotConverged(scene.cluster.nodes) === undefined
  )
}

const createAndWrite = (scene: Scene): void => {
  scene.ask("the topic", (kafka) => createTopic(kafka, { name: TOPIC, partitions: 1, replicationFactor: 3 }))
  write(scene)
}

const wipeEachNode = (scene: Scene): void => {
  createAndWrite(scene)
  for (const node of [scene.controller, ...scene.othersThan(scene.controller)]) {
    wipe(scene, node)
    untilRejoined(scene)
    const { bootstrap } = Context.getUnsafe(scene.cluster.node(node).services!, ClusterBootstrap)
    scene.must("the empty node joins the cluster instead of founding one", bootstrap.voters.length === 0)
    write(scene)
  }
  scene.must("no record is lost", scene.partition(scene.leaderOf(TOPIC), TOPIC)!.highWatermark === 4)
}

/** At each check the controller tries to make the node a voter, which is rejected. */
const slowLearner = (scene: Scene): void => {
  createAndWrite(scene)
  const [node] = scene.othersThan(scene.controller)
  wipe(scene, node!)
  scene.cluster.disk(node!).slowDown(1_000)
  scene.until("it is a learner", () => quorumOf(scene).configuration.learners.length === 1, 30_000)
  scene.pass(1_000)
  scene.cluster.disk(node!).slowDown(1)
  untilRejoined(scene)
}

const oneOfTwo =
  (lost: "leader" | "follower" | "leader and controller" | "follower and controller") => (scene: Scene) => {
    const others = scene.othersThan(scene.controller)
    const node = lost.endsWith("controller") ? scene.controller : others[0]!
    const replicas = lost.startsWith("leader") ? [node, others[1]!] : [others[1]!, node]
    scene.ask("the topic", (kafka) => createTopic(kafka, { name: TOPIC, assignments: [replicas] }))
    write(scene)
    wipe(scene, node)
    const survivor = () => scene.partition(others[1]!, TOPIC)!
    scene.until("all nodes are ready", () => scene.cluster.serves)
    const sinceMs = scene.kernel.nowMs()
    write(scene)
    scene.must("writes resume within 2 s", scene.kernel.nowMs() - sinceMs < 2_000)
    scene.must("no record is lost", survivor().logEndOffset === 2)
    scene.until("the new disk has a copy", () => scene.partition(node, TOPIC)?.logEndOffset === 2)
  }

export const EMPTY_DISK_SCENES: ReadonlyArray<Play> = [
  ...(["leader", "follower", "leader and controller", "follower and controller"] as const).map((lost) => ({
    name: `writes to two replicas resume soon after the ${lost} returns with an empty disk`,
    nodes: 3,
    broker: { "replica.lag.time.max.ms": "30000" },
    play: oneOfTwo(lost)
  })),
  { name: "all disks are replaced by empty ones, one after the other", nodes: 3, play: wipeEachNode },
  { name: "a rejected voter change leaves no pending command", nodes: 3, sets: ["fsyncJitterMs=2"], play: slowLearner }
]
