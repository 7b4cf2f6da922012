/** What a coordinator tells a request's trace, while the request waits and afterwards, and the coordinator's spans. */

import { GroupMachine } from "@chronik-effect/core/group/GroupMachine.ts"
import type { GroupCommand } from "@chronik-effect/core/group/model/Commands.ts"
import { defaultConsumerEnvironment } from "@chronik-effect/core/group/state/ConsumerEnvironment.ts"
import { UNLIMITED_ROOM } from "@chronik-effect/core/memory/MemoryAccount.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { runtime } from "@chronik-effect/platform/runtime/Runtime.ts"
import { describe, expect, vi } from "@effect/vitest"
import { Effect, Fiber, Tracer } from "effect"
import { TestClock } from "effect/testing"
import { defaultGroupConfig } from "../../../core/test/group/DefaultConfig.ts"
import { watchRebalances } from "../../src/coordinator/RebalanceSpans.ts"
import { RequestStages, Stages } from "../../src/observe/RequestStages.ts"
import { makeSpans } from "../../src/observe/Spans.ts"
import { turns } from "../replication/PartitionHarness.ts"
import { MemoryLog } from "./MemoryLog.ts"
import { passTime } from "./PassTime.ts"
import { commit, groupKind, heartbeat, join, open, openShard, type Shard, sync, virtual } from "./ShardHarness.ts"

/** Sends a request, and returns what its trace would say now and at the end. */
const traced = Effect.fnUntraced(function* (shard: Shard, command: GroupCommand) {
  const stages = new Stages()
  const asked = Effect.provideService(shard.ask(command), RequestStages, stages)
  const fiber = yield* Effect.forkChild(asked, { startImmediately: true })
  yield* turns(5)
  return {
    waitsFor: () => stages.holder?.waitsFor(),
    waitedFor: Effect.map(Fiber.join(fiber), () => {
      expect(stages.holder).toBeUndefined()
      return stages.waitedFor
    })
  }
})

/** Stops the data path's clock for one test. Returns a function that advances it. */
const stoppedClock = Effect.gen(function* () {
  let micros = runtime.micros()
  const spy = vi.spyOn(runtime, "micros").mockImplementation(() => micros)
  yield* Effect.addFinalizer(() => Effect.sync(() => spy.mockRestore()))
  return (ms: number) => {
    micros += ms * 1_000
  }
})

const A = "member a-1 (client a, host 127.0.0.1)"

/** A stable group with member a, which member b is joining. */
const joining = Effect.gen(function* () {
  yield* stoppedClock
  const shard = yield* open(new MemoryLog())
  yield* shard.ask(join("a"))
  yield* shard.ask(sync)
  const request = yield* traced(shard, join("b"))
  expect(request.waitsFor()).toBe(`group g is waiting for ${A} to rejoin`)
  return { shard, request }
})

describe("a JoinGroup request names the member that it waits for, which then", () => {
  const endings: Record<string, (shard: Shard) => Effect.Effect<unknown>> = {
    "joined last": (shard) => shard.ask(join("a", { memberId: "a-1" })),
    "left the group": (shard) =>
      shard.ask({ _tag: "Leave", groupId: "g", members: [{ memberId: "a-1", groupInstanceId: null }] }),
    "was removed when its session expired": () => passTime(10_001),
    "did not rejoin within the rebalance timeout": (shard) =>
      Effect.repeat(Effect.andThen(shard.ask(heartbeat), passTime(9_000)), { times: 6 })
  }
  for (const [outcome, end] of Object.entries(endings)) {
    virtual(outcome, () =>
      Effect.gen(function* () {
        const { shard, request } = yield* joining
        yield* end(shard)
        expect(yield* request.waitedFor).toBe(`group g waited for ${A}, which ${outcome}`)
      })
    )
  }
})

virtual("a SyncGroup request waits for the leader's assignment", () =>
  Effect.gen(function* () {
    const { shard } = yield* joining
    yield* shard.ask(join("a", { memberId: "a-1" }))
    const request = yield* traced(shard, { ...sync, generationId: 2, memberId: "b-1" })
    expect(request.waitsFor()).toBe(`group g is waiting for the assignment from its leader, ${A}`)
    const leader = yield* traced(shard, { ...sync, generationId: 2 })
    expect(yield* request.waitedFor).toBe(`group g waited for ${A}, which sent the assignment as the leader`)
    expect(yield* leader.waitedFor).toBeUndefined()
  })
)

virtual("the first JoinGroup request waits for the initial rebalance delay", () =>
  Effect.gen(function* () {
    yield* stoppedClock
    const makeMachine = () =>
      new GroupMachine(
        { ...defaultGroupConfig, initialRebalanceDelayMs: 3_000 },
        defaultConsumerEnvironment,
        UNLIMITED_ROOM
      )
    const request = yield* traced(yield* openShard(new MemoryLog(), { ...groupKind, makeMachine }), join("a"))
    expect(request.waitsFor()).toMatch(/^group g is waiting for more members during the initial rebalance delay/)
    yield* passTime(3_000)
    expect(yield* request.waitedFor).toMatch(/^group g waited for more members during the initial rebalance delay/)
  })
)

virtual("requests wait for loading, for their write, and in the mailbox", () =>
  Effect.gen(function* () {
    const advance = yield* stoppedClock
    const log = new MemoryLog()
    log.loadMs = 100
    const shard = yield* open(log)
    const first = yield* traced(shard, commit(1))
    expect(first.waitsFor()).toBe("the log memory-0 is loading")
    advance(100)
    yield* TestClock.adjust(100)
    expect(yield* first.waitedFor).toBe("coordinator memory-0 was loading its log")
    log.hold()
    const requests = yield* Effect.forEach([2, 3, 4], (offset) => traced(shard, commit(offset)))
    expect(requests.map(({ waitsFor }) => waitsFor())).toEqual([
      "the write is held",
      "first in the mailbox, and the write is held",
      "behind 1 message in the mailbox, and the write is held"
    ])
    advance(100)
    log.release()
    expect(yield* requests[0]!.waitedFor).toBeUndefined()
    expect(yield* requests[2]!.waitedFor).toMatch(
      /^the request was behind 1 message in the mailbox of coordinator memory-0/
    )
  })
)

virtual("loading and each rebalance have a span, which also ends if the shard closes", () => {
  const spans: Array<Tracer.NativeSpan> = []
  const tracer = Tracer.make({ span: (options) => spans[spans.push(new Tracer.NativeSpan(options)) - 1]! })
  const seen = () => spans.map(({ name, status, attributes }) => [name, status._tag, attributes.get("error.type")])
  return Effect.gen(function* () {
    const made = yield* makeSpans
    const shard = yield* openShard(new MemoryLog(), {
      ...groupKind,
      watch: (machine) => [watchRebalances(made, machine)]
    })
    yield* shard.ask(join("a"))
    expect(seen()[1]).toEqual(["group rebalance", "Started", undefined])
    yield* shard.ask(sync)
    yield* traced(shard, join("b"))
    shard.close(ErrorCode.NOT_COORDINATOR)
    expect(seen()).toEqual([
      ["coordinator load", "Ended", undefined],
      ["group rebalance", "Ended", undefined],
      ["group rebalance", "Ended", "NOT_COORDINATOR"]
    ])
  }).pipe(Effect.withTracer(tracer))
})
