/**
 * Scenarios in which partitions are placed using stale metadata, and reach the controller after one of their nodes has
 * left.
 */

import { createTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import type { Command } from "@chronik-effect/core/metadata/Command.ts"
import { membershipCommand } from "@chronik-effect/core/metadata/DesiredMembership.ts"
import type { CommandResult } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { MetadataStore } from "@chronik-effect/server/metadata/MetadataStore.ts"
import { Context, Effect } from "effect"
import type { Play, Scene } from "./Scene.ts"

const storeOf = ({ cluster }: Scene, node: number) => Context.get(cluster.node(node).services!, MetadataStore)

const propose = (scene: Scene, node: number, command: Command): CommandResult => {
  const { process } = scene.cluster.node(node)
  const results: Array<CommandResult> = []
  const proposal = Effect.map(storeOf(scene, node).propose(command), (result) => results.push(result))
  process!.call(() => scene.cluster.network.run(process!, proposal))
  scene.until(`${command._tag} gets a response`, () => results.length > 0)
  return results[0]!
}

const on = (node: number) => [{ replicas: [node], isr: [node], leader: node }]

const creation = (name: string, node: number): Command => ({
  _tag: "CreateTopic",
  name,
  topicId: `${name.repeat(20)}AA`,
  internal: false,
  partitions: on(node),
  configs: []
})

const late = (forget: (node: number) => Command) => (scene: Scene) => {
  const { controller } = scene
  const [asked, gone] = scene.othersThan(controller) as [number, number]
  const image = () => storeOf(scene, asked).image()
  const first = { ...creation("a", gone), commandId: "first" }
  propose(scene, asked, first)
  propose(scene, asked, { _tag: "DeleteTopic", topicId: image().topic("a")!.topicId })
  scene.cluster.node(gone).crash("killed")
  scene.until("it is fenced", () => image().brokers.get(gone)!.fenced)
  propose(scene, asked, forget(gone))
  scene.until("it is unregistered", () => !image().brokers.has(gone))
  scene.ask("a topic", (kafka) => createTopic(kafka, { name: "t", partitions: 1, replicationFactor: 1 }))
  const { topicId } = image().topic("t")!
  const more: Command = { _tag: "CreatePartitions", topicId, from: 1, partitions: on(gone) }
  for (const node of [asked, controller]) {
    for (const command of [creation("b", gone), more]) {
      const result = propose(scene, node, command)
      const isRejected = result._tag === "Rejected" && result.errorCode === ErrorCode.INVALID_REPLICA_ASSIGNMENT
      scene.must(`${command._tag} is rejected, not ${result._tag}`, isRejected)
    }
  }
  scene.must("nothing is created", image().topicCount === 1 && image().topic("t")!.partitions.length === 1)
  scene.must("a retry returns the result of the first attempt", propose(scene, asked, first)._tag === "Applied")
}

export const LATE_PARTITION_SCENES: ReadonlyArray<Play> = [
  {
    name: "no partition is created on a node that has left",
    nodes: 3,
    play: late((node) => membershipCommand(node, "leaving"))
  },
  {
    name: "no partition is created on a node that was unregistered",
    nodes: 3,
    play: late((nodeId) => ({ _tag: "UnregisterNode", nodeId }))
  }
]
