/** A node comes back that needs the leader's snapshot of the metadata, and its disk refuses that. */
import { createTopic } from "@chronik-effect/server/client/kafka/Admin.ts"
import { MetadataStore } from "@chronik-effect/server/metadata/MetadataStore.ts"
import { Context } from "effect"
import type { Play, Scene } from "./Scene.ts"

const refusing = (scene: Scene, code: string) => {
  const { cluster, controller } = scene
  const [leader, away] = [cluster.node(controller), cluster.node(scene.othersThan(controller)[0]!)]
  away.crash("killed")
  scene.pass(1_000)
  scene.ask("a topic", (kafka) => createTopic(kafka, { name: "t", partitions: 1, replicationFactor: 2 }))
  // After a start they have the snapshot, and none of the entries that it covers.
  for (const node of [leader, cluster.node(scene.othersThan(controller)[1]!)]) {
    const saved = Context.get(node.services!, MetadataStore).settle({ endAddress: Number.MAX_SAFE_INTEGER })
    node.process!.call(() => cluster.network.run(node.process!, saved))
    scene.pass(100)
    node.crash("killed")
    node.start()
    scene.until("it serves again", () => node.services !== undefined)
  }
  away.start()
  const { lives } = away
  let refusals = 0
  away.disk.refuse = (operation, path) =>
    operation === "write" && path.includes(".snapshot") && ++refusals <= 2 ? code : undefined
  scene.until("the snapshot is refused", () => refusals > 0)
  return { away, lives }
}

export const SNAPSHOT_SCENES: ReadonlyArray<Play> = [
  {
    name: "a node without room for the leader's snapshot waits for some",
    nodes: 3,
    play: (scene) => {
      const { away, lives } = refusing(scene, "ENOSPC")
      scene.until("it serves", () => scene.cluster.serves)
      scene.must("it is the same process", away.lives === lives)
    }
  },
  {
    name: "a start ends when its disk fails under the leader's snapshot",
    nodes: 3,
    play: (scene) => {
      const { process } = refusing(scene, "EIO").away
      scene.until("it ends", () => process?.alive !== true)
    }
  }
]
