/** Scenarios for what `cluster status` and a node's own responses report while the cluster is degraded. */

import { createTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { type ClusterHealth, clusterHealth } from "@chronik-effect/client/health/ClusterHealth.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { FindCoordinatorApi } from "@chronik-effect/core/protocol/messages/10_FindCoordinator.ts"
import { MetadataLog } from "@chronik-effect/server/metadata/MetadataLog.ts"
import { MetadataStore } from "@chronik-effect/server/metadata/MetadataStore.ts"
import { NodeHealth } from "@chronik-effect/server/observe/NodeHealth.ts"
import { Context, Effect } from "effect"
import { makeProducer } from "../../../support/Producer.ts"
import { KAFKA_PORT } from "../ServerNode.ts"
import { addressOf } from "../SimTcpNetwork.ts"
import { statusClient } from "../StatusWatch.ts"
import type { Play, Scene } from "./Scene.ts"

const LARGE = new Uint8Array(12_000)
/** As in production: a follower keeps its place in the in-sync set for longer than any of these scenes. */
const PATIENT = ["lagTimeMaxMs=30000", "nodeSessionMs=1000", "nodeHeartbeatMs=100"]

const create = (scene: Scene, partitions: number, minInSync = 2): void => {
  const configs = new Map([["min.insync.replicas", `${minInSync}`]])
  scene.ask("the topic", (kafka) => createTopic(kafka, { name: "t", partitions, replicationFactor: 3, configs }))
}

const write = (scene: Scene, batches: number): void =>
  scene.ask("records", (kafka) =>
    Effect.gen(function* () {
      const producer = yield* makeProducer(kafka)
      for (let i = 0; i < batches; i++) yield* producer.send("t", 0, [{ value: LARGE }])
    })
  )

const health = (scene: Scene): ClusterHealth =>
  scene.finish("the status", Effect.flatMap(statusClient(scene.cluster.bootstrap, 5_000), clusterHealth))

const untilHealthy = (scene: Scene): void => {
  const endMs = scene.kernel.nowMs() + 60_000
  while (!health(scene).healthy) {
    scene.must("the status becomes healthy", scene.kernel.nowMs() < endMs)
    scene.pass(20)
  }
}

const servicesOf = (scene: Scene, node: number) => scene.cluster.node(node).services!

const inSync = (scene: Scene, via: number): ReadonlyArray<number> =>
  Context.get(servicesOf(scene, via), MetadataStore).image().topic("t")!.partitions[0]!.isr

/** A node that is neither the leader of t/0 nor the controller. */
const bystander = (scene: Scene): number =>
  scene.othersThan(scene.leaderOf("t")).find((node) => node !== scene.controller)!

const restarted = (scene: Scene): void => {
  create(scene, 1)
  const leader = scene.leaderOf("t")
  const away = bystander(scene)
  write(scene, 1)
  scene.cluster.node(away).crash("killed")
  scene.until("it leaves the in-sync set", () => !inSync(scene, leader).includes(away))
  write(scene, 40)
  scene.pass(1_000)
  scene.cluster.network.slowDown(leader, away, 100)
  scene.cluster.node(away).start()
  scene.until("it is in sync again", () => inSync(scene, leader).includes(away))
  scene.must("it has the records that it missed", scene.partition(away, "t")?.logEndOffset === 41)
}

const lagging = (scene: Scene): void => {
  create(scene, 3)
  const controller = scene.controller
  const partition = [0, 1, 2].find((one) => scene.leaderOf("t", one) !== controller)!
  const leader = scene.leaderOf("t", partition)
  const slow = scene.othersThan(leader).find((node) => node !== controller)!
  untilHealthy(scene)
  scene.part(leader, [slow])
  scene.ask("a record", (kafka) =>
    Effect.flatMap(makeProducer(kafka), (producer) => producer.send("t", partition, [{ value: LARGE }]))
  )
  scene.pass(2_500)
  const { healthy, trouble } = health(scene)
  const found = trouble.find((one) => one.partition === partition)
  scene.must("the follower is still in the in-sync set", found?.inSync.includes(slow) === true)
  scene.must("the status reports it as lagging", !healthy && found?.behind.join() === `${slow}`)
  scene.must("the partition still accepts writes", found?.rejectsWrites === false)
}

const rejecting = (scene: Scene): void => {
  create(scene, 1, 3)
  const leader = scene.leaderOf("t")
  const away = bystander(scene)
  scene.cluster.node(away).crash("killed")
  scene.until("it leaves the in-sync set", () => !inSync(scene, leader).includes(away))
  const { problems, trouble } = health(scene)
  scene.must("the node is named", problems.map(({ node, kind }) => `${node} ${kind}`).join() === `${away} down`)
  scene.must("the partition has a leader and rejects writes", trouble[0]?.leader === leader && trouble[0].rejectsWrites)
}

const cutOff = (scene: Scene): void => {
  create(scene, 3)
  const [alone] = scene.othersThan(scene.controller) as [number]
  const groups = Array.from({ length: 8 }, (_, i) => `group-${i}`)
  const told = () =>
    scene.finish(
      "what the node tells clients",
      Effect.flatMap(scene.connection(alone), (connection) =>
        Effect.all({
          found: connection.request(FindCoordinatorApi, { keyType: 0, coordinatorKeys: groups }),
          metadata: connection.request(MetadataApi, { topics: [{ name: "t" }] })
        })
      )
    )
  const leads = ({ metadata }: ReturnType<typeof told>) =>
    metadata.topics[0]!.partitions.some(({ leaderId }) => leaderId === alone)
  scene.must("it leads a partition at first", leads(told()))
  const problems = Context.get(servicesOf(scene, alone), NodeHealth)
  scene.part(alone, scene.othersThan(alone))
  scene.pass(2_000)
  const after = told()
  scene.must("it names neither itself as leader nor a controller", !leads(after) && after.metadata.controllerId === -1)
  const isElsewhere = ({ nodeId, errorCode }: (typeof after.found.coordinators)[number]) =>
    errorCode !== ErrorCode.NONE || nodeId !== alone
  scene.must("it names itself as no coordinator", after.found.coordinators.every(isElsewhere))
  const client = statusClient(`${addressOf(alone)}:${KAFKA_PORT}`, 5_000)
  const status = scene.finish("the status, with only that node's address", Effect.flatMap(client, clusterHealth))
  scene.must("the status comes from a node with a controller", status.controller === scene.controller)
  const named = status.problems.map(({ node, kind }) => `${node} ${kind}`).join()
  scene.must("the status names the node and the reason", named === `${alone} no-controller`)
  scene.part(alone, scene.othersThan(alone), false)
  scene.until("the problem is cleared", () => problems.all.length === 0)
  untilHealthy(scene)
}

const replaced = (scene: Scene): void => {
  const [lost] = scene.othersThan(scene.controller) as [number]
  scene.cluster.node(lost).crash("killed")
  scene.cluster.node(lost).wipe()
  scene.cluster.node(lost).start()
  scene.until("it is ready", () => scene.cluster.serves)
  untilHealthy(scene)
  const services = servicesOf(scene, scene.controller)
  const { directoryId } = Context.get(services, MetadataStore).image().brokers.get(lost)!
  const { voters } = Context.get(services, MetadataLog).quorum().configuration
  scene.must(
    "the new disk votes",
    voters.some((voter) => voter.directoryId === directoryId)
  )
}

/** The last entry of the metadata log is the voter change, which is not a command. */
const lagsAfterVoterChange = (scene: Scene): void => {
  const [, leader, slow] = scene.othersThan(scene.controller) as [number, number, number]
  scene.ask("the topic", (kafka) => createTopic(kafka, { name: "t", assignments: [[leader, slow, scene.controller]] }))
  replaced(scene)
  scene.pass(500)
  scene.part(leader, [slow])
  write(scene, 1)
  scene.until("the follower leaves the in-sync set", () => !inSync(scene, leader).includes(slow))
}

export const STATUS_SCENES: ReadonlyArray<Play> = [
  { name: "a restarted node is in sync only once it has caught up", nodes: 3, sets: PATIENT, play: restarted },
  {
    name: "the status names a lagging follower that is still in the in-sync set",
    nodes: 3,
    sets: PATIENT,
    play: lagging
  },
  { name: "the status reports a partition that rejects writes", nodes: 3, sets: PATIENT, play: rejecting },
  { name: "a node without a controller sends clients to the others", nodes: 3, sets: PATIENT, play: cutOff },
  { name: "the status is healthy only once a replaced disk votes", nodes: 3, sets: PATIENT, play: replaced },
  { name: "an in-sync set changes right after a change of voters", nodes: 5, play: lagsAfterVoterChange }
]
