/** What the commit path of a replicated partition admits, and what it tells those who wait on it. */
import type { Tier } from "@chronik-effect/core/metadata/Tiers.ts"
import { ErrorCode, errorName } from "@chronik-effect/core/model/ErrorCode.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import type { Assignment } from "@chronik-effect/core/replication/Assignment.ts"
import { Append, DeferredAppend } from "@chronik-effect/server/replication/Append.ts"
import type { ReplicaSignal } from "@chronik-effect/server/replication/CommitPath.ts"
import { LocalCommit } from "@chronik-effect/server/replication/LocalCommit.ts"
import { WalFailed } from "@chronik-effect/server/storage/wal/Wal.ts"
import { Effect, Exit, Fiber } from "effect"
import { describe, expect, it, vi } from "vitest"
import { monotonicMicros } from "../../src/io/process/EventLoopTick.ts"
import { assignment, LONG_MS, lead, OTHER, SELF } from "./LeaderHarness.ts"
import { batchOf, run, turns, until } from "./PartitionHarness.ts"

const THIRD = { node: 3, directoryId: "elsewhere" }
const PAIR = { configVersion: 1, counted: [SELF, OTHER] }
const DEPOSED = { ...PAIR, epoch: 1, leader: OTHER }

/** A leader that has committed three records. */
const serving = Effect.gen(function* () {
  const leader = yield* lead(LONG_MS)
  yield* leader.partition.appendBatch(batchOf(3))
  yield* turns(5)
  const assign = (change: Partial<Assignment>): void =>
    leader.deliver({ _tag: "Assign", assignment: { ...assignment, ...change } })
  return { ...leader, assign }
})

const appendOf = (acks: number, fields: Partial<Append> = {}): Append => {
  const batch = batchOf(1, 40, { id: 7, sequence: 0 })
  return Object.assign(new Append(new DeferredAppend(), undefined, batch, 0, batch.length, acks), fields)
}

interface Situation {
  readonly lacks?: "not-enough-replicas" | "no-majority" | "parked" | "not-leader"
  readonly acks?: number
  readonly isCutOff?: true
  /** Whether the node has been without the controller for a further session. */
  readonly isLasting?: true
  readonly disk?: "full" | "stalled"
  readonly hasQueuedWrites?: true
  readonly append?: Partial<Append>
  readonly needsFullReplicas?: true
}
const FREES_SPACE = { append: { isEssential: true }, needsFullReplicas: true } as const

const inSituation = Effect.fnUntraced(function* ({ lacks, disk, ...situation }: Situation) {
  const leader = yield* lead(LONG_MS)
  const applies = (inSync: boolean, majority: boolean): boolean =>
    lacks === "not-enough-replicas" ? inSync : lacks !== "no-majority" || majority
  vi.spyOn(leader.hosted.replica, "rejection").mockImplementation((inSync, majority = true) =>
    applies(inSync, majority) ? lacks : undefined
  )
  vi.spyOn(leader.state.wal, "problem").mockReturnValue(disk)
  Object.assign(leader.world, {
    cutOff: situation.isCutOff === true,
    contact: situation.isLasting ? "cut-off" : situation.isCutOff ? "lost" : "kept",
    needsFullReplicas: situation.needsFullReplicas === true
  })
  leader.state.config = { ...leader.state.config, replicas: 3 }
  if (situation.hasQueuedWrites) leader.writes.put(() => false)
  return leader
})

it.each<[Situation, string]>([
  [{}, "NONE"],
  [{ lacks: "not-enough-replicas" }, "NOT_ENOUGH_REPLICAS"],
  [{ lacks: "not-enough-replicas", acks: 1 }, "NONE"],
  [{ lacks: "not-enough-replicas", isCutOff: true }, "NOT_ENOUGH_REPLICAS"],
  [{ lacks: "no-majority", acks: 1 }, "NOT_ENOUGH_REPLICAS"],
  [{ lacks: "no-majority", acks: 0 }, "NONE"],
  [{ lacks: "no-majority", isCutOff: true }, "NOT_LEADER_OR_FOLLOWER"],
  [{ lacks: "parked" }, "leadership-transfer"],
  [{ lacks: "parked", append: { isInternal: true } }, "NOT_LEADER_OR_FOLLOWER"],
  [{ lacks: "not-leader", disk: "full" }, "NOT_LEADER_OR_FOLLOWER"],
  [{ isCutOff: true }, "no-controller"],
  [{ isCutOff: true, isLasting: true }, "NOT_LEADER_OR_FOLLOWER"],
  [{ lacks: "not-enough-replicas", isCutOff: true, isLasting: true }, "NOT_LEADER_OR_FOLLOWER"],
  [{ isCutOff: true, disk: "stalled" }, "KAFKA_STORAGE_ERROR"],
  [{ hasQueuedWrites: true }, "wal-space"],
  [{ disk: "full", needsFullReplicas: true }, "KAFKA_STORAGE_ERROR"],
  [{ disk: "full", append: { isEssential: true } }, "KAFKA_STORAGE_ERROR"],
  [{ disk: "full", lacks: "no-majority", ...FREES_SPACE }, "NONE"],
  [{ disk: "stalled", ...FREES_SPACE }, "KAFKA_STORAGE_ERROR"],
  [{ disk: "full", hasQueuedWrites: true, ...FREES_SPACE }, "KAFKA_STORAGE_ERROR"]
])("an append in the situation %j meets %s", (situation, expected) =>
  run(
    Effect.gen(function* () {
      const { shell, state } = yield* inSituation(situation)
      const verdict = shell.admit(appendOf(situation.acks ?? -1, situation.append))
      expect(typeof verdict === "string" ? verdict : errorName(verdict)).toBe(expected)
      const isRetriedHere =
        typeof verdict !== "string" && verdict !== ErrorCode.NONE && situation.lacks !== "not-leader"
      expect(state.expectedRetries.size, "later batches must wait for the retry").toBe(isRetriedHere ? 1 : 0)
    })
  )
)

it.each<[Situation, boolean]>([
  [{}, false],
  [{ lacks: "not-enough-replicas" }, true],
  [{ lacks: "no-majority" }, true],
  [{ lacks: "no-majority", isCutOff: true }, false]
])("a partition in the situation %j reports a lack of replicas: %s", (situation, expected) =>
  run(Effect.map(inSituation(situation), ({ partition }) => expect(partition.lacksReplicas).toBe(expected)))
)

it.each<[Situation, string]>([
  [{}, "leading"],
  [{ lacks: "parked" }, "leading"],
  [{ disk: "full" }, "leading"],
  [{ isCutOff: true }, "leading"],
  [{ isCutOff: true, isLasting: true }, "cut-off"],
  [{ disk: "stalled" }, "blocked"],
  [{ lacks: "not-enough-replicas" }, "blocked"],
  [{ lacks: "no-majority", needsFullReplicas: true }, "blocked"]
])("a leader in the situation %j is %s", (situation, expected) =>
  run(Effect.map(inSituation(situation), ({ partition }) => expect(partition.standing).toBe(expected)))
)

it.each<[Situation, number]>([
  [{ lacks: "not-enough-replicas", acks: 1 }, 1],
  [{ lacks: "no-majority", acks: 0 }, 0],
  [{ lacks: "not-enough-replicas", ...FREES_SPACE }, 1],
  [{ lacks: "no-majority", ...FREES_SPACE }, 1]
])("the state machine takes an append that was admitted in the situation %j", (situation, responses) =>
  run(
    Effect.gen(function* () {
      const { partition } = yield* inSituation(situation)
      const waiter = { copied: () => {}, appended: vi.fn() }
      partition.append(appendOf(situation.acks ?? -1, { ...situation.append, waiter }))
      yield* until("the commit", () => partition.highWatermark === 1)
      yield* turns(5)
      expect(waiter.appended.mock.calls.map(([, errorCode]) => errorCode)).toEqual(
        Array(responses).fill(ErrorCode.NONE)
      )
    })
  )
)

it("names the replicas that an append is waiting for, and no learner", () =>
  run(
    Effect.gen(function* () {
      const { partition, shell, hosted, assign } = yield* serving
      const [all, one] = [appendOf(-1), appendOf(1)]
      partition.append(all)
      assign({ configVersion: 1, counted: [SELF, OTHER, THIRD] })
      expect(partition.waitOf(all).stage).toBe("local-disk")
      yield* until("the local fsync", () => partition.waitOf(all).stage === "replicas")
      expect(partition.waitOf(Object.assign(one, { endOffset: 4 })).stage).toBe("local-disk")
      expect(partition.matchOffsetOf(2)).toBe(-1)
      const waitWith = (matchOffsets: Record<number, number>) => {
        hosted.partitionImage = { ...hosted.partitionImage!, replicas: [4, 3, 1, 2], adding: [4] }
        vi.spyOn(hosted.replica, "matchOffsetOf").mockImplementation((node) => matchOffsets[node] ?? -1)
        const { nodes, waitsFor } = partition.waitOf(all)
        return [nodes, waitsFor]
      }
      expect(waitWith({})).toEqual([[2, 3], "nodes 2 and 3 have not acknowledged offset 3"])
      expect(waitWith({ 2: 4, 3: 3 })).toEqual([[3], "node 3 has not acknowledged offset 3"])
      expect(waitWith({ 2: 4, 3: 4 })).toEqual([[], "offset 3 is not committed yet"])
      hosted.partitionImage = undefined
      expect([partition.waitOf(all).nodes, shell.isLearner(4)]).toEqual([[], false])
    })
  ))

it("reports each change of its role once, wakes the readers, and forgets what only a leader knows", () =>
  run(
    Effect.gen(function* () {
      const { partition, state, world, assign } = yield* serving
      expect(partition).toMatchObject({ leads: true, follows: false, epoch: 0, isEpochCommitted: true, heldByAll: 3 })
      const verification = yield* partition.startVerification({ _tag: "Verify", producerId: 7 })
      partition.noteRejected(appendOf(-1).bytes)
      const wakeUps = vi.spyOn(state, "wakeReaders")
      assign(DEPOSED)
      expect(partition).toMatchObject({ leads: false, follows: true, epoch: 1, isEpochCommitted: false })
      expect([state.expectedRetries.size, wakeUps.mock.calls.length > 0]).toEqual([0, true])
      expect(yield* partition.startVerification({ _tag: "Verify", producerId: 7 })).not.toBe(verification)
      expect(partition.standing).toBe("following")
      world.contact = "lost"
      expect(partition.standing, "an isolated follower may be far behind").toBe("behind")
      world.contact = "kept"
      assign({ ...DEPOSED, epoch: 2, leader: SELF })
      assign({ ...DEPOSED, epoch: 3 })
      wakeUps.mockClear()
      assign({ epoch: 4, configVersion: 2 })
      expect([partition.leaderEpoch, partition.isEpochCommitted, wakeUps.mock.calls.length]).toEqual([4, false, 2])
      yield* until("the new epoch is committed", () => partition.isEpochCommitted)
      expect([world.roles, wakeUps.mock.calls.length]).toEqual([["took over", "deposed", "took over"], 3])
    })
  ))

it("takes over with the transactions that it has replicated, keeps a newer epoch, and times the takeover", () =>
  run(
    Effect.gen(function* () {
      const { partition, shell, parts } = yield* serving
      const open = buildBatch([{}], { producerId: 7, producerEpoch: 0, baseSequence: 0, transactional: true })
      partition.store.producers.appended(open, 0, 1, 0)
      partition.actor.signal({ _tag: "Configure", config: { leaderEpoch: 9 } })
      const tookOver = vi.spyOn(parts, "tookOver")
      const beforeMicros = monotonicMicros()
      shell.leads(5)
      shell.epochCommitted()
      expect([partition.lastStableOffset, partition.leaderEpoch]).toEqual([1, 9])
      expect(tookOver.mock.calls[0]![1]).toBeLessThanOrEqual(monotonicMicros() - beforeMicros)
    })
  ))

it("gives a follower that it resets the producers of the deleted records", () =>
  run(
    Effect.gen(function* () {
      const { partition, shell } = yield* serving
      yield* partition.appendBatch(appendOf(-1).bytes)
      expect(shell.startState()).toBeUndefined()
      yield* partition.deleteRecords(4)
      expect(shell.startState()).toEqual(partition.store.producers.copyAt(4).encode())
    })
  ))

describe("DeleteRecords", () => {
  it("is confirmed at once if a majority has that log start already, and otherwise only once it has", () =>
    run(
      Effect.gen(function* () {
        const { partition, shell, assign } = yield* serving
        const start = (offset: number) => Effect.forkChild(partition.deleteRecords(offset), { startImmediately: true })
        expect(yield* partition.deleteRecords(1)).toBe(1)
        yield* turns(5)
        assign(PAIR)
        const deletions = yield* Effect.forEach([0, 2, 3], start)
        const results = () => Effect.map(turns(10), () => deletions.map((fiber) => fiber.pollUnsafe()))
        expect(yield* results()).toEqual([Exit.succeed(1), undefined, undefined])
        shell.logStartHeld(2)
        expect(yield* results()).toEqual([Exit.succeed(1), Exit.succeed(3), undefined])
        shell.logStartHeld(3)
        expect((yield* results())[2]).toEqual(Exit.succeed(3))
      })
    ))

  it("can be repeated, and needs no event for offset 0", () =>
    run(
      Effect.gen(function* () {
        const { partition, assign } = yield* serving
        assign({ ...PAIR, epoch: 1 })
        expect(yield* partition.deleteRecords(0)).toBe(0)
        assign({ epoch: 1, configVersion: 2 })
        expect(yield* Effect.forEach([2, 2, 1], (offset) => partition.deleteRecords(offset))).toEqual([2, 2, 2])
      })
    ))

  it.each([
    ["loses its leadership", ErrorCode.NOT_LEADER_OR_FOLLOWER],
    ["is closed", ErrorCode.KAFKA_STORAGE_ERROR]
  ])("fails if the partition %s before a majority has it", (what, errorCode) =>
    run(
      Effect.gen(function* () {
        const { partition, assign } = yield* serving
        assign(PAIR)
        const deleting = yield* Effect.forkChild(Effect.flip(partition.deleteRecords(2)), { startImmediately: true })
        if (what === "is closed") partition.close(errorCode)
        else assign(DEPOSED)
        expect(yield* Fiber.join(deleting)).toMatchObject({ errorCode })
      })
    )
  )
})

it.each([
  [undefined, 2, 0],
  [2, 2, 2],
  [1, 2, 0],
  [9, 4, 0]
])("a follower whose tier ends at %s, and that is asked to start at %i, starts at %i", (endOffset, offset, start) =>
  run(
    Effect.gen(function* () {
      const { partition, assign } = yield* serving
      assign(DEPOSED)
      const tier = endOffset === undefined ? undefined : ({ startOffset: 0, endOffset } as Tier)
      partition.actor.signal({ _tag: "Configure", config: { tier } })
      partition.actor.signal({ _tag: "Retain", offset })
      expect([partition.localStartOffset, partition.store.failure]).toEqual([start, undefined])
    })
  )
)

it("saves the high watermark with each commit only while a replica is out of sync", () =>
  run(
    Effect.gen(function* () {
      const { partition } = yield* serving
      const saves = vi.spyOn(partition.store, "noteHighWatermark")
      for (const [inSyncReplicas, count] of [
        [2, 0],
        [1, 1]
      ] as const) {
        partition.actor.signal({ _tag: "Configure", config: { replicas: 2, inSyncReplicas } })
        yield* partition.appendBatch(batchOf(1))
        yield* turns(5)
        expect(saves).toHaveBeenCalledTimes(count)
      }
    })
  ))

it("has the node process its output after an append, a new log start, a failure and a finished read", () =>
  run(
    Effect.gen(function* () {
      const { partition, parts, shell, hosted, send } = yield* serving
      const wake = vi.spyOn(parts.node, "wake").mockImplementation(() => {})
      for (const change of [() => send("a"), () => shell.startAt(1)]) {
        hosted.isTouched = false
        change()
        expect(hosted.isTouched).toBe(true)
      }
      const sendable = vi.spyOn(parts.node.hostedReplicas, "sendable")
      partition.failureChanged()
      shell.readable(2)
      expect([wake.mock.calls.length, sendable.mock.calls.length, shell.isReading(2)]).toEqual([4, 1, false])
      hosted.dropped = true
      shell.readable(2)
      expect(sendable).toHaveBeenCalledTimes(1)
    })
  ))

it("commits its epoch only once the WAL has had space for its start", () =>
  run(
    Effect.gen(function* () {
      const { partition, writes, deliver } = yield* lead(LONG_MS)
      let hasSpace = false
      writes.put(() => hasSpace)
      deliver({ _tag: "Assign", assignment: { ...assignment, epoch: 1 } })
      yield* turns(10)
      expect(partition.isEpochCommitted).toBe(false)
      hasSpace = true
      yield* writes.run
      yield* until("the epoch is committed", () => partition.isEpochCommitted)
    })
  ))

it("retries no postponed append before the WAL has space, or after it has failed", () =>
  run(
    Effect.gen(function* () {
      const { shell, state } = yield* lead(LONG_MS)
      Object.assign(state.wal, { awaitSpace: Effect.fail(new WalFailed({ reason: "EIO" })) })
      const retries = [shell.awaitRetry("wal-space"), new LocalCommit(state).awaitRetry()]
      const fibers = yield* Effect.forEach(retries, (retry) => Effect.forkChild(retry, { startImmediately: true }))
      expect(fibers.map((fiber) => fiber.pollUnsafe())).toEqual([undefined, undefined])
    })
  ))

it("gives each acknowledgement to the flight recorder", () =>
  run(
    Effect.gen(function* () {
      const { parts, shell } = yield* lead(LONG_MS)
      vi.spyOn(parts.node.hostedReplicas, "step").mockImplementation(() => {})
      const recorded = vi.spyOn(parts.recorder, "acknowledged")
      shell.onSignal({ _tag: "Acknowledgement", from: OTHER, verified: { offset: 5 } } as ReplicaSignal, 10)
      shell.onSignal({ _tag: "EntryAcknowledged", from: THIRD, entry: { endOffset: 6 } } as ReplicaSignal, 11)
      expect(recorded.mock.calls).toEqual([
        [1, 2, 5, 10, -1],
        [1, 3, 6, 11, -1]
      ])
    })
  ))

const RESET = { _tag: "Reset", to: { epoch: 1, offset: 50 }, unclean: false, state: undefined } as const

it.each([
  ["a tiered leader is reset", { isTiered: true, follows: false, write: RESET }, 1],
  ["a tiered follower is reset", { isTiered: true, follows: true, write: RESET }, 0],
  ["a log without a tier is reset", { isTiered: false, follows: false, write: RESET }, 0],
  ["a tiered leader makes a promise", { isTiered: true, follows: false, write: { _tag: "Promise", epoch: 9 } }, 0]
] as const)("warns of lost records only if a tier must serve them: %s", (_, { isTiered, follows, write }, warnings) =>
  run(
    Effect.gen(function* () {
      const { shell, state, writes, deliver } = yield* lead(LONG_MS)
      if (follows) deliver({ _tag: "Assign", assignment: { ...assignment, ...DEPOSED } })
      if (isTiered) state.config = { ...state.config, tier: { startOffset: 0, endOffset: 50 } as Tier }
      const warn = vi.spyOn(state.store.context, "warn")
      writes.put(() => false)
      shell.write(99, write)
      expect(warn).toHaveBeenCalledTimes(warnings)
    })
  )
)

it("does not claim to have saved records without a place for them, and tells the node when it is dropped", () =>
  run(
    Effect.gen(function* () {
      const { shell, parts, world } = yield* lead(LONG_MS)
      const save = () => shell.save(...([] as unknown as Parameters<typeof shell.save>))
      expect(save()).toBe("not-saved")
      Object.assign(parts, { saved: { save: () => "saving" } })
      expect(save()).toBe("saving")
      const released = vi.spyOn(parts.history, "remove")
      shell.dropped(7)
      expect([world.roles.at(-1), released.mock.calls.length]).toEqual(["dropped at 7", 1])
    })
  ))

describe("a replica that fails", () => {
  it("stays open, reports that to the node, and reports its repair", () =>
    run(
      Effect.gen(function* () {
        const { partition, shell, hosted, assign } = yield* serving
        assign(PAIR)
        const failure = { kind: "damaged", reason: "A checksum is invalid." } as const
        shell.failed(failure)
        partition.failureChanged()
        expect([partition.closedWith, hosted.failure]).toMatchObject([ErrorCode.NONE, failure])
        vi.spyOn(partition.store, "failure", "get").mockReturnValue(undefined)
        partition.failureChanged()
        expect(hosted.failure).toBeUndefined()
      })
    ))

  it.each(["onDefect", "close"] as const)("writes nothing more after %s", (end) =>
    run(
      Effect.gen(function* () {
        const { shell, partition } = yield* serving
        shell[end](ErrorCode.KAFKA_STORAGE_ERROR)
        shell.write(99, RESET)
        expect(partition.store.logEndOffset).toBe(3)
      })
    )
  )

  it.each([true, false])("after a defect fails its appends, and goes offline unless it is stopped (%s)", (isStopped) =>
    run(
      Effect.gen(function* () {
        const { shell, hosted, responses, send } = yield* serving
        send("a")
        vi.spyOn(hosted.replica, "stopped", "get").mockReturnValue(isStopped)
        expect([shell.onDefect(), responses.told]).toEqual([
          !isStopped,
          [`a: error ${ErrorCode.NOT_LEADER_OR_FOLLOWER}`]
        ])
      })
    )
  )
})
