/** Scenarios in which a node starts on another data directory than the one that it last used (rule 37). */
import { reassign } from "@chronik-effect/client/admin/ClusterAdmin.ts"
import { setDesiredMembership } from "@chronik-effect/client/admin/MemberAdmin.ts"
import { resetPartition } from "@chronik-effect/client/admin/ResetAdmin.ts"
import { MetadataLog } from "@chronik-effect/server/metadata/MetadataLog.ts"
import { Context } from "effect"
import type { SimulatedDisk } from "../../../durability/SimulatedDisk.ts"
import { imageAt } from "../ServerWiping.ts"
import type { Play, Scene } from "./Scene.ts"
import { TOPIC, Volumes } from "./Volumes.ts"

const LAST_COPY = `may hold the last copy of ${TOPIC}:0.`
const OLD_RECORDS = `would delete its old records of ${TOPIC}:0`
const YEAR_MS = 365 * 86_400_000

const votersOf = (scene: Scene): string =>
  JSON.stringify(Context.get(scene.cluster.node(scene.controller).services!, MetadataLog).quorum().configuration)

const begin = (scene: Scene, replicas: ReadonlyArray<number>): Volumes => {
  const volumes = new Volumes(scene, replicas)
  volumes.write(3)
  return volumes
}

const onlyReplica = (scene: Scene): void => {
  const volumes = begin(scene, [3])
  const voters = votersOf(scene)
  const original = volumes.swap(3, "empty")
  volumes.mustExit(3, `${LAST_COPY} Check --data-dir`)
  volumes.swap(3, volumes.stop(3), ["another", `${TOPIC}:1`])
  volumes.mustExit(3, `--accept-data-loss ${TOPIC}:0`)
  scene.must("the rejected directory replaces no voter", votersOf(scene) === voters)
  volumes.swap(3, original)
  volumes.mustServe(3)
  volumes.mustHaveAllRecords()
}

const takenBack = (scene: Scene): void => {
  const volumes = begin(scene, [3])
  let other = volumes.swap(3, "empty", [TOPIC])
  for (let round = 0; round < 2; round++) {
    volumes.mustCatchUp(3)
    const empty = volumes.swap(3, other)
    volumes.mustCatchUp(3)
    volumes.mustHaveAllRecords()
    other = volumes.swap(3, empty, [TOPIC])
  }
}

const bothHoldLastCopies = (scene: Scene): void => {
  const volumes = begin(scene, [1, 2, 3])
  const original = volumes.swap(3, "empty")
  volumes.mustCatchUp(3)
  volumes.create([3], "later")
  volumes.swap(3, original)
  volumes.mustExit(3, "may hold the last copy of later:0.")
  volumes.swap(3, volumes.stop(3), ["later:0"])
  volumes.mustCatchUp(3)
  // The controller may be the last node to apply a committed change.
  scene.must("it has a new copy", imageAt(scene.cluster.node(3))!.topic(TOPIC)!.partitions[0]!.isr.length === 3)
  volumes.mustHaveAllRecords()
}

const afterReset = (scene: Scene): void => {
  const volumes = begin(scene, [3])
  const original = volumes.swap(3, "empty", [TOPIC])
  volumes.mustCatchUp(3)
  scene.must("it is reset", scene.ask("the reset", (kafka) => resetPartition(kafka, TOPIC, 0, true)).accepted)
  scene.ask("the move", (kafka) => reassign(kafka, TOPIC, [0], [1]))
  scene.until("it has moved", () => String(volumes.placed.replicas) === "1")
  volumes.swap(3, original)
  volumes.mustExit(3, OLD_RECORDS)
}

/** Both directories hold a last copy of the same partition, and one flag accepts both losses. */
const twoRisks = (scene: Scene): void => {
  const volumes = begin(scene, [3])
  const original = volumes.swap(3, "empty", [TOPIC])
  volumes.mustCatchUp(3)
  scene.must("it is reset", scene.ask("the reset", (kafka) => resetPartition(kafka, TOPIC, 0, true)).accepted)
  volumes.swap(3, original)
  for (const risk of [LAST_COPY, OLD_RECORDS]) volumes.mustExit(3, risk)
}

/** The replica no longer counts, so the node would delete it and wait for a copy from a node that is down. */
const returnsWhileSourceIsDown = (scene: Scene): void => {
  const volumes = begin(scene, [4, 5])
  volumes.write(60, 50_000)
  volumes.throttle(1_000)
  const original = volumes.swap(5, "empty")
  volumes.mustServe(5)
  scene.until("the copy has begun", () => volumes.placed.adding.includes(5))
  const source = volumes.stop(4)
  volumes.swap(5, original)
  volumes.mustExit(5, OLD_RECORDS)
  volumes.swap(4, source)
  volumes.mustServe(4)
  volumes.swap(5, volumes.stop(5))
  volumes.mustServe(5)
  volumes.mustHaveAllRecords()
}

const setMembership = (scene: Scene, membership: "leaving" | "member"): void =>
  void scene.ask(membership, (kafka) => setDesiredMembership(kafka, 3, membership))

const addedAgainAfterReset = (scene: Scene): void => {
  const volumes = begin(scene, [3])
  const original = volumes.stop(3)
  scene.until("it is offline", () => volumes.placed.leader === -1)
  setMembership(scene, "leaving")
  scene.must("it is reset", scene.ask("the reset", (kafka) => resetPartition(kafka, TOPIC, 0, true)).accepted)
  scene.until("it is removed", () => !votersOf(scene).includes('"node":3'))
  setMembership(scene, "member")
  volumes.swap(3, original)
  volumes.mustExit(3, OLD_RECORDS)
}

/** The start counts of the new directory are below those in the node's earlier registrations. */
const outdatedAfterRemoval = (scene: Scene): void => {
  const volumes = begin(scene, [1])
  const restart = () => {
    volumes.swap(3, volumes.stop(3))
    volumes.mustServe(3)
  }
  for (let start = 0; start < 4; start++) restart()
  setMembership(scene, "leaving")
  volumes.mustExit(3, "was removed")
  setMembership(scene, "member")
  volumes.swap(3, "empty")
  volumes.mustServe(3)
  const copy = volumes.stop(3).snapshot("lost", 1)
  restart()
  const original = volumes.swap(3, copy)
  volumes.mustExit(3, "is an outdated copy")
  volumes.swap(3, original)
  volumes.mustServe(3)
}

const impatientRoll = (scene: Scene): void => {
  const volumes = begin(scene, [1, 2, 3])
  volumes.write(60, 50_000)
  volumes.throttle(1_000)
  for (const node of [3, 2]) {
    volumes.swap(node, "empty")
    volumes.mustServe(node)
    scene.pass(3_000)
  }
  const last = volumes.swap(1, "empty")
  volumes.mustExit(1, LAST_COPY)
  volumes.swap(1, last)
  volumes.mustServe(1)
  volumes.mustHaveAllRecords()
}

/** A committed record may be on just these two of the three replicas. */
const twoAtOnce = (scene: Scene): void => {
  const volumes = begin(scene, [3, 4, 5])
  const originals = new Map([4, 5].map((node) => [node, volumes.swap(node, "empty")]))
  scene.until("one of them exits", () => [4, 5].some((node) => !scene.cluster.node(node).up))
  const rejected = scene.cluster.node(4).up ? 5 : 4
  volumes.mustExit(rejected, LAST_COPY)
  volumes.mustServe(9 - rejected)
  // The other node's original volume is as good.
  volumes.swap(9 - rejected, originals.get(9 - rejected)!)
  volumes.mustServe(9 - rejected)
  volumes.mustHaveAllRecords()
}

/** Without node 3 the partition has no majority, so it still counts the replica that node 4 has lost. */
const oneAfterTheOther = (scene: Scene): void => {
  const volumes = begin(scene, [3, 4, 5])
  const third = volumes.stop(3)
  volumes.swap(4, "empty")
  volumes.mustServe(4)
  scene.until("node 4 votes again", () =>
    votersOf(scene).includes(imageAt(scene.cluster.node(4))!.brokers.get(4)!.directoryId)
  )
  scene.pass(2_000)
  const last = volumes.swap(5, "empty")
  volumes.mustExit(5, LAST_COPY)
  volumes.swap(5, last)
  volumes.swap(3, third)
  for (const node of [5, 3]) volumes.mustServe(node)
  volumes.mustHaveAllRecords()
}

const outdatedCopy = (scene: Scene): void => {
  const volumes = begin(scene, [3])
  const copy = volumes.stop(3).snapshot("lost", 1)
  volumes.swap(3, volumes.stop(3))
  volumes.mustServe(3)
  volumes.write()
  volumes.swap(3, "empty", [TOPIC])
  volumes.mustServe(3)
  volumes.swap(3, copy)
  for (let start = 0; start < 3; start++) {
    volumes.mustExit(3, "is an outdated copy")
    volumes.swap(3, volumes.stop(3))
  }
}

/** Starts all nodes on empty volumes with the first cluster's id, and returns their original volumes. */
const formSecondCluster = (scene: Scene, volumes: Volumes, nodes: ReadonlyArray<number>): Array<SimulatedDisk> => {
  const { clusterId } = imageAt(scene.cluster.node(1))!
  const originals = nodes.map((node) => volumes.stop(node))
  for (const node of nodes) {
    scene.cluster.node(node).settings = { clusterId }
    volumes.swap(node, "empty")
  }
  for (const node of nodes) volumes.mustServe(node)
  return originals
}

/** The node's directory was new when it started, but now holds the second cluster's records. */
const firstClusterReturns = (scene: Scene): void => {
  const volumes = begin(scene, [1, 2, 3])
  const originals = formSecondCluster(scene, volumes, [1, 2, 3])
  for (const node of [1, 2]) volumes.stop(node)
  for (const node of [1, 2]) volumes.swap(node, originals[node - 1]!)
  volumes.mustExit(3, "This cluster has no record of it")
}

const secondCluster = (scene: Scene): void => {
  const volumes = begin(scene, [1, 2, 3])
  const nodes = [1, 2, 3]
  const originals = formSecondCluster(scene, volumes, nodes)
  volumes.swap(3, originals[2]!)
  volumes.mustExit(3, "This cluster has no record of it")
  originals[2] = volumes.stop(3)
  for (const node of nodes) volumes.stop(node)
  for (const node of nodes) volumes.swap(node, originals[node - 1]!)
  for (const node of nodes) volumes.mustServe(node)
  volumes.mustHaveAllRecords()
}

const wrongClocks = (scene: Scene): void => {
  const volumes = begin(scene, [1, 2, 3])
  for (const years of [200, -20]) {
    scene.cluster.node(3).wallOffsetMs = years * YEAR_MS
    volumes.swap(3, "empty")
    volumes.mustServe(3)
    volumes.mustCatchUp(3)
  }
  volumes.mustHaveAllRecords()
}

export const CHANGED_DIRECTORY_SCENES: ReadonlyArray<Play> = [
  { name: "an empty directory does not replace an only replica", nodes: 3, play: onlyReplica },
  { name: "a directory is taken back after its loss was accepted", nodes: 3, play: takenBack },
  { name: "a returning directory does not replace an only replica", nodes: 3, play: bothHoldLastCopies },
  { name: "a returning directory keeps the records of a partition that was reset", nodes: 3, play: afterReset },
  {
    name: "a returning directory keeps its records while their source is down",
    nodes: 5,
    play: returnsWhileSourceIsDown
  },
  {
    name: "a node that is added again keeps the records of a partition that was reset",
    nodes: 3,
    play: addedAgainAfterReset
  },
  { name: "an outdated copy is rejected after its node was removed and added", nodes: 3, play: outdatedAfterRemoval },
  { name: "a rejection names every loss that its flag would accept", nodes: 3, play: twoRisks },
  { name: "a roll onto empty volumes that does not wait stops at the last copy", nodes: 3, play: impatientRoll },
  { name: "two of three replicas are not replaced at once", nodes: 5, play: twoAtOnce },
  { name: "a second replica is not replaced while the first one cannot be copied", nodes: 5, play: oneAfterTheOther },
  { name: "an outdated copy of a former directory is not taken back", nodes: 3, play: outdatedCopy },
  { name: "a directory does not join a second cluster with the same id", nodes: 3, play: secondCluster },
  { name: "a running node of a second cluster does not join the first", nodes: 3, play: firstClusterReturns },
  { name: "a disk is replaced whatever the clocks say", nodes: 3, play: wrongClocks }
]
