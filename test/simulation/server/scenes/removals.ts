/** Scenarios for node removal, with commands that were decided before the removal and are applied during it. */

import { setDesiredMembership } from "@chronik-effect/client/admin/MemberAdmin.ts"
import type { Command } from "@chronik-effect/core/metadata/Command.ts"
import { desiredMembershipOf, membershipCommand } from "@chronik-effect/core/metadata/DesiredMembership.ts"
import type { MetadataImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { MetadataLog } from "@chronik-effect/server/metadata/MetadataLog.ts"
import { MetadataStore } from "@chronik-effect/server/metadata/MetadataStore.ts"
import { Context } from "effect"
import type { Play, Scene } from "./Scene.ts"

const TOPIC_ID = "AAAAAAAAAAAAAAAAAAAAZA"

const imageAt = ({ cluster }: Scene, node: number): MetadataImage =>
  Context.get(cluster.node(node).services!, MetadataStore).image()

const votersAt = ({ cluster }: Scene, node: number): ReadonlyArray<number> =>
  Context.get(cluster.node(node).services!, MetadataLog)
    .quorum()
    .configuration.voters.map((voter) => voter.node)

/** Proposes a command as if a node had decided it a while ago. */
const proposeLate = ({ cluster }: Scene, at: number, command: Command): void => {
  const { process, services } = cluster.node(at)
  process!.call(() => void cluster.network.run(process!, Context.get(services!, MetadataStore).propose(command)))
}

const restartsWithReplica = (scene: Scene): void => {
  const { cluster, controller } = scene
  const node = scene.othersThan(controller)[0]!
  const partitions = [{ replicas: [node], isr: [node], leader: node }]
  const topic = { name: "t", topicId: TOPIC_ID, internal: false, partitions, configs: [] }
  cluster.leaving = node
  scene.until("the controller knows it", () => imageAt(scene, controller).brokers.has(node))
  // Both are proposed in one tick, so the topic is admitted before the other command is applied.
  proposeLate(scene, controller, membershipCommand(node, "gone"))
  proposeLate(scene, controller, { _tag: "CreateTopic", ...topic })
  scene.until("it holds the topic", () => scene.partition(node, "t") !== undefined)
  scene.must("it is said to be gone", desiredMembershipOf(imageAt(scene, node), node) === "gone")
  cluster.node(node).crash("killed")
  scene.pass(1_000)
  cluster.node(node).start()
  scene.leaderOf("t", 0, node)
  scene.until("it exits", () => cluster.node(node).retired)
}

const removedTwice = (scene: Scene): void => {
  const { cluster, controller } = scene
  const node = scene.othersThan(controller)[0]!
  cluster.node(node).crash("killed")
  scene.ask("the removal", (kafka) => setDesiredMembership(kafka, node, "leaving"))
  scene.until("it is unregistered", () => !imageAt(scene, controller).brokers.has(node))
  scene.must("it still votes", votersAt(scene, controller).includes(node))
  proposeLate(scene, controller, membershipCommand(node, "leaving"))
  scene.until("it no longer votes", () => !votersAt(scene, controller).includes(node))
}

const cannotNote = (scene: Scene): void => {
  const { cluster, controller } = scene
  const node = scene.othersThan(controller)[0]!
  cluster.leaving = node
  scene.ask("the removal", (kafka) => setDesiredMembership(kafka, node, "leaving"))
  scene.until("it no longer votes", () => !votersAt(scene, controller).includes(node))
  scene.pass(50)
  cluster.disk(node).trouble = "full"
  scene.until("it exits", () => cluster.node(node).retired)
  scene.must("writing the removal to its disk has failed", cluster.disk(node).rejected > 0)
}

export const REMOVAL_SCENES: ReadonlyArray<Play> = [
  {
    name: "a node that received a replica while leaving passes it on, even after a restart",
    nodes: 3,
    play: restartsWithReplica
  },
  { name: "a dead node that is removed twice no longer votes", nodes: 3, play: removedTwice },
  { name: "a removed node exits even if its disk cannot record the removal", nodes: 3, play: cannotNote }
]
