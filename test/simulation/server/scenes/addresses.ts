/** Scenarios in which a node's directory, or a copy of it, starts at another peer address (rule 49). */
import { transferController } from "@chronik-effect/client/admin/MemberAdmin.ts"
import { MOVE_AFTER_CRASH_MS } from "@chronik-effect/core/node/AddressChange.ts"
import type { PeerSetting } from "@chronik-effect/server/config/NodeSettings.ts"
import { SimulatedDisk } from "../../../durability/SimulatedDisk.ts"
import { MachineDisk } from "../MachineDisk.ts"
import { brokerOf } from "../ServerCluster.ts"
import { PEER_PORT, ServerNode } from "../ServerNode.ts"
import { imageAt } from "../ServerWiping.ts"
import { addressOf } from "../SimTcpNetwork.ts"
import type { Play, Scene } from "./Scene.ts"
import { TOPIC, Volumes } from "./Volumes.ts"

const ALL = [1, 2, 3]
const OTHER_HOST = 9
const LONG_MS = MOVE_AFTER_CRASH_MS + 8_000

const at = (node: number, port = PEER_PORT): PeerSetting => ({ node, host: addressOf(node), port })
const moved = (node: number): PeerSetting => at(node, PEER_PORT + 100)

const startWith = ({ cluster }: Scene, id: number, peers: ReadonlyArray<PeerSetting>): void => {
  cluster.node(id).settings = { peers }
  cluster.node(id).start()
}

/** Starts a second process as node 3, on a host of its own. */
const startCopy = ({ kernel, cluster }: Scene, disk: SimulatedDisk, others = [at(1), at(2)]): ServerNode => {
  const copy = new ServerNode({
    kernel,
    network: cluster.network,
    node: OTHER_HOST,
    peers: [...others, { ...at(OTHER_HOST), node: 3 }],
    broker: brokerOf(kernel.options, ALL.length),
    disk,
    machineDisk: new MachineDisk(kernel, kernel.stream("other disk"), kernel.options),
    clockRate: 1,
    onEnd: () => {},
    onError: () => {}
  })
  copy.settings = { nodeId: 3 }
  copy.start()
  return copy
}

const makeController = (scene: Scene, id: number): void => {
  if (scene.controller !== id) scene.ask("the transfer", (kafka) => transferController(kafka, id))
  scene.pass(1_000)
  scene.must(`node ${id} is the controller`, scene.controller === id)
}

const prepare = (scene: Scene, replicas: ReadonlyArray<number>, controller = 1): Volumes => {
  const volumes = new Volumes(scene, replicas)
  makeController(scene, controller)
  volumes.write()
  return volumes
}

const mustLog = (scene: Scene, { node, notes, warnings }: ServerNode, text: string): void =>
  scene.until(`node ${node} logs "${text}"`, () => [...notes, ...warnings].some((line) => line.includes(text)), LONG_MS)

/** Each node must replicate to both of the others, so all of them are connected. */
const mustBeWhole = (scene: Scene, volumes: Volumes, name = "probe"): void => {
  scene.until("all nodes serve", () => scene.cluster.serves, LONG_MS)
  for (const id of ALL) {
    volumes.create([id, ...scene.othersThan(id)], `${name}-${id}`)
    const hasAll = () =>
      scene.othersThan(id).every((to) => scene.partition(id, `${name}-${id}`)!.matchOffsetOf(to) >= 0)
    scene.until(`node ${id} reaches its followers`, hasAll)
  }
  volumes.mustHaveAllRecords()
}

const movesAfterStop = (scene: Scene): void => {
  const volumes = prepare(scene, [3])
  volumes.shutDown(3)
  startWith(scene, 3, [at(2), moved(3)])
  scene.until("it serves", () => scene.cluster.serves)
  mustBeWhole(scene, volumes)
  mustLog(scene, scene.cluster.node(1), "Node 3 has moved")
  // Each restarts with the old address in its list.
  for (const id of [1, 2]) {
    volumes.swap(id, volumes.stop(id))
    mustBeWhole(scene, volumes, `restart-${id}`)
  }
  volumes.shutDown(3)
  startWith(
    scene,
    3,
    ALL.map((id) => at(id))
  )
  mustBeWhole(scene, volumes, "back")
}

const keepsRoute = (scene: Scene): void => {
  const volumes = prepare(scene, [1, 2, 3])
  volumes.shutDown(1)
  // The simulated network looks only at the last part of an address.
  startWith(scene, 1, [at(1), at(2), { ...at(3), host: "10.9.9.3" }])
  mustBeWhole(scene, volumes)
  makeController(scene, 1)
  scene.part(1, [3])
  scene.pass(LONG_MS)
  scene.must(
    "node 1 does not bypass its route",
    ![...scene.cluster.node(1).warnings].some((line) => line.includes("has moved"))
  )
}

const movesAfterCrash = (scene: Scene): void => {
  const volumes = prepare(scene, [3, 1, 2])
  scene.cluster.node(3).crash("lost")
  startWith(scene, 3, [at(1), at(2), moved(3)])
  scene.pass(MOVE_AFTER_CRASH_MS - 1_000)
  scene.must("an original has time to return", !scene.cluster.serves)
  mustBeWhole(scene, volumes)
}

const allMove = (end: "shutDown" | "stop", firstList: ReadonlyArray<number>) => (scene: Scene) => {
  const volumes = prepare(scene, [3], 2)
  // The first node misses a change, so that another one becomes the controller.
  volumes[end](1)
  volumes.create([2], "late")
  for (const id of [2, 3]) volumes[end](id)
  startWith(scene, 1, firstList.map(moved))
  for (const id of [2, 3]) startWith(scene, id, [moved(id), moved(1)])
  mustBeWhole(scene, volumes)
}

const majorityMovesAfterCrash = (scene: Scene): void => {
  const volumes = prepare(scene, ALL)
  for (const id of ALL) volumes.stop(id)
  scene.cluster.node(1).start()
  for (const id of [2, 3]) startWith(scene, id, [moved(id), at(1)])
  mustLog(scene, scene.cluster.node(1), "the cluster has no controller without it")
  volumes.stop(1)
  startWith(scene, 1, [at(1), moved(2), moved(3)])
  mustBeWhole(scene, volumes)
}

/** The original stays away for longer than any wait, and must find its place free. */
const mustKeepPlace = (scene: Scene, volumes: Volumes, copy: ServerNode): void => {
  const original = scene.cluster.node(3)
  scene.pass(LONG_MS)
  scene.must("the copy does not serve", copy.services === undefined)
  if (original.paused) original.process!.resume()
  else if (!original.up) original.start()
  volumes.mustServe(3)
  mustBeWhole(scene, volumes)
  scene.must("the copy still does not serve", copy.services === undefined)
}

const snapshotOf = (scene: Scene): SimulatedDisk => scene.cluster.node(3).disk.snapshot("lost", 1)

const cloneBesideOriginal = (scene: Scene): void => {
  const volumes = prepare(scene, ALL)
  const copy = startCopy(scene, snapshotOf(scene))
  mustLog(scene, copy, "Two processes run as node 3")
  volumes.write()
  volumes.stop(3)
  mustKeepPlace(scene, volumes, copy)
}

const cloneOfFrozenNode = (scene: Scene): void => {
  const volumes = prepare(scene, ALL)
  scene.cluster.node(3).process!.pause()
  mustKeepPlace(scene, volumes, startCopy(scene, snapshotOf(scene)))
}

const cloneDuringOutage = (isRestarted: boolean) => (scene: Scene) => {
  const volumes = prepare(scene, [3])
  const disk = snapshotOf(scene)
  volumes.write()
  volumes.stop(3)
  const copy = startCopy(scene, disk)
  if (isRestarted) {
    scene.pass(1_000)
    volumes.shutDown(copy)
    copy.start()
  }
  mustKeepPlace(scene, volumes, copy)
  mustLog(scene, scene.cluster.node(1), `too few other replicas of ${TOPIC}:0 are in sync`)
}

const cloneWithoutMajority = (scene: Scene): void => {
  const volumes = prepare(scene, [2, 3, 1])
  volumes.stop(1)
  const disk = snapshotOf(scene)
  volumes.write()
  for (const id of [2, 3]) volumes.stop(id)
  scene.cluster.node(1).start()
  const copy = startCopy(scene, disk)
  scene.pass(LONG_MS)
  scene.must("the copy forms no majority", scene.cluster.node(1).services === undefined)
  scene.cluster.node(2).start()
  scene.cluster.node(3).start()
  mustKeepPlace(scene, volumes, copy)
}

/** Node 1 has not heard of the original's later run, and so cannot tell that the copy is outdated. */
const oldCopyBesideStaleNode = (scene: Scene): void => {
  const volumes = prepare(scene, [2, 3, 1])
  for (const id of [1, 3]) volumes.shutDown(id)
  const disk = snapshotOf(scene)
  scene.cluster.node(3).start()
  volumes.write()
  for (const id of [2, 3]) volumes.stop(id)
  scene.cluster.node(1).start()
  const copy = startCopy(scene, disk)
  scene.pass(LONG_MS)
  scene.must("the copy forms no majority", scene.cluster.node(1).services === undefined)
  scene.cluster.node(2).start()
  mustKeepPlace(scene, volumes, copy)
}

const emptyNamesake = (scene: Scene): void => {
  const volumes = prepare(scene, ALL)
  volumes.stop(3)
  mustKeepPlace(scene, volumes, startCopy(scene, new SimulatedDisk(1)))
  mustLog(scene, scene.cluster.node(1), "It runs on another data directory")
}

const copyListsOnlyItself = (scene: Scene): void => {
  const volumes = prepare(scene, ALL)
  volumes.saveSnapshot(3)
  volumes.shutDown(3)
  const copy = startCopy(scene, snapshotOf(scene), [])
  mustKeepPlace(scene, volumes, copy)
  mustLog(scene, scene.cluster.node(1), "Its --peer list names no other node")
}

const leftBehind = (scene: Scene): void => {
  const volumes = prepare(scene, [3])
  const original = scene.cluster.node(3)
  volumes.shutDown(3)
  const successor = startCopy(scene, snapshotOf(scene))
  scene.until("the copy serves", () => successor.services !== undefined)
  volumes.write()
  // After a second start, the original's start count is the higher one.
  original.start()
  scene.pass(1_000)
  volumes.swap(3, volumes.stop(3))
  for (const id of [1, 2]) {
    volumes.swap(id, volumes.stop(id))
    volumes.mustServe(id)
    scene.pass(10_000)
  }
  volumes.write()
  scene.must("the successor keeps its place", successor.services !== undefined && original.services === undefined)
  mustLog(scene, scene.cluster.node(1), "is an outdated copy")
}

/** A copy of the whole cluster has run at other addresses, and so has the higher start counts. */
const stagingCopy = (end: "shutDown" | "stop") => (scene: Scene) => {
  const volumes = prepare(scene, ALL)
  const originals = ALL.map((id) => volumes.stop(id).snapshot("lost", 1))
  for (const id of ALL) startWith(scene, id, ALL.map(moved))
  scene.until("staging serves", () => scene.cluster.serves)
  volumes[end](3)
  const staging = ALL.map((id) => volumes.stop(id))
  for (const id of ALL) {
    scene.cluster.node(id).settings = {}
    volumes.swap(id, originals[id - 1]!)
  }
  mustBeWhole(scene, volumes, "production")
  makeController(scene, 1)
  volumes.shutDown(3)
  mustKeepPlace(scene, volumes, startCopy(scene, staging[2]!))
  mustLog(scene, scene.cluster.node(1), "may have been in a copy of this cluster")
}

const movesAgain = (scene: Scene): void => {
  const volumes = prepare(scene, [3], 3)
  const move = (step: number): void => {
    volumes.shutDown(3)
    startWith(scene, 3, [at(1), at(2), at(3, PEER_PORT + step)])
  }
  move(1)
  const hasRegistered = () => imageAt(scene.cluster.node(1))!.brokers.get(3)!.peerAddress!.port !== PEER_PORT
  scene.until("it registers its new address", hasRegistered)
  volumes.swap(3, volumes.stop(3))
  mustBeWhole(scene, volumes)
  move(2)
  mustBeWhole(scene, volumes, "again")
}

const namesMissingVoters = (scene: Scene): void => {
  const volumes = prepare(scene, ALL)
  for (const id of ALL) volumes.stop(id)
  startWith(scene, 1, [at(1)])
  mustLog(scene, scene.cluster.node(1), "Still waiting for nodes 2, 3, which this node cannot reach. Add nodes 2, 3")
  startWith(scene, 2, [at(2), { ...at(3), port: 1 }])
  mustLog(scene, scene.cluster.node(2), "Still waiting for nodes 1, 3, which this node cannot reach. Add node 1 to")
}

const plays: Readonly<Record<string, Play["play"]>> = {
  "a node that has stopped is followed to its new address": movesAfterStop,
  "a node that crashes during its move returns, and can move again": movesAgain,
  "a node that has crashed is followed once no partition relies on it": movesAfterCrash,
  "all nodes move after a power failure, and one lists the others": allMove("stop", ALL),
  "all nodes move after a stop, and none lists all": allMove("shutDown", [1]),
  "a majority that moves after a crash needs an operator's list": majorityMovesAfterCrash,
  "a clone that has run beside its original does not replace it later": cloneBesideOriginal,
  "a clone does not replace a frozen node": cloneOfFrozenNode,
  "a clone does not replace the only replica during an outage": cloneDuringOutage(false),
  "a clone that was stopped gracefully does not pass for complete": cloneDuringOutage(true),
  "a clone forms no majority with a lagging node": cloneWithoutMajority,
  "the copy of a stopped node forms no majority with a node that missed its restart": oldCopyBesideStaleNode,
  "an empty node with a member's id does not replace it during an outage": emptyNamesake,
  "a copy that lists only itself does not replace its original": copyListsOnlyItself,
  "a directory that a move left behind does not return through an old --peer list": leftBehind,
  "a node of a staging copy does not replace its original": stagingCopy("shutDown"),
  "a crashed node of a staging copy does not replace its original": stagingCopy("stop"),
  "a node keeps a route from --peer that is down, if the peer has not moved": keepsRoute,
  "a waiting node names the voters that it cannot reach": namesMissingVoters
}

export const ADDRESS_SCENES: ReadonlyArray<Play> = Object.entries(plays).map(([name, play]) => ({
  name,
  nodes: 3,
  play
}))
