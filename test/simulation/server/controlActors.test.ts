/**
 * Tests the actors "raft", "metadata store" and "controller" in a running cluster: a defect at each of their inputs, a
 * full mailbox, what they say they wait for, and their spans.
 */

import { createTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import type { Command } from "@chronik-effect/core/metadata/Command.ts"
import { EMPTY_DELTA } from "@chronik-effect/core/metadata/MetadataDelta.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { Actor } from "@chronik-effect/server/actor/Actor.ts"
import { BrokerLifecycle } from "@chronik-effect/server/cluster/BrokerLifecycle.ts"
import type { Applied, ControllerInput } from "@chronik-effect/server/cluster/Controller.ts"
import { MetadataLog } from "@chronik-effect/server/metadata/MetadataLog.ts"
import { MetadataStore } from "@chronik-effect/server/metadata/MetadataStore.ts"
import type { RaftMessage, RaftSignal } from "@chronik-effect/server/metadata/RaftNode.ts"
import type { Reply, StoreMessage } from "@chronik-effect/server/metadata/StoreMessage.ts"
import { RequestStages, Stages } from "@chronik-effect/server/observe/RequestStages.ts"
import { Partitions } from "@chronik-effect/server/replication/Partitions.ts"
import { Context, Deferred, Effect, Exit, Option, Tracer } from "effect"
import { expect, it, vi } from "vitest"
import { actorOf } from "./NodeActors.ts"
import { expectExit, inCluster, inputsOf, plant, startOn } from "./PlantedDefects.ts"
import type { ServerNode } from "./ServerNode.ts"
import type { Scene } from "./scenes/Scene.ts"

const LONG_MS = 60_000
const COMMAND: Command = { _tag: "AllocateProducerIds", nodeId: 1, count: 1 }
const MEMBER = { node: 9, directoryId: "unknown" }
const ELECT = { _tag: "ElectPreferred", topicId: "unknown", partition: 0 } as const
const SNAPSHOT = { endOffset: 1, term: 1, configuration: { voters: [], learners: [] }, payload: new Uint8Array() }

const storeOf = ({ services }: ServerNode) => Context.get(services!, MetadataStore)
const lifecycleOf = ({ services }: ServerNode) => Context.getUnsafe(services!, BrokerLifecycle)
const followerOf = (scene: Scene): ServerNode => scene.cluster.node(scene.othersThan(scene.controller)[0]!)

const finishOn = <A, E>(scene: Scene, node: ServerNode, effect: Effect.Effect<A, E>): Exit.Exit<A, E> => {
  const fiber = startOn(scene, node, effect)
  scene.until("the call ends", () => fiber.pollUnsafe() !== undefined)
  return fiber.pollUnsafe()!
}

/** Runs `body` while the node is cut off, with calls that cannot complete. Checks that `body` ends those calls. */
const whileWaiting = (
  scene: Scene,
  node: ServerNode,
  calls: ReadonlyArray<Effect.Effect<unknown, unknown>>,
  body: () => void
): void => {
  scene.part(node.node, scene.othersThan(node.node))
  const fibers = calls.map((call) => startOn(scene, node, call))
  const ended = () => fibers.map((fiber) => fiber.pollUnsafe() !== undefined)
  scene.pass(2)
  expect(ended()).not.toContain(true)
  body()
  expect(ended()).not.toContain(false)
  scene.part(node.node, scene.othersThan(node.node), false)
}

const storeCallsOf = (node: ServerNode) => {
  const store = storeOf(node)
  return [store.propose(COMMAND, LONG_MS), store.shared!.awaitCurrent(LONG_MS)]
}

it(
  "a defect at any input of raft stops the node and fails its proposals and reads",
  inCluster((scene) => {
    const messages = inputsOf<RaftMessage>({
      Step: { message: { _tag: "TimeoutNow", from: MEMBER, to: MEMBER, term: 1 }, check: undefined },
      Tick: {},
      Campaign: {},
      Disconnected: { node: 9 },
      Propose: {
        payload: new Uint8Array(1),
        ticket: -1,
        acks: "quorum",
        change: { fromMicros: 0, toMicros: 0, entry: undefined }
      },
      Withdraw: { ticket: -1 },
      ChangeMembership: { ticket: -1, change: { _tag: "AddLearner", member: MEMBER } },
      ReadIndex: { ticket: -1 },
      TransferLeadership: { to: MEMBER, reply: Deferred.makeUnsafe() },
      Durable: {},
      SpaceAvailable: {},
      FormatRaised: {},
      ResumeApplying: {},
      SnapshotSaved: { snapshot: SNAPSHOT },
      LeaderSnapshotSaved: { snapshot: SNAPSHOT },
      KeepVote: { address: 0, reply: Deferred.makeUnsafe() }
    })
    const signals = inputsOf<RaftSignal>({ Sealed: { address: 0 }, Failed: { error: { message: "EIO" } } })
    const inputs = [...messages.map((message) => ({ message })), ...signals.map((signal) => ({ signal }))]
    inputs.forEach((input, n) => {
      const node = n % 2 === 0 ? scene.cluster.node(scene.controller) : followerOf(scene)
      const raft = actorOf<RaftMessage, RaftSignal>(node, "raft")
      whileWaiting(scene, node, storeCallsOf(node), () => plant(node, raft, input))
      expect(raft.isStopped).toBe(true)
      expectExit(scene, node, "the metadata log is broken: Error: planted at")
    })
  })
)

it(
  "a defect at any input of the metadata store fails its proposals and reads, and the fourth stops the node",
  inCluster((scene) => {
    const request = { command: COMMAND, parent: undefined }
    const reply: Reply = Deferred.makeUnsafe()
    const messages = inputsOf<StoreMessage>({
      Propose: { ...request, reply },
      Withdraw: { reply },
      Write: { ...request, timeoutMs: LONG_MS, expiresMs: LONG_MS, reply: Deferred.makeUnsafe() },
      ChangeMembership: { change: { _tag: "AddLearner", member: MEMBER }, reply: Deferred.makeUnsafe() },
      Read: { expiresMs: LONG_MS, reply: Deferred.makeUnsafe() },
      SendReads: {},
      Tick: {},
      Apply: {},
      Forward: { from: 9, message: { _tag: "ForwardWrite", id: 1, command: COMMAND }, parent: undefined },
      Rejected: { ticket: -1, reason: "busy" },
      Persisted: { ticket: -1 },
      Lost: { fates: [] },
      ReadsConfirmed: { reads: [] },
      LeaderChanged: {}
    })
    const node = scene.cluster.node(scene.controller)
    for (const [n, message] of messages.entries()) {
      const store = actorOf<StoreMessage>(node, "metadata store")
      whileWaiting(scene, node, storeCallsOf(node), () => plant(node, store, { message }))
      if (n % 4 === 3) {
        expectExit(scene, node, "applying the metadata log failed: Error: planted at")
        continue
      }
      expect(finishOn(scene, node, storeOf(node).propose(COMMAND, LONG_MS)), message._tag).toMatchObject({
        value: { _tag: "ProducerIds" }
      })
      expect(node.errors.at(-1)).toContain(`will be restarted: Error: planted at ${message._tag}`)
    }
  })
)

it(
  "a defect at any input of the controller actor stops a node that is not the controller, rejects writes and ends its requests",
  inCluster((scene) => {
    const messages = inputsOf<ControllerInput>({
      Control: { from: 9, message: { _tag: "Serving", id: 1, epoch: 0 }, parent: undefined },
      Disconnected: { node: 9 },
      Exited: { node: 9 },
      LeaderChanged: {},
      Tick: {},
      Pump: {},
      NextIteration: {},
      DiskChanged: {},
      Leave: {},
      Request: { request: ELECT, reply: Deferred.makeUnsafe() },
      AwaitLeaders: { topicId: "unknown", reply: Deferred.makeUnsafe() },
      AwaitDeletion: { topics: [], reply: Deferred.makeUnsafe() },
      CommandEnded: { result: null, ended: () => {} },
      QuorumChanged: { errorCode: ErrorCode.NONE, respond: () => {} },
      Promised: { answer: { _tag: "Refused", promised: 1 }, reply: () => {} }
    })
    const image = storeOf(followerOf(scene)).image()
    const signals = inputsOf<Applied>({ Applied: { delta: EMPTY_DELTA, image, whole: false } })
    for (const input of [...messages.map((message) => ({ message })), ...signals.map((signal) => ({ signal }))]) {
      const node = followerOf(scene)
      const controller = actorOf<ControllerInput, Applied>(node, "controller")
      const { replication } = Context.get(node.services!, Partitions)
      const { request, leave } = lifecycleOf(node)
      whileWaiting(scene, node, [request(ELECT), leave(LONG_MS)], () => plant(node, controller, input))
      expect([controller.isStopped, replication!.controller.isIsolated()]).toEqual([true, true])
      expectExit(scene, node, "The controller has failed")
    }
  })
)

it(
  "a full mailbox rejects requests, but loses no committed entry and no durable write",
  inCluster((scene) => {
    const leader = scene.cluster.node(scene.controller)
    const fill = (actor: Actor<{ readonly _tag: "Tick" }>) => {
      for (let n = actor.depth; n < actor.capacity; n++) actor.tell({ _tag: "Tick" })
    }
    const whenFull = <A, E>(name: string, call: Effect.Effect<A, E>) =>
      Effect.andThen(
        Effect.sync(() => fill(actorOf(leader, name))),
        call
      )
    const store = storeOf(leader)
    expect(finishOn(scene, leader, whenFull("raft", Effect.flip(store.propose(COMMAND))))).toMatchObject({
      value: { reason: "busy" }
    })
    expect(finishOn(scene, leader, whenFull("controller", lifecycleOf(leader).request(ELECT)))).toEqual(
      Exit.succeed(ErrorCode.THROTTLING_QUOTA_EXCEEDED)
    )

    const raft = actorOf<RaftMessage, RaftMessage>(leader, "raft")
    const onSignal = vi.spyOn(raft.behavior, "onSignal")
    const { durable } = Context.get(leader.services!, MetadataLog)
    finishOn(scene, leader, whenFull("raft", Effect.sync(durable)))
    expect(onSignal).toHaveBeenCalledWith({ _tag: "Durable" }, expect.any(Number))

    // The store reads no messages while it waits for its restart.
    const follower = followerOf(scene)
    const actor = actorOf<StoreMessage>(follower, "metadata store")
    plant(follower, actor, { message: { _tag: "Tick" } })
    follower.process!.call(() => fill(actorOf(follower, "metadata store")))
    finishOn(scene, leader, store.propose(COMMAND))
    scene.until("the entry waits", () => actor.waitsFor()?.endsWith("is committed but not applied") === true)
    expect(actor.depth).toBe(actor.capacity)
    scene.until("the entry is applied", () => storeOf(follower).image().offset === store.image().offset)
  })
)

it(
  "a waiting request names its actor and the node that it waits for",
  inCluster((scene) => {
    const leader = scene.cluster.node(scene.controller)
    const others = scene.othersThan(leader.node)
    const follower = followerOf(scene)
    const holderOf = (node: ServerNode, call: Effect.Effect<unknown, unknown>) => {
      const stages = new Stages()
      startOn(scene, node, Effect.provideService(call, RequestStages, stages))
      scene.pass(10)
      return node.process!.call(() => `${stages.holder?.name}: ${stages.holder?.waitsFor()}`)
    }
    scene.pass(500)
    for (const name of ["raft", "metadata store", "controller"])
      expect(
        leader.process!.call(() => actorOf(leader, name).isIdle),
        name
      ).toBe(true)
    const { offset } = storeOf(leader).image()
    scene.part(leader.node, others)
    expect(holderOf(leader, storeOf(leader).propose(COMMAND))).toBe(
      `raft: nodes ${others.join(", ")} have not acknowledged metadata offset ${offset}`
    )
    expect(holderOf(follower, storeOf(follower).propose(COMMAND))).toBe(
      `metadata store: node ${leader.node}, the controller, has not responded to a metadata change`
    )
    expect(holderOf(follower, lifecycleOf(follower).request(ELECT))).toBe(
      `controller: node ${leader.node}, the controller, has not responded to an admin request`
    )
    // Each actor has had other inputs since its wait began.
    scene.pass(150)
    for (const [node, name] of [
      [leader, "raft"],
      [follower, "metadata store"],
      [follower, "controller"]
    ] as const)
      expect(
        node.process!.call(() => actorOf(node, name).waitingMicros()),
        name
      ).toBeGreaterThan(150_000)
  })
)

const spans: Array<Tracer.Span> = []
const collector = Tracer.make({
  span: (options) => {
    const span = new Tracer.NativeSpan(options)
    spans.push(span)
    return span
  }
})

it(
  "a forwarded proposal continues its trace, and a failover has spans for its elections",
  inCluster((scene) => {
    const named = (name: string) => spans.filter((span) => span.name === name)
    const succeeded = (span: Tracer.Span) => span.status._tag === "Ended" && !span.attributes.has("error.type")
    const leader = scene.cluster.node(scene.controller)
    const follower = followerOf(scene)
    scene.ask("create", (kafka) => createTopic(kafka, { name: "t", partitions: 3, replicationFactor: 3 }))
    spans.length = 0
    finishOn(scene, follower, storeOf(follower).propose(COMMAND))
    const [propose] = named("metadata propose")
    const commit = named("metadata commit").find(({ traceId }) => traceId === propose!.traceId)!
    expect([commit.kind, commit.attributes.get("chronik.command"), succeeded(commit)]).toEqual([
      "server",
      COMMAND._tag,
      true
    ])
    expect(Option.isSome(commit.parent)).toBe(true)

    finishOn(scene, follower, Effect.withSpan(lifecycleOf(follower).request(ELECT), "caller"))
    const ofCaller = spans.filter(({ traceId }) => traceId === named("caller")[0]!.traceId)
    expect(ofCaller.map(({ name, status, attributes }) => [name, status._tag, attributes.get("error.type")])).toEqual([
      ["caller", "Ended", undefined],
      ["controller request", "Ended", "UNKNOWN_TOPIC_OR_PARTITION"],
      ["controller execute", "Ended", "UNKNOWN_TOPIC_OR_PARTITION"]
    ])

    const partition = [0, 1, 2].find((one) => scene.leaderOf("t", one) === leader.node)!
    leader.crash("killed")
    const successor = scene.leaderOf("t", partition, leader.node)
    expect(named("raft election").filter(succeeded)).toHaveLength(1)
    const stepsOf = (name: string) =>
      spans
        .filter((span) => succeeded(span) && Option.getOrNull(span.parent) === named(name).find(succeeded))
        .map((span) => span.name)
    expect(stepsOf("raft election")).toEqual(["raft pre-vote", "raft vote"])
    expect(stepsOf("partition election")).toEqual(["election promises", "election commit"])
    expect(
      named("partition election")
        .filter(succeeded)
        .map(({ attributes }) => Object.fromEntries(attributes))
    ).toEqual([
      expect.objectContaining({
        "messaging.destination.name": "t",
        "messaging.destination.partition.id": String(partition),
        "chronik.leader": successor
      })
    ])
  }, collector)
)
