/** Scenarios in which wall clocks step under running coordinators. Stored times must follow, and timers must not. */
import { electPreferred, reassign } from "@chronik-effect/client/admin/ClusterAdmin.ts"
import { groupOffsets, setGroupOffsets } from "@chronik-effect/client/admin/GroupAdmin.ts"
import { createTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { OFFSETS_TOPIC, TRANSACTIONS_TOPIC } from "@chronik-effect/core/model/TopicRoles.ts"
import { TransactionCoordinator } from "@chronik-effect/server/coordinator/TransactionCoordinator.ts"
import { Context, Effect } from "effect"
import { makeProducer } from "../../../support/Producer.ts"
import { recordOf } from "../archive/ArchiveClients.ts"
import { SimObjectStore } from "../archive/SimObjectStore.ts"
import type { ServerNode } from "../ServerNode.ts"
import type { Play, Scene } from "../scenes/Scene.ts"
import { Writer } from "../scenes/Writer.ts"
import { Hosts } from "./Hosts.ts"
import { DAY_MS, HOUR_MS } from "./Ledger.ts"

const TOPIC = "t"
/** The default for both offsets and transactional IDs. */
const RETENTION_MS = 7 * DAY_MS
/** Long enough for a ping, and for each periodic check after it. */
const CHECKS_MS = 2_500
const TIMEOUT_MS = 20_000

class Steps {
  readonly scene: Scene
  readonly hosts: Hosts
  readonly nodes: ReadonlyArray<ServerNode>

  constructor(scene: Scene) {
    this.scene = scene
    this.hosts = new Hosts(scene, new SimObjectStore(scene.kernel))
    this.nodes = scene.cluster.nodes
  }

  /** Starts the nodes with their clocks behind, and writes the topics of the coordinators. */
  begin(behindMs = 0): void {
    const { scene, hosts, nodes } = this
    hosts.step(nodes, -behindMs)
    for (const node of nodes) node.sizes = { ...node.sizes, lastRunMillis: hosts.trueMs - behindMs }
    scene.begin()
    const configs = new Map([["message.timestamp.type", "LogAppendTime"]])
    scene.ask("a topic", (kafka) => createTopic(kafka, { name: TOPIC, replicationFactor: nodes.length, configs }))
    this.#writeState("first")
  }

  #writeState(name: string): void {
    const { scene } = this
    scene.ask("an offset", (kafka) => setGroupOffsets(kafka, name, [{ topic: TOPIC, partition: 0, offset: 0 }]))
    scene.ask("a transactional ID", (kafka) => new Writer(name, 2).initialize(kafka))
  }

  /** Writes an offset, a transactional ID and a record, which the nodes stamp. */
  write(name: string): void {
    this.#writeState(name)
    this.scene.ask("a record", (kafka) =>
      Effect.flatMap(makeProducer(kafka), (producer) => producer.send(TOPIC, 0, [recordOf(name, "value")]))
    )
  }

  stateOf(transactionalId: string): string | undefined {
    const { process, services } = this.scene.cluster.node(this.scene.leaderOf(TRANSACTIONS_TOPIC))
    const describing = Context.get(services!, TransactionCoordinator).describe(transactionalId)
    const exit = this.scene.ended("a description", this.scene.start(describing, this.scene.cluster.clientIn(process!)))
    this.scene.must("the coordinator responds", exit._tag === "Success" && exit.value.errorCode === 0)
    return exit._tag === "Success" ? exit.value.value?.stateName : undefined
  }

  /** Checks what the latest `write` has left. */
  mustKeep(name: string, isKept: boolean, when: string): void {
    const { scene } = this
    scene.pass(CHECKS_MS)
    const log = scene.partition(scene.leaderOf(TOPIC), TOPIC)!
    const found = {
      offset: scene.ask("the offset", (kafka) => groupOffsets(kafka, name)).length > 0,
      "transactional ID": this.stateOf(name) !== undefined,
      record: log.logStartOffset < log.logEndOffset
    }
    for (const [what, isFound] of Object.entries(found))
      scene.must(`the ${what} ${isKept ? "stays" : "is gone"} ${when}`, isFound === isKept)
  }

  mustAgeFromNow(name: string): void {
    this.mustKeep(name, true, "at first")
    this.restart(this.nodes)
    this.mustKeep(name, true, "after a restart")
    this.hosts.leap(RETENTION_MS - HOUR_MS)
    this.mustKeep(name, true, "until its retention time")
    this.hosts.leap(2 * HOUR_MS)
    this.mustKeep(name, false, "after its retention time")
  }

  restart(nodes: ReadonlyArray<ServerNode>): void {
    this.hosts.stop(nodes)
    this.hosts.start(nodes)
  }
}

const afterSteps = (count: number, stepMs: number) => (scene: Scene) => {
  const steps = new Steps(scene)
  steps.begin(count * stepMs)
  for (let left = count; left > 0; left--) {
    steps.hosts.step(steps.nodes, stepMs)
    scene.pass(CHECKS_MS)
  }
  steps.hosts.accept(steps.nodes[0]!)
  steps.write("fresh")
  steps.mustAgeFromNow("fresh")
}

const oneNodeBehind = (writes: "before" | "after") => (scene: Scene) => {
  const steps = new Steps(scene)
  const { hosts } = steps
  steps.begin()
  const node = steps.nodes[0]!
  hosts.stop([node])
  hosts.step([node], -14 * DAY_MS)
  hosts.start([node])
  const topics = [TOPIC, OFFSETS_TOPIC, TRANSACTIONS_TOPIC]
  for (const topic of topics) scene.ask("a move", (kafka) => reassign(kafka, topic, [0], [1, 2, 3]))
  scene.pass(CHECKS_MS)
  scene.ask("the elections", (kafka) => electPreferred(kafka))
  scene.until("the node leads everything", () => topics.every((topic) => scene.partition(1, topic)?.leads === true))
  if (writes === "before") steps.write("fresh")
  hosts.step([node], 14 * DAY_MS)
  if (writes === "after") steps.write("fresh")
  steps.mustAgeFromNow("fresh")
}

const inDoubt = (scene: Scene): void => {
  const steps = new Steps(scene)
  steps.begin()
  steps.write("first")
  steps.hosts.step(steps.nodes, 30 * DAY_MS)
  steps.mustKeep("first", true, "after a jump")
  steps.restart(steps.nodes)
  steps.mustKeep("first", true, "after a restart")
  const { offsets } = steps.hosts.accept(steps.nodes[0]!)
  scene.must(`accepting reports one offset, not ${offsets}`, offsets === 1)
  steps.mustKeep("first", false, "once the time is accepted")
}

/** A new coordinator has only the stored start, so it may wait for up to one more timeout. */
const openTransaction = (stepMs: number, restarts: boolean) => (scene: Scene) => {
  const steps = new Steps(scene)
  steps.begin()
  const writer = new Writer("open", 1)
  scene.ask("a transaction", (kafka) => Effect.andThen(writer.initialize(kafka, TIMEOUT_MS), writer.join(kafka, TOPIC)))
  const openedMs = scene.kernel.nowMs()
  scene.pass(TIMEOUT_MS / 2)
  steps.hosts.step(steps.nodes, stepMs)
  // A node that crashes at once would miss the jump.
  scene.pass(CHECKS_MS)
  if (restarts) steps.restart([scene.cluster.node(scene.leaderOf(TRANSACTIONS_TOPIC))])
  const latestMs = (restarts && stepMs !== 0 ? scene.kernel.nowMs() : openedMs) + TIMEOUT_MS
  // A change to the transaction sets its timer again.
  scene.ask("an offset", (kafka) => writer.commitOffset(kafka, "first", TOPIC, 1))
  scene.pass(openedMs + TIMEOUT_MS - 1_000 - scene.kernel.nowMs())
  scene.must("the transaction is open until its timeout", steps.stateOf("open") === "Ongoing")
  scene.pass(latestMs + CHECKS_MS - scene.kernel.nowMs())
  scene.must("the transaction times out", steps.stateOf("open") === "CompleteAbort")
}

const BASE: Omit<Play, "name" | "nodes" | "play"> = {
  startsNodes: true,
  sets: ["clockDrift=0", "storeDelayMs=0.5", "nodeHeartbeatMs=200", "nodeSessionMs=800"],
  broker: {
    "offsets.retention.check.interval.ms": "500",
    "offsets.topic.num.partitions": "1",
    "transaction.remove.expired.transaction.cleanup.interval.ms": "500",
    "transaction.state.log.num.partitions": "1"
  }
}

const PLAYS: ReadonlyArray<readonly [name: string, nodes: number, play: Play["play"]]> = [
  ["fresh data ages from its write after eleven nights of sleep", 1, afterSteps(11, 16 * HOUR_MS)],
  ["fresh data ages from its write after an accepted jump", 1, afterSteps(1, 14 * DAY_MS)],
  ["fresh data ages from its write after all clocks were set back", 3, afterSteps(3, -16 * HOUR_MS)],
  ["fresh data ages from its write on a node whose clock was corrected", 3, oneNodeBehind("after")],
  ["fresh data ages from its write on a node whose clock is behind the others", 3, oneNodeBehind("before")],
  ["a jump expires no offset and no transactional ID until it is accepted", 1, inDoubt],
  ["a transaction keeps its timeout if the clock steps ahead", 1, openTransaction(HOUR_MS, false)],
  ["a transaction keeps its timeout if the clock steps back", 1, openTransaction(-HOUR_MS, false)],
  ["a transaction keeps its timeout across a failover", 3, openTransaction(0, true)],
  ["a transaction outlives a jump and a failover", 3, openTransaction(3 * DAY_MS, true)],
  ["a transaction times out after a step back and a restart", 1, openTransaction(-HOUR_MS, true)]
]

export const CLOCK_STEP_SCENES: ReadonlyArray<Play> = PLAYS.map(([name, nodes, play]) => ({
  ...BASE,
  name,
  nodes,
  play
}))
