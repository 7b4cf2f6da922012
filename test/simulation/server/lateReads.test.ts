/** A large fetch beside a producer, which reads in steps. */
import { aclOfNames, createAcls } from "@chronik-effect/client/admin/AclAdmin.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { ProduceApi } from "@chronik-effect/core/protocol/messages/00_Produce.ts"
import { FetchApi } from "@chronik-effect/core/protocol/messages/01_Fetch.ts"
import { WorkBudget } from "@chronik-effect/core/quota/WorkBudget.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { Effect } from "effect"
import { afterEach, expect, it, vi } from "vitest"
import { cpuTime } from "../cost/CpuTime.ts"
import { Producer, TOPIC, withTopic } from "../cost/Everyday.ts"
import { EPOCH_MS, simulatedRuntime } from "./SimProcess.ts"
import type { Scene } from "./scenes/Scene.ts"

const ORDER = [3, 0, 5, 1, 4, 2]
const REST_MS = 100
const ACLS = { "authorizer.class.name": "standard", "allow.everyone.if.no.acl.found": "true" }
const batchOf = (index: number, batches = 1) =>
  buildBatch([{ timestamp: EPOCH_MS, value: new Uint8Array(600_000 / batches).fill(index) }])
const contextOf = (scene: Scene) => scene.partition(1, TOPIC)!.store.context

afterEach(() => void vi.restoreAllMocks())

/** Gives each partition 600 kB, and checks at the end that the closed connections have left nothing behind. */
const withRecords = (play: (scene: Scene) => void, batches = 1): void => {
  const checked = (scene: Scene): void => {
    for (const index of ORDER) {
      const request = {
        acks: -1,
        timeoutMs: 5_000,
        topicData: [{ name: TOPIC, partitionData: [{ index, records: batchOf(index, batches) }] }]
      }
      scene.finish(
        "a batch",
        Effect.flatMap(scene.connection(1), (to) =>
          Effect.replicateEffect(to.requestIn(ProduceApi, 9, request), batches)
        )
      )
    }
    play(scene)
    scene.pass(5 * REST_MS)
    expect(contextOf(scene).buffers.leasedBytes).toBe(0)
    expect(scene.partition(1, TOPIC, 6)!.watchers.size).toBe(0)
  }
  withTopic(1, 8, checked, ACLS)
}

/** Returns during the first rest, with a function that waits for the response. Partition 6 is empty. */
const restingFetch = (scene: Scene, maxBytes: number, timeoutMs = 4_000) => {
  new Producer(scene, 1).send(7)
  scene.pass(5)
  // Simulated reads take no time, so their rests would be empty.
  const rests = vi
    .spyOn(WorkBudget.prototype, "charge")
    .mockImplementation((kind) => (kind === "late-read" ? REST_MS : 0))
  const partitions = [...ORDER, 6].map((partition) => ({ partition, fetchOffset: 0, partitionMaxBytes: 1e6 }))
  const request = { sessionEpoch: -1, maxWaitMs: 500, minBytes: 1, maxBytes, topics: [{ topic: TOPIC, partitions }] }
  const fetch = Effect.flatMap(scene.connection(1), (to) => to.requestIn(FetchApi, 11, request))
  const begun = scene.start(Effect.timeout(fetch, timeoutMs))
  scene.until("the fetch rests", () => rests.mock.calls.some(([kind]) => kind === "late-read"))
  expect(contextOf(scene).buffers.leasedBytes).toBeGreaterThan(0)
  return () => scene.finish("the fetch", scene.ended("the fetch", begun)).responses[0]!.partitions.slice(0, -1)
}

it.each([
  [4_000_000, 6, false],
  [2_500_000, 4, false],
  [4_000_000, 6, true],
  [2_500_000, 4, true]
])("a limit of %i bytes admits the first %i partitions, in order (cold after a rest: %s)", (maxBytes, count, isCold) =>
  withRecords((scene) => {
    const response = restingFetch(scene, maxBytes)
    vi.spyOn(contextOf(scene).pageCache, "isSlow", "get").mockReturnValue(isCold)
    const found = response()
    expect(
      found.map(({ partitionIndex, errorCode, records }) => [
        partitionIndex,
        errorCode,
        records!.length,
        records!.at(-2)
      ])
    ).toEqual(
      ORDER.map((index, i) => [index, ErrorCode.NONE, ...(i < count ? [batchOf(index).length, index] : [0, undefined])])
    )
  })
)

it("copies small batches from memory in steps too", () =>
  withRecords((scene) => {
    const walReads = vi.spyOn(contextOf(scene).wal, "read")
    const found = restingFetch(scene, 4_000_000)()
    expect(found.map(({ records }) => [records!.length, records![100], records!.at(-2)])).toEqual(
      ORDER.map((index) => [100 * batchOf(index, 100).length, index, index])
    )
    expect(walReads).not.toHaveBeenCalled()
  }, 100))

it("releases its buffers after a defect", () =>
  withRecords((scene) => {
    const response = restingFetch(scene, 4_000_000)
    vi.spyOn(simulatedRuntime, "afterMillis").mockImplementationOnce(() => {
      throw new Error("a planted defect")
    })
    expect(response).toThrow(/closed/)
  }))

it("returns no records if access is revoked during a rest", () =>
  withRecords((scene) => {
    const response = restingFetch(scene, 4_000_000)
    const acl = aclOfNames({
      resourceType: "topic",
      resourceName: TOPIC,
      principal: "User:*",
      operation: "read",
      permission: "deny"
    })
    scene.ask("the ACL", (kafka) => createAcls(kafka, [acl]))
    expect(response().map(({ errorCode, records }) => [errorCode, records?.length ?? 0])).toEqual(
      ORDER.map(() => [ErrorCode.TOPIC_AUTHORIZATION_FAILED, 0])
    )
  }))

it("releases its buffers if the consumer leaves during a rest", () =>
  withRecords((scene) => expect(restingFetch(scene, 4_000_000, REST_MS / 2)).toThrow("TimeoutError")))

it("a late consumer rests, but catches up although a fifth of the time is too little", () => {
  const spend = cpuTime()
  const { mock } = vi.spyOn(WorkBudget.prototype, "charge")
  withTopic(1, ORDER.length, (scene) => {
    const logs = ORDER.map((index) => scene.partition(1, TOPIC, index)!)
    for (const log of logs) {
      const read = log.read.bind(log)
      log.read = (...args) => {
        spend(10)
        const found = read(...args)
        // Every read counts as one from a file. The newest batches are in memory, and their reads would never rest.
        return { ...found, pinnedBytes: Math.max(found.pinnedBytes, found.bytes) }
      }
    }
    // With full rests, a fetch of six batches takes 100 ms, in which the producer writes more than ten.
    const produce = Effect.gen(function* () {
      const connection = yield* scene.connection(1)
      for (let i = 0; ; i++) {
        const partitionData = [{ index: ORDER[i % ORDER.length]!, records: batchOf(0) }]
        const request = { acks: -1, timeoutMs: 5_000, topicData: [{ name: TOPIC, partitionData }] }
        yield* Effect.andThen(connection.requestIn(ProduceApi, 9, request), Effect.sleep(7))
      }
    })
    const partitions = ORDER.map((partition) => ({ partition, fetchOffset: 0, partitionMaxBytes: 700_000 }))
    const lag = () => logs.reduce((sum, log, i) => sum + log.highWatermark - partitions[i]!.fetchOffset, 0)
    const consume = Effect.gen(function* () {
      const connection = yield* scene.connection(1)
      while (true) {
        const request = { sessionEpoch: -1, maxWaitMs: 500, minBytes: 1, topics: [{ topic: TOPIC, partitions }] }
        const { responses } = yield* connection.requestIn(FetchApi, 11, request)
        for (const [i, { records }] of responses[0]!.partitions.entries())
          if (records!.length > 0) partitions[i]!.fetchOffset++
      }
    })
    scene.start(produce)
    scene.until("there is a backlog", () => lag() >= 24)
    scene.start(consume)
    scene.until("the consumer is at most one fetch behind", () => lag() <= ORDER.length, 1_000)
    expect(mock.results.some(({ value }, i) => mock.calls[i]![0] === "late-read" && value > 0)).toBe(true)
  })
})
