/** Scenarios in which a node starts on a directory whose metadata no longer tells the truth about its replicas. */

import { FORMAT_BASE } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { readWhole, writeWhole } from "@chronik-effect/server/io/disk/Disk.ts"
import { MetadataStore } from "@chronik-effect/server/metadata/MetadataStore.ts"
import { Context } from "effect"
import type { SimulatedDisk } from "../../../durability/SimulatedDisk.ts"
import type { Play, Scene } from "./Scene.ts"
import { TOPIC, Volumes } from "./Volumes.ts"

/** With a metadata snapshot, a node loads its replicas before it hears from the controller. */
const saveSnapshot = (scene: Scene, id: number): void => {
  const { services, process } = scene.cluster.node(id)
  const save = Context.get(services!, MetadataStore).releaseSegment({ endAddress: Number.MAX_SAFE_INTEGER })
  process!.call(() => scene.cluster.network.run(process!, save))
  scene.pass(100)
}

/** A registration changes a learner's directory without a new config version, so the leader's requests look current. */
const returningLearner = (scene: Scene): void => {
  const [leader, id] = scene.othersThan(scene.controller) as [number, number]
  const node = scene.cluster.node(id)
  const volumes = new Volumes(scene, [leader, id, scene.controller])
  volumes.write(40, 50_000)
  volumes.throttle(1_000)
  volumes.swap(id, "empty")
  scene.until("a part is copied", () => (scene.partition(id, TOPIC)?.logEndOffset ?? 0) > 0)
  saveSnapshot(scene, id)
  const first = volumes.swap(id, "empty")
  volumes.mustServe(id)
  scene.must("it is still a learner", volumes.placed.adding.includes(id))
  volumes.stop(id)
  volumes.throttle(1_000_000_000)
  const { controller, cluster } = scene
  const { directories } = volumes.placed
  cluster.network.slowDown(controller, id, 200)
  volumes.swap(id, first)
  scene.until("it has registered", () => String(volumes.placed.directories) !== String(directories))
  // The metadata about the other directory is delayed, while the partition's leader reaches the node.
  cluster.network.cut(controller, id)
  scene.pass(400)
  cluster.network.mend(controller, id)
  scene.until("it is counted", () => volumes.placed.adding.length === 0, 60_000)
  volumes.mustServe(id)
  scene.must("it has every record", scene.partition(id, TOPIC)?.logEndOffset === 40)
  scene.must(`it has forgotten nothing: ${node.errors}`, node.errors.length === 0)
}

/** The controller cannot reach the copy to reject it, but the partition's leader can. */
const outdatedCopyAcknowledges = (scene: Scene): void => {
  const { controller, cluster } = scene
  const [leader, id] = scene.othersThan(controller) as [number, number]
  const volumes = new Volumes(scene, [leader, id])
  volumes.write(3)
  saveSnapshot(scene, id)
  const copy = volumes.stop(id).snapshot("lost", 1)
  volumes.swap(id, volumes.stop(id))
  volumes.mustCatchUp(id)
  scene.until("the leader is back", () => volumes.placed.leader === leader)
  cluster.network.cut(leader, id)
  scene.start(volumes.sending(1, 100))
  scene.until("a record waits for the follower", () => scene.partition(leader, TOPIC)!.logEndOffset === 4)
  volumes.stop(id)
  cluster.network.mend(leader, id)
  cluster.network.cut(controller, id)
  volumes.swap(id, copy)
  scene.pass(2_000)
  scene.must("the record is not committed", scene.partition(leader, TOPIC)!.highWatermark === 3)
}

/** The node writes claims when it opens its logs, and may then wait for the cluster for any length of time. */
const upgradeWithoutCluster = (scene: Scene): void => {
  scene.begin()
  const volumes = new Volumes(scene, [1, 2, 3])
  for (const id of [2, 3]) volumes.stop(id)
  const nodeFile = (disk: SimulatedDisk) =>
    JSON.parse(new TextDecoder().decode(readWhole(disk.service, "/data/node.json")))
  const old = volumes.stop(1).snapshot("lost", 1)
  writeWhole(
    old.service,
    "/data",
    "node.json",
    new TextEncoder().encode(JSON.stringify({ ...nodeFile(old), format: 10 }))
  )
  volumes.swap(1, old)
  scene.pass(1_000)
  const { format } = nodeFile(volumes.stop(1).snapshot("lost", 1))
  scene.must(`older releases reject the directory, but it has format ${format}`, format >= FORMAT_BASE)
}

export const STALE_DIRECTORY_SCENES: ReadonlyArray<Play> = [
  { name: "a returning learner is not counted for a log that it then drops", nodes: 3, play: returningLearner },
  { name: "an outdated copy does not commit a record", nodes: 3, play: outdatedCopyAcknowledges },
  {
    name: "a directory gets the new format before its node registers",
    nodes: 3,
    startsNodes: true,
    play: upgradeWithoutCluster
  }
]
