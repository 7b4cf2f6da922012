/**
 * Tests the supervision tree of a running cluster, and a defect at each input of the actors that carry records: the
 * partition, the batch proposer and the replicators.
 */

import { createTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import type { Connection } from "@chronik-effect/client/connection/Connection.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { FindCoordinatorApi } from "@chronik-effect/core/protocol/messages/10_FindCoordinator.ts"
import { DescribeGroupsApi } from "@chronik-effect/core/protocol/messages/15_DescribeGroups.ts"
import { DescribeTransactionsApi } from "@chronik-effect/core/protocol/messages/65_DescribeTransactions.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { Actor } from "@chronik-effect/server/actor/Actor.ts"
import { Fibers } from "@chronik-effect/server/observe/Fibers.ts"
import { Append } from "@chronik-effect/server/replication/Append.ts"
import type { ProposerMessage } from "@chronik-effect/server/replication/BatchProposer.ts"
import type { PartitionMessage, PartitionSignal } from "@chronik-effect/server/replication/Partition.ts"
import type { ReplicatorMessage } from "@chronik-effect/server/replication/Replicator.ts"
import { Context, Deferred, Effect, Exit } from "effect"
import { expect, it, vi } from "vitest"
import { makeProducer } from "../../support/Producer.ts"
import { actorOf } from "./NodeActors.ts"
import { expectExit, inCluster, inputsOf, plant, startOn } from "./PlantedDefects.ts"
import type { ServerNode } from "./ServerNode.ts"
import type { Scene } from "./scenes/Scene.ts"

const batch = () => buildBatch([{ timestamp: 1_000, value: new Uint8Array(10) }], {})

/** Creates a topic, and waits until its first replica accepts records. */
const create = (scene: Scene, name: string, replicas = [1, 2, 3]): void => {
  scene.ask("the topic", (kafka) => createTopic(kafka, { name, assignments: [replicas] }))
  const partition = scene.partition(replicas[0]!, name)!
  const { process } = scene.cluster.node(replicas[0]!)
  scene.until("the leader is in contact with the controller", () => process!.call(() => !partition.isIsolated))
}

const produce = (scene: Scene, topic: string) =>
  Effect.flatMap(scene.kafka, (kafka) =>
    Effect.flatMap(makeProducer(kafka, { idempotent: true }), (producer) =>
      producer.send(topic, 0, [{ value: new Uint8Array(10) }])
    )
  )

const entriesOf = ({ services }: ServerNode) => [...Context.get(services!, Fibers).entries]
const restartsOf = (node: ServerNode, name: string) =>
  entriesOf(node).find(({ options }) => options.name === name)?.restarts

/** Runs `body` while an append waits on node 1, and returns that append's error code. */
const errorOfWaitingAppend = (scene: Scene, topic: string, body: () => void): ErrorCode | undefined => {
  const fiber = startOn(scene, scene.cluster.node(1), Effect.flip(scene.partition(1, topic)!.appendBatch(batch())))
  expect(fiber.pollUnsafe()).toBeUndefined()
  body()
  const exit = fiber.pollUnsafe()
  return exit !== undefined && Exit.isSuccess(exit) ? exit.value.errorCode : undefined
}

/** Only the tag matters for an input that makes the actor throw before it is read. */
const tagsOf = <Input extends { readonly _tag: string }>(tags: Record<Input["_tag"], 0>): ReadonlyArray<Input> =>
  Object.keys(tags).map((_tag) => ({ _tag }) as Input)

const RESPONSES = { Acknowledgement: 0, Mismatch: 0, NotYet: 0, Refusal: 0 } as const

it(
  "every node's supervision tree has all actors, and each has handled its share of the work",
  inCluster((scene) => {
    for (const node of [1, 2, 3]) {
      create(scene, `led-by-${node}`, [node, ...scene.othersThan(node)])
      scene.finish("a write", produce(scene, `led-by-${node}`))
    }
    const onEachNode = (call: (connection: Connection) => Effect.Effect<unknown, unknown>) => {
      for (const node of [1, 2, 3]) scene.finish("a request", Effect.flatMap(scene.connection(node), call))
      scene.pass(1_000)
    }
    // The first requests create the coordinator topics, and the others start the coordinators of one key.
    for (const keyType of [0, 1])
      onEachNode((node) => node.request(FindCoordinatorApi, { keyType, coordinatorKeys: ["k"] }))
    onEachNode((node) => node.request(DescribeGroupsApi, { groups: ["k"] }))
    onEachNode((node) => node.request(DescribeTransactionsApi, { transactionalIds: ["k"] }))
    const coordinators: Array<string> = []
    for (const node of scene.cluster.nodes) {
      const working = entriesOf(node)
        .filter(({ options: { actor }, status }) => actor instanceof Actor && actor.handled > 0 && status === "waiting")
        .map(({ options }) => options.name)
      expect(working).toEqual(
        expect.arrayContaining([
          ...[1, 2, 3].map((leader) => `partition led-by-${leader}-0`),
          "raft",
          "metadata store",
          "controller",
          "batch proposer",
          ...scene.othersThan(node.node).map((peer) => `replicator to node ${peer}`)
        ])
      )
      expect(working).not.toContain(`replicator to node ${node.node}`)
      coordinators.push(...working.filter((name) => name.startsWith("coordinator ")))
    }
    expect(coordinators.sort()).toEqual([
      expect.stringMatching(/^coordinator __consumer_offsets-\d$/),
      expect.stringMatching(/^coordinator __transaction_state-\d$/)
    ])
  })
)

it(
  "a defect at any input of a partition fails its waiters and stops only that replica, and another node takes over",
  inCluster((scene) => {
    const node = scene.cluster.node(1)
    const appended = vi.fn()
    const bytes = batch()
    const messages: ReadonlyArray<PartitionMessage> = [
      new Append({ copied: () => {}, appended }, undefined, bytes, 0, bytes.length, -1),
      ...inputsOf<Exclude<PartitionMessage, Append>>({
        DeleteRecords: { offset: 0, reply: Deferred.makeUnsafe() },
        StartVerification: { request: { _tag: "Verify", producerId: 1 }, reply: Deferred.makeUnsafe() }
      })
    ]
    const signals = tagsOf<PartitionSignal>({
      ...{ Synced: 0, Configure: 0, Retain: 0, ExpireProducers: 0, BatchRejected: 0, AbandonVerification: 0, Write: 0 },
      ...{ Frame: 0, Assign: 0, Promise: 0, Transfer: 0, Disconnected: 0, Recovered: 0, Send: 0, Tick: 0, Event: 0 },
      ...{ Exited: 0, ProposalEntry: 0, ProducerAges: 0, ReviewStanding: 0, EntryAcknowledged: 0, ...RESPONSES }
    })
    const inputs = [...messages.map((message) => ({ message })), ...signals.map((signal) => ({ signal }))]
    create(scene, "healthy")
    for (const [n, input] of inputs.entries()) {
      const topic = `t${n}`
      create(scene, topic)
      const partition = scene.partition(1, topic)!
      const errorCode = errorOfWaitingAppend(scene, topic, () => plant(node, partition.actor, input))
      expect([errorCode, partition.leads, partition.isEpochCommitted, partition.store.failure?.kind]).toEqual([
        ErrorCode.NOT_LEADER_OR_FOLLOWER,
        false,
        false,
        "broken"
      ])
      scene.leaderOf(topic, 0, 1)
      scene.finish("a write", produce(scene, topic))
      expect(node.errors.join()).toContain(`"partition ${topic}-0" failed and will be restarted: Error: planted at`)
    }
    expect(appended.mock.calls.map(([, errorCode]) => errorCode)).toEqual([ErrorCode.UNKNOWN_SERVER_ERROR])
    expect([node.lives, scene.leaderOf("healthy")]).toEqual([1, 1])
  })
)

it(
  "a defect at any input of the batch proposer fails all waiting appends and stops the node",
  inCluster((scene) => {
    const node = scene.cluster.node(1)
    const messages = tagsOf<ProposerMessage>({
      TickEnded: 0,
      Synced: 0,
      Disconnected: 0,
      Exited: 0,
      Tick: 0,
      Wake: 0,
      ProposalAcknowledgement: 0,
      ...RESPONSES
    })
    for (const [n, message] of messages.entries()) {
      create(scene, `t${n}`)
      const proposer = actorOf<ProposerMessage>(node, "batch proposer")
      const errorCode = errorOfWaitingAppend(scene, `t${n}`, () => {
        node.process!.call(() => proposer.flush())
        plant(node, proposer, { message })
      })
      expect(errorCode).toBe(ErrorCode.KAFKA_STORAGE_ERROR)
      expectExit(scene, node, `an internal error occurred in the batch proposer: Error: planted at ${message._tag}`)
    }
  })
)

it(
  "a defect at any input of a replicator restarts it, and the records that need its peer are then committed",
  inCluster((scene) => {
    const node = scene.cluster.node(1)
    create(scene, "t", [1, 2])
    const replicator = actorOf<ReplicatorMessage>(node, "replicator to node 2")
    for (const [n, message] of tagsOf<ReplicatorMessage>({
      Send: 0,
      Disconnected: 0,
      ProposalAcknowledgement: 0
    }).entries()) {
      const fiber = startOn(scene, node, scene.partition(1, "t")!.appendBatch(batch()))
      plant(node, replicator, { message })
      scene.pass(20)
      expect([fiber.pollUnsafe(), replicator.waitsFor()]).toEqual([
        undefined,
        `node 2 has not acknowledged offset ${n} of t-0`
      ])
      scene.until("the append is committed", () => fiber.pollUnsafe() !== undefined, 200)
      expect([fiber.pollUnsafe(), restartsOf(node, replicator.name)]).toEqual([Exit.succeed(n), n + 1])
    }
    expect(restartsOf(node, "replicator to node 3")).toBe(0)
  })
)

it(
  "a follower rejects a proposed batch that was damaged in the leader's memory",
  inCluster((scene) => {
    create(scene, "t")
    scene.finish("a write", produce(scene, "t"))
    const partition = scene.partition(1, "t")!
    const { context, index } = partition.store
    const damage = Effect.sync(() => context.wal.view(index.address(1), index.length(1))!.fill(1, -3, -2))
    startOn(scene, scene.cluster.node(1), Effect.all([partition.appendBatch(batch()), damage], { concurrency: 2 }))
    scene.pass(20)
    expect(scene.partition(2, "t")!.store.logEndOffset).toBe(1)
    expect(scene.cluster.node(2).errors.join()).toContain("the batch at offset 1 has a wrong checksum")
  })
)
