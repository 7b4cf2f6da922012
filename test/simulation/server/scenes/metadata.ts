/** Scenarios for metadata changes: when they are acknowledged, and what survives a failover. */

import { createTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { ConfigOp, ConfigResource } from "@chronik-effect/core/metadata/Command.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { IncrementalAlterConfigsApi } from "@chronik-effect/core/protocol/messages/44_IncrementalAlterConfigs.ts"
import { MetadataLog } from "@chronik-effect/server/metadata/MetadataLog.ts"
import { MetadataStore } from "@chronik-effect/server/metadata/MetadataStore.ts"
import { decide } from "@chronik-effect/server/metadata/TopicCreation.ts"
import { Context, Effect, Result } from "effect"
import { whyNotConverged } from "../ServerConvergence.ts"
import type { Begun, Play, Scene } from "./Scene.ts"

const TOPIC = "t"
const KEY = "retention.ms"
const EARLY = { "metadata.acks": "leader" }
const EVEN_DISKS = ["fsyncJitterMs=0"]
/** Slow enough that no sync completes during a scenario. */
const STUCK = 1_000_000
/** Many round trips and syncs, and less than any timeout. */
const AMPLE_MS = 50

const rest = ({ until, cluster }: Scene): void =>
  until("the cluster converges", () => whyNotConverged(cluster.nodes) === undefined)

const begun = (scene: Scene) => {
  scene.ask("the topic", (kafka) => createTopic(kafka, { name: TOPIC, partitions: 1, replicationFactor: 3 }))
  rest(scene)
  const { controller } = scene
  return { controller, others: scene.othersThan(controller) }
}

const slowDown = ({ cluster }: Scene, nodes: ReadonlyArray<number>, times: number): void => {
  for (const node of nodes) cluster.disk(node).slowDown(times)
}

/** Sends a config change to that node, and gives it ample time. Null removes the key. */
const change = (scene: Scene, node: number, value: string | null) => {
  const configs = [{ name: KEY, configOperation: value === null ? ConfigOp.DELETE : ConfigOp.SET, value }]
  const resources = [{ resourceType: ConfigResource.TOPIC, resourceName: TOPIC, configs }]
  const asked = scene.start(
    scene.connection(node).pipe(
      Effect.flatMap((connection) => connection.request(IncrementalAlterConfigsApi, { resources })),
      Effect.map(({ responses }) => responses[0]!.errorCode)
    )
  )
  scene.pass(AMPLE_MS)
  return asked
}

const isAcknowledged = ({ exit }: Begun<number, unknown>): boolean =>
  exit?._tag === "Success" && exit.value === ErrorCode.NONE

const allHave = ({ cluster }: Scene, value: string | undefined): boolean =>
  cluster.nodes.every(
    ({ services }) => Context.get(services!, MetadataStore).image().topic(TOPIC)!.configs.get(KEY) === value
  )

const byQuorum = (scene: Scene): void => {
  const { controller, others } = begun(scene)
  slowDown(scene, others, STUCK)
  const asked = change(scene, controller, "1000")
  scene.must("one disk is not enough", asked.exit === undefined)
  slowDown(scene, others.slice(1), 1)
  scene.until("two are", () => isAcknowledged(asked))
}

const byLeader = (scene: Scene): void => {
  const { controller, others } = begun(scene)
  slowDown(scene, [controller, ...others], STUCK)
  const asked = change(scene, others[0]!, "1000")
  scene.must("it is not acknowledged before it is on a disk", asked.exit === undefined)
  slowDown(scene, [controller], 1)
  scene.until("the controller's disk is enough", () => isAcknowledged(asked), AMPLE_MS)
  scene.must("it does not take effect before it is committed", allHave(scene, undefined))
  slowDown(scene, others, 1)
  scene.until("it takes effect everywhere", () => allHave(scene, "1000"))
}

/** Returns whether the controller rejects a creation that depends on its own image being current (rule 24). */
const isImageStale = (scene: Scene): boolean => {
  const { services, process } = scene.cluster.node(scene.controller)
  const store = Context.get(services!, MetadataStore)
  const topic = { name: "new", topicId: "new", numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] }
  const command = { ...Result.getOrThrow(decide(store, topic)), decidedAt: store.image().offset }
  const fiber = process!.call(() => scene.cluster.network.run(process!, store.propose(command)))
  scene.pass(AMPLE_MS)
  return String(fiber.pollUnsafe()).includes("The metadata has changed")
}

/** If the second change were checked against an image without the first, it would remove nothing. */
const inOrder = (scene: Scene): void => {
  const { controller, others } = begun(scene)
  slowDown(scene, others, STUCK)
  scene.must("the key is set", isAcknowledged(change(scene, controller, "1000")))
  scene.must("an image without the key is not current", isImageStale(scene))
  const removed = change(scene, others[0]!, null)
  slowDown(scene, others, 1)
  scene.until("the key is removed", () => isAcknowledged(removed))
  scene.pass(AMPLE_MS)
  scene.must("no node has the key", allHave(scene, undefined))
}

const lost = (scene: Scene): void => {
  const { controller, others } = begun(scene)
  const { cluster } = scene
  slowDown(scene, others, STUCK)
  scene.must("it is acknowledged", isAcknowledged(change(scene, controller, "1000")))
  scene.part(controller, others)
  for (const node of others) cluster.node(node).crash("lost")
  slowDown(scene, others, 1)
  for (const node of others) cluster.node(node).start()
  scene.until("the others continue without it", () => cluster.serves)
  scene.must("no node has it while the old controller is isolated", allHave(scene, undefined))
  scene.part(controller, others, false)
  rest(scene)
  scene.must("nor when it is back", allHave(scene, undefined))
  cluster.node(controller).crash("killed")
  cluster.node(controller).start()
  rest(scene)
  scene.must("nor when it has read its disk again", allHave(scene, undefined))
}

/** Two group commits of the WAL: completing the first says nothing about the second. */
const twoFlights = (scene: Scene): void => {
  scene.ask("the topic", (kafka) => createTopic(kafka, { name: TOPIC, partitions: 1, replicationFactor: 1 }))
  slowDown(scene, [1], 1_000)
  change(scene, 1, "1000")
  const second = change(scene, 1, "2000")
  scene.until("the second change is acknowledged", () => isAcknowledged(second))
  scene.cluster.node(1).crash("lost")
  slowDown(scene, [1], 1)
  scene.begin()
  scene.must("it is still there", allHave(scene, "2000"))
}

const bySnapshot = (scene: Scene): void => {
  const { controller, others } = begun(scene)
  const { cluster } = scene
  const restart = (nodes: ReadonlyArray<number>): void => {
    for (const node of nodes) cluster.node(node).crash("killed")
    for (const node of nodes) cluster.node(node).start()
    scene.until("they are ready", () => nodes.every((node) => cluster.node(node).services !== undefined))
  }
  const away = others[0]!
  cluster.node(away).crash("killed")
  scene.must("the change is made", isAcknowledged(change(scene, controller, "1000")))
  const logOf = (node: number) => Context.get(cluster.node(node).services!, MetadataLog)
  const { committedOffset } = logOf(controller).quorum()
  scene.until("snapshots cover it", () =>
    scene.othersThan(away).every((node) => logOf(node).snapshotOffset() >= committedOffset)
  )
  // After a restart they have no entries left to send.
  restart(scene.othersThan(away))
  scene.pass(10 * AMPLE_MS)
  cluster.node(away).start()
  rest(scene)
  restart([away])
  rest(scene)
  scene.must("all have the change", allHave(scene, "1000"))
}

export const METADATA_SCENES: ReadonlyArray<Play> = [
  { name: "a change of configs waits for the disks of a majority", nodes: 3, sets: EVEN_DISKS, play: byQuorum },
  { name: "metadata.acks=leader waits for the controller's disk only", nodes: 3, broker: EARLY, play: byLeader },
  { name: "a change builds on one that was acknowledged early", nodes: 3, broker: EARLY, play: inOrder },
  { name: "a change that was acknowledged early and lost is applied nowhere", nodes: 3, broker: EARLY, play: lost },
  {
    name: "an acknowledged change survives a power failure, even right after another change",
    nodes: 1,
    sets: EVEN_DISKS,
    play: twoFlights
  },
  {
    name: "a node that received a snapshot continues from it, even after a restart",
    nodes: 3,
    broker: { "metadata.log.max.record.bytes.between.snapshots": "1" },
    play: bySnapshot
  }
]
