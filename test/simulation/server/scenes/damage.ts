/** Replicas whose files are damaged or whose code throws: who leads afterwards, what readers get, and what stays on disk. */

import { resetPartition } from "@chronik-effect/client/admin/ResetAdmin.ts"
import { createTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { NodeHealth } from "@chronik-effect/server/observe/NodeHealth.ts"
import { Partitions } from "@chronik-effect/server/replication/Partitions.ts"
import { Scrub } from "@chronik-effect/server/storage/cleaning/Scrub.ts"
import { PartitionStores } from "@chronik-effect/server/storage/log/PartitionStores.ts"
import { Wal } from "@chronik-effect/server/storage/wal/Wal.ts"
import { Context, Effect } from "effect"
import { makeProducer } from "../../../support/Producer.ts"
import { readPartition } from "../../../support/ReadRecords.ts"
import { deleteFile, flipBit, shortenFile } from "../FileDamage.ts"
import { imageAt } from "../ServerWiping.ts"
import { recoverOn } from "./recovery.ts"
import type { Play, Scene } from "./Scene.ts"

const TOPIC = "t"
const RECORDS = 8
/** Each record is a batch that goes straight into a file, and two of them fill one. */
const VALUE_BYTES = 20_000
const CONFIGS = new Map([
  ["segment.ms", "30"],
  ["retention.ms", "-1"]
])
const WRITES_RESUME_MS = 5_000
const SCRUBBING = { "log.scrub.interval.ms": "300" }

const valueAt = (offset: number) => new Uint8Array(VALUE_BYTES).fill(offset + 1)

const send = (scene: Scene, offset: number, topic = TOPIC) =>
  Effect.flatMap(scene.kafka, (kafka) =>
    Effect.flatMap(makeProducer(kafka, { idempotent: true }), (producer) =>
      producer.send(topic, 0, [{ value: valueAt(offset), timestamp: 1_000 + offset * 20 }])
    )
  )

/** The first of `replicas` leads. Returns the paths of the segment files, which are the same on every node. */
const fill = (scene: Scene, replicas: ReadonlyArray<number>): ReadonlyArray<string> => {
  scene.ask("the topic", (kafka) => createTopic(kafka, { name: TOPIC, assignments: [replicas], configs: CONFIGS }))
  for (let offset = 0; offset < RECORDS; offset++) scene.finish(`record ${offset}`, send(scene, offset))
  scene.pass(100)
  const paths = pathsOn(scene, replicas[0]!)
  scene.must(`the records fill 4 files, not ${paths.length}`, paths.length === 4)
  return paths
}

const placed = (scene: Scene) =>
  imageAt(scene.cluster.nodes.find(({ services }) => services !== undefined)!)!.topic(TOPIC)!.partitions[0]!

const problemsOf = (scene: Scene, node: number): string =>
  Context.get(scene.cluster.node(node).services!, NodeHealth)
    .all.filter(({ kind }) => kind === "replica-failed")
    .map(({ topic, partition, message }) => `${topic}-${partition}: ${message}`)
    .join("\n")

const keptOn = (scene: Scene, node: number): ReadonlyArray<string> =>
  [...Context.getUnsafe(scene.cluster.node(node).services!, PartitionStores).kept.all.values()].map(({ name }) => name)

const directoriesOn = (scene: Scene, node: number): ReadonlyArray<string> =>
  scene.cluster
    .node(node)
    .disk.service.list("/data/topics")
    .filter((name) => name.startsWith(`${TOPIC}-0.`))

const pathsOn = (scene: Scene, node: number): ReadonlyArray<string> =>
  scene.partition(node, TOPIC)!.store.segments.files.map((file) => file.logPath)

const mustRead = (scene: Scene, from: number, to: number): void => {
  const records = scene.ask("the records", (kafka) => readPartition(kafka, TOPIC, 0, from, to))
  const isRight = records.every(({ offset, value }) => Buffer.from(value!).equals(valueAt(offset)))
  scene.must(`a reader gets offsets ${from} to ${to - 1} unchanged`, isRight && records.length === to - from)
}

const mustFail = (scene: Scene, node: number): void =>
  scene.until(`node ${node} reports its replica`, () => problemsOf(scene, node).startsWith(`${TOPIC}-0: `))

/** Waits until the nodes have a new log, count again, and have deleted the old one. */
const mustHeal = (scene: Scene, nodes: ReadonlyArray<number>, replicas: number, end = RECORDS): void => {
  const isWhole = (node: number) =>
    (scene.partition(node, TOPIC)?.store.manifest.state.hostedAt ?? 0) > 0 && problemsOf(scene, node) === ""
  const isSettled = () => placed(scene).isr.length === replicas && placed(scene).target.length === 0
  scene.until("the replicas have been rebuilt", () => nodes.every(isWhole) && isSettled(), 20_000)
  const isTidy = (node: number) => keptOn(scene, node).length === 0 && directoriesOn(scene, node).length === 1
  scene.until("the damaged files are deleted", () => nodes.every(isTidy), 100)
  for (const node of placed(scene).replicas) {
    scene.must(`node ${node} has the log from its start`, scene.partition(node, TOPIC)!.logStartOffset === 0)
  }
  mustRead(scene, 0, end)
}

const restart = (scene: Scene, id: number, how: "stop" | "crash", meanwhile: () => void = () => {}): void => {
  const node = scene.cluster.node(id)
  let isDown = how === "crash"
  if (!isDown) node.stop(() => (isDown = true))
  scene.until("it stops", () => isDown)
  node.crash("killed")
  meanwhile()
  node.start()
  scene.until("it is ready again", () => node.services !== undefined)
}

const readerFindsIt = (scene: Scene): void => {
  const paths = fill(scene, [1, 2, 3])
  const leader = scene.cluster.node(1)
  flipBit(leader, paths[1]!, 1_000)
  const caching = [1, 2, 3].filter((node) => scene.partition(node, TOPIC)!.store.listener.isLeader())
  scene.must("storage knows which replica leads", caching.join() === "1")
  // The file is no longer recent.
  for (const file of scene.partition(1, TOPIC)!.store.segments.files) file.markWritten(file.size, -1)
  const reading = scene.start(Effect.flatMap(scene.kafka, (kafka) => readPartition(kafka, TOPIC, 0, 0, RECORDS)))
  mustFail(scene, 1)
  const sinceMs = scene.kernel.nowMs()
  scene.until("the replica is dropped, and its files are kept", () => keptOn(scene, 1).length === 1)
  scene.must("another replica leads", placed(scene).leader !== 1)
  scene.finish("a write", send(scene, RECORDS))
  scene.must("writes resume in time", scene.kernel.nowMs() - sinceMs < WRITES_RESUME_MS)
  scene.must("the reader finishes", scene.ended("the read", reading)._tag === "Success")
  mustHeal(scene, [1], 3, RECORDS + 1)
}

const scrubFindsIt =
  (replicas: ReadonlyArray<number>, damaged: ReadonlyArray<number>) =>
  (scene: Scene): void => {
    const paths = fill(scene, replicas)
    for (const node of damaged) flipBit(scene.cluster.node(node), paths[node]!, 1_000)
    mustHeal(scene, damaged, replicas.length)
    const { stats } = Context.getUnsafe(scene.cluster.node(1).services!, Scrub)
    scene.must("the scrub counts its progress", stats.passes > 0 && stats.bytesRead > 0)
  }

const startFindsIt =
  (how: "stop" | "crash") =>
  (scene: Scene): void => {
    const names = (paths: ReadonlyArray<string>) => paths.map((path) => path.split("/").at(-1)).join()
    const leaderNames = names(fill(scene, [1, 2, 3]))
    const node = scene.cluster.node(3)
    const harms: ReadonlyArray<(paths: ReadonlyArray<string>) => void> = [
      ...[0, 1, 3].map((file) => (paths: ReadonlyArray<string>) => deleteFile(node, paths[file]!)),
      ...[1, 3].map((file) => (paths: ReadonlyArray<string>) => shortenFile(node, paths[file]!, VALUE_BYTES + 500))
    ]
    for (const harm of harms) {
      const { store } = scene.partition(3, TOPIC)!
      const paths = pathsOn(scene, 3)
      scene.must("its files are those of the leader", names(paths) === leaderNames)
      restart(scene, 3, how, () => harm(paths))
      scene.until(
        "it is rebuilt",
        () => (scene.partition(3, TOPIC)?.store.manifest.state.hostedAt ?? 0) > store.manifest.state.hostedAt
      )
      mustHeal(scene, [3], 3)
    }
  }

/** Node 3 is down, so node 2 is the only follower with the committed records. It then loses both ends of its log. */
const neverRespondsWithLess = (scene: Scene): void => {
  const paths = fill(scene, [1, 2, 3])
  scene.cluster.node(3).crash("killed")
  // The metadata of this failure must not follow the writes, because any later record in the WAL proves them.
  scene.pass(5_000)
  for (const offset of [RECORDS, RECORDS + 1]) scene.finish("a write", send(scene, offset))
  scene.pass(100)
  const last = scene.partition(2, TOPIC)!.store.segments.files.at(-1)!.logPath
  scene.must("these records have a file of their own", !paths.includes(last))
  restart(scene, 2, "crash", () => {
    for (const path of [paths[0]!, last]) deleteFile(scene.cluster.node(2), path)
  })
  for (const how of ["stop", "crash"] as const) {
    restart(scene, 2, how)
    mustFail(scene, 2)
    const { logStartOffset, logEndOffset } = scene.partition(2, TOPIC)!
    scene.must("its log has the same start and end offsets", logStartOffset === 0 && logEndOffset === RECORDS + 2)
  }
  scene.cluster.node(3).start()
  mustHeal(scene, [2], 3, RECORDS + 2)
}

const incompleteStaysSilent = (scene: Scene): void => {
  fill(scene, [1, 2, 3])
  scene.cluster.node(1).crash("killed")
  scene.leaderOf(TOPIC)
  const { store } = scene.partition(2, TOPIC)!
  scene.cluster.node(2).process!.call(() => store.fail({ kind: "incomplete", reason: "It went back in time." }))
  restart(scene, 2, "crash")
  restart(scene, 3, "crash")
  scene.pass(3_000)
  scene.must("one healthy replica of three elects no leader", !scene.partition(3, TOPIC)!.leads)
  const { hostedReplicas } = Context.get(scene.cluster.node(2).services!, Partitions).replication!
  let isAsked = true
  scene.cluster.node(2).process!.call(() => {
    isAsked = hostedReplicas.promise(store.identity.topicId, 0, 1_000, () => {})
  })
  scene.must("it makes no promise", !isAsked)
  scene.cluster.node(1).start()
  mustHeal(scene, [2], 3)
}

const keptUntilCopied = (scene: Scene): void => {
  const paths = fill(scene, [1, 2, 3])
  const leader = scene.cluster.node(1)
  const { reject } = leader.disk
  flipBit(scene.cluster.node(2), paths[0]!, 1_000)
  leader.disk.reject = (operation, path) =>
    operation === "read" && path === paths[3] ? "ENOMEM" : reject(operation, path)
  scene.until("the replica is dropped, and its files are kept", () => keptOn(scene, 2).length === 1)
  // The crash keeps the drop, but the node has not yet saved that its metadata entry is committed.
  const wal = Context.get(scene.cluster.node(2).services!, Wal)
  const droppedAt = wal.endAddress()
  scene.until("the drop is durable", () => wal.durableAddress() >= droppedAt)
  for (const how of ["crash", "stop"] as const) {
    restart(scene, 2, how)
    scene.pass(1_000)
    const [kept] = keptOn(scene, 2)
    const files = scene.cluster.node(2).disk.service.list(`/data/topics/${kept}`)
    scene.must("they are kept while the copy is incomplete", files.filter((name) => name.endsWith(".log")).length === 4)
    scene.must("the problem names them", problemsOf(scene, 2).includes(kept!))
  }
  leader.disk.reject = reject
  mustHeal(scene, [2], 3)
}

/** The controller that learned of the damage cannot act because a replica is down, and then it crashes. */
const newControllerHears = (scene: Scene): void => {
  const { controller } = scene
  const [leader, damaged, away] = scene.othersThan(controller) as [number, number, number]
  const paths = fill(scene, [leader, damaged, away])
  scene.cluster.node(away).crash("killed")
  scene.until("it is out of sync", () => placed(scene).isr.length === 2)
  flipBit(scene.cluster.node(damaged), paths[0]!, 1_000)
  scene.until("the damaged replica leaves the in-sync set", () => placed(scene).isr.join() === `${leader}`)
  scene.finish("a write that needs the damaged replica", send(scene, RECORDS))
  scene.must("it still counts", placed(scene).replicas.includes(damaged) && keptOn(scene, damaged).length === 0)
  scene.cluster.node(controller).crash("killed")
  scene.cluster.node(away).start()
  mustHeal(scene, [damaged], 3, RECORDS + 1)
}

/** Without a controller the replica is not replaced, so the missing acknowledgements can be observed. */
const stopsAcknowledging = (scene: Scene): void => {
  const { controller } = scene
  const [leader, damaged, healthy] = scene.othersThan(controller) as [number, number, number]
  fill(scene, [leader, damaged, healthy])
  scene.part(damaged, [controller])
  const { store } = scene.partition(damaged, TOPIC)!
  scene.cluster.node(damaged).process!.call(() => store.fail({ kind: "damaged", reason: "A bit has flipped." }))
  scene.finish("a write", send(scene, RECORDS))
  scene.pass(50)
  scene.must("the record has reached it", store.logEndOffset === RECORDS + 1)
  scene.must("it does not acknowledge it", scene.partition(leader, TOPIC)!.matchOffsetOf(damaged) === RECORDS)
}

const lastCopies =
  (replicas: ReadonlyArray<number>) =>
  (scene: Scene): void => {
    const paths = fill(scene, replicas)
    // Producer state that is rebuilt from damaged batches is partial until the next restart.
    scene.cluster.node(1).process!.call(() => scene.partition(1, TOPIC)!.store.storedProducers.save())
    scene.pass(10)
    // All at once, and before any scrub: otherwise the first to be found is replaced.
    for (const node of replicas) {
      flipBit(scene.cluster.node(node), paths[node]!, 1_000)
      const { store } = scene.partition(node, TOPIC)!
      scene.cluster.node(node).process!.call(() => store.fail({ kind: "damaged", reason: "A bit has flipped." }))
    }
    restart(scene, 1, "crash")
    scene.pass(3_000)
    for (const node of replicas) {
      mustFail(scene, node)
      scene.must("the replica is not dropped", pathsOn(scene, node).join() === paths.join())
      scene.must("no file is removed", paths.every(scene.cluster.node(node).disk.service.exists))
    }
    scene.finish("a write", send(scene, RECORDS))
    mustRead(scene, 0, 2)
    mustRead(scene, 6, RECORDS + 1)
    // An operator restores the files.
    for (const node of replicas) flipBit(scene.cluster.node(node), paths[node]!, 1_000)
    const isHealthy = () => replicas.every((node) => problemsOf(scene, node) === "")
    scene.until("the scrub clears the problem", () => isHealthy() && placed(scene).isr.length === replicas.length)
    mustRead(scene, 0, RECORDS + 1)
  }

const INPUTS = {
  "an append": "append",
  "an fsync": "durable",
  "an acknowledgement": "acknowledgeEntry",
  "a message": "receive",
  "a send": "planSend",
  "a timer": "tick"
} as const

const throwsIn =
  (method: (typeof INPUTS)[keyof typeof INPUTS], replicas = [1, 2, 3]) =>
  (scene: Scene): void => {
    fill(scene, replicas)
    scene.ask("another topic", (kafka) => createTopic(kafka, { name: "other", assignments: [replicas] }))
    const node = scene.cluster.node(1)
    const { topicId } = scene.partition(1, TOPIC)!
    const replication = Context.get(node.services!, Partitions).replication!
    const { replica } = replication.hostedReplicas.get(topicId, 0)!
    replica[method] = () => {
      throw new Error("planted")
    }
    // A partition sends and receives messages of its own only outside the steady state.
    if (method === "receive" || method === "planSend") node.process!.call(() => replication.disconnected(2))
    scene.start(send(scene, RECORDS))
    mustFail(scene, 1)
    scene.must("the problem says why", problemsOf(scene, 1).includes("planted"))
    scene.must("the replica has stopped", replica.role === "none")
    const sinceMs = scene.kernel.nowMs()
    scene.leaderOf(TOPIC, 0, 1)
    scene.finish("a write", send(scene, RECORDS))
    scene.must("writes resume in time", scene.kernel.nowMs() - sinceMs < WRITES_RESUME_MS)
    mustHeal(scene, [1], replicas.length)
    scene.finish("a write to the other topic", send(scene, 0, "other"))
    scene.must("the node is up and leads the other topic", node.lives === 1 && scene.leaderOf("other") === 1)
  }

/** The leader trusts what it has just written, except when it sends it to a follower that was down. */
const neverCopied = (scene: Scene): void => {
  scene.cluster.node(3).crash("killed")
  const paths = fill(scene, [1, 2, 3])
  flipBit(scene.cluster.node(1), paths[1]!, 1_000)
  scene.cluster.node(3).start()
  scene.until("it is ready again", () => scene.cluster.serves)
  mustHeal(scene, [1], 3)
  scene.must("the follower has seen no damaged batch", scene.cluster.node(3).errors.length === 0)
}

/** Node 2 is being rebuilt when the other replicas are lost, so its damaged files are the best remaining copy. */
const sourceIsLost =
  (replicas: ReadonlyArray<number>, giveUp: (scene: Scene) => void) =>
  (scene: Scene): void => {
    const paths = fill(scene, replicas)
    const node = scene.cluster.node(2)
    flipBit(node, paths[0]!, 1_000)
    scene.cluster.node(1).disk.reject = (operation, path) =>
      operation === "read" && path === paths[2] ? "ENOMEM" : undefined
    scene.until("the copy has begun", () => keptOn(scene, 2).length === 1 && placed(scene).adding.includes(2))
    scene.pass(200)
    giveUp(scene)
    scene.leaderOf(TOPIC)
    restart(scene, 2, "crash")
    scene.pass(2_000)
    const { list } = node.disk.service
    const salvaged = list("/data/topics").filter((name) => name.endsWith(".salvaged"))
    const logs = salvaged.flatMap((name) => list(`/data/topics/${name}`)).filter((name) => name.endsWith(".log"))
    scene.must("the damaged files are still there", logs.length === paths.length)
    scene.must("the new replica has no problem", problemsOf(scene, 2) === "")
  }

const resetAfterLoss = (scene: Scene): void => {
  const lost = scene.cluster.node(1)
  lost.crash("killed")
  lost.wipe()
  lost.settings = { acceptedLoss: [TOPIC] }
  lost.start()
  scene.until("the partition is offline", () => scene.cluster.serves && placed(scene).leader === -1)
  scene.must("it is reset", scene.ask("the reset", (kafka) => resetPartition(kafka, TOPIC, 0, true)).accepted)
}

const recoverAfterLoss = (scene: Scene): void => {
  const survivor = scene.cluster.node(2)
  for (const node of scene.cluster.nodes) node.crash("killed")
  recoverOn(scene, survivor.disk, true)
  survivor.start()
}

/** As with a directory that is a mount point, or in a read-only parent. */
const cannotBeRenamed = (scene: Scene): void => {
  const paths = fill(scene, [1, 2, 3])
  const node = scene.cluster.node(3)
  const { directory } = scene.partition(3, TOPIC)!.store.segments
  node.disk.reject = (operation, path) => (operation === "rename" && path === directory ? "EBUSY" : undefined)
  flipBit(node, paths[1]!, 1_000)
  mustHeal(scene, [3], 3)
}

/** The bytes may be the only copy of a record. */
const keepsUnlisted = (scene: Scene): void => {
  const paths = fill(scene, [1])
  const node = scene.cluster.node(1)
  const unlisted = paths[3]!.replace(".log", ".1.log")
  restart(scene, 1, "stop", () => node.disk.service.rename(paths[3]!, unlisted))
  mustFail(scene, 1)
  scene.pass(500)
  scene.must("the unlisted file stays", node.disk.service.exists(unlisted))
}

/** The disk has space for a third of the copy. */
const copyFillsDisk = (scene: Scene): void => {
  const count = 120
  const configs = new Map([...CONFIGS, ["segment.ms", "200"]])
  scene.ask("the topic", (kafka) => createTopic(kafka, { name: TOPIC, assignments: [[1, 2]], configs }))
  for (let offset = 0; offset < count; offset++) scene.finish(`record ${offset}`, send(scene, offset))
  scene.pass(100)
  const node = scene.cluster.node(2)
  const ballast = node.disk.service.open("/data/ballast", "create")
  const bytes = new Uint8Array((count * VALUE_BYTES) / 3)
  ballast.write(bytes, 0, bytes.length, 0)
  ballast.close()
  scene.cluster.disk(2).fill(node.disk)
  deleteFile(node, "/data/ballast")
  const { store } = scene.partition(2, TOPIC)!
  node.process!.call(() => store.fail({ kind: "damaged", reason: "A bit has flipped." }))
  const files = store.segments.files.map(({ logPath, endOffset }) => ({ name: logPath.split("/").at(-1), endOffset }))
  scene.until("the replica is dropped, and its files are kept", () => keptOn(scene, 2).length === 1)
  const kept = `/data/topics/${keptOn(scene, 2)[0]}`
  const isCopied = () => {
    const copiedTo = scene.partition(2, TOPIC)?.logEndOffset ?? 0
    const isSafe = files.every(
      ({ name, endOffset }) => endOffset <= copiedTo || node.disk.service.exists(`${kept}/${name}`)
    )
    scene.must("no file is deleted before its records are copied", isSafe)
    return copiedTo === count
  }
  scene.until("the copy is complete", isCopied, 20_000)
  const { rejected } = scene.cluster.disk(2)
  scene.must(
    `the disk fills, and the node does not retry in a busy loop: ${rejected} writes`,
    rejected > 0 && rejected < 500
  )
  mustHeal(scene, [2], 2, count)
}

const three = (name: string, play: Play["play"], broker: Play["broker"] = {}): Play => ({
  name,
  nodes: 3,
  broker,
  play
})

export const DAMAGE_SCENES: ReadonlyArray<Play> = [
  three("a leader with a damaged file steps down, and a consumer gets every record", readerFindsIt),
  three("the scrub finds a damaged follower", scrubFindsIt([1, 2, 3], [2]), SCRUBBING),
  three("a damaged leader of two replicas transfers leadership", scrubFindsIt([1, 2], [1]), SCRUBBING),
  three("two damaged replicas of three are rebuilt one at a time", scrubFindsIt([1, 2, 3], [1, 2]), SCRUBBING),
  three("a start after a stop finds missing and short files", startFindsIt("stop")),
  three("a start after a crash finds missing and short files", startFindsIt("crash")),
  three("a replica that has lost its first and last file keeps its position", neverRespondsWithLess),
  three("a replica with an incomplete log makes no promise, even after a restart", incompleteStaysSilent),
  three("damaged files are kept until the copy is complete", keptUntilCopied, SCRUBBING),
  three("a reset keeps the files of a damaged replica", sourceIsLost([1, 2], resetAfterLoss), SCRUBBING),
  three("a recovery keeps the files of a damaged replica", sourceIsLost([1, 2, 3], recoverAfterLoss), SCRUBBING),
  three("a replica whose directory cannot be renamed is rebuilt", cannotBeRenamed, SCRUBBING),
  three("a copy that fills the disk reuses the space of the files that it has replaced", copyFillsDisk),
  three("damage is not sent to a follower", neverCopied),
  {
    name: "a new controller replaces a replica that was needed before",
    nodes: 5,
    broker: SCRUBBING,
    play: newControllerHears
  },
  { name: "a damaged replica that is not needed acknowledges nothing", nodes: 4, play: stopsAcknowledging },
  three("two replicas that are damaged in different places both stay", lastCopies([1, 2]), SCRUBBING),
  three("the only replica keeps serving what is readable", lastCopies([1]), SCRUBBING),
  { name: "a single node keeps serving what is readable", nodes: 1, broker: SCRUBBING, play: lastCopies([1]) },
  { name: "a failed replica keeps the bytes that its manifest does not list", nodes: 1, play: keepsUnlisted },
  ...Object.entries(INPUTS).map(([input, method]) =>
    three(`an exception during ${input} fails that replica only`, throwsIn(method))
  ),
  three("the follower of two replicas takes over from a broken leader", throwsIn("durable", [1, 2]))
]
