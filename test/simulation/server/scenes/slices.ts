/** Scenarios in which a coordinator's state changes between the slices of its work on all groups. */

import { setGroupOffsets } from "@chronik-effect/client/admin/GroupAdmin.ts"
import { createTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { GroupCoordinator } from "@chronik-effect/server/coordinator/GroupCoordinator.ts"
import { Context, Effect } from "effect"
import { commit, consumerBeat } from "../../../../packages/server/test/coordinator/GroupCommands.ts"
import type { Play, Scene } from "./Scene.ts"

const GROUPS = Array.from({ length: 40 }, (_, index) => `g${index}`)
const OFFSETS = "__consumer_offsets"

/** Commits an offset for each group. `run` starts an effect inside the coordinator's node. */
const begun = (scene: Scene) => {
  scene.ask("the topic", (kafka) => createTopic(kafka, { name: "t", partitions: 1 }))
  scene.ask("the commits", (kafka) =>
    Effect.forEach(GROUPS, (group) => setGroupOffsets(kafka, group, [{ topic: "t", partition: 0, offset: 1 }]))
  )
  const { node, process, services } = scene.cluster.node(scene.leaderOf(OFFSETS))
  const run = <A>(effect: Effect.Effect<A>): ReadonlyArray<A> => {
    const results: Array<A> = []
    process!.call(() =>
      scene.cluster.network.run(
        process!,
        Effect.map(effect, (result) => results.push(result))
      )
    )
    return results
  }
  return { node, groups: Context.getUnsafe(services!, GroupCoordinator), run }
}

const requestsDuringSweep = (scene: Scene): void => {
  const { groups, run } = begun(scene)
  const shard = groups.shards()[0]!
  const offsetOf = (group: string) =>
    Effect.map(groups.fetchOffsets(group, null, false), ({ value }) => value![0]?.partitions[0]?.committedOffset)
  run(Effect.sync(() => shard.tell({ _tag: "TopicsDeleted", topics: ["t"] })))
  const [read, written] = [run(offsetOf("g38")), run(groups.ask(commit(7, { groupId: "g39" })))]
  scene.until("both requests have a response", () => read.length + written.length === 2)
  scene.must("they have not waited for the sweep", shard.isSweeping)
  scene.must("the deleted topic's offset is not returned", read[0] === undefined)
  scene.until("the sweep ends", () => !shard.isSweeping)
  const all = run(Effect.forEach(GROUPS, offsetOf))
  scene.until("all offsets are read", () => all.length > 0)
  scene.must(`only the new topic's offset is left: ${all}`, all[0]!.join("") === "7")
}

const writeDuringScan = (scene: Scene): void => {
  const { node, groups, run } = begun(scene)
  const others = scene.othersThan(node)
  scene.part(node, others)
  const listed = run(groups.list([], []))
  const joined = run(groups.ask(consumerBeat("uncommitted")))
  scene.pass(50)
  scene.must("the listing waits for the write", listed.length + joined.length === 0)
  scene.part(node, others, false)
  scene.until("the listing ends", () => listed.length > 0)
  scene.must("it has each group once", listed[0]!.value?.length === GROUPS.length + 1)
}

const broker = { "offsets.topic.num.partitions": "1" }

export const SLICE_SCENES: ReadonlyArray<Play> = [
  { name: "a deleted topic's offsets go at one moment for each group", nodes: 3, broker, play: requestsDuringSweep },
  { name: "a listing in slices shows no uncommitted group", nodes: 3, broker, play: writeDuringScan }
]
