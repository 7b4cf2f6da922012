/** A node comes back from a snapshot of its running volume, and has forgotten what it acknowledged since. */

import { createTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { utf8Bytes, utf8Text } from "@chronik-effect/core/base/Bytes.ts"
import { readWhole } from "@chronik-effect/server/io/disk/Disk.ts"
import { NodeHealth } from "@chronik-effect/server/observe/NodeHealth.ts"
import { listSaved } from "@chronik-effect/server/replication/SavedFiles.ts"
import { Context, Effect } from "effect"
import { makeProducer } from "../../../support/Producer.ts"
import { falseAlarm } from "../RestoredSnapshots.ts"
import { whyNotConverged } from "../ServerConvergence.ts"
import { imageAt } from "../ServerWiping.ts"
import { recoverOn } from "./recovery.ts"
import type { Play, Scene } from "./Scene.ts"

const TOPIC = "t"

const write = (scene: Scene, value: string, topic = TOPIC): void => {
  scene.ask(`the record ${value}`, (kafka) =>
    Effect.flatMap(makeProducer(kafka, { idempotent: false }), (producer) =>
      producer.send(topic, 0, [{ value: utf8Bytes(value) }])
    )
  )
}

const snapshotOf = ({ cluster }: Scene, node: number) => cluster.node(node).disk.snapshot("lost", 1)

const problemsOf = ({ cluster }: Scene, node: number) =>
  Context.get(cluster.node(node).services!, NodeHealth).all.map(({ kind }) => kind)

const savedIn = ({ cluster }: Scene, node: number, folder: string) => {
  const disk = cluster.node(node).disk.service
  return listSaved(disk, `/data/${folder}`).map(({ path }) => ({ path, text: utf8Text(readWhole(disk, path)) }))
}

const atRest = (scene: Scene): void =>
  scene.until("the cluster converges", () => scene.cluster.serves && whyNotConverged(scene.cluster.nodes) === undefined)

/** `leader` leads the topic and the metadata log. The snapshot of `restored` has the first record. */
const begun = (scene: Scene) => {
  const leader = scene.controller
  const [restored, behind] = scene.othersThan(leader) as [number, number]
  scene.ask("the topic", (kafka) => createTopic(kafka, { name: TOPIC, assignments: [[leader, restored, behind]] }))
  write(scene, "early")
  scene.pass(200)
  return { leader, restored, behind, snapshot: snapshotOf(scene, restored) }
}

const healed = (scene: Scene): void => {
  const { leader, restored, snapshot } = begun(scene)
  const node = scene.cluster.node(restored)
  write(scene, "late")
  scene.ask("another topic", (kafka) => createTopic(kafka, { name: "u", partitions: 1, replicationFactor: 3 }))
  scene.pass(200)
  node.crash("killed")
  node.restore(snapshot)
  node.start()
  const placed = () => imageAt(scene.cluster.node(leader))!.topic(TOPIC)!.partitions[0]!
  scene.until("its replica is no longer counted", () => placed().adding.includes(restored))
  atRest(scene)
  scene.must("it has both records", scene.partition(restored, TOPIC)?.highWatermark === 2)
  scene.must(
    "it reports that its metadata went back in time",
    node.suspicions.some((line) => line.includes("metadata log"))
  )
  scene.until("no problem is left", () => problemsOf(scene, restored).length === 0)
}

/** Two nodes acknowledge what `meanwhile` writes. Then one is restored and forms a majority with the third, while the other is down. */
const lost = (scene: Scene, meanwhile: () => void) => {
  const { cluster } = scene
  const { leader, restored, behind, snapshot } = begun(scene)
  cluster.node(behind).crash("killed")
  scene.pass(500)
  meanwhile()
  scene.pass(50)
  for (const node of [leader, restored]) cluster.node(node).crash("lost")
  // The leader's host refuses connections, so that clients do not wait for it.
  cluster.network.powered(leader)
  cluster.node(restored).restore(snapshot)
  for (const node of [restored, behind]) cluster.node(node).start()
  scene.until("two nodes are ready", () =>
    [restored, behind].every((node) => cluster.node(node).services !== undefined)
  )
  write(scene, "after")
  return cluster.node(leader)
}

const conflict = (scene: Scene): void => {
  const node = lost(scene, () => write(scene, "late"))
  node.start()
  atRest(scene)
  for (const when of ["at once", "after a power failure"]) {
    const saved = savedIn(scene, node.node, "conflicts")
    scene.must(`the lost record is saved ${when}`, saved.length === 1 && /^(?!.*early).*late/s.test(saved[0]!.text))
    scene.must(`the conflict is reported ${when}`, String(problemsOf(scene, node.node)) === "records-conflict")
    node.crash("lost")
    node.start()
    atRest(scene)
  }
  scene.must("the checker of random runs sees it", falseAlarm(scene.cluster) !== undefined)
  node.disk.service.remove(savedIn(scene, node.node, "conflicts")[0]!.path)
  scene.until("removing the file clears it", () => problemsOf(scene, node.node).length === 0)
}

const unsaved = (scene: Scene): void => {
  const node = lost(scene, () => write(scene, "late"))
  node.start()
  const { reject } = node.disk
  node.disk.reject = (operation, path) => (operation === "write" && path.includes("conflicts") ? "ENOSPC" : undefined)
  scene.until("it reports the conflict", () => node.services !== undefined && problemsOf(scene, node.node).length > 0)
  scene.pass(2_000)
  scene.must("its log is as it was", scene.partition(node.node, TOPIC)!.store.epochs.latestEpoch === 0)
  node.disk.reject = reject
  atRest(scene)
  scene.must("the record is saved", savedIn(scene, node.node, "conflicts").length === 1)
}

const uncommitted = (scene: Scene): void => {
  const { leader, restored, behind } = begun(scene)
  scene.part(leader, [restored, behind])
  const send = (kafka: Parameters<typeof makeProducer>[0]) =>
    Effect.flatMap(makeProducer(kafka, { idempotent: false }), (to) =>
      to.send(TOPIC, 0, [{ value: utf8Bytes("tail") }])
    )
  scene.start(Effect.flatMap(scene.kafka, send))
  scene.until("the leader has it", () => scene.partition(leader, TOPIC)!.logEndOffset === 2)
  scene.leaderOf(TOPIC, 0, leader)
  scene.part(leader, [restored, behind], false)
  scene.until("it is kept", () => savedIn(scene, leader, "truncated").some(({ text }) => text.includes("tail")))
  atRest(scene)
  scene.must("nothing is reported", !problemsOf(scene, leader).includes("records-conflict"))
}

const forked = (scene: Scene): void => {
  const node = lost(scene, () => {
    const [one, other] = scene.cluster.nodes.filter(({ up }) => up).map(({ node }) => node)
    scene.ask("a topic", (kafka) => createTopic(kafka, { name: "lost", assignments: [[one!, other!]] }))
    write(scene, "late", "lost")
  })
  node.start()
  const { unexplained } = scene.cluster
  scene.until("it exits at each start", () => unexplained.length === 2)
  scene.must(
    `it says why, not ${unexplained}`,
    unexplained.every((reason) => reason.includes("The cluster has lost metadata"))
  )
  node.retired = true
  const { partitions } = recoverOn(scene, node.disk, false)
  scene.must(
    "the lost topic is still in its directory",
    partitions.some(({ topic }) => topic === "lost")
  )
}

export const RESTORED_SNAPSHOT_SCENES: ReadonlyArray<Play> = [
  { name: "a node that is restored from a snapshot stops counting and is rebuilt", nodes: 3, play: healed },
  { name: "committed records that a later leader lacks are saved and reported", nodes: 3, play: conflict },
  { name: "committed records are not truncated while they cannot be saved", nodes: 3, play: unsaved },
  {
    name: "truncated records that were not known to be committed are kept without an alarm",
    nodes: 3,
    play: uncommitted
  },
  { name: "a node whose topic the cluster has lost exits and keeps the topic", nodes: 3, play: forked }
]
