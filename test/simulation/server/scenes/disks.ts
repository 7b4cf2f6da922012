/**
 * Scenarios with full and stalled disks: the node yields to healthy nodes, stays useful if there are none, and rejoins.
 */

import { createTopic, deleteTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { ConfigOp, ConfigResource } from "@chronik-effect/core/metadata/Command.ts"
import { isUnhealthy } from "@chronik-effect/core/metadata/UnhealthyNodes.ts"
import type { ControllerMessage } from "@chronik-effect/core/peer/PeerMessage.ts"
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import type { ControllerInput } from "@chronik-effect/server/cluster/Controller.ts"
import { MetadataLog } from "@chronik-effect/server/metadata/MetadataLog.ts"
import { MetadataStore } from "@chronik-effect/server/metadata/MetadataStore.ts"
import { NodeHealth } from "@chronik-effect/server/observe/NodeHealth.ts"
import { Wal } from "@chronik-effect/server/storage/wal/Wal.ts"
import { Context, Effect } from "effect"
import { deleteRecords } from "../../../support/DeleteRecords.ts"
import { makeProducer } from "../../../support/Producer.ts"
import { readPartition } from "../../../support/ReadRecords.ts"
import { diskProblemAt } from "../HealthyMajority.ts"
import { actorOf } from "../NodeActors.ts"
import { whyNotConverged } from "../ServerConvergence.ts"
import type { ServerNode } from "../ServerNode.ts"
import { imageAt } from "../ServerWiping.ts"
import type { Play, Scene } from "./Scene.ts"

const STALL_MS = 400
const RESUME_MS = 5_000
const LARGE = new Uint8Array(30_000)
/** Makes followers leave the in-sync set because of their disk, not their lag. */
const broker = { "disk.stall.timeout.ms": String(STALL_MS), "replica.lag.time.max.ms": "30000" }

const rest = ({ until, cluster }: Scene): void =>
  until("the cluster converges", () => whyNotConverged(cluster.nodes) === undefined, 20_000)

const problemsOf = ({ services }: ServerNode): ReadonlyArray<string> =>
  Context.get(services!, NodeHealth).all.map(({ kind }) => kind)

const leadsLog = ({ services }: ServerNode): boolean => Context.get(services!, MetadataLog).shared!.leads()

const write = (scene: Scene, topic: string, count: number, value = LARGE): void =>
  scene.ask(`${count} records for ${topic}`, (kafka) =>
    Effect.gen(function* () {
      const producer = yield* makeProducer(kafka, { idempotent: false })
      for (let i = 0; i < count; i++) yield* producer.send(topic, 0, [{ value }])
    })
  )

/** Writes, ignoring errors, until the nodes have used up the space that their logs had allocated. */
const exhaust = (scene: Scene, topic: string, nodes: ReadonlyArray<ServerNode>): void => {
  const client = scene.cluster.makeClient()
  const writes = Effect.gen(function* () {
    const kafka = yield* makeKafkaClient({ bootstrap: scene.cluster.bootstrap, waitForBroker: true, timeoutMs: 200 })
    const producer = yield* makeProducer(kafka, { idempotent: false })
    while (true) yield* Effect.andThen(Effect.ignore(producer.send(topic, 0, [{ value: LARGE }])), Effect.sleep(1))
  })
  scene.start(writes, client)
  scene.until("the disks are reported full", () => nodes.every((node) => problemsOf(node).includes("disk-full")))
  scene.cluster.network.died(client.process, true)
  client.process.die()
}

const mustRead = (scene: Scene, topic: string): void => {
  const records = scene.ask(`reading ${topic}`, (kafka) => readPartition(kafka, topic, 0, 0, 1))
  scene.must(`${topic} is readable`, records.length === 1)
}

const idOf = (topic: string): string => topic.padEnd(22, "A")

const create = (scene: Scene, name: string, replicas: ReadonlyArray<number>): void => {
  const partitions = [{ replicas, isr: replicas, leader: replicas[0]! }]
  const topicId = idOf(name)
  const command = { _tag: "CreateTopic", name, topicId, internal: false, partitions, configs: [] } as const
  const node = scene.cluster.node(scene.controller)
  run(scene, node, Context.get(node.services!, MetadataStore).propose(command))
  scene.until("all know the topic", () => scene.cluster.nodes.every((one) => imageAt(one)!.topic(name) !== undefined))
  write(scene, name, 1)
}

const run = ({ cluster }: Scene, { process }: ServerNode, effect: Effect.Effect<unknown, unknown>): void =>
  void process!.call(() => cluster.network.run(process!, effect))

/** Node `sick` leads "t", which all three hold, and "alone", which only it holds. */
const begun = (scene: Scene, sick: number) => {
  const others = scene.othersThan(sick)
  create(scene, "t", [sick, ...others])
  create(scene, "alone", [sick])
  rest(scene)
  const image = () => imageAt(scene.cluster.node(others[0]!))!
  return { node: scene.cluster.node(sick), disk: scene.cluster.disk(sick), others, image }
}

const becomeSick = (scene: Scene, node: ServerNode, how: "full" | "stalled"): void => {
  if (how === "full") {
    scene.cluster.disk(node.node).fill(node.disk)
    return exhaust(scene, "t", [node])
  }
  scene.cluster.disk(node.node).stall()
  write(scene, "t", 1)
  scene.until("the stall is reported", () => problemsOf(node).includes("disk-stalled"), STALL_MS + 500)
}

const givesWay = (how: "full" | "stalled") => (scene: Scene) => {
  const sick = scene.controller
  const { node, disk, image } = begun(scene, sick)
  becomeSick(scene, node, how)
  const sinceMs = scene.kernel.nowMs()
  const t = () => image().topic("t")!.partitions[0]!
  scene.until("it neither leads nor is in sync", () => t().leader !== sick && !t().isr.includes(sick), RESUME_MS)
  scene.until("another node is the controller", () => !leadsLog(node), RESUME_MS)
  scene.until("it knows that it does not lead", () => !scene.partition(sick, "t")!.leads, RESUME_MS)
  write(scene, "t", 3)
  scene.must("writes resume in time", scene.kernel.nowMs() - sinceMs < RESUME_MS)
  if (how === "stalled")
    scene.until("it directs clients to other nodes", () => problemsOf(node).includes("no-controller"), RESUME_MS)
  mustRead(scene, "alone")
  scene.ask("a new topic", (kafka) => createTopic(kafka, { name: "new", partitions: 3, replicationFactor: 1 }))
  const placed = image().topic("new")!.partitions
  scene.must("it gets no new partition", !placed.some(({ replicas }) => replicas.includes(sick)))
  const { leaderEpoch } = t()
  scene.ask("deleting a record", (kafka) => deleteRecords(kafka, "t", 0, 1))
  scene.pass(6_000)
  if (how === "full")
    scene.must("it deletes what its leader has deleted", scene.partition(sick, "t")!.logStartOffset === 1)
  scene.must("leadership stays where it is", t().leaderEpoch === leaderEpoch && !t().isr.includes(sick))
  const asked = Effect.flatMap(scene.connection(sick), (one) => one.request(MetadataApi, { topics: null }))
  const told = scene.finish("its metadata", asked).topics.find(({ name }) => name === "t")
  scene.must("it does not name itself as the leader", told?.partitions[0]?.leaderId !== sick)
  disk.cure()
  rest(scene)
  // One slow fsync can cost it the election, and the controller tries again after 5 s.
  scene.until("it leads again", () => t().leader === sick, 20_000)
  scene.must("it is the same process, without a problem", node.lives === 1 && problemsOf(node).length === 0)
}

/** The promise request that would have informed the node is lost. */
const resigns = (scene: Scene): void => {
  const sick = scene.othersThan(scene.controller)[0]!
  const { node } = begun(scene, sick)
  rewriteControls(node, (_, message) => (message._tag === "Promise" ? undefined : message))
  becomeSick(scene, node, "stalled")
  scene.leaderOf("t", 0, sick)
  scene.until("it resigns", () => !scene.partition(sick, "t")!.leads, RESUME_MS)
  scene.must("it keeps what only it has", scene.partition(sick, "alone")!.leads)
}

/** Replaces the messages that the node's controller actor receives from other nodes. Undefined drops a message. */
const rewriteControls = (
  node: ServerNode,
  rewrite: (from: number, message: ControllerMessage) => ControllerMessage | undefined
): void => {
  const { behavior } = actorOf<ControllerInput>(node, "controller")
  const receive = behavior.receive.bind(behavior)
  behavior.receive = (input, nowMicros) => {
    if (input._tag !== "Control") return receive(input, nowMicros)
    const message = rewrite(input.from, input.message)
    return message && receive({ ...input, message }, nowMicros)
  }
}

const doesNotCampaign = (scene: Scene): void => {
  const old = scene.cluster.node(scene.controller)
  // After a broken connection the first of the other voters campaigns first.
  const [sick, healthy] = scene.othersThan(old.node)
  const { node } = begun(scene, sick!)
  becomeSick(scene, node, "full")
  scene.pass(500)
  old.crash("killed")
  scene.must("the healthy node wins", scene.controller === healthy)
}

const stallsBesideRecovery = (scene: Scene): void => {
  const stalled = scene.cluster.node(scene.controller)
  const { node, disk } = begun(scene, scene.othersThan(stalled.node)[0]!)
  becomeSick(scene, node, "full")
  scene.until("the controller knows of it", () => isUnhealthy(imageAt(stalled)!.brokers, node.node))
  scene.cluster.disk(stalled.node).stall()
  disk.cure()
  scene.until("the stall is reported", () => diskProblemAt(stalled) === "stalled")
  scene.until("another node is the controller", () => !leadsLog(stalled), RESUME_MS)
  write(scene, "t", 3)
}

const allFull = (free: (scene: Scene) => void) => (scene: Scene) => {
  const { cluster } = scene
  create(scene, "t", [1, 2, 3])
  create(scene, "other", [2, 3, 1])
  write(scene, "t", 60)
  scene.pass(2_000)
  for (const { node, disk } of cluster.nodes) cluster.disk(node).fill(disk)
  // Without a healthy majority a replicated topic accepts nothing, so each disk is filled through its own topic.
  for (const node of cluster.nodes) {
    create(scene, `own${node.node}`, [node.node])
    exhaust(scene, node.node === 1 ? "t" : `own${node.node}`, [node])
  }
  scene.until("all nodes are known to be unhealthy", () =>
    cluster.nodes.every(({ node }) => isUnhealthy(imageAt(cluster.node(1))!.brokers, node))
  )
  const old = cluster.node(scene.controller)
  const { offset } = imageAt(old)!
  scene.part(old.node, scene.othersThan(old.node))
  scene.until("a full node takes over as the controller", () =>
    cluster.nodes.some((one) => one !== old && leadsLog(one))
  )
  scene.part(old.node, scene.othersThan(old.node), false)
  scene.until(
    "the old controller has caught up",
    () => imageAt(old)!.offset > offset && new Set(cluster.nodes.map((one) => imageAt(one)!.offset)).size === 1
  )
  // More than the WAL reserves for metadata.
  for (let i = 0; i < 10; i++) configure(scene, old, String(i))
  mustRead(scene, "t")
  mustRead(scene, "other")
  free(scene)
  scene.until(
    "all nodes have space again",
    () => cluster.nodes.every((node) => diskProblemAt(node) === undefined),
    20_000
  )
  write(scene, "other", 3)
}

const configure = (scene: Scene, node: ServerNode, value: string): void => {
  const changes = [{ name: "retention.bytes", op: ConfigOp.SET, value: `99999999${value}`.padStart(5_000, "0") }]
  const command = {
    _tag: "AlterConfigs",
    resourceType: ConfigResource.TOPIC,
    resource: idOf("other"),
    changes
  } as const
  run(scene, node, Context.get(node.services!, MetadataStore).propose(command, 5_000))
  const has = (one: ServerNode) => imageAt(one)!.topic("other")!.configs.get("retention.bytes") === changes[0]!.value
  scene.until(`all apply change ${value}`, () => scene.cluster.nodes.every(has))
}

const alone = (scene: Scene): void => {
  const node = scene.cluster.node(1)
  const disk = scene.cluster.disk(1)
  scene.ask("the topic", (kafka) => createTopic(kafka, { name: "t", partitions: 1, replicationFactor: 1 }))
  const reported = () => problemsOf(node).join()
  const seen: Array<string> = []
  Context.get(node.services!, NodeHealth).listen(({ kind }, change) => seen.push(`${kind} ${change}`))
  disk.slowDown(400)
  write(scene, "t", 10)
  scene.must("a slow disk is not a stalled one", seen.length === 0)
  disk.slowDown(1)
  disk.fill(node.disk)
  exhaust(scene, "t", [node])
  scene.pass(5_000)
  disk.cure()
  scene.until("it has space", () => reported() === "")
  const recoveryMs = (): number => {
    disk.stall()
    run(
      scene,
      node,
      Context.get(node.services!, MetadataStore).propose({ _tag: "AllocateProducerIds", nodeId: 1, count: 1 })
    )
    scene.until("the stall is reported", () => reported() === "disk-stalled", STALL_MS + 500)
    disk.cure()
    const sinceMs = scene.kernel.nowMs()
    scene.until("the stall is over", () => reported() === "")
    return scene.kernel.nowMs() - sinceMs
  }
  scene.must("it waits longer after each relapse", 1.5 * recoveryMs() < recoveryMs())
  scene.must(`each problem is reported once: ${seen}`, seen.length === 6)
}

/**
 * An isolated controller fills every segment with entries that are never committed. They keep the first segment from
 * being recycled.
 */
const uncommittedMetadata = (scene: Scene): void => {
  const node = scene.cluster.node(scene.controller)
  const wal = Context.get(node.services!, Wal)
  const store = Context.get(node.services!, MetadataStore)
  rest(scene)
  const others = scene.othersThan(node.node)
  scene.part(node.node, others)
  const propose = (bytes: number): void => {
    const changes = [{ name: "x", op: ConfigOp.SET, value: "x".repeat(bytes) }]
    run(
      scene,
      node,
      store.propose({ _tag: "AlterConfigs", resourceType: ConfigResource.TOPIC, resource: "t", changes }, 10)
    )
  }
  const segmentsMax = 16
  const isFull = () => {
    const segments = wal.segments()
    const head = segments.at(-1)!
    return (
      segments.length > segmentsMax ||
      (segments.length === segmentsMax && head.endAddress - head.startAddress > wal.segmentBytes - 1_600)
    )
  }
  while (!isFull() && leadsLog(node)) {
    const head = wal.segments().at(-1)!
    const isNearEnd =
      wal.segments().length === segmentsMax && head.endAddress - head.startAddress > wal.segmentBytes - 40_000
    propose(isNearEnd ? 400 : 30_000)
    scene.pass(1)
  }
  scene.must("the log is full", isFull())
  for (let i = 0; i < 10; i++) propose(400)
  scene.until("another node is the controller", () => others.some((other) => leadsLog(scene.cluster.node(other))))
  scene.part(node.node, others, false)
  scene.until("its segments are recycled", () => wal.segments().length < 4)
  rest(scene)
}

export const DISK_SCENES: ReadonlyArray<Play> = [
  {
    name: "a node with a full disk steps down, and rejoins when it has space",
    nodes: 3,
    broker,
    play: givesWay("full")
  },
  {
    name: "a node with a stalled disk steps down, and rejoins when the disk responds",
    nodes: 3,
    broker,
    play: givesWay("stalled")
  },
  {
    name: "a stalled controller transfers leadership although its metadata marks another node unhealthy",
    nodes: 3,
    broker,
    play: stallsBesideRecovery
  },
  { name: "a stalled node resigns without being notified of an election", nodes: 3, broker, play: resigns },
  { name: "a node with a full disk leaves the metadata log to a healthy one", nodes: 3, broker, play: doesNotCampaign },
  {
    name: "three full disks stay readable, and deleting a topic frees them",
    nodes: 3,
    broker,
    play: allFull((scene) => scene.ask("the deletion", (kafka) => deleteTopic(kafka, "t")))
  },
  {
    name: "three full disks are freed by DeleteRecords",
    nodes: 3,
    broker,
    play: allFull((scene) => scene.ask("the deletion", (kafka) => deleteRecords(kafka, "t", 0, -1)))
  },
  {
    name: "a single node reports a full and a stalled disk",
    nodes: 1,
    sets: ["fsyncJitterMs=0"],
    broker: { "disk.stall.timeout.ms": String(STALL_MS) },
    play: alone
  },
  {
    name: "a WAL that is full of uncommitted metadata accepts the next leader's entries",
    nodes: 3,
    sets: ["fsyncJitterMs=0"],
    play: uncommittedMetadata
  }
]
