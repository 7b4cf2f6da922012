/**
 * The traces of metadata changes, in virtual time. Only the network and the disks take time here, so the steps that use
 * only the CPU have no span. `test/acceptance/clusterMetadata.test.ts` covers those.
 */
import { createTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import type { Trace } from "@chronik-effect/core/admin/TraceRpcs.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { ProduceApi } from "@chronik-effect/core/protocol/messages/00_Produce.ts"
import { CreateTopicsApi } from "@chronik-effect/core/protocol/messages/19_CreateTopics.ts"
import { DeleteTopicsApi } from "@chronik-effect/core/protocol/messages/20_DeleteTopics.ts"
import { ElectLeadersApi } from "@chronik-effect/core/protocol/messages/43_ElectLeaders.ts"
import { AlterPartitionReassignmentsApi } from "@chronik-effect/core/protocol/messages/45_AlterPartitionReassignments.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { FOLLOWER_TIMEOUT_MS } from "@chronik-effect/server/admin/traces/OtherNodes.ts"
import { makeOwnEntries } from "@chronik-effect/server/admin/traces/OwnEntries.ts"
import { stageSpans } from "@chronik-effect/server/admin/traces/Stages.ts"
import { traceMaker } from "@chronik-effect/server/admin/traces/TraceMaker.ts"
import { loopWatch } from "@chronik-effect/server/observe/LoopWatch.ts"
import { FlightRecorder } from "@chronik-effect/server/observe/Recorder.ts"
import { At } from "@chronik-effect/server/observe/Rows.ts"
import { Context, Effect } from "effect"
import { afterEach, beforeEach, expect, it, vi } from "vitest"
import { startOn } from "./PlantedDefects.ts"
import { playScene, type Scene } from "./scenes/Scene.ts"

/** A slow fsync takes this many times as long as the usual 0.5 ms. */
const SLOWNESS = 100
const SLOW_MS = 50

// The event loop's stalls are measured in real time.
beforeEach(() => {
  vi.spyOn(loopWatch, "between").mockReturnValue([])
  vi.spyOn(loopWatch, "lateMicros").mockReturnValue(0)
})
afterEach(() => void vi.restoreAllMocks())

interface Roles {
  readonly controller: number
  readonly follower: number
  readonly third: number
}

const onCluster = (play: (scene: Scene, roles: Roles) => void, nodes = 3): void =>
  void playScene({
    name: "metadata traces",
    nodes,
    sets: ["fsyncJitterMs=0"],
    play: (scene) => {
      scene.pass(500)
      const controller = nodes === 1 ? 1 : scene.controller
      const [follower = -1, third = -1] = scene.othersThan(controller)
      play(scene, { controller, follower, third })
    }
  })

const slowDown = (scene: Scene, ...nodes: ReadonlyArray<number>): void => {
  for (const node of nodes) scene.cluster.disk(node).slowDown(SLOWNESS)
}

/** Returns the trace of a node's newest request, after checking that its stages cover it without gaps. */
const traceOn = (scene: Scene, id: number, { key }: { readonly key: number }): Trace => {
  const node = scene.cluster.node(id)
  // The node has more services than the checkers' type lists.
  const services = node.services as Context.Context<Effect.Services<typeof traceMaker>>
  const read = Effect.flatMap(traceMaker, ({ sources: { recorder }, tracesOf }) =>
    tracesOf(recorder.last(recorder.count, (row) => row[At.apiKey] === key).slice(0, 1))
  )
  const fiber = startOn(scene, node, Effect.provideContext(read, services))
  scene.until("the trace is built", () => fiber.pollUnsafe() !== undefined)
  const trace = Effect.runSync(fiber.pollUnsafe()!)[0]!
  const stages = trace.spans.filter(({ kind }) => kind === "stage")
  expect([...stages.map(({ fromMs }) => fromMs), trace.durationMs]).toEqual([0, ...stages.map(({ toMs }) => toMs)])
  return trace
}

const lengthOf = ({ spans }: Trace, name: string, node: number): number | undefined =>
  spans.filter((span) => span.name === name && span.node === node).map(({ fromMs, toMs }) => toMs - fromMs)[0]

let topics = 0

/** Creates a topic with one partition per leader, through a node. */
const create = (scene: Scene, through: number, leaders: ReadonlyArray<number>, timeoutMs = 2_000) => {
  const name = `topic-${topics++}`
  const assignments = leaders.map((leader, partitionIndex) => ({
    partitionIndex,
    brokerIds: [leader, ...scene.othersThan(leader)]
  }))
  const request = { topics: [{ name, numPartitions: -1, replicationFactor: -1, assignments }], timeoutMs }
  return Effect.flatMap(scene.connection(through), (to) =>
    Effect.map(to.request(CreateTopicsApi, request), (response) => response.topics[0]!)
  )
}

const traceOfCreation = (scene: Scene, through: number, leader = through): Trace => {
  expect(scene.finish("the creation", create(scene, through, [leader])).errorCode).toBe(ErrorCode.NONE)
  return traceOn(scene, through, CreateTopicsApi)
}

it("shows the fsync of a standalone node, also if the request times out", () =>
  onCluster((scene) => {
    slowDown(scene, 1)
    const trace = traceOfCreation(scene, 1)
    expect(trace.causeSpan).toEqual({ name: "sync", node: 1 })
    expect(lengthOf(trace, "sync", 1)).toBeCloseTo(SLOW_MS, 0)
    scene.cluster.disk(1).stall()
    scene.finish("the creation", create(scene, 1, [1], 100))
    expect(traceOn(scene, 1, CreateTopicsApi)).toMatchObject({
      error: "REQUEST_TIMED_OUT",
      causeSpan: { name: "sync", node: 1 }
    })
    // On a real node, some time passes between the timeout and the response.
    const failed = Context.getUnsafe(scene.cluster.node(1).services!, FlightRecorder).last(1)[0]!
    failed.row[At.third] = failed.row[At.responded]!
    failed.row[At.responded]! += 1_000
    expect(stageSpans(failed, "", false, 1).at(-1)!.name).toBe("answer")
  }, 1))

it.each(["controller", "follower"] as const)("shows the fsync of every node, through the %s", (role) =>
  onCluster((scene, roles) => {
    const slownesses = new Map([
      [roles[role], 100],
      ...scene.othersThan(roles[role]).map((node, i) => [node, 20 * (i + 1)] as const)
    ])
    for (const [node, times] of slownesses) scene.cluster.disk(node).slowDown(times)
    const trace = traceOfCreation(scene, roles[role])
    for (const [node, times] of slownesses) expect(lengthOf(trace, "sync", node)).toBeCloseTo(times / 2, 0)
    expect(trace.causeSpan).toEqual({ name: "sync", node: roles[role] })
    expect(trace.spans.some(({ name }) => name === "forward")).toBe(role === "follower")
  })
)

it("names the disk that the commit waited for, and not a slower one that it could do without", () =>
  onCluster((scene, { controller, follower, third }) => {
    slowDown(scene, follower)
    scene.cluster.disk(third).slowDown(2 * SLOWNESS)
    expect(traceOfCreation(scene, controller).causeSpan).toEqual({ name: "sync", node: follower })
    for (const [first, second] of [
      [controller, third],
      [third, controller]
    ] as const) {
      scene.pass(500)
      scene.cluster.disk(follower).slowDown(1)
      slowDown(scene, first)
      scene.cluster.disk(second).slowDown(2 * SLOWNESS)
      // The controller announces a commit at once, even if its own fsync is still running.
      expect(traceOfCreation(scene, follower).causeSpan).toEqual({ name: "sync", node: first })
    }
  }))

it("names the controller's disk if it completed the quorum after two followers", () =>
  onCluster((scene, { controller, follower, third }) => {
    for (const node of scene.othersThan(follower)) scene.cluster.disk(node).slowDown(2 * SLOWNESS)
    scene.cluster.disk(third).slowDown(10)
    slowDown(scene, controller)
    expect(traceOfCreation(scene, follower).causeSpan).toEqual({ name: "sync", node: controller })
  }, 5))

it("names the leader that a new topic waited for", () =>
  onCluster((scene, { follower, third }) => {
    slowDown(scene, third)
    expect(traceOfCreation(scene, follower, third).cause).toContain(`Partition startup on node ${third}: `)
  }))

it("names a frozen leader, and not the node that takes its place", () =>
  onCluster((scene, { controller, follower, third }) => {
    scene.cluster.node(third).process!.pause()
    expect(scene.finish("the creation", create(scene, follower, [third, controller], 10_000)).errorCode).toBe(0)
    const { spans } = traceOn(scene, follower, CreateTopicsApi)
    expect(spans.find(({ name }) => name === "start")!.text).toBe(`Partition startup on node ${third}`)
  }))

it("traces a deletion with its wait for current metadata, and the changes that the controller proposes", () =>
  onCluster((scene, { controller, follower, third }) => {
    scene.ask("the topic", (kafka) => createTopic(kafka, { name: "t", assignments: [[controller, follower, third]] }))
    scene.pass(1_000)
    const partitions = [{ partitionIndex: 0, replicas: [third, follower, controller] }]
    const connected = scene.connection(follower)
    const requests = [
      [
        AlterPartitionReassignmentsApi,
        Effect.flatMap(connected, (to) =>
          to.request(AlterPartitionReassignmentsApi, { topics: [{ name: "t", partitions }], timeoutMs: 2_000 })
        )
      ],
      [ElectLeadersApi, Effect.flatMap(connected, (to) => to.request(ElectLeadersApi, { topicPartitions: null }))],
      [
        DeleteTopicsApi,
        Effect.flatMap(connected, (to) => to.request(DeleteTopicsApi, { topics: [{ name: "t" }], timeoutMs: 2_000 }))
      ]
    ] as const
    for (const [api, request] of requests) {
      scene.finish<unknown, unknown>(api.name, request)
      const trace = traceOn(scene, follower, api)
      const stages = trace.spans.flatMap(({ kind, name }) => (kind === "stage" ? [name] : []))
      expect(stages, api.name).toEqual(expect.arrayContaining(["catch-up", "forward", "sync", "commit"]))
      expect(lengthOf(trace, "sync", controller), api.name).toBeCloseTo(0.5, 1)
    }
  }))

it("names the replica that a deletion has waited for", () =>
  onCluster((scene, { controller, third }) => {
    const { name } = scene.finish("the creation", create(scene, controller, [controller]))
    slowDown(scene, third)
    scene.finish(
      "the deletion",
      Effect.flatMap(scene.connection(controller), (to) =>
        to.request(DeleteTopicsApi, { topics: [{ name }], timeoutMs: 2_000 })
      )
    )
    expect(traceOn(scene, controller, DeleteTopicsApi).cause).toContain(`Partition shutdown on node ${third}`)
  }))

it("waits for frozen nodes no longer than the trace of a write does", () =>
  onCluster((scene, { controller, follower }) => {
    expect(scene.finish("the creation", create(scene, follower, [follower])).errorCode).toBe(ErrorCode.NONE)
    scene.cluster.node(controller).process!.pause()
    const beganMs = scene.kernel.nowMs()
    const { spans } = traceOn(scene, follower, CreateTopicsApi)
    expect(scene.kernel.nowMs() - beganMs, "one of two rounds").toBeCloseTo(FOLLOWER_TIMEOUT_MS / 2, -2)
    expect(spans.filter(({ kind }) => kind === "replica")).toMatchObject([{ node: controller, by: "unknown" }])
  }))

it("a node reports the times of an entry only if it has that entry's term", () =>
  onCluster((scene, { controller, follower }) => {
    const node = scene.cluster.node(follower)
    const recorder = Context.getUnsafe(node.services!, FlightRecorder)
    const { index, term } = recorder.metadata.entryOf({
      entry: "last",
      fromMicros: 0,
      toMicros: Number.POSITIVE_INFINITY
    })!
    const entries = [term, term + 1].map((term) => ({ index, term, ageMs: 0 }))
    const report = Effect.flatMap(makeOwnEntries, (handler) => handler({ entries }, controller))
    const found = node.process!.call(() => Effect.runSync(Effect.provideService(report, FlightRecorder, recorder)))
    expect(found).toMatchObject([{ term }, null])
  }))

it("every leader accepts a record right after the creation, through any node and with any disk slow", () =>
  onCluster((scene) => {
    const nodes = [1, 2, 3]
    for (const slow of nodes) {
      for (const node of nodes) scene.cluster.disk(node).slowDown(node === slow ? SLOWNESS : 1)
      for (const through of nodes) {
        const written = Effect.gen(function* () {
          const leaders = yield* Effect.forEach(nodes, (node) => scene.connection(node))
          const { name } = yield* create(scene, through, nodes)
          // A leader that did not know the topic would catch up before it responds, which would hide an early response.
          const leading = nodes.map((node, index) => scene.partition(node, name, index)?.leads)
          const responses = yield* Effect.forEach(
            leaders,
            (leader, index) => {
              const partitionData = [{ index, records: buildBatch([{ timestamp: 1, value: null }], {}) }]
              return leader.requestIn(ProduceApi, 9, {
                acks: -1,
                timeoutMs: 2_000,
                topicData: [{ name, partitionData }]
              })
            },
            { concurrency: "unbounded" }
          )
          return responses.map((one, i) => ({ leads: leading[i], ...one.responses[0]!.partitionResponses[0] }))
        })
        const accepted = { leads: true, errorCode: ErrorCode.NONE, baseOffset: 0 }
        expect(scene.finish("the records", written)).toMatchObject([accepted, accepted, accepted])
      }
    }
  }))
