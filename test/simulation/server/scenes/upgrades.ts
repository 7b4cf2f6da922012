/** Scenarios in which nodes move between two releases with different formats. */

import { mayRegister, raisedFormat } from "@chronik-effect/core/metadata/CommandCodec.ts"
import { FORMAT_BASE, FORMAT_UNRAISED } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { writeWhole } from "@chronik-effect/server/io/disk/Disk.ts"
import { MetadataStore } from "@chronik-effect/server/metadata/MetadataStore.ts"
import { Context } from "effect"
import type { SimulatedDisk } from "../../../durability/SimulatedDisk.ts"
import { identityOn } from "../operators/Volume.ts"
import { imageAt } from "../ServerWiping.ts"
import { FINISH, NEW, OLD, Rollout, SETTLE_MS } from "./Rollout.ts"
import type { Play, Scene } from "./Scene.ts"
import type { Volumes } from "./Volumes.ts"

const LOSSES = ["lost", "some", "torn"] as const
const STOPS_AT_THE_END = "The cluster has ended its upgrade"

const SNAPSHOT = MetadataStore.use((store) => store.releaseSegment({ endAddress: Number.MAX_SAFE_INTEGER }))

const abandoned = (rollout: Rollout): void => {
  const { scene, volumes } = rollout
  rollout.install([1, 2], NEW)
  volumes.write()
  scene.must("the command cannot leave a node behind", !rollout.run(1, FINISH).hasEnded)
  rollout.mustStay({ state: "in-progress", older: [3] })
  rollout.install([1, 2], OLD)
  volumes.mustHaveAllRecords()
  rollout.install(rollout.all, NEW)
  rollout.mustReach(NEW)
  rollout.mustRejectOldRelease(1)
}

const held = (rollout: Rollout): void => {
  const { scene, volumes } = rollout
  rollout.install([1], NEW, { holds: true })
  rollout.install([2, 3], NEW)
  // Only the survey can tell the controller about the hold.
  while (scene.controller === 1) rollout.install([1], NEW, { holds: true })
  rollout.mustStay({ state: "held", heldBy: [1] })
  const isolated = scene.othersThan(scene.controller).at(-1)!
  scene.part(isolated, scene.othersThan(isolated))
  rollout.mustStay({ state: "held", unknown: [isolated], heldBy: [1] })
  scene.part(isolated, scene.othersThan(isolated), false)
  volumes.mustCatchUp(isolated)
  volumes.stop(1)
  rollout.mustStay({ state: "in-progress", unknown: [1] })
  scene.must("the command waits for the node that is down", !rollout.run(2, FINISH).hasEnded)
  rollout.install([1], OLD)
  rollout.install([1], NEW, { holds: true })
  scene.must("the command overrides the hold", rollout.run(1, FINISH).hasEnded)
  rollout.mustReach(NEW)
  scene.must("a repeated command finds no upgrade", rollout.run(2, FINISH).status.state === "none")
}

const damageCheckpoint = ({ service }: ReturnType<Volumes["stop"]>): void =>
  writeWhole(service, "/data", "partitions.checkpoint", new Uint8Array(100).fill(7))

const remembered = (rollout: Rollout): void => {
  rollout.install([1], NEW, { holds: true })
  rollout.install(rollout.all, NEW)
  rollout.mustStay({ state: "held", heldBy: [1] })
  damageCheckpoint(rollout.volumes.stop(1))
  rollout.install([1], NEW)
  rollout.mustStay({ state: "held", heldBy: [1] })
  rollout.install([1], NEW, { holds: false })
  rollout.mustReach(NEW)
}

const heldOnce = (rollout: Rollout): void => {
  rollout.install([1], NEW, { holds: true })
  rollout.run(1, FINISH)
  rollout.install([1], NEW + 1)
  rollout.mustReach(NEW + 1)
  rollout.install([1], NEW + 1, { holds: true })
  rollout.install([1], NEW + 2)
  rollout.mustReach(NEW + 2)
}

const replacedDisks = (rollout: Rollout): void => {
  const { scene, volumes } = rollout
  rollout.install([1], NEW, { volume: "empty" })
  damageCheckpoint(volumes.stop(2))
  const before = identityOn(scene.cluster.node(2).disk)!.directoryId
  rollout.install([2], NEW)
  scene.must("node 2 is rebuilt", identityOn(scene.cluster.node(2).disk)!.directoryId !== before)
  rollout.install([1, 2], OLD)
}

const returnsBeforeProposal = (rollout: Rollout): void => {
  rollout.install(rollout.all, NEW, { holds: true })
  const { exit } = rollout.finishAround(1, () => rollout.install([3], OLD))
  rollout.scene.must(`the attempt fails, but ends with ${exit}`, String(exit).includes("has just stopped or started"))
  rollout.mustStay({ state: "held", older: [3], heldBy: [1, 2] })
}

const returnsWithRegistrationInFlight = (rollout: Rollout): void => {
  const { scene, volumes } = rollout
  rollout.install(rollout.all, NEW, { holds: true })
  const { controller } = scene
  const late = scene.othersThan(controller)[0]!
  const { shared, image } = Context.get(scene.cluster.node(controller).services!, MetadataStore)
  rollout.finishAround(controller, () => {
    // The controller would fence the node if it found the peer port closed.
    scene.part(late, scene.othersThan(late))
    rollout.start(late, OLD)
    scene.pass(100)
    scene.part(late, scene.othersThan(late), false)
    const next = (): Uint8Array => shared!.log.entryAt(image().offset)?.payload ?? new Uint8Array(0)
    scene.until("its registration is in the log", () => mayRegister(next()))
    scene.must("the image shows no change yet", image().liveBrokers().length === rollout.all.length)
  })
  volumes.mustServe(late)
  rollout.mustStay({ state: "held", older: [late], heldBy: scene.othersThan(late) })
}

const returnsDuringCommit = (rollout: Rollout, learnsFrom: "entry" | "snapshot"): void => {
  const { scene, volumes } = rollout
  rollout.install(rollout.all, NEW, { holds: true })
  const { controller } = scene
  const late = scene.othersThan(controller)[0]!
  const others = scene.othersThan(late)
  rollout.finishAround(controller, () => volumes.stop(late))
  rollout.mustReach(NEW, others)
  volumes.write()
  // After a start, the nodes have none of the entries that their snapshots cover.
  for (const id of learnsFrom === "snapshot" ? others : []) {
    rollout.run(id, SNAPSHOT)
    rollout.start(id, NEW)
    volumes.mustServe(id)
  }
  rollout.start(late, OLD)
  volumes.mustExit(late, STOPS_AT_THE_END)
  scene.must("the old release leaves the format alone", rollout.formatOn(late) === OLD)
  rollout.install([late], NEW, { holds: true })
  rollout.mustReach(NEW)
}

const joinsAfterEnd = (rollout: Rollout): void => {
  const { scene } = rollout
  rollout.install(rollout.all, NEW)
  rollout.mustReach(NEW)
  const registration = () => imageAt(scene.cluster.node(1))!.brokers.get(3)!
  const { directoryId } = registration()
  rollout.start(3, OLD, { volume: "empty" })
  scene.pass(SETTLE_MS)
  scene.must("the old release has not registered", registration().fenced && registration().directoryId === directoryId)
  rollout.install([3], NEW)
  rollout.mustReach(NEW)
}

const joinsDuringCommit = (rollout: Rollout): void => {
  const { scene } = rollout
  rollout.install(rollout.all, NEW, { holds: true })
  const { controller } = scene
  const late = scene.othersThan(controller)[0]!
  const { shared, image, propose } = Context.get(scene.cluster.node(controller).services!, MetadataStore)
  const before = image().brokers.get(late)!
  rollout.begin(controller, FINISH)
  const next = (): Uint8Array => shared!.log.entryAt(image().offset)?.payload ?? new Uint8Array(0)
  scene.until("the end of the upgrade is in the log", () => raisedFormat(next()) === NEW)
  const older = { ...before, incarnation: 2 * before.incarnation, newestFormat: OLD }
  scene.ended("the registration", rollout.begin(controller, propose({ _tag: "RegisterNode", ...older }, 1_000)))
  scene.must("the old release has not registered", image().brokers.get(late)!.incarnation === before.incarnation)
  rollout.mustReach(NEW)
}

const noSpace = (rollout: Rollout): void => {
  const { scene, all } = rollout
  rollout.install(all, NEW, { holds: true })
  const { disk } = scene.cluster.node(1)
  const { space } = disk
  disk.space = () => ({ totalBytes: 2 ** 30, usableBytes: 0 })
  for (const id of all) {
    const reason = JSON.stringify(scene.ended("the attempt", rollout.begin(id, FINISH)))
    scene.must(`node ${id} names the obstacle: ${reason}`, reason.includes(id === 1 ? "is full" : '"unknown":[1]'))
  }
  rollout.mustStay({ state: "held", unknown: [1], heldBy: all })
  disk.space = space
  rollout.mustStay({ state: "held", heldBy: all })
  rollout.run(1, FINISH)
  rollout.mustReach(NEW)
}

const fullDisk = (rollout: Rollout): void => {
  const { scene } = rollout
  rollout.install(rollout.all, NEW, { holds: true })
  const full = scene.cluster.node(scene.othersThan(scene.controller)[0]!)
  full.disk.reject = (operation, path) => (operation === "write" && path.includes("node.json") ? "ENOSPC" : undefined)
  rollout.run(scene.controller, FINISH)
  scene.pass(2_000)
  scene.must("the node runs, and has not applied the new format", imageAt(full)?.format === OLD)
  full.disk.reject = () => undefined
  rollout.mustReach(NEW)
}

/** Each round upgrades to one more format, and crashes the victim one disk operation later. */
const crashes = (rollout: Rollout, victimOf: (scene: Scene) => number): void => {
  const { scene, volumes } = rollout
  const outcomes = new Set<boolean>()
  for (let step = 0, isPastEnd = false; !isPastEnd; step++) {
    const format = NEW + step
    rollout.install(rollout.all, format, { holds: true })
    scene.pass(200)
    const id = victimOf(scene)
    const node = scene.cluster.node(id)
    let operations = 0
    let left: SimulatedDisk | undefined
    node.disk.onOperation = () => {
      if (operations++ === step) left = node.disk.snapshot(LOSSES[step % LOSSES.length]!, step)
    }
    rollout.begin(id, FINISH)
    scene.until("the crash is due", () => left !== undefined || imageAt(node)?.format === format)
    isPastEnd = left === undefined
    // Without its peers, the previous release can find the new format only on its own disk.
    scene.part(id, scene.othersThan(id))
    rollout.start(id, format - 1, left && { volume: left })
    scene.pass(200)
    outcomes.add(node.up)
    if (!node.up) volumes.mustExit(id, `it has format ${format}`)
    volumes.stop(id)
    scene.part(id, scene.othersThan(id), false)
    rollout.install([id], format, { holds: true })
    rollout.run(id, FINISH)
    rollout.mustReach(format)
    volumes.write()
  }
  scene.must("the previous release both opened and rejected the directory", outcomes.size === 2)
}

/** Node 3 leaves its last copy before the upgrade has ended, and returns to it afterward. */
const formerDirectory = (rollout: Rollout): void => {
  const { scene, volumes, all } = rollout
  volumes.create([3], "first")
  rollout.install(all, NEW, { holds: true })
  const original = volumes.swap(3, "empty", ["first"])
  volumes.mustCatchUp(3)
  volumes.create([3], "second")
  rollout.run(1, FINISH)
  rollout.mustReach(NEW)
  for (const id of [1, 2]) {
    rollout.run(id, SNAPSHOT)
    rollout.install([id], NEW)
  }
  const formerOf3 = () => imageAt(scene.cluster.node(scene.controller))!.brokers.get(3)!.formerDirectories!
  scene.must("the new snapshot has the last copy", formerOf3()[0]?.lastCopies.length === 1)
  volumes.swap(3, original)
  volumes.mustExit(3, "may hold the last copy of second:0.")
  volumes.swap(3, volumes.stop(3), ["second"])
  volumes.mustCatchUp(3)
  rollout.install([3], NEW)
}

const gated = (rollout: Rollout): void => {
  const setFeature = (): string => {
    const result = rollout.run(
      1,
      MetadataStore.use(({ propose }) => propose({ _tag: "SetFeature", name: "f", level: 1 }))
    )
    return result._tag === "Rejected" ? result.message : result._tag
  }
  rollout.install(rollout.all, NEW, { holds: true })
  const before = setFeature()
  rollout.scene.must(`nothing new is written: ${before}`, before.startsWith(`This change needs data format ${NEW}`))
  rollout.run(1, FINISH)
  const after = setFeature()
  rollout.scene.must(`the command is applied afterward: ${after}`, after === "Applied")
}

const unmarked = (rollout: Rollout): void => {
  const disk = rollout.volumes.stop(1)
  const file = JSON.stringify({ ...identityOn(disk), format: FORMAT_UNRAISED })
  writeWhole(disk.service, "/data", "node.json", new TextEncoder().encode(file))
  rollout.install([1], OLD)
  rollout.mustReach(OLD)
}

const newCluster = (scene: Scene): void => {
  const { nodes } = scene.cluster
  for (const node of scene.cluster.nodes) node.settings = { holdsUpgrade: true }
  scene.begin()
  for (const node of nodes) {
    scene.must(`node ${node.node} serves with format ${FORMAT_BASE}`, imageAt(node)?.format === FORMAT_BASE)
    scene.must(`node ${node.node} has it in its directory`, identityOn(node.disk)?.format === FORMAT_BASE)
  }
}

const play = (name: string, nodes: number, steps: (rollout: Rollout) => void): Play => ({
  name,
  nodes,
  startsNodes: true,
  sets: ["nodeSessionMs=2000"],
  play: (scene) => {
    const rollout = new Rollout(scene)
    steps(rollout)
    rollout.volumes.mustHaveAllRecords()
  }
})

export const UPGRADE_SCENES: ReadonlyArray<Play> = [
  play("an upgrade can be abandoned until the last node has it", 3, abandoned),
  play("an upgrade is held by one node, also while that node is down", 3, held),
  play("an upgrade stays held after a restart or a rebuild without the setting", 3, remembered),
  play("an upgrade's stored hold does not apply to the next upgrade", 1, heldOnce),
  play("an upgrade can be abandoned on an empty and on a rebuilt disk", 3, replacedDisks),
  play("an upgrade does not end if a node has gone back since the survey", 3, returnsBeforeProposal),
  play("an upgrade does not end behind the registration of an older release", 3, returnsWithRegistrationInFlight),
  ...(["entry", "snapshot"] as const).map((from) =>
    play(`an upgrade's ${from} stops a node that went back too late`, 3, (rollout) =>
      returnsDuringCommit(rollout, from)
    )
  ),
  play("an upgrade that has ended keeps an older release from joining", 3, joinsAfterEnd),
  play("an upgrade that is ending keeps an older release from joining", 3, joinsDuringCommit),
  play("an upgrade waits on a node that cannot mark its directory", 3, fullDisk),
  play("an upgrade stays held while the disk of a single node is full", 1, noSpace),
  play("an upgrade stays held while one of three disks is full", 3, noSpace),
  play("an upgrade is marked at startup if only the metadata has it", 1, unmarked),
  play("an upgrade survives a crash of a single node at each step", 1, (rollout) => crashes(rollout, () => 1)),
  play("an upgrade survives a crash of the controller at each step", 3, (rollout) =>
    crashes(rollout, ({ controller }) => controller)
  ),
  play("an upgrade survives a crash of a follower at each step", 3, (rollout) =>
    crashes(rollout, (scene) => scene.othersThan(scene.controller)[0]!)
  ),
  play("an upgrade must end before new commands are used", 3, gated),
  play("an upgrade keeps the former directories of a node", 3, formerDirectory),
  ...[1, 3].map((nodes) => ({
    name: `an upgrade's hold starts a new cluster of ${nodes} at the previous release's format`,
    nodes,
    startsNodes: true,
    play: newCluster
  }))
]
