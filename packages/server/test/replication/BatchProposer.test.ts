import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { installRuntime, runtime } from "@chronik-effect/platform/runtime/Runtime.ts"
import { FiberRegistry, Fibers } from "@chronik-effect/server/observe/Fibers.ts"
import { FlightRecorder } from "@chronik-effect/server/observe/Recorder.ts"
import * as BatchProposerModule from "@chronik-effect/server/replication/BatchProposer.ts"
import { BatchProposer, type QuorumMessage } from "@chronik-effect/server/replication/BatchProposer.ts"
import { WalEvents, WalFailed } from "@chronik-effect/server/storage/wal/Wal.ts"
import { Context, Effect, Layer, Logger } from "effect"
import { describe, expect, it, onTestFinished, vi } from "vitest"
import { SimulatedDisk } from "../../../../test/durability/SimulatedDisk.ts"
import { monotonicMicros } from "../../src/io/process/EventLoopTick.ts"
import { batchOf, Responses, run, startNode, turns, until } from "./PartitionHarness.ts"

/** Starts the batch proposer on a stand-in for the WAL, whose blocks are durable when the test says so. */
const services = Effect.gen(function* () {
  const built = yield* Layer.build(BatchProposerModule.layer)
  const proposer = Context.get(built, BatchProposer)
  const events = Context.get(built, WalEvents)
  const failures: Array<string> = []
  let opened = 0
  let written = 0
  let durable = 0
  const writer = {
    syncs: true,
    canWrite: true,
    write: (sequence: number) => {
      written = sequence
    },
    fail: (reason: string) => void failures.push(reason)
  }
  events.started(writer)
  const write = (blocks: number) => {
    for (let i = 0; i < blocks; i++) events.opened(++opened)
    return until("the blocks are written", () => written === opened)
  }
  const commit = (logIds: Array<number>, endOffsets: Array<number>, count = logIds.length): void => {
    const times = { writtenAtMicros: 10, durableAtMicros: 20 }
    events.committed({ sequence: ++durable, count, logIds, endOffsets, endAddress: 0, ...times })
  }
  return { proposer, events, writer, failures, write, commit }
})

/** An owner that records its notifications. */
const noting = (name: string, told: Array<string>) => ({
  durable: (endOffset: number) => void told.push(`${name} ${endOffset}`),
  failed: () => void told.push(`${name} failed`)
})

describe("BatchProposer", () => {
  it("makes one proposal per group commit, however many producers and partitions are in it", () =>
    run(
      Effect.gen(function* () {
        const disk = new SimulatedDisk(1)
        const node = yield* startNode(disk)
        const partitions = [1, 2, 3, 4].map((stream) => node.partition(stream))
        yield* turns(20)
        const { proposals, frames } = node.proposer.stats
        const responses = new Responses()
        for (let round = 1; round <= 5; round++) {
          disk.manualSyncs = true
          for (let i = 0; i < 64; i++) responses.send(partitions[i % 4]!, `${round}/${i}`, batchOf(1))
          yield* until("a sync under way", () => disk.pendingSyncs.length > 0)
          disk.manualSyncs = false
          disk.finishSync()
          yield* until("all answers", () => responses.told.length === 64 * round)
        }
        expect(node.proposer.stats.frames - frames).toBe(320)
        expect(node.proposer.stats.proposals - proposals).toBe(5)
        for (const partition of partitions) expect(partition.highWatermark).toBe(80)
      })
    ))

  it("puts writes that arrive during a sync into the next group commit", () =>
    run(
      Effect.gen(function* () {
        const disk = new SimulatedDisk(1)
        const node = yield* startNode(disk)
        const partition = node.partition(1)
        yield* turns(20)
        const { proposals } = node.proposer.stats
        const responses = new Responses()
        disk.manualSyncs = true
        for (let i = 0; i < 64; i++) {
          responses.send(partition, `${i}`, batchOf(1))
          yield* turns(2)
        }
        // Two group commits are in flight, and the other sixty-odd batches share the third.
        expect(disk.pendingSyncs.length).toBe(2)
        disk.manualSyncs = false
        while (disk.pendingSyncs.length > 0) disk.finishSync()
        yield* until("all answers", () => responses.told.length === 64)
        expect(node.proposer.stats.proposals - proposals).toBe(3)
        expect(responses.told).toEqual(Array.from({ length: 64 }, (_, i) => `${i}: at ${i}`))
      })
    ))

  it("treats a defect as a failed log, so that nothing waits for the lost notification", () =>
    run(
      Effect.gen(function* () {
        const { proposer, failures, write, commit } = yield* services
        yield* write(2)
        const told: Array<string> = []
        proposer.register(1, noting("a", told))
        proposer.register(2, {
          durable: () => {
            throw new Error("planted")
          },
          failed: () => {}
        })
        proposer.register(3, noting("c", told))
        commit([1, 2, 3], [1, 1, 1])
        commit([3, 2, 1], [2, 2, 2])
        expect((yield* proposer.failure).reason).toBe(
          "an internal error occurred in the batch proposer: Error: planted"
        )
        expect(told).toEqual(["a 1", "a failed", "c failed"])
        expect(failures).toEqual([(yield* proposer.failure).reason])
      })
    ))

  it("handles the fsyncs and the followers' responses of one tick in one round, in order", () =>
    run(
      Effect.gen(function* () {
        const { proposer, write, commit } = yield* services
        yield* write(2)
        const told: Array<string> = []
        proposer.register(1, noting("a", told))
        const tell = proposer.join({ receive: ({ _tag }) => told.push(_tag), afterRound: () => told.push("|") })
        tell({ _tag: "Disconnected", peer: 2 })
        commit([1, 1], [1, 2])
        tell({ _tag: "Wake" })
        expect(told).toEqual([])
        yield* until("the round", () => told.length > 0)
        expect(told).toEqual(["Disconnected", "Synced", "a 2", "Wake", "|"])
        // A flood starts a round early instead of overflowing the mailbox.
        for (let i = 0; i < 20_000; i++) tell({ _tag: "Tick" })
        yield* until("all ticks", () => told.filter((tag) => tag === "Tick").length === 20_000)
        expect(told).not.toContain("a failed")
      })
    ))

  it.each([true, false])("holds a batch only if that saves an fsync (the WAL syncs: %s)", (syncs) =>
    run(
      Effect.gen(function* () {
        const { proposer, events, writer } = yield* services
        writer.syncs = syncs
        const holds: Array<boolean> = []
        proposer.join({ receive: () => {}, afterRound: (isHeld) => holds.push(isHeld) })
        events.opened(1)
        events.reserved()
        proposer.batches.follow(true)
        yield* until("the first round", () => holds.length > 0)
        expect(holds[0]).toBe(syncs)
      })
    )
  )

  it("writes a held batch when its time is up, and proposes it only then", () =>
    run(
      Effect.gen(function* () {
        const { proposer, events } = yield* services
        const rounds: Array<string> = []
        const afterRound = (isHeld: boolean) => rounds.push(`${proposer.batches.oldestUnsynced?.state} ${isHeld}`)
        proposer.join({ receive: () => {}, afterRound })
        events.opened(1)
        events.reserved()
        proposer.batches.follow(true)
        yield* until("the write", () => rounds.length === 2, Number.POSITIVE_INFINITY)
        expect(rounds).toEqual(["open true", "syncing false"])
      })
    ))

  it.each(["a record without a request", "a failure"])("keeps a hold and its timer until %s ends them", (end) =>
    run(
      Effect.gen(function* () {
        const { proposer, events } = yield* services
        const cancel = vi.fn()
        const afterMillis = vi.fn(() => cancel)
        const before = installRuntime({ ...runtime, afterMillis })
        onTestFinished(() => void installRuntime(before))
        const tell = proposer.join({ receive: () => {}, afterRound: () => {} })
        const after = (change: () => void) => {
          change()
          return Effect.map(turns(5), () => [proposer.batches.oldestUnsynced?.state, cancel.mock.calls.length])
        }
        events.opened(1)
        events.reserved()
        expect(yield* after(() => proposer.batches.follow(true))).toEqual(["open", 0])
        expect(yield* after(() => tell({ _tag: "Wake" }))).toEqual(["open", 0])
        if (end === "a failure")
          expect(yield* after(() => events.failed(new WalFailed({ reason: "EIO" })))).toEqual(["open", 1])
        else expect(yield* after(() => events.reserved())).toEqual(["syncing", 1])
        expect(afterMillis).toHaveBeenCalledOnce()
      })
    )
  )

  it("writes a batch that has waited for the disk as soon as an fsync ends", () =>
    run(
      Effect.gen(function* () {
        const { proposer, events, writer, write, commit } = yield* services
        yield* write(1)
        writer.canWrite = false
        events.opened(2)
        yield* turns(5)
        const states = () => Array.from(proposer.batches.inFlight(), ({ state }) => state).join()
        expect(states()).toBe("syncing,ready")
        writer.canWrite = true
        const recorded = vi.spyOn(yield* FlightRecorder, "committed")
        commit([], [])
        expect(recorded.mock.calls).toEqual([[0, 10, 20]])
        // The rest of the tick may still add records.
        expect(states()).toBe("ready")
        yield* until("the write", () => states() === "syncing")
        expect(proposer.times).toMatchObject({ writtenMicros: 10, durableMicros: 20 })
      })
    ))

  it("does not let news of a single partition wait for the end of the tick, unless other messages are waiting", () =>
    run(
      Effect.gen(function* () {
        const { proposer, write, commit } = yield* services
        yield* write(3)
        let received = 0
        for (const logId of [0, 1]) proposer.register(logId, noting("", []))
        const tell = proposer.join({ receive: () => received++, afterRound: () => {} })
        const acknowledge = (entries: number) =>
          tell({ _tag: "ProposalAcknowledgement", first: 4, end: 4 + entries } as QuorumMessage)
        const isAtOnce = Effect.fnUntraced(function* (send: () => void) {
          yield* turns(5)
          const before = received
          send()
          return received > before
        })
        const lone = [() => commit([1], [1]), () => acknowledge(1)]
        const others = [() => commit([0], [1]), () => acknowledge(2), () => [tell({ _tag: "Wake" }), acknowledge(1)]]
        expect(yield* Effect.forEach([...lone, ...others], isAtOnce)).toEqual([true, true, false, false, false])
      })
    ))

  it("tells `fibers` what its oldest batches are waiting for", () =>
    run(
      Effect.gen(function* () {
        const { proposer, events, writer, write, commit } = yield* services
        const view = Effect.map(Effect.andThen(turns(5), Fibers), (all) => all.list({ limit: 1 }).fibers[0])
        expect(yield* view).toMatchObject({ name: "batch proposer", part: "partitions", activity: "idle" })
        const writing = write(1)
        events.reserved()
        proposer.batches.follow(false)
        yield* writing
        commit([], [])
        const first = "batch 1 waits for a quorum with 1 append"
        expect(yield* view).toMatchObject({ activity: "busy", waitsFor: first, sinceMs: 0 })
        yield* write(1)
        writer.canWrite = false
        const listed = `${first}, batch 2 waits for its fsync, batch 3 waits for the disk`
        for (const [i, rest] of ["", ", and 1 more is in flight", ", and 2 more are in flight"].entries()) {
          events.opened(3 + i)
          expect((yield* view)?.waitsFor).toBe(listed + rest)
        }
      }).pipe(Effect.provideService(Fibers, new FiberRegistry()))
    ))

  it("counts as stuck if its oldest batch has waited for the disk for a minute", () =>
    run(
      Effect.gen(function* () {
        const { proposer, events } = yield* services
        const activity = Effect.map(Fibers, (all) => all.list({ limit: 1 }).fibers[0]?.activity)
        events.opened(1)
        yield* turns(5)
        Object.assign(proposer.batches.oldestUnsynced!, { openedMicros: monotonicMicros() + 60_000_000 })
        expect(yield* activity).toBe("busy")
        Object.assign(proposer.batches.oldestUnsynced!, { openedMicros: monotonicMicros() - 60_000_000 })
        expect(yield* activity).toBe("stuck")
      }).pipe(Effect.provideService(Fibers, new FiberRegistry()))
    ))

  it("takes messages and a failure before the WAL has started, and logs an owner's defect", () =>
    run(
      Effect.gen(function* () {
        const logged: Array<unknown> = []
        const logger = Logger.layer([Logger.make(({ message }) => logged.push(message))])
        const built = yield* Effect.provide(Layer.build(BatchProposerModule.layer), logger)
        const proposer = Context.get(built, BatchProposer)
        let rounds = 0
        proposer.join({ receive: () => {}, afterRound: () => rounds++ })({ _tag: "Wake" })
        yield* until("the round", () => rounds === 1)
        proposer.register(1, {
          durable: () => {},
          failed: () => {
            throw new Error("planted")
          }
        })
        Context.get(built, WalEvents).failed(new WalFailed({ reason: "EIO" }))
        expect([(yield* proposer.failure).reason, String(logged)]).toEqual(["EIO", expect.stringContaining("planted")])
      })
    ))

  it("does not take a message after its shutdown for a failure", () =>
    run(
      Effect.gen(function* () {
        const { proposer, failures } = yield* Effect.scoped(services)
        proposer.join({ receive: () => {}, afterRound: () => {} })({ _tag: "Wake" })
        expect(failures).toEqual([])
      })
    ))

  it("fails the WAL instead of losing a message if its mailbox overflows", () =>
    run(
      Effect.gen(function* () {
        const { proposer, failures } = yield* services
        const flood = () => Array.from({ length: 10_000 }, () => tell({ _tag: "Tick" }))
        const tell = proposer.join({ receive: ({ _tag }) => _tag === "Wake" && flood(), afterRound: () => {} })
        tell({ _tag: "Wake" })
        yield* until("the failure", () => failures.length > 0)
        expect(failures).toEqual([expect.stringContaining("overflowed")])
      })
    ))

  it("reports each log's last offset in a group commit, and also the one before a truncation", () =>
    run(
      Effect.gen(function* () {
        const { proposer, events, write, commit } = yield* services
        yield* write(1)
        const told: Array<string> = []
        proposer.register(1, noting("a", told))
        proposer.register(2, noting("b", told))
        proposer.onSealed((sequence) => told.push(`sealed ${sequence}`))
        // The committer's arrays may end with the records of an earlier commit.
        commit([1, 1, 1, 1, 2, 1, 2], [5, 9, 9, 7, 8, 0, 99], 6)
        events.sealed(1)
        expect(told).toEqual(["a 9", "a 7", "b 8", "sealed 1"])
        expect(proposer.stats).toEqual({ proposals: 1, frames: 6 })
      })
    ))

  it("copies what it cannot process immediately", () =>
    run(
      Effect.gen(function* () {
        const { proposer, write, commit } = yield* services
        yield* write(2)
        const told: Array<string> = []
        const streams = [1]
        proposer.register(1, {
          durable: (endOffset) => {
            told.push(`a ${endOffset}`)
            // The next notification arrives while this one is being processed. Then the committer reuses its arrays.
            if (endOffset !== 1) return
            const ends = [2]
            commit(streams, ends)
            streams[0] = ends[0] = 99
          },
          failed: () => {}
        })
        commit([1], [1])
        yield* until("both", () => told.length === 2)
        expect(told).toEqual(["a 1", "a 2"])
      })
    ))

  it("ignores WAL records without an offset, and logs that no longer have an owner", () =>
    run(
      Effect.gen(function* () {
        const { proposer, write, commit } = yield* services
        yield* write(2)
        const told: Array<string> = []
        proposer.register(1, noting("a", told))
        proposer.register(2, noting("b", told))
        proposer.unregister(2)
        commit([1, 2, 7, 1], [0, 5, 5, 4])
        yield* until("the notification", () => told.length > 0)
        yield* turns(5)
        expect(told).toEqual(["a 4"])
      })
    ))

  it("notifies every owner of a failure once, even if one throws, and completes `failure`", () =>
    run(
      Effect.gen(function* () {
        const { proposer, events } = yield* services
        const told: Array<string> = []
        proposer.register(1, noting("a", told))
        proposer.register(2, {
          durable: () => {},
          failed: () => {
            throw new Error("planted")
          }
        })
        proposer.register(3, noting("c", told))
        events.failed(new WalFailed({ reason: "EIO" }))
        expect(told).toEqual(["a failed", "c failed"])
        expect((yield* proposer.failure).reason).toBe("EIO")
      })
    ))

  it("reports the group commits that succeeded before a failure in the same tick", () =>
    run(
      Effect.gen(function* () {
        const { proposer, events, write, commit } = yield* services
        yield* write(1)
        const told: Array<string> = []
        proposer.register(1, noting("a", told))
        proposer.register(2, noting("b", told))
        proposer.join({ receive: () => {}, afterRound: () => {} })
        commit([1, 2], [1, 1])
        expect(told).toEqual([])
        events.failed(new WalFailed({ reason: "EIO" }))
        expect(told).toEqual(["a 1", "b 1", "a failed", "b failed"])
      })
    ))

  it("reports a failed sync to each producer once", () =>
    run(
      Effect.gen(function* () {
        const disk = new SimulatedDisk(1)
        const node = yield* startNode(disk)
        const partitions = [1, 2].map((stream) => node.partition(stream))
        yield* turns(20)
        disk.manualSyncs = true
        const responses = new Responses()
        for (let i = 0; i < 10; i++) responses.send(partitions[i % 2]!, `${i}`, batchOf(1))
        yield* until("a sync under way", () => disk.pendingSyncs.length > 0)
        disk.finishSync(0, "EIO")
        yield* node.proposer.failure
        yield* turns(10)
        expect(responses.told.map((line) => line.slice(line.indexOf(":") + 2))).toEqual(
          Array.from({ length: 10 }, () => `error ${ErrorCode.KAFKA_STORAGE_ERROR}`)
        )
        disk.manualSyncs = false
      })
    ))
})
