import { describeGroup } from "@chronik-effect/core/group/GroupViews.ts"
import type {
  CommitResult,
  GroupCommand,
  HeartbeatResult,
  JoinResult,
  SyncResult
} from "@chronik-effect/core/group/model/Commands.ts"
import { ErrorCode, errorName } from "@chronik-effect/core/model/ErrorCode.ts"
import { describe, expect } from "@effect/vitest"
import { Effect, Fiber, Logger, Scheduler } from "effect"
import { TestClock } from "effect/testing"
import { startCountingCalls } from "../../../../test/support/CallCount.ts"
import { Deadlines } from "../../src/actor/Deadlines.ts"
import { CoordinatorLogUnreadable } from "../../src/coordinator/CoordinatorLog.ts"
import { isEssential } from "../../src/coordinator/EssentialWrites.ts"
import { it } from "../Ambient.ts"
import { restartsOf } from "../actor/restarts.ts"
import { turns } from "../replication/PartitionHarness.ts"
import { MemoryLog } from "./MemoryLog.ts"
import { passTime } from "./PassTime.ts"
import {
  commit,
  consumerBeat,
  groupKind,
  heartbeat,
  join,
  offsetOf,
  open,
  openShard,
  sync,
  virtual
} from "./ShardHarness.ts"

describe("a coordinator's shard", () => {
  virtual("responds when the records are committed, not before", () =>
    Effect.gen(function* () {
      const log = new MemoryLog()
      const shard = yield* open(log)
      log.hold()
      const asked = yield* Effect.forkChild(shard.ask(commit(7)), { startImmediately: true })
      yield* TestClock.adjust(1)
      expect(asked.pollUnsafe()).toBeUndefined()
      log.release()
      expect((yield* Fiber.join(asked)) as CommitResult).toEqual({ _tag: "Commit", errorCodes: [ErrorCode.NONE] })
      expect(yield* offsetOf(shard)).toBe(7)
      expect(shard.waiting).toBe(0)
    })
  )

  for (const outcome of [ErrorCode.NONE, ErrorCode.NOT_ENOUGH_REPLICAS]) {
    virtual(
      `a heartbeat that writes nothing shares the fate of the write that it tells of: ${errorName(outcome)}`,
      () =>
        Effect.gen(function* () {
          const log = new MemoryLog()
          const shard = yield* open(log)
          const ask = (command: GroupCommand) => Effect.forkChild(shard.ask(command), { startImmediately: true })
          yield* shard.ask(consumerBeat("settled"))
          log.hold()
          yield* ask(commit(1, { groupId: "before" }))
          yield* TestClock.adjust(1)
          // One round: a join, its retry, and the retry of one that is in the log.
          const round = yield* Effect.forEach(["g", "g", "settled"], (groupId) => ask(consumerBeat(groupId)))
          log.failAfter(1, outcome)
          log.release()
          const errorCode = outcome === ErrorCode.NONE ? outcome : ErrorCode.COORDINATOR_NOT_AVAILABLE
          const responses = yield* Effect.forEach(round, Fiber.join)
          expect(responses).toMatchObject([{ errorCode }, { errorCode }, { errorCode: ErrorCode.NONE }])
        })
    )
  }

  virtual("requests that arrive during an append share the next batch", () =>
    Effect.gen(function* () {
      const log = new MemoryLog()
      const shard = yield* open(log)
      log.hold()
      const all = yield* Effect.forkChild(
        Effect.forEach(
          Array.from({ length: 50 }, (_, i) => i),
          (i) => shard.ask(commit(i, { groupId: `g${i}` })),
          { concurrency: "unbounded" }
        ),
        { startImmediately: true }
      )
      yield* TestClock.adjust(1)
      log.release()
      yield* Fiber.join(all)
      expect(log.records).toBe(50)
      expect(log.batches.length).toBeLessThanOrEqual(2)
    })
  )

  virtual("a commit cannot use the reserve of a full disk by sharing a batch with a deletion", () =>
    Effect.gen(function* () {
      const log = new MemoryLog()
      const shard = yield* openShard(log, { ...groupKind, isEssential })
      const ask = (command: GroupCommand) => Effect.forkChild(shard.ask(command), { startImmediately: true })
      log.hold()
      yield* ask(commit(1))
      yield* TestClock.adjust(1)
      const round = [yield* ask({ _tag: "DeleteGroup", groupId: "g" }), yield* ask(commit(1, { groupId: "other" }))]
      log.release()
      yield* Effect.forEach(round, Fiber.join)
      yield* shard.ask({ _tag: "DeleteGroup", groupId: "other" })
      expect(log.areEssential).toEqual([false, false, true])
    })
  )

  virtual("a round that is larger than the batch limit is split between its decisions", () =>
    Effect.gen(function* () {
      const log = new MemoryLog()
      const shard = yield* open(log)
      log.bytesMax = 400
      yield* Effect.forEach([1, 2, 3, 4, 5, 6, 7, 8], (i) => shard.ask(commit(i, { groupId: `g${i}` })), {
        concurrency: "unbounded"
      })
      expect(log.records).toBe(8)
      expect(log.batches.length).toBeGreaterThan(1)
      const huge = commit(1, {
        offsets: Array.from({ length: 50 }, (_, partition) => ({ ...commit(1).offsets[0]!, partition }))
      })
      const rejected = (yield* shard.ask(huge)) as CommitResult
      expect(new Set(rejected.errorCodes)).toEqual(new Set([ErrorCode.INVALID_COMMIT_OFFSET_SIZE]))
      expect(log.records).toBe(8)
    })
  )

  virtual("a deletion that is larger than the batch limit is written in pieces", () =>
    Effect.gen(function* () {
      const log = new MemoryLog()
      const shard = yield* open(log)
      const offsets = Array.from({ length: 50 }, (_, partition) => ({ ...commit(1).offsets[0]!, partition }))
      yield* shard.ask(commit(1, { offsets }))
      const committed = () =>
        shard.read(
          (machine) => machine.groups.get("g")?.offsets.size,
          () => -1
        )
      log.bytesMax = 400
      log.failAfter(3, ErrorCode.KAFKA_STORAGE_ERROR)
      expect(yield* shard.ask({ _tag: "DeleteGroup", groupId: "g" })).toEqual({
        _tag: "DeleteGroup",
        errorCode: ErrorCode.NOT_COORDINATOR
      })
      // The deletions that reached the log are in effect, whatever the client was told. The state matches what a
      // restart would load.
      const left = (yield* committed()) ?? -1
      expect(left).toBeGreaterThan(0)
      expect(left).toBe(50 - (log.records - 50))
      const again = yield* open(log)
      expect(
        yield* again.read(
          (machine) => machine.groups.get("g")?.offsets.size,
          () => -1
        )
      ).toBe(left)
      log.failAfter(Number.POSITIVE_INFINITY, ErrorCode.NONE)
      expect(yield* shard.ask({ _tag: "DeleteGroup", groupId: "g" })).toMatchObject({ errorCode: ErrorCode.NONE })
      expect(yield* committed()).toBeUndefined()
      expect(log.records).toBe(50 + 50 + 1)
    })
  )

  virtual("a read sees the commit that was requested before it", () =>
    Effect.gen(function* () {
      const shard = yield* open(new MemoryLog())
      const both = yield* Effect.all([shard.ask(commit(5)), offsetOf(shard)], { concurrency: "unbounded" })
      expect(both[1]).toBe(5)
    })
  )

  virtual("a failed append returns a coordinator error and changes nothing", () =>
    Effect.gen(function* () {
      const log = new MemoryLog()
      const shard = yield* open(log)
      yield* shard.ask(commit(1))
      log.rejectWith = ErrorCode.KAFKA_STORAGE_ERROR
      expect(((yield* shard.ask(commit(2))) as CommitResult).errorCodes).toEqual([ErrorCode.NOT_COORDINATOR])
      expect(yield* offsetOf(shard)).toBe(1)
      log.rejectWith = ErrorCode.NONE
      yield* shard.ask(commit(3))
      expect(yield* offsetOf(shard)).toBe(3)
    })
  )

  virtual("sessions expire on time, and requests that waited for the member continue", () =>
    Effect.gen(function* () {
      const shard = yield* open(new MemoryLog())
      expect((yield* shard.ask(join("a"))) as JoinResult).toMatchObject({
        errorCode: 0,
        memberId: "a-1",
        generationId: 1
      })
      yield* shard.ask(sync)
      yield* passTime(9_000)
      expect((yield* shard.ask(heartbeat)) as HeartbeatResult).toEqual({ _tag: "Heartbeat", errorCode: ErrorCode.NONE })
      const second = yield* Effect.forkChild(shard.ask(join("b", { uuid: "2" })), { startImmediately: true })
      yield* passTime(9_999)
      expect(second.pollUnsafe()).toBeUndefined()
      yield* TestClock.adjust(2)
      expect((yield* Fiber.join(second)) as JoinResult).toMatchObject({
        errorCode: 0,
        memberId: "b-2",
        generationId: 2
      })
      expect(((yield* shard.ask(heartbeat)) as HeartbeatResult).errorCode).toBe(ErrorCode.UNKNOWN_MEMBER_ID)
    })
  )

  virtual("ten thousand members use one timer", () =>
    Effect.gen(function* () {
      const deadlines = yield* Deadlines
      const shard = yield* open(new MemoryLog())
      yield* Effect.forEach(
        Array.from({ length: 10_000 }, (_, i) => i),
        (i) => shard.ask(join("c", { uuid: String(i), groupId: `g${i % 1000}`, requireKnownMemberId: true })),
        { concurrency: "unbounded", discard: true }
      )
      expect(deadlines.size()).toBeLessThanOrEqual(1)
      yield* passTime(10_001)
      expect(
        yield* shard.read(
          (machine) => machine.groups.size,
          () => -1
        )
      ).toBe(0)
    })
  )

  virtual("after a restart the log is the state, and members survive for a session", () =>
    Effect.gen(function* () {
      const log = new MemoryLog()
      const before = yield* open(log)
      yield* before.ask(join("a"))
      yield* before.ask({ ...sync, assignments: [{ memberId: "a-1", assignment: new Uint8Array([9]) }] })
      yield* before.ask(commit(42, { generationId: 1, memberId: "a-1" }))
      before.close(ErrorCode.NOT_COORDINATOR)
      const after = yield* open(log)
      expect(yield* offsetOf(after)).toBe(42)
      expect((yield* after.ask(sync)) as SyncResult).toMatchObject({ errorCode: 0, assignment: new Uint8Array([9]) })
      yield* passTime(10_001)
      const state = yield* after.read(
        (machine) => describeGroup(machine, "g")?.groupState,
        () => ""
      )
      expect(state).toBe("Empty")
    })
  )

  virtual("while it loads, requests wait briefly and then get an error", () =>
    Effect.gen(function* () {
      const log = new MemoryLog()
      log.loadMs = 200
      const quick = yield* open(log)
      const first = yield* Effect.forkChild(quick.ask(commit(1)), { startImmediately: true })
      yield* TestClock.adjust(200)
      expect(((yield* Fiber.join(first)) as CommitResult).errorCodes).toEqual([ErrorCode.NONE])
      log.loadMs = 5_000
      const slow = yield* open(log)
      const second = yield* Effect.forkChild(slow.ask(commit(2)), { startImmediately: true })
      yield* TestClock.adjust(300)
      expect(((yield* Fiber.join(second)) as CommitResult).errorCodes).toEqual([ErrorCode.COORDINATOR_LOAD_IN_PROGRESS])
      yield* passTime(5_000)
      expect(yield* offsetOf(slow)).toBe(1)
    })
  )

  virtual("closing completes every waiting request", () =>
    Effect.gen(function* () {
      const log = new MemoryLog()
      const shard = yield* open(log)
      yield* shard.ask(join("a"))
      yield* shard.ask(sync)
      const parked = yield* Effect.forkChild(shard.ask(join("b", { uuid: "2" })), { startImmediately: true })
      yield* TestClock.adjust(1)
      log.hold()
      const writing = yield* Effect.forkChild(shard.ask(commit(1, { generationId: 1, memberId: "a-1" })), {
        startImmediately: true
      })
      yield* TestClock.adjust(1)
      const queued = yield* Effect.forkChild(shard.ask(heartbeat), { startImmediately: true })
      const read = yield* Effect.forkChild(offsetOf(shard), { startImmediately: true })
      shard.close(ErrorCode.NOT_COORDINATOR)
      expect(((yield* Fiber.join(parked)) as JoinResult).errorCode).toBe(ErrorCode.NOT_COORDINATOR)
      expect(((yield* Fiber.join(writing)) as CommitResult).errorCodes).toEqual([ErrorCode.NOT_COORDINATOR])
      expect(((yield* Fiber.join(queued)) as HeartbeatResult).errorCode).toBe(ErrorCode.NOT_COORDINATOR)
      expect(yield* Fiber.join(read)).toBe(-1000 - ErrorCode.NOT_COORDINATOR)
      expect(((yield* shard.ask(heartbeat)) as HeartbeatResult).errorCode).toBe(ErrorCode.NOT_COORDINATOR)
      log.release()
    })
  )

  virtual("closing completes a request that is about to be sent, at any step", () =>
    Effect.gen(function* () {
      const stepwise = <A>(asked: Effect.Effect<A>) =>
        Effect.forkChild(Effect.provideService(asked, Scheduler.MaxOpsBeforeYield, 1), { startImmediately: true })
      for (let steps = 1; steps <= 20; steps++) {
        const shard = yield* open(new MemoryLog())
        const asked = yield* stepwise(shard.ask(heartbeat))
        const read = yield* stepwise(offsetOf(shard))
        yield* turns(steps)
        shard.close(ErrorCode.NOT_COORDINATOR)
        yield* turns(100)
        expect([steps, asked.pollUnsafe()?._tag, read.pollUnsafe()?._tag]).toEqual([steps, "Success", "Success"])
      }
    })
  )

  virtual("writes nothing more when the response to the first part of a round closes it", () =>
    Effect.gen(function* () {
      const log = new MemoryLog()
      const shard = yield* open(log)
      log.bytesMax = 400
      let written = 0
      const commitAndClose = (i: number) =>
        Effect.map(shard.ask(commit(i, { groupId: `g${i}` })), () => {
          written ||= log.records
          shard.close(ErrorCode.NOT_COORDINATOR)
        })
      yield* Effect.forEach([1, 2, 3, 4, 5, 6, 7, 8], commitAndClose, { concurrency: "unbounded" })
      yield* turns(20)
      expect(written).toBeGreaterThan(0)
      expect(log.records).toBe(written)
    })
  )

  virtual("ends when it closes while its log cannot be read", () =>
    Effect.gen(function* () {
      const log = new MemoryLog()
      let loads = 0
      log.replay = () =>
        Effect.suspend(() => {
          loads++
          return Effect.delay(Effect.fail(new CoordinatorLogUnreadable({ message: "the topic is gone" })), 10)
        })
      const shard = yield* open(log)
      shard.close(ErrorCode.NOT_COORDINATOR)
      yield* passTime(10_000)
      expect(loads).toBe(1)
    })
  )

  virtual("a request that waits during a failed load is served by the next attempt", () =>
    Effect.gen(function* () {
      const log = new MemoryLog()
      const { replay } = log
      log.replay = () => Effect.delay(Effect.fail(new CoordinatorLogUnreadable({ message: "the disk was busy" })), 10)
      const shard = yield* open(log)
      const asked = yield* Effect.forkChild(shard.ask(commit(1)), { startImmediately: true })
      yield* TestClock.adjust(10)
      log.replay = replay
      yield* TestClock.adjust(100)
      expect(asked.pollUnsafe()).toMatchObject({ value: { errorCodes: [ErrorCode.NONE] } })
    })
  )

  virtual("logs an unreadable log once, and loads when it is readable again", () =>
    Effect.gen(function* () {
      const log = new MemoryLog()
      const { replay } = log
      log.replay = () => Effect.fail(new CoordinatorLogUnreadable({ message: "A checksum is wrong." }))
      const lines: Array<string> = []
      const logger = Logger.make(({ message }) => void lines.push(String(message)))
      const shard = yield* Effect.provide(open(log), Logger.layer([logger]))
      yield* passTime(10_000)
      expect(lines).toEqual([expect.stringMatching(/^The coordinator .* A checksum is wrong\.$/)])
      log.replay = replay
      yield* TestClock.adjust(1_000)
      expect(yield* shard.ask(commit(1))).toMatchObject({ errorCodes: [ErrorCode.NONE] })
    })
  )

  virtual("a defect fails the requests in flight and starts again from the log", () =>
    Effect.gen(function* () {
      const log = new MemoryLog()
      const shard = yield* open(log)
      yield* shard.ask(commit(4))
      const parkedIn = yield* shard.ask(join("a"))
      expect((parkedIn as JoinResult).errorCode).toBe(ErrorCode.NONE)
      const before = yield* restartsOf("coordinator memory-0")
      log.dies = true
      const inFlight = (yield* shard.ask(commit(5, { groupId: "h" }))) as CommitResult
      expect(inFlight.errorCodes).toEqual([ErrorCode.COORDINATOR_NOT_AVAILABLE])
      expect(log.loads).toBe(1)
      yield* passTime(2_000)
      expect(yield* restartsOf("coordinator memory-0")).toBe(before + 1)
      expect(log.loads).toBe(2)
      expect(yield* offsetOf(shard)).toBe(4)
    })
  )

  it.live("a hundred thousand commits are loaded with bounded work per commit", () =>
    Effect.gen(function* () {
      const log = new MemoryLog()
      const writer = yield* open(log)
      for (let i = 0; i < 100; i++) {
        const offsets = Array.from({ length: 1000 }, (_, partition) => ({ ...commit(i).offsets[0]!, partition }))
        yield* writer.ask(commit(i, { groupId: `g${i}`, offsets }))
      }
      expect(log.records).toBe(100_000)
      const stopCounting = startCountingCalls()
      const reader = yield* open(log)
      const loaded = yield* reader.read(
        (machine) => machine.groups.size,
        () => -1
      )
      expect(stopCounting() / log.records).toBeLessThan(200)
      expect(loaded).toBe(100)
    }).pipe(Effect.scoped, Effect.provide(Deadlines.layer))
  )
})
