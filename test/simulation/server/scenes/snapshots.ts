/**
 * Scenarios for metadata snapshots: a leader's snapshot that the disk rejects, and a node's own snapshots, which let
 * the write-ahead log recycle segments.
 */
import { createTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { MetadataLog } from "@chronik-effect/server/metadata/MetadataLog.ts"
import { MetadataStore } from "@chronik-effect/server/metadata/MetadataStore.ts"
import { Wal } from "@chronik-effect/server/storage/wal/Wal.ts"
import { Context, Effect } from "effect"
import { makeProducer } from "../../../support/Producer.ts"
import { whyNotConverged } from "../ServerConvergence.ts"
import type { ServerNode } from "../ServerNode.ts"
import type { Play, Scene } from "./Scene.ts"
import { SHIPPED } from "./slowHosts.ts"

const run = ({ cluster }: Scene, { process }: ServerNode, effect: Effect.Effect<unknown, unknown>): void =>
  void process!.call(() => cluster.network.run(process!, effect))

const saveSnapshot = (scene: Scene, node: ServerNode): void => {
  run(scene, node, Context.get(node.services!, MetadataStore).releaseSegment({ endAddress: Number.MAX_SAFE_INTEGER }))
  scene.pass(100)
}

/** Has the other nodes make a change that they can pass on only as a snapshot. */
const goOnWithout = (scene: Scene, away: ServerNode): void => {
  scene.pass(1_000)
  scene.ask("a topic", (kafka) => createTopic(kafka, { name: "t", partitions: 1, replicationFactor: 2 }))
  // After a start they have the snapshot, and none of the entries that it covers.
  for (const node of scene.cluster.nodes.filter((other) => other !== away)) {
    saveSnapshot(scene, node)
    node.crash("killed")
    node.start()
    scene.until("it is ready again", () => node.services !== undefined)
  }
}

const rejecting = (scene: Scene, code: string) => {
  const away = scene.cluster.node(scene.othersThan(scene.controller)[0]!)
  away.crash("killed")
  goOnWithout(scene, away)
  away.start()
  const { lives } = away
  let rejections = 0
  away.disk.reject = (operation, path) =>
    operation === "write" && path.includes(".snapshot") && ++rejections <= 2 ? code : undefined
  scene.until("writing the snapshot fails", () => rejections > 0)
  return { away, lives }
}

/**
 * An isolated controller writes entries on both sides of a segment boundary. The next controller replaces them with
 * fewer entries.
 */
const deposed = (scene: Scene) => {
  const { cluster, controller } = scene
  const node = cluster.node(controller)
  const wal = Context.get(node.services!, Wal)
  const store = Context.get(node.services!, MetadataStore)
  const propose = (count: number): void => {
    const proposal = store.propose({ _tag: "AllocateProducerIds", nodeId: controller, count: 1 }, 10)
    for (let i = 0; i < count; i++) run(scene, node, proposal)
    scene.pass(20)
  }
  scene.ask("enough records for the WAL to have a next segment", (kafka) =>
    Effect.gen(function* () {
      // A compacted topic has no direct writes.
      const configs = new Map([["cleanup.policy", "compact"]])
      yield* createTopic(kafka, { name: "t", partitions: 1, replicationFactor: 3, configs })
      const producer = yield* makeProducer(kafka, { idempotent: true })
      const record = { key: new Uint8Array(1), value: new Uint8Array(40_000) }
      for (let i = 0; i < 2; i++) yield* producer.send("t", 0, [record])
    })
  )
  scene.pass(1_000)
  saveSnapshot(scene, node)
  scene.part(controller, scene.othersThan(controller))
  propose(30)
  const { sequence } = wal.segments().at(-1)!
  wal.endSegment()
  const isSealed = () => wal.segments().at(-1)!.sequence > sequence
  for (let i = 0; i < 10 && !isSealed(); i++) propose(1)
  scene.must("the segment ends", isSealed())
  scene.pass(2_000)
  // A third leader has to search for the point where the logs agree, so its term is durable on this node before its
  // entries are written.
  const next = cluster.node(scene.controller)
  next.crash("killed")
  next.start()
  scene.until("the others are ready", () => cluster.serves)
  scene.part(controller, scene.othersThan(controller), false)
  return { node, wal, store, sequence }
}

const replaced = (scene: Scene): void => {
  const { node, wal, sequence } = deposed(scene)
  scene.until("the segment is recycled", () => wal.segments()[0]!.sequence > sequence)
  node.crash("killed")
  node.start()
  scene.until("it starts again", () => scene.cluster.serves)
}

/** Otherwise a power failure would bring back the old entries, without the first one. */
const replacedInMemory = (scene: Scene): void => {
  const { node, wal, store, sequence } = deposed(scene)
  const log = Context.get(node.services!, MetadataLog)
  const endAddress = (sequence + 1) * wal.segmentBytes
  scene.until("they are replaced", () => log.endOffsetBelow(endAddress) === log.snapshotOffset())
  scene.cluster.disk(node.node).slowDown(1_000_000)
  let mayGo = false
  run(
    scene,
    node,
    Effect.map(store.releaseSegment({ endAddress }), () => {
      mayGo = true
    })
  )
  scene.pass(20)
  scene.must("the segment stays until the replacement is durable", !mayGo)
  scene.cluster.disk(node.node).slowDown(1)
  scene.until("it may be recycled", () => mayGo)
}

/** The leader's snapshot arrives while the node is saving its own, and before it starts another. */
const overtaken = (scene: Scene): void => {
  const { cluster } = scene
  const away = cluster.node(scene.othersThan(scene.controller)[0]!)
  const log = Context.get(away.services!, MetadataLog)
  const { offset } = Context.get(away.services!, MetadataStore).image()
  const others = scene.othersThan(away.node)
  scene.part(away.node, others)
  goOnWithout(scene, away)
  // Only snapshots are delayed, because the leader sends its snapshot after the node has persisted the term.
  const { later } = away.disk
  const held: Array<() => void> = []
  away.disk.later = (operation, done) =>
    operation === "syncDirectory" ? void held.push(() => later(operation, done)) : later(operation, done)
  const ends: Array<string> = []
  const save = () =>
    run(
      scene,
      away,
      Effect.map(Effect.exit(log.saveSnapshot(offset, Effect.succeed(new Uint8Array(0)))), ({ _tag }) =>
        ends.push(_tag)
      )
    )
  save()
  scene.part(away.node, others, false)
  scene.until("the leader's snapshot is there", () => log.quorum().committedOffset > offset)
  save()
  scene.pass(100)
  scene.must(`neither ends before a snapshot is durable: ${ends}`, ends.length === 0)
  away.disk.later = later
  for (const goOn of held) goOn()
  scene.until("both end", () => ends.length === 2)
  scene.must(`both succeed: ${ends}`, !ends.includes("Failure"))
  scene.until("the cluster converges", () => whyNotConverged(cluster.nodes) === undefined)
}

/** A busy leader saves a snapshot for each WAL segment with metadata, which can be more often than it can send one. */
const outrun = (scene: Scene): void => {
  const { cluster } = scene
  const away = cluster.node(scene.othersThan(scene.controller)[0]!)
  away.crash("killed")
  const configs = new Map([
    ["leader.replication.throttled.replicas", Array.from({ length: 2_000 }, (_, i) => `${i}:1`).join()]
  ])
  const assignments = [[scene.controller]]
  for (let i = 0; i < 80; i++)
    scene.ask("a large entry", (kafka) => createTopic(kafka, { name: `large-${i}`, assignments, configs }))
  goOnWithout(scene, away)
  const leader = cluster.node(scene.controller)
  const store = Context.get(leader.services!, MetadataStore)
  const link = cluster.network.limit([leader.node], away.node, 250)
  away.start()
  for (let i = 0; i < 12 && !cluster.serves; i++) {
    run(scene, leader, store.propose({ _tag: "AllocateProducerIds", nodeId: leader.node, count: 1 }))
    scene.pass(900)
    saveSnapshot(scene, leader)
  }
  scene.must(`the node is ready after ${link.bytes} bytes`, cluster.serves)
  scene.must(`one snapshot is sent, not ${link.bytes} bytes`, link.bytes > 1e6 && link.bytes < 1.2e6)
}

export const SNAPSHOT_SCENES: ReadonlyArray<Play> = [
  {
    name: "a node without space for the leader's snapshot waits for space",
    nodes: 3,
    play: (scene) => {
      const { away, lives } = rejecting(scene, "ENOSPC")
      scene.until("it is ready", () => scene.cluster.serves)
      scene.must("it is the same process", away.lives === lives)
    }
  },
  {
    name: "a starting node exits if its disk fails while saving the leader's snapshot",
    nodes: 3,
    play: (scene) => {
      const { process } = rejecting(scene, "EIO").away
      scene.until("it exits", () => process?.alive !== true)
    }
  },
  { name: "a segment does not wait for metadata that another leader has replaced", nodes: 3, play: replaced },
  { name: "a segment stays until what replaces its metadata is durable", nodes: 3, play: replacedInMemory },
  { name: "a node's own snapshot may be overtaken by the leader's", nodes: 3, play: overtaken },
  {
    name: "a snapshot transfer ends although the leader saves newer snapshots",
    nodes: 3,
    broker: SHIPPED,
    play: outrun
  }
]
