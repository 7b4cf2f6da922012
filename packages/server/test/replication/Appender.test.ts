/** What a producer is told, and what the log gets, if something goes wrong during an append. */
import type { TopicSettings } from "@chronik-effect/core/config/TopicSettings.ts"
import { ErrorCode, errorName } from "@chronik-effect/core/model/ErrorCode.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { buildMarkerBatch } from "@chronik-effect/core/record/ControlRecord.ts"
import { partitionLeaderEpoch } from "@chronik-effect/core/record/RecordBatch.ts"
import { Passages } from "@chronik-effect/server/observe/Passages.ts"
import { Append, DeferredAppend } from "@chronik-effect/server/replication/Append.ts"
import { LocalCommit } from "@chronik-effect/server/replication/LocalCommit.ts"
import type { Partition } from "@chronik-effect/server/replication/Partition.ts"
import { PartitionState } from "@chronik-effect/server/replication/PartitionState.ts"
import { Deferred, Effect, Exit, Fiber } from "effect"
import { describe, expect, it, vi } from "vitest"
import { SimulatedDisk } from "../../../../test/durability/SimulatedDisk.ts"
import { monotonicMicros } from "../../src/io/process/EventLoopTick.ts"
import { SETTINGS } from "../storage/log/PartitionStoreWorld.ts"
import { assignment, LONG_MS, lead, OTHER, SELF } from "./LeaderHarness.ts"
import { batchOf, Responses, run, startNode, turns, until } from "./PartitionHarness.ts"

const standalone = Effect.gen(function* () {
  const node = yield* startNode(new SimulatedDisk(1))
  const state = node.state(1)
  const partition = node.add(state)
  const configure = (settings: Partial<TopicSettings>): void =>
    partition.actor.signal({ _tag: "Configure", config: { settings: { ...SETTINGS, ...settings } } })
  return { node, state, partition, configure }
})

/** Appends a batch, and completes with its message and its result. */
const send = (partition: Partition, batch: Uint8Array, fields: Partial<Append> = {}, hasTimedOut = false) =>
  Effect.callback<{ readonly append: Append; readonly result: string }>((resume) => {
    const appended = (append: Append, errorCode: ErrorCode): void =>
      resume(Effect.succeed({ append, result: errorName(errorCode) }))
    const append = new Append({ copied: () => {}, appended, hasTimedOut }, undefined, batch, 0, batch.length, -1)
    partition.append(Object.assign(append, fields))
  })
const resultOf = (...args: Parameters<typeof send>) => Effect.map(send(...args), ({ result }) => result)

const numbered = (sequence: number): Uint8Array => batchOf(1, 40, { id: 7, sequence })
const inTransaction = (): Uint8Array =>
  buildBatch([{ value: new Uint8Array(1) }], { producerId: 7, producerEpoch: 3, baseSequence: 0, transactional: true })
const marker = (producerEpoch = 3): Uint8Array =>
  buildMarkerBatch({ producerId: 7, producerEpoch, committed: true, coordinatorEpoch: 0, timestamp: 0 })
const COORDINATOR = { coordinatorVersion: 0 }

const beginTransaction = Effect.fnUntraced(function* (partition: Partition) {
  const verification = yield* partition.startVerification({ _tag: "Verify", producerId: 7 })
  expect(yield* resultOf(partition, inTransaction(), { verification })).toBe("NONE")
  expect(yield* partition.startVerification({ _tag: "Verify", producerId: 7 }), "a token is used once").not.toBe(
    verification
  )
})

it("drops a batch whose request has timed out, and lets no later batch overtake its retry", () =>
  run(
    Effect.gen(function* () {
      const { partition, state } = yield* standalone
      expect(yield* resultOf(partition, numbered(0), {}, true)).toBe("REQUEST_TIMED_OUT")
      expect(yield* resultOf(partition, numbered(1))).toBe("OUT_OF_ORDER_SEQUENCE_NUMBER")
      expect([partition.logEndOffset, partition.appendedBytes]).toEqual([0, 0])
      for (const sequence of [0, 1]) expect(yield* resultOf(partition, numbered(sequence))).toBe("NONE")
      expect([partition.appendedRecords, partition.appendedBytes]).toEqual([2, 2 * numbered(0).length])
      state.noteRejected(numbered(2), 0)
      state.noteRejected(batchOf(1), 0)
      expect(state.expectedRetries.size).toBe(0)
    })
  ))

it("counts the bytes of a batch, and not those of its request", () =>
  run(
    Effect.gen(function* () {
      const { partition } = yield* standalone
      const batch = batchOf(1)
      yield* send(partition, Buffer.concat([new Uint8Array(9), batch]), { start: 9 })
      expect(partition.appendedBytes).toBe(batch.length)
    })
  ))

it("waits for a rejected batch only for a while, and does not let that hide another error", () =>
  run(
    Effect.gen(function* () {
      const { partition, state } = yield* standalone
      const hourMs = 3_600_000
      partition.noteRejected(numbered(0), monotonicMicros() / 1_000 - hourMs)
      expect(yield* resultOf(partition, numbered(1))).toBe("NONE")
      const ofOther = (baseSequence: number) =>
        buildBatch([{}], { producerId: 8, producerEpoch: 0, baseSequence, transactional: true })
      partition.noteRejected(ofOther(0))
      expect(yield* resultOf(partition, ofOther(1))).toBe("INVALID_TXN_STATE")
      expect(state.expectedRetries.isExpectedBefore(ofOther(1), 0, monotonicMicros() / 1_000 + hourMs)).toBe(false)
    })
  ))

it("accepts only the importer's batches in a topic that is being imported, and lets transactions end", () =>
  run(
    Effect.gen(function* () {
      const { partition, configure } = yield* standalone
      yield* beginTransaction(partition)
      configure({ importSource: "mirror" })
      const rejected = { result: "INVALID_TOPIC_EXCEPTION", append: { importSource: "mirror", baseOffset: -1 } }
      expect(yield* send(partition, batchOf(1))).toMatchObject(rejected)
      expect(yield* resultOf(partition, batchOf(1), { importSource: "mirror" })).toBe("NONE")
      expect([partition.lastStableOffset, partition.logEndOffset]).toEqual([0, 2])
      // The second marker has no transaction to end, and takes no offset.
      for (const _ of [1, 2]) expect(yield* resultOf(partition, marker(), COORDINATOR)).toBe("NONE")
      expect([partition.lastStableOffset, partition.logEndOffset]).toEqual([3, 3])
    })
  ))

it("rejects a transaction's batch without a verification, and a fenced marker even if the leader is in doubt", () =>
  run(
    Effect.gen(function* () {
      const { partition, world } = yield* lead(LONG_MS)
      expect(yield* resultOf(partition, inTransaction())).toBe("INVALID_TXN_STATE")
      yield* beginTransaction(partition)
      world.doubted = true
      expect(yield* resultOf(partition, marker(2), COORDINATOR)).toBe("INVALID_PRODUCER_EPOCH")
      expect(partition.logEndOffset).toBe(1)
    })
  ))

it.each([
  { isFull: false, isEssential: false, hasReserve: false, waits: true },
  { isFull: true, isEssential: false, hasReserve: true, waits: false },
  { isFull: true, isEssential: true, hasReserve: true, waits: true },
  { isFull: true, isEssential: true, hasReserve: false, waits: false }
])("an append that finds no space: %j", ({ isFull, isEssential, hasReserve, waits }) =>
  run(
    Effect.gen(function* () {
      const { node, partition } = yield* standalone
      vi.spyOn(partition.store, "append").mockReturnValueOnce(-1)
      vi.spyOn(node.wal, "full").mockReturnValueOnce(isFull)
      vi.spyOn(node.wal, "admitsEssential").mockReturnValue(hasReserve)
      const result = yield* resultOf(partition, batchOf(1), isEssential ? { isEssential } : {})
      expect([result, partition.logEndOffset]).toEqual(waits ? ["NONE", 1] : ["KAFKA_STORAGE_ERROR", 0])
    })
  )
)

it("acknowledges a conditional append at its offset, and no append with acks=0", () =>
  run(
    Effect.gen(function* () {
      const { partition } = yield* standalone
      const responses = new Responses()
      responses.send(partition, "unanswered", batchOf(2), 0)
      const conditional = partition.appendBatch(batchOf(1), -1, (append) =>
        Object.assign(append, { expectedOffset: 2 })
      )
      expect([yield* conditional, responses.told, responses.copied]).toEqual([2, [], 1])
      expect([partition.appendedRecords, partition.arrivals.endAt(1_000)]).toEqual([3, 3])
    })
  ))

it.each([
  ["LogAppendTime", 1_000],
  ["CreateTime", -1]
] as const)("a retry on a topic with %s gets the stored time %i", (timestampType, storedTime) =>
  run(
    Effect.gen(function* () {
      const { partition, configure } = yield* standalone
      configure({ timestampType })
      yield* send(partition, numbered(0))
      expect(yield* send(partition, numbered(0))).toMatchObject({
        result: "NONE",
        append: { baseOffset: 0, address: -1, storedTime }
      })
    })
  )
)

it.each([
  ["finds nothing", () => ({ slices: [], leases: [] }), "NONE"],
  ["has a defect", () => undefined, "UNKNOWN_SERVER_ERROR"]
])("a retry gets no stored time if the read of its batch %s", (_, read, result) =>
  run(
    Effect.gen(function* () {
      const { partition, configure } = yield* standalone
      configure({ timestampType: "LogAppendTime" })
      yield* send(partition, numbered(0))
      vi.spyOn(partition.store.index, "indexOfExact").mockReturnValue(-1)
      vi.spyOn(partition.store, "read").mockImplementation(read as never)
      expect(yield* send(partition, numbered(0))).toMatchObject({ result, append: { storedTime: -1 } })
    })
  )
)

it("hides a new transaction from read_committed consumers before the partition hears of its commit", () =>
  run(
    Effect.gen(function* () {
      const { partition, state } = yield* standalone
      vi.spyOn(state, "committed").mockReturnValue()
      const verification = yield* partition.startVerification({ _tag: "Verify", producerId: 7 })
      yield* Effect.forkChild(send(partition, inTransaction(), { verification }))
      yield* until("the commit", () => partition.highWatermark === 1)
      expect(partition.lastStableOffset).toBe(0)
    })
  ))

it("gives a waiter one result, although a defect rejects its append again", () => {
  const results: Array<ErrorCode> = []
  const waiter = { copied: () => {}, appended: (_: Append, errorCode: ErrorCode) => void results.push(errorCode) }
  const append = new Append(waiter, undefined, new Uint8Array(), 0, 0, -1)
  append.complete(ErrorCode.KAFKA_STORAGE_ERROR)
  append.complete(ErrorCode.NONE)
  expect(results).toEqual([ErrorCode.KAFKA_STORAGE_ERROR])
})

describe("a standalone partition", () => {
  it("leads in the epoch of its metadata, writes that into its batches, and waits only for its disk", () =>
    run(
      Effect.gen(function* () {
        const node = yield* startNode(new SimulatedDisk(1))
        const partition = node.partition(1, 4)
        const role = { leads: true, follows: false, epoch: 4, isEpochCommitted: true, isIsolated: false }
        expect([partition, partition.matchOffsetOf(2)]).toMatchObject([role, -1])
        const batch = batchOf(1)
        const append = new Append(new DeferredAppend(), undefined, batch, 0, batch.length, -1)
        expect(partition.waitOf(append).stage).toBe("mailbox")
        partition.append(append)
        expect([partition.waitOf(append), node.proposer.batches.held]).toEqual([
          { stage: "local-disk", waitsFor: expect.any(String), nodes: [] },
          undefined
        ])
        yield* until("the commit", () => partition.highWatermark === 1)
        expect(partitionLeaderEpoch(partition.read(0, 1, 1, true).slices[0]!, 0)).toBe(4)
      })
    ))

  it("hides an open transaction from read_committed consumers as soon as it is loaded", () =>
    run(
      Effect.gen(function* () {
        const { node, partition, state } = yield* standalone
        yield* beginTransaction(partition)
        const parts = { ...node, batches: node.proposer.batches, passages: new Passages(), nowMillis: state.nowMillis }
        const { watermarks } = new PartitionState(state.store, state.config, parts)
        expect(watermarks).toMatchObject({ highWatermark: 1, lastStableOffset: 0 })
      })
    ))

  it("lacks replicas only while fewer are in sync than it needs and can have", () =>
    run(
      Effect.gen(function* () {
        const { state } = yield* standalone
        const lacks = ([inSyncReplicas, minInsyncReplicas]: ReadonlyArray<number>): boolean => {
          const settings = { ...SETTINGS, minInsyncReplicas: minInsyncReplicas! }
          state.config = { ...state.config, inSyncReplicas: inSyncReplicas!, settings }
          return new LocalCommit(state).lacksReplicas
        }
        expect([lacks([1, 1]), lacks([1, 2]), lacks([0, 1])]).toEqual([false, false, true])
      })
    ))

  it.each([
    ["broken", ErrorCode.KAFKA_STORAGE_ERROR],
    ["damaged", ErrorCode.NONE],
    [undefined, ErrorCode.NONE]
  ] as const)("whose log is %s is closed with error %i", (kind, closedWith) =>
    run(
      Effect.gen(function* () {
        const { partition } = yield* standalone
        vi.spyOn(partition.store, "failure", "get").mockReturnValue(kind && { kind, reason: "" })
        partition.failureChanged()
        expect(partition.closedWith).toBe(closedWith)
      })
    )
  )

  it.each([false, true])("confirms DeleteRecords only once the WAL has it (the disk is full: %s)", (isFull) =>
    run(
      Effect.gen(function* () {
        const { node, partition } = yield* standalone
        yield* partition.appendBatch(batchOf(3))
        const drain = vi.spyOn(partition.store.context.journal, "drain").mockReturnValue(false)
        const space = yield* Deferred.make<void>()
        Object.assign(node.wal, { full: () => isFull, awaitSpace: Deferred.await(space) })
        const deleting = yield* Effect.forkChild(partition.deleteRecords(2))
        yield* turns(10)
        expect(deleting.pollUnsafe() === undefined).toBe(!isFull)
        drain.mockRestore()
        yield* Deferred.succeed(space, undefined)
        const exit = yield* Fiber.await(deleting)
        if (isFull) expect((yield* Effect.flip(exit)).errorCode).toBe(ErrorCode.KAFKA_STORAGE_ERROR)
        else expect([exit, partition.store.logStartOffset]).toEqual([Exit.succeed(2), 2])
      })
    )
  )
})

describe("a leader whose only follower has not acknowledged an append", () => {
  const waiting = Effect.gen(function* () {
    const leader = yield* lead(LONG_MS)
    const { responses, partition, deliver } = leader
    yield* until("the epoch is committed", () => partition.isEpochCommitted)
    const batch = () => batchOf(1, 40, { id: 7, sequence: 0 })
    responses.send(partition, "all", batch())
    responses.send(partition, "retry", batch())
    responses.send(partition, "one", batchOf(1), 1)
    const pair = { ...assignment, configVersion: 1, counted: [SELF, OTHER], minInSync: 2 }
    deliver({ _tag: "Assign", assignment: pair })
    yield* until("the local disk has the records", () => responses.told.length > 0)
    expect(responses.told.splice(0)).toEqual(["one: at 1"])
    expect(responses.copied, "a waiting retry holds no memory").toBe(3)
    return { ...leader, pair }
  })

  it.each([
    ["is lost", { configVersion: 2, counted: [SELF] }, `error ${ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND}`, 2],
    ["is no longer needed", { configVersion: 2, counted: [SELF], minInSync: 1 }, "at 0", 2],
    ["takes over", { epoch: 1, leader: OTHER }, `error ${ErrorCode.NOT_LEADER_OR_FOLLOWER}`, 0]
  ])("responds to acks=all when that follower %s", (_, change, response, highWatermark) =>
    run(
      Effect.gen(function* () {
        const { responses, partition, deliver, pair } = yield* waiting
        deliver({ _tag: "Assign", assignment: { ...pair, ...change } })
        yield* until("the responses", () => responses.told.length === 2)
        expect(responses.told).toEqual([`all: ${response}`, `retry: ${response}`])
        expect(partition.highWatermark).toBe(highWatermark)
      })
    )
  )

  it("fails an append with acks=1 that its disk lacks when it loses the leadership", () =>
    run(
      Effect.gen(function* () {
        const { responses, partition, deliver, pair } = yield* waiting
        responses.send(partition, "late", batchOf(1), 1)
        deliver({ _tag: "Assign", assignment: { ...pair, epoch: 1, leader: OTHER } })
        expect(responses.told).toContain(`late: error ${ErrorCode.NOT_LEADER_OR_FOLLOWER}`)
      })
    ))
})
