/**
 * Scenarios in which a node's write-ahead log, checkpoint or metadata snapshot is damaged: when it discards its files,
 * and when it must not.
 */

import { resetPartition } from "@chronik-effect/client/admin/ResetAdmin.ts"
import { createTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { clusterHealth } from "@chronik-effect/client/health/ClusterHealth.ts"
import { DiskError, type OpenMode, readWhole } from "@chronik-effect/server/io/disk/Disk.ts"
import { MetadataStore } from "@chronik-effect/server/metadata/MetadataStore.ts"
import { Events } from "@chronik-effect/server/observe/EventLog.ts"
import { NodeHealth } from "@chronik-effect/server/observe/NodeHealth.ts"
import { Flusher } from "@chronik-effect/server/storage/flush/Flusher.ts"
import { Wal } from "@chronik-effect/server/storage/wal/Wal.ts"
import { liveName } from "@chronik-effect/server/storage/wal/WalFile.ts"
import { Context, Effect } from "effect"
import type { SimulatedDisk } from "../../../durability/SimulatedDisk.ts"
import { makeProducer } from "../../../support/Producer.ts"
import { readPartition } from "../../../support/ReadRecords.ts"
import { deleteFile, flipBit, shortenFile } from "../FileDamage.ts"
import type { ServerNode } from "../ServerNode.ts"
import { imageAt } from "../ServerWiping.ts"
import type { Play, Scene } from "./Scene.ts"

const TOPIC = "t"
const RECORDS = 8
const CHECKPOINT = "/data/partitions.checkpoint"
const FIRST_SEGMENT = `/data/wal/${liveName(0)}`
/** Longer than a damaged node waits for the cluster. */
const REJECTION_MS = 35_000

type Harm = (node: ServerNode) => void

/** Small enough to stay in the write-ahead log. */
const valueAt = (offset: number) => new Uint8Array(100).fill(offset + 1)

const fill = (scene: Scene, replicas: ReadonlyArray<number> = [1, 2, 3]): ServerNode => {
  scene.ask("the topic", (kafka) => createTopic(kafka, { name: TOPIC, assignments: [replicas] }))
  scene.ask("the records", (kafka) =>
    Effect.gen(function* () {
      const producer = yield* makeProducer(kafka, { idempotent: true })
      for (let offset = 0; offset < RECORDS; offset++) yield* producer.send(TOPIC, 0, [{ value: valueAt(offset) }])
    })
  )
  scene.pass(100)
  return scene.cluster.node(replicas[0]!)
}

const mustRead = (scene: Scene, end = RECORDS): void => {
  const records = scene.ask("the records", (kafka) => readPartition(kafka, TOPIC, 0, 0, end))
  const isRight = records.every(({ offset, value }) => Buffer.from(value!).equals(valueAt(offset)))
  scene.must("a reader gets every record unchanged", isRight && records.length === end)
}

const stop = (scene: Scene, node: ServerNode): void => {
  let isDown = false
  node.stop(() => (isDown = true))
  scene.until("it stops", () => isDown)
  node.crash("killed")
}

const asideOn = ({ disk }: ServerNode): ReadonlyArray<string> =>
  disk.service.list("/data").filter((name) => name.endsWith(".damaged"))

const problemsOf = ({ services }: ServerNode): string | undefined =>
  services &&
  Context.get(services, NodeHealth)
    .all.map(({ kind, message }) => `${kind}: ${message}`)
    .join("\n")

const isCounted = (node: ServerNode): boolean => {
  const image = imageAt(node)
  const { replicas, directories, adding } = image?.topic(TOPIC)?.partitions[0] ?? {}
  const directoryId = image?.brokers.get(node.node)?.directoryId
  return directories?.[replicas!.indexOf(node.node)] === directoryId && adding?.length === 0
}

const mustHeal = (scene: Scene, node: ServerNode, end = RECORDS): void => {
  const isWhole = () =>
    isCounted(node) && problemsOf(node) === "" && scene.partition(node.node, TOPIC)?.logEndOffset === end
  scene.until("the node has been rebuilt", isWhole, 20_000)
  scene.must("the old files are deleted", asideOn(node).length === 0)
  scene.must(`no node exits: ${scene.cluster.unexplained}`, scene.cluster.unexplained.length === 0)
  mustRead(scene, end)
}

const mustRefill = (scene: Scene, node: ServerNode, damage: string): void => {
  node.start()
  scene.until("it moves its files aside", () => asideOn(node).length > 0)
  scene.until("it is ready", () => node.services !== undefined)
  mustHeal(scene, node)
  const told = JSON.stringify(Context.get(node.services!, Events).from(0))
  scene.must(`an event names the damage: ${told}`, told.includes("directory-damaged") && told.includes(damage))
}

const mustReject = (scene: Scene, node: ServerNode, reason: string): void => {
  const ending = () => scene.cluster.unexplained.find((message) => message.startsWith(`node ${node.node} `))
  scene.until("it exits or moves its files", () => ending() !== undefined || asideOn(node).length > 0, REJECTION_MS)
  scene.must("the files stay in place", asideOn(node).length === 0)
  scene.must(`the error gives the reason: ${ending()}`, ending()!.includes(reason))
}

const flipCheckpoint: Harm = (node) => flipBit(node, CHECKPOINT, 12)

const healsFrom = (name: string, how: "stop" | "crash", damage: string, harm: Harm): Play => ({
  name: `a node is rebuilt after ${name}`,
  nodes: 3,
  play: (scene) => {
    const node = fill(scene)
    if (how === "stop") stop(scene, node)
    else node.crash("lost")
    harm(node)
    mustRefill(scene, node, damage)
  }
})

const walOf = (node: ServerNode) => Context.get(node.services!, Wal)

/** Seals the first segment of the node's WAL, and has it flushed and recycled. */
const recycleFirstSegment = (scene: Scene, node: ServerNode): void => {
  const process = node.process!
  const wal = walOf(node)
  const { erase } = Context.getUnsafe(node.services!, Flusher)
  process.call(() => scene.cluster.network.run(process, erase))
  scene.until("the first segment is recycled", () => wal.segments()[0]!.sequence > 0 || !process.alive)
  scene.must(`the node keeps running: ${scene.cluster.unexplained}`, process.alive)
}

const snapshotIsDamaged = (harm: (node: ServerNode, path: string) => void) => (scene: Scene) => {
  const node = fill(scene)
  const store = Context.get(node.services!, MetadataStore)
  recycleFirstSegment(scene, node)
  const { offset } = store.image()
  scene.ask("a later entry", (kafka) => createTopic(kafka, { name: "later", assignments: [[2, 3, 1]] }))
  scene.until("the node has it", () => store.image().offset > offset)
  stop(scene, node)
  for (const name of node.disk.service.list("/data/metadata")) harm(node, `/data/metadata/${name}`)
  mustRefill(scene, node, "The metadata log is damaged")
}

const checkpointIsDeleted = (scene: Scene): void => {
  const node = fill(scene)
  recycleFirstSegment(scene, node)
  stop(scene, node)
  deleteFile(node, CHECKPOINT)
  mustRefill(scene, node, "is missing")
}

const checkpointIsNotNeeded = (scene: Scene): void => {
  const node = fill(scene, [1])
  stop(scene, node)
  deleteFile(node, CHECKPOINT)
  node.start()
  scene.until("it is ready", () => node.services !== undefined)
  mustHeal(scene, node)
}

const keepsFilesWhileCopying = (scene: Scene): void => {
  const pair = scene.othersThan(scene.controller)
  const node = fill(scene, pair)
  stop(scene, node)
  flipCheckpoint(node)
  const others = ["9.9.salvaged", `foreign-0.${"F".repeat(22)}`]
  for (const name of others) node.disk.service.makeDirectory(`/data/topics/${name}`)
  node.disk.service.syncDirectory("/data/topics")
  node.disk.service.makeDirectory("/data/conflicts")
  node.start()
  scene.until("it moves its files aside", () => asideOn(node).length > 0)
  // Its old connections are closed by then.
  scene.pass(5)
  scene.part(node.node, pair.slice(1))
  scene.until("it is ready", () => node.services !== undefined)
  scene.pass(1_000)
  scene.must("the old files stay meanwhile", !isCounted(node) && asideOn(node).length >= 3)
  scene.must("the node reports it", problemsOf(node)!.includes("directory-damaged: The checkpoint"))
  node.crash("lost")
  node.start()
  scene.part(node.node, pair.slice(1), false)
  scene.until("the node has been rebuilt", () => isCounted(node) && problemsOf(node) === "", 20_000)
  const left = asideOn(node).flatMap((name) => node.disk.service.list(`/data/${name}`))
  scene.must(`only the folders that were not copied are left, not ${left}`, left.join() === others.join())
  scene.must("saved conflicts stay", node.disk.service.exists("/data/conflicts"))
  scene.pass(1_000)
  scene.must("the cluster is healthy", scene.ask("the status", clusterHealth).healthy === true)
}

/**
 * Starts the node on the state that a power failure leaves after each disk operation of moving the files aside, and
 * stops it before it registers.
 */
const crashesWhileMoving = (scene: Scene): void => {
  const node = fill(scene)
  stop(scene, node)
  flipCheckpoint(node)
  const segments = node.disk.service.list("/data/wal").join()
  const startUntilEmpty = (onOperation: SimulatedDisk["onOperation"]): void => {
    let isEmpty = false
    node.disk.onOperation = (operation, path) => {
      if (!isEmpty) onOperation(operation, path)
      if (!path.endsWith("/wal/start.tmp") || isEmpty) return
      isEmpty = true
      scene.part(1, [2, 3])
    }
    node.start()
    scene.until("it opens a log", () => isEmpty)
    node.crash("killed")
    scene.part(1, [2, 3], false)
  }
  /** By the names in the directory and the text of `node.json`. */
  const cuts = new Map<string, SimulatedDisk>()
  const { disk } = node
  let seed = 0
  startUntilEmpty((operation, path) => {
    if (seed === 0 && !path.includes("refill.")) return
    for (let i = 0; i < (operation === "rename" ? 80 : 1); i++) {
      const cut = disk.snapshot("some", ++seed)
      const names = cut.service.list("/data").filter((name) => !name.endsWith(".tmp"))
      cuts.set(`${names} ${readWhole(cut.service, "/data/node.json")}`, cut)
    }
  })
  scene.must(`the move has many states, not ${cuts.size}`, cuts.size >= 9)
  for (const cut of cuts.values()) {
    node.disk = cut
    startUntilEmpty(() => {})
    const aside = asideOn(node)
    const wal = aside.find((name) => name.startsWith("wal."))
    const kinds = aside.map((name) => name.split(".")[0]).join()
    scene.must(`all old files are aside, not ${aside}`, kinds === "partitions,topics,wal")
    scene.must("the old log is complete", node.disk.service.list(`/data/${wal}`).join() === segments)
  }
  node.start()
  mustHeal(scene, node)
}

const twoAreDamaged = (scene: Scene): void => {
  fill(scene)
  const nodes = [1, 2].map((node) => scene.cluster.node(node))
  for (const node of nodes) stop(scene, node)
  for (const node of nodes) flipCheckpoint(node)
  for (const node of nodes) node.start()
  for (const node of nodes) mustReject(scene, node, "No controller has responded")
  scene.cluster.unexplained.length = 0
  // The same flip repairs it.
  flipCheckpoint(nodes[1]!)
  scene.until("the repaired node serves", () => nodes[1]!.services !== undefined, REJECTION_MS)
  mustHeal(scene, nodes[0]!)
}

/** The controller has not yet noticed that it has lost its majority. */
const controllerIsCutOff = (scene: Scene): void => {
  const { controller, cluster } = scene
  const [damaged, third] = scene.othersThan(controller).map((node) => cluster.node(node))
  stop(scene, damaged!)
  scene.until("it is fenced", () => imageAt(cluster.node(controller))!.brokers.get(damaged!.node)!.fenced)
  flipCheckpoint(damaged!)
  scene.part(controller, [third!.node])
  damaged!.start()
  scene.pass(3_000)
  scene.must("the files stay in place", asideOn(damaged!).length === 0)
}

const onlyReplica = (scene: Scene): void => {
  const node = fill(scene, [1])
  stop(scene, node)
  flipCheckpoint(node)
  node.start()
  mustReject(scene, node, `It holds the only replica of ${TOPIC}-0.`)
  flipCheckpoint(node)
  scene.until("it serves from its old files", () => node.services !== undefined)
  mustRead(scene)
}

const otherReplicaHasFailed = (scene: Scene): void => {
  const node = fill(scene)
  stop(scene, node)
  // The controller's own metadata does not show it.
  const failed = scene.controller === 2 ? 3 : 2
  const { store } = scene.partition(failed, TOPIC)!
  scene.cluster.node(failed).process!.call(() => store.fail({ kind: "damaged", reason: "It is damaged." }))
  flipCheckpoint(node)
  node.start()
  mustReject(scene, node, `The replica of ${TOPIC}-0 on node ${failed} is not healthy`)
}

const otherReplicaIsDown = (scene: Scene): void => {
  const node = fill(scene)
  for (const down of [1, 2]) stop(scene, scene.cluster.node(down))
  flipCheckpoint(node)
  node.start()
  mustReject(scene, node, `The replica of ${TOPIC}-0 on node 2 is not healthy`)
}

/** The other replica is lost before it has been copied. */
const sourceIsLost = (scene: Scene): void => {
  const [node, source] = scene
    .othersThan(scene.controller)
    .slice(0, 2)
    .map((id) => scene.cluster.node(id))
  fill(scene, [node!.node, source!.node])
  stop(scene, node!)
  flipCheckpoint(node!)
  node!.start()
  scene.until("it moves its files aside", () => asideOn(node!).length > 0)
  source!.crash("killed")
  source!.wipe()
  source!.settings = { acceptedLoss: [TOPIC] }
  source!.start()
  scene.until("all nodes are ready", () => scene.cluster.serves)
  scene.ask("the reset", (kafka) => resetPartition(kafka, TOPIC, 0, true))
  scene.until("the rebuild finishes", () => isCounted(node!) && problemsOf(node!) === "", 20_000)
  scene.must("the old files stay", asideOn(node!).length === 3)
}

const provesNothing = (scene: Scene): void => {
  const node = fill(scene)
  const { unexplained } = scene.cluster
  const mustEnd = (reason: string): void => {
    mustReject(scene, node, reason)
    scene.must("it does not ask the cluster", !unexplained.pop()!.includes("rebuilt from the cluster"))
  }
  stop(scene, node)
  for (const code of ["EACCES", "EMFILE", "EIO"]) {
    const { service } = node.disk
    const { open } = service
    Object.assign(service, {
      open: (path: string, mode: OpenMode) => {
        if (path === CHECKPOINT) throw new DiskError({ operation: "open", path, code })
        return open(path, mode)
      }
    })
    node.start()
    mustEnd(code)
  }
  // The version of the first block, and the magic of the checkpoint.
  flipBit(node, FIRST_SEGMENT, 8, 5)
  node.start()
  mustEnd("format version")
  flipBit(node, FIRST_SEGMENT, 8, 5)
  flipBit(node, CHECKPOINT, 3)
  node.start()
  mustEnd("written by another version")
}

/** The leader's first batch is in a segment that is no longer in memory. */
const whileRunning =
  (harm: (node: ServerNode, position: number) => void, reader: "fetch" | "flusher") => (scene: Scene) => {
    const node = fill(scene)
    const wal = walOf(node)
    const { index } = scene.partition(1, TOPIC)!.store
    const position = index.address(0) + index.length(0) - 1
    const { view } = wal
    Object.assign(wal, {
      view: (address: number, length: number) => (address <= position ? undefined : view(address, length))
    })
    harm(node, position)
    if (reader === "fetch") mustRead(scene)
    recycleFirstSegment(scene, node)
    mustHeal(scene, node)
  }

const RUNNING_HARMS: ReadonlyArray<readonly [string, (node: ServerNode, position: number) => void]> = [
  ["a flipped bit", (node, position) => flipBit(node, FIRST_SEGMENT, position)],
  ["a deleted segment", (node) => deleteFile(node, FIRST_SEGMENT)],
  [
    "a read error",
    ({ disk }) => {
      disk.reject = (operation, path) => (operation === "read" && path === FIRST_SEGMENT ? "EIO" : undefined)
    }
  ]
]

export const DAMAGED_DIRECTORY_SCENES: ReadonlyArray<Play> = [
  { name: "a damaged node is not rebuilt while another replica is down", nodes: 5, play: otherReplicaIsDown },
  { name: "a rebuilt node keeps its old files if the source of a copy is lost", nodes: 5, play: sourceIsLost },
  healsFrom("a flipped bit in its log", "crash", "cannot be read", (node) => flipBit(node, FIRST_SEGMENT, 70)),
  healsFrom("its log is deleted", "crash", "segments are missing", (node) => deleteFile(node, "/data/wal")),
  healsFrom("its log is cut short", "stop", "ends earlier", (node) => shortenFile(node, FIRST_SEGMENT, 2_048)),
  healsFrom("a flipped bit in its checkpoint", "stop", "has an invalid checksum", flipCheckpoint),
  ...(
    [
      [
        "a node is rebuilt after a flipped bit in its snapshots",
        snapshotIsDamaged((node, path) => flipBit(node, path, 40))
      ],
      ["a node is rebuilt after its snapshots are deleted", snapshotIsDamaged(deleteFile)],
      ["a node is rebuilt after its checkpoint is deleted", checkpointIsDeleted],
      ["a node needs no checkpoint while its log has its first block", checkpointIsNotNeeded],
      ["a rebuilt node keeps its old files until its replicas count", keepsFilesWhileCopying],
      ["a rebuilt node survives a power failure at each step of moving its files", crashesWhileMoving],
      ["two damaged nodes of three are not rebuilt", twoAreDamaged],
      ["a damaged node is not rebuilt on the approval of a controller without a majority", controllerIsCutOff],
      ["a damaged node with the only replica of a partition is not rebuilt", onlyReplica],
      ["a damaged node is not rebuilt while another replica has failed", otherReplicaHasFailed],
      ["a node is not rebuilt after an error that proves no damage", provesNothing],
      ...RUNNING_HARMS.flatMap(([name, harm]) =>
        (["fetch", "flusher"] as const).map(
          (reader) =>
            [`a running node heals when the ${reader} meets ${name} in the log`, whileRunning(harm, reader)] as const
        )
      )
    ] as const
  ).map(([name, play]): Play => ({ name, nodes: 3, play }))
]
