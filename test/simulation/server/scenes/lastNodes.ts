/** Scenarios in which a cluster shrinks to one node, which then runs without peers. */
import { setDesiredMembership } from "@chronik-effect/client/admin/MemberAdmin.ts"
import { MetadataLog } from "@chronik-effect/server/metadata/MetadataLog.ts"
import { Context } from "effect"
import { brokerOf } from "../ServerCluster.ts"
import { PEER_PORT } from "../ServerNode.ts"
import { imageAt } from "../ServerWiping.ts"
import { addressOf } from "../SimTcpNetwork.ts"
import type { Play, Scene } from "./Scene.ts"
import { TOPIC, Volumes } from "./Volumes.ts"

const shrink = (scene: Scene): Volumes => {
  const volumes = new Volumes(scene, [2, 3, 1])
  volumes.write()
  for (const id of [3, 2]) {
    scene.ask("the removal", (kafka) => setDesiredMembership(kafka, id, "leaving"))
    volumes.mustExit(id, "was removed from its cluster")
  }
  const { quorum } = Context.get(scene.cluster.node(1).services!, MetadataLog)
  scene.until("it is the only voter", () => quorum().configuration.voters.length === 1)
  return volumes
}

const alone = ({ kernel }: Scene) => ({
  peers: undefined,
  clusterSecret: undefined,
  broker: brokerOf(kernel.options, 1)
})

/** Restarts node 1, which must then lead its partition, be in sync and accept writes. Returns its cluster id. */
const restart = (scene: Scene, volumes: Volumes, mode: "alone" | "member", clusterId?: string): string => {
  const node = scene.cluster.node(1)
  if (node.up) volumes.shutDown(1)
  node.settings =
    mode === "member" ? { peers: [{ node: 1, host: addressOf(1), port: PEER_PORT }] } : { ...alone(scene), clusterId }
  node.start()
  volumes.mustServe(1)
  volumes.mustHaveAllRecords()
  const { leader, isr } = imageAt(node)!.topic(TOPIC)!.partitions[0]!
  scene.must(`it leads and is in sync as ${mode}`, leader === 1 && isr.join() === "1")
  return imageAt(node)!.clusterId
}

const switchesModes = (hasSnapshot: boolean) => (scene: Scene) => {
  const volumes = shrink(scene)
  const { clusterId } = imageAt(scene.cluster.node(1))!
  if (hasSnapshot) volumes.saveSnapshot(1)
  for (const mode of ["alone", "alone", "member", "alone"] as const) {
    scene.must(`it keeps its cluster id as ${mode}`, restart(scene, volumes, mode) === clusterId)
    volumes.saveSnapshot(1)
  }
}

/** An older release ignored `cluster.json` on a standalone node, as if the file were missing. */
const ranUnderOwnId = (scene: Scene): void => {
  const volumes = shrink(scene)
  const node = scene.cluster.node(1)
  volumes.shutDown(1)
  node.disk.service.rename("/data/cluster.json", "/cluster.json")
  const ownId = restart(scene, volumes, "alone")
  volumes.saveSnapshot(1)
  volumes.shutDown(1)
  node.disk.service.rename("/cluster.json", "/data/cluster.json")
  for (const mode of ["alone", "member"] as const)
    scene.must(`it keeps the id of its snapshot as ${mode}`, restart(scene, volumes, mode) === ownId)
}

const hasConfiguredId = (scene: Scene): void => {
  const volumes = shrink(scene)
  const node = scene.cluster.node(1)
  const { clusterId } = imageAt(node)!
  volumes.shutDown(1)
  node.settings = { ...alone(scene), clusterId: "AAAAAAAAAAAAAAAAAAAAAg" }
  node.start()
  volumes.mustExit(1, `Set --cluster-id (CLUSTER_ID) to ${clusterId}`)
  scene.must("it keeps its cluster id", restart(scene, volumes, "alone", clusterId) === clusterId)
}

/** The node has learned the cluster's id, but has none of its metadata. */
const wasNeverAdmitted = (scene: Scene): void => {
  const volumes = new Volumes(scene, [1, 2])
  const node = scene.cluster.node(3)
  const { clusterId } = imageAt(node)!
  volumes.stop(2)
  volumes.swap(3, "empty")
  scene.until("it has found the cluster", () => node.disk.service.exists("/data/cluster.json"))
  node.settings = alone(scene)
  for (const start of ["first", "second"]) {
    volumes.shutDown(3)
    node.start()
    volumes.mustServe(3)
    scene.must(`it is another cluster at its ${start} start`, imageAt(node)!.clusterId !== clusterId)
  }
}

export const LAST_NODE_SCENES: ReadonlyArray<Play> = [
  { name: "the last node of a cluster runs with and without peers", nodes: 3, play: switchesModes(false) },
  { name: "the last node of a cluster opens its snapshot without peers", nodes: 3, play: switchesModes(true) },
  { name: "a last node that has stored its own cluster id keeps it", nodes: 3, play: ranUnderOwnId },
  { name: "the last node of a cluster accepts that cluster's id as a setting", nodes: 3, play: hasConfiguredId },
  { name: "a node that was never admitted does not run alone under the cluster's id", nodes: 3, play: wasNeverAdmitted }
]
