import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { buildMarkerBatch } from "@chronik-effect/core/record/ControlRecord.ts"
import { RECORDS_COUNT_AT } from "@chronik-effect/core/record/RecordBatch.ts"
import { Effect } from "effect"
import { TestClock } from "effect/testing"
import { expect, it, vi } from "vitest"
import { SimulatedDisk } from "../../../../test/durability/SimulatedDisk.ts"
import * as DescribeBacklogs from "../../src/handlers/groups/DescribeBacklogs.ts"
import { type BacklogQuery, backlogIn, searchBacklogs } from "../../src/progress/Backlogs.ts"
import { ClientQuotas } from "../../src/quota/ClientQuotas.ts"
import type { Partition } from "../../src/replication/Partition.ts"
import { Partitions } from "../../src/replication/Partitions.ts"
import { run, startNode } from "../replication/PartitionHarness.ts"

const NOW_MS = 99_000
const RECORDS = [{ timestamp: 1, value: null }]

/**
 * Gives the test a log with one offset per step: `r` is a record, `t` one in a transaction, and `c` and `a` commit and abort
 * that transaction. The log starts at one second, and offset `n` arrives at `n + 2` seconds.
 */
const withLog = (
  steps: string,
  test: (log: Partition) => Generator<Effect.Effect<unknown, unknown>, void>
): Promise<void> =>
  run(
    Effect.gen(function* () {
      let nowMs = 1_000
      let baseSequence = 0
      const log = (yield* startNode(new SimulatedDisk(1), {}, () => nowMs)).partition(1)
      const producer = { producerId: 7, producerEpoch: 0 }
      const batchOf = (step: string): Uint8Array => {
        if (step === "r") return buildBatch(RECORDS)
        if (step === "t") return buildBatch(RECORDS, { ...producer, baseSequence: baseSequence++, transactional: true })
        return buildMarkerBatch({ ...producer, committed: step === "c", coordinatorEpoch: 0, timestamp: 1 })
      }
      for (const step of steps) {
        nowMs += 1_000
        if (step === "t") yield* log.startVerification({ _tag: "Verify", ...producer })
        yield* log.appendBatch(batchOf(step), step === "r" ? -1 : 1)
      }
      // The clock stands still, so that no search times out.
      yield* Effect.provide(
        Effect.gen(() => test(log)),
        TestClock.layer()
      )
    })
  )

const at = (offset: number, change: Partial<BacklogQuery> = {}): BacklogQuery => ({
  topic: "t",
  partition: 1,
  offset,
  earlierMs: 0,
  searches: true,
  ...change
})
const nextIn = (log: Partition, query: BacklogQuery): number | undefined => backlogIn(log, query, NOW_MS).history?.next

it("tells when the next record, the open transaction and the last record arrived", () =>
  withLog("rrtr", function* (log) {
    log.noteEndFetched()
    expect(backlogIn(log, at(1, { earlierMs: 4_000, searches: false }), NOW_MS)).toEqual({
      start: 0,
      stable: 2,
      end: 4,
      producerId: 7,
      history: {
        startMs: 1_000,
        earlierEnd: 3,
        next: 1,
        nextMs: 3_000,
        stableMs: 4_000,
        lastMs: 5_000,
        fetches: { startMs: 1_000, atEndMs: 5_000 }
      }
    })
    yield* log.deleteRecords(2)
    expect(backlogIn(log, at(0), NOW_MS).history).toMatchObject({ next: 0, nextMs: 4_000 })
  }))

it("counts from the end at an earlier time for a group without a commit, and never counts a copy as new", () =>
  withLog("rrrta", function* (log) {
    const [early, late] = [at(-1, { earlierMs: 2_000, searches: false }), at(-1, { earlierMs: 4_000 })]
    yield* searchBacklogs([[log, late]])
    expect([nextIn(log, early), nextIn(log, late), nextIn(log, { ...early, offset: 0 })]).toEqual([1, 5, 0])
    yield* searchBacklogs([[log, { ...late, offset: 0 }]])
    expect(nextIn(log, { ...late, offset: 0 })).toBe(0)
    vi.spyOn(log, "copiedEnd", "get").mockReturnValue(2)
    expect([-1, 0].map((offset) => backlogIn(log, { ...early, offset }, NOW_MS).history!.earlierEnd)).toEqual([2, 1])
  }))

it.each([
  ["a record in a log without transactions", "rr", 1, 1, 0],
  ["the end of a log", "tc", 2, 2, 0],
  ["the last marker", "tc", 1, 2, 0],
  ["an open transaction", "tct", 2, 2, 0],
  ["a record", "tcr", 2, 2, 1],
  ["a committed transaction", "tc", 0, 0, 1],
  ["an aborted transaction", "tar", 0, 2, 3],
  ["a marker and an aborted transaction, up to an open one", "tctat", 1, 4, 3]
])("finds the next record from %s, and reads nothing twice", (_, steps, offset, next, reads) =>
  withLog(steps, function* (log) {
    const { mock } = vi.spyOn(log, "read")
    expect(nextIn(log, at(offset))).toBe(reads === 0 ? next : undefined)
    for (const _ of [1, 2]) yield* searchBacklogs([[log, at(offset)]])
    expect([nextIn(log, at(offset)), mock.calls.length]).toEqual([next, reads])
  })
)

it("leaves the next record unknown after a failed read, and goes on with the other searches", () =>
  withLog("tar", function* (log) {
    vi.spyOn(log, "read").mockImplementationOnce(() => {
      throw new Error("The disk has failed.")
    })
    yield* searchBacklogs([at(0), at(2)].map((query) => [log, query] as const))
    expect(backlogIn(log, at(0), NOW_MS)).toEqual({ start: 0, stable: 3, end: 3 })
    expect(nextIn(log, at(2))).toBe(2)
    yield* searchBacklogs([[log, at(0)]])
    expect(nextIn(log, at(0))).toBe(2)
  }))

it("does not pass a marker that is not yet replicated", () =>
  withLog("tac", function* (log) {
    for (const end of ["highWatermark", "lastStableOffset"] as const) vi.spyOn(log, end, "get").mockReturnValue(2)
    yield* searchBacklogs([[log, at(0)]])
    expect(nextIn(log, at(0))).toBe(2)
  }))

it.each([
  ["passes a batch that compaction has emptied", 1, 2],
  ["ends at a read that makes no progress", 0, 0]
])("a search %s", (_, nextOffset, next) =>
  withLog("tar", function* (log) {
    const emptied = buildBatch(RECORDS).fill(0, RECORDS_COUNT_AT, RECORDS_COUNT_AT + 4)
    const read = { ...log.read(0, 3, 1, true), slices: [emptied], nextOffset, leases: [] }
    vi.spyOn(log, "read").mockReturnValueOnce(read)
    yield* searchBacklogs([[log, at(0)]])
    expect(nextIn(log, at(0))).toBe(next)
  })
)

it("a slow read does not end a search that another survey has continued", () =>
  withLog("tatar", function* (log) {
    const search = searchBacklogs([[log, at(0)]])
    const nothing = { ...log.read(0, 5, 1, true), slices: [], nextOffset: 0, leases: [] }
    const stable = vi.spyOn(log, "lastStableOffset", "get").mockReturnValue(2)
    vi.spyOn(log, "read").mockReturnValueOnce({ ...nothing, cold: {} as never })
    vi.spyOn(log.store, "readCold").mockReturnValueOnce(Effect.as(search, nothing))
    yield* search
    stable.mockRestore()
    yield* search
    expect(nextIn(log, at(0))).toBe(4)
  }))

it("reads at most 2,000 batches per call, and continues with the next call", () =>
  withLog("ta", function* (log) {
    const nothing = { ...log.read(0, 2, 1, true), slices: [], leases: [] }
    for (const end of ["highWatermark", "lastStableOffset"] as const) vi.spyOn(log, end, "get").mockReturnValue(2_010)
    const { mock } = vi.spyOn(log, "read").mockImplementation((from) => ({ ...nothing, nextOffset: from + 1 }))
    yield* searchBacklogs([[log, at(2)]])
    expect([nextIn(log, at(2)), mock.calls.length]).toEqual([undefined, 2_000])
    yield* searchBacklogs([[log, at(2)]])
    expect(nextIn(log, at(2))).toBe(2_010)
  }))

it("remembers only the 256 searches that were used last", () =>
  withLog("tcrr", function* (log) {
    yield* searchBacklogs([at(2), at(3)].map((query) => [log, query] as const))
    vi.spyOn(log, "highWatermark", "get").mockReturnValue(1_000)
    nextIn(log, at(2))
    for (let offset = 10; offset < 265; offset++) nextIn(log, at(offset))
    // An offset at the end of the log takes no place.
    nextIn(log, at(1_000))
    expect([nextIn(log, at(2)), nextIn(log, at(3))]).toEqual([2, undefined])
  }))

it("a watching consumer is at the end now, and only a leader knows about fetches", () =>
  withLog("r", function* (log) {
    yield* searchBacklogs([[log, at(0)]])
    vi.spyOn(log, "isWatched", "get").mockReturnValue(true)
    expect(backlogIn(log, at(0), NOW_MS).history!.fetches!.atEndMs).toBe(NOW_MS)
    vi.spyOn(log, "leads", "get").mockReturnValue(false)
    expect(backlogIn(log, at(0), NOW_MS).history!.fetches).toBeUndefined()
  }))

it("reads a cold segment through the store, releases each read, and leaves a log's tier alone", () =>
  withLog("tar", function* (log) {
    const release = vi.fn()
    const read = log.read(2, 3, 1, true)
    vi.spyOn(log, "read").mockReturnValueOnce({ ...read, slices: [], nextOffset: 2, cold: {} as never })
    vi.spyOn(log.store, "readCold").mockReturnValueOnce(Effect.succeed({ ...read, leases: [{ release }] as never }))
    vi.spyOn(log, "localStartOffset", "get").mockReturnValue(1)
    yield* searchBacklogs([at(0), at(2)].map((query) => [log, query] as const))
    expect([nextIn(log, at(0)), nextIn(log, at(2)), release.mock.calls.length]).toEqual([0, 2, 1])
  }))

it("tells another node the facts by that node's clock, and none while the end of the log may be stale", () =>
  withLog("rr", function* (log) {
    const serving = (_: string, partition: number) => (partition === 1 ? log : ErrorCode.NOT_LEADER_OR_FOLLOWER)
    const { handle } = yield* DescribeBacklogs.make.pipe(
      Effect.provideService(Partitions, { serving } as never),
      Effect.provideService(ClientQuotas, {} as never)
    )
    const ask = () => handle({ nowMs: 500, backlogs: [at(1), at(1, { partition: 2 })] } as never)
    const moved = { errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER }
    expect((yield* ask()).backlogs).toMatchObject([{ end: 2, next: 1, nextMs: 3_500 }, moved])
    vi.spyOn(log, "isEpochCommitted", "get").mockReturnValue(false)
    expect((yield* ask()).backlogs).toEqual([{ errorCode: ErrorCode.OFFSET_NOT_AVAILABLE }, moved])
  }))
