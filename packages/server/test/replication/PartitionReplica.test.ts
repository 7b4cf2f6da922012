import { EPOCHS_MAX } from "@chronik-effect/core/log/LeaderEpochs.ts"
import { ProducerState } from "@chronik-effect/core/log/ProducerState.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { setBaseOffset, setPartitionLeaderEpoch } from "@chronik-effect/core/record/RecordBatch.ts"
import type { Batch } from "@chronik-effect/core/replication/AppendRequest.ts"
import type { ReplicaWrite } from "@chronik-effect/core/replication/Output.ts"
import type { SendPlan } from "@chronik-effect/core/replication/SendPlan.ts"
import { Watermarks } from "@chronik-effect/core/replication/Watermarks.ts"
import { Actor } from "@chronik-effect/server/actor/Actor.ts"
import { Passages } from "@chronik-effect/server/observe/Passages.ts"
import { Recorder } from "@chronik-effect/server/observe/Recorder.ts"
import { CatchUpThrottle } from "@chronik-effect/server/replication/CatchUpThrottle.ts"
import { Partition } from "@chronik-effect/server/replication/Partition.ts"
import { PartitionReplica, type ReplicaParts } from "@chronik-effect/server/replication/PartitionReplica.ts"
import { PartitionState } from "@chronik-effect/server/replication/PartitionState.ts"
import { recoveredReplica } from "@chronik-effect/server/replication/ReplicaWriter.ts"
import { ReplicaWrites } from "@chronik-effect/server/replication/ReplicaWrites.ts"
import { Effect, Logger, Queue } from "effect"
import { TestClock } from "effect/testing"
import { describe, expect, it, vi } from "vitest"
import { SimulatedDisk } from "../../../../test/durability/SimulatedDisk.ts"
import { type Ambient, withAmbient } from "../Ambient.ts"
import { append, makeBatch, openStream, SETTINGS, start, type World } from "../storage/log/PartitionStoreWorld.ts"
import { turns, until } from "./PartitionHarness.ts"

const run = <A>(effect: Effect.Effect<A, unknown, Ambient>): Promise<A> =>
  Effect.runPromise(effect.pipe(withAmbient, Effect.provide(Logger.layer([]))))

const batchAt = (baseOffset: number, records: number, epoch = 0): Batch<Uint8Array> => {
  const data = makeBatch({ records, bytes: 20 * records })
  setBaseOffset(data, 0, baseOffset)
  setPartitionLeaderEpoch(data, 0, epoch)
  return { epoch, baseOffset, endOffset: baseOffset + records, data }
}

/**
 * A replica over a real store, with the test supplying the state machine's writes. `readable` signals that a follower's
 * records are available.
 */
const replicaOn = (world: World, readable: () => void = () => {}) =>
  Effect.gen(function* () {
    const context = yield* Effect.context<never>()
    const store = openStream(world, 1)
    const nothing = (): void => {}
    const writes = new ReplicaWrites(world.wal, yield* Queue.unbounded<void>(), nothing)
    yield* writes.run
    const parts: ReplicaParts = {
      needsFullReplicas: () => false,
      cluster: { contact: () => "kept", brokers: () => new Map(), isLost: () => false },
      stuck: () => {},
      node: { pauses: new Set() } as ReplicaParts["node"],
      pauseMsMax: 0,
      msAt: (micros: number) => micros / 1000,
      writes,
      history: new CatchUpThrottle(),
      recorder: new Recorder(),
      fork: Effect.runForkWith(context),
      tookOver: nothing,
      deposed: nothing,
      drop: nothing
    }
    const config = { leaderEpoch: 0, replicas: 1, inSyncReplicas: 1, settings: SETTINGS }
    const state = new PartitionState(store, config, { ...world, passages: new Passages(), nowMillis: () => 0 })
    const spawn = yield* Actor.spawner
    const replica = new PartitionReplica(
      state,
      parts,
      (commit) => new Partition({ internal: false, state, commit, spawn, fork: parts.fork })
    )
    // These two would ask the state machine, whose part the test plays.
    Object.assign(replica, { readable })
    let sequence = 0
    const write = (one: ReplicaWrite<Uint8Array>) => replica.write(++sequence, one)
    return { store, replica, write, writes }
  })

const planOf = (from: number, limit: number): SendPlan => ({
  node: 2,
  epoch: 9,
  previous: { epoch: 0, offset: from },
  markers: [],
  from,
  limit,
  maxBytes: 1_000_000,
  atStart: false,
  bulk: false,
  watermarkOnly: false
})

/** Returns the [base, end) range of each batch that a follower would be sent. */
const sent = (replica: PartitionReplica, from: number, limit: number) =>
  replica.read(planOf(from, limit))?.batches.map(({ baseOffset, endOffset }) => [baseOffset, endOffset])

describe("a replica's log", () => {
  it("has no gaps where the leader's log was compacted, and may be truncated inside such a range", () =>
    run(
      Effect.scoped(
        Effect.gen(function* () {
          const disk = new SimulatedDisk(3)
          const world = yield* start(disk.service)
          const { store, replica, write } = yield* replicaOn(world)
          write({ _tag: "Batches", batches: [batchAt(0, 2), batchAt(10, 3)], endOffset: 20 })
          yield* world.wal.awaitDurable
          expect(sent(replica, 0, 20)).toEqual([
            [0, 2],
            [2, 10],
            [10, 13],
            [13, 20]
          ])
          write({ _tag: "Truncate", to: { epoch: 0, offset: 16 } })
          write({ _tag: "Marker", marker: { epoch: 4, offset: 16, unclean: false } })
          write({ _tag: "Batches", batches: [batchAt(16, 1, 4)], endOffset: 17 })
          yield* world.wal.awaitDurable
          expect(sent(replica, 10, 17)).toEqual([
            [10, 13],
            [13, 16],
            [16, 17]
          ])
          const next = disk.crash("uneven", 1)
          yield* world.close
          const again = yield* start(next.service)
          const { markers, logEndOffset } = recoveredReplica(openStream(again, 1))
          expect(logEndOffset).toBe(17)
          expect(markers.map(({ epoch, offset }) => [epoch, offset])).toEqual([
            [0, 0],
            [4, 16]
          ])
          expect(store.logId).toBe(1)
          yield* again.close
        })
      )
    ))

  it.each([13, 20])("reports a write with gaps only with its last WAL record, which ends at %i", (endOffset) =>
    run(
      Effect.scoped(
        Effect.gen(function* () {
          const world = yield* start(new SimulatedDisk(3).service)
          const { store, write } = yield* replicaOn(world)
          const [appends, marks] = [vi.spyOn(store, "append"), vi.spyOn(store, "mark")]
          write({ _tag: "Batches", batches: [batchAt(0, 2), batchAt(5, 1), batchAt(10, 3)], endOffset })
          const sequences = [...appends.mock.calls.map((call) => call[5]), ...marks.mock.calls.map(([one]) => one)]
          expect([store.logEndOffset, sequences.pop(), new Set(sequences)]).toEqual([endOffset, 1, new Set([0])])
          yield* world.close
        })
      )
    )
  )

  it("gets the original bytes if they wait for space while the connection's memory is reused", () =>
    run(
      Effect.scoped(
        Effect.gen(function* () {
          const world = yield* start(new SimulatedDisk(3).service)
          const { store, write, writes } = yield* replicaOn(world)
          let hasSpace = false
          writes.put(() => hasSpace)
          const batch = batchAt(0, 2)
          const came = batch.data.slice()
          write({ _tag: "Batches", batches: [batch], endOffset: 2 })
          batch.data[batch.data.length - 2]! ^= 0xff
          hasSpace = true
          yield* writes.written
          expect(store.read(0, 2, 1_000, true).slices).toEqual([came])
          yield* world.close
        })
      )
    ))

  it("writes only its promise, of the writes that were waiting for space when it was removed", () =>
    run(
      Effect.scoped(
        Effect.gen(function* () {
          const disk = new SimulatedDisk(3)
          const world = yield* start(disk.service)
          const { store, write, writes } = yield* replicaOn(world)
          let hasSpace = false
          writes.put(() => hasSpace)
          write({ _tag: "Promise", epoch: 4 })
          write({ _tag: "Marker", marker: { epoch: 4, offset: 0, unclean: false } })
          write({ _tag: "Batches", batches: [batchAt(0, 2, 4)], endOffset: 2 })
          world.stores.drop(store, 2)
          yield* world.stores.context.journal.checkpoint()
          hasSpace = true
          yield* writes.written
          yield* world.wal.awaitDurable
          // This also holds before the drop record has found space in the WAL.
          const next = disk.crash("uneven", 1)
          yield* world.close
          const again = yield* start(next.service)
          const found = openStream(again, 1)
          expect([found.logEndOffset, found.epochs.size, found.manifest.state.promised]).toEqual([0, 0, 4])
          yield* again.close
        })
      )
    ))

  it("remembers after a crash the producer state from before the offset where it was reset", () =>
    run(
      Effect.scoped(
        Effect.gen(function* () {
          const disk = new SimulatedDisk(5)
          const world = yield* start(disk.service)
          const { store, write } = yield* replicaOn(world)
          write({ _tag: "Batches", batches: [batchAt(0, 5)], endOffset: 5 })
          // The leader has deleted these records, and no other replica knows of them.
          const batch = makeBatch({ records: 2, bytes: 40, producer: { id: 7, epoch: 0, sequence: 4 } })
          const leader = new ProducerState()
          leader.appended(batch, 0, 48, 0)
          write({ _tag: "Reset", to: { epoch: 3, offset: 50 }, unclean: false, state: leader.encode() })
          yield* world.wal.awaitDurable
          const duplicate = { errorCode: 0, duplicate: { baseOffset: 48, endOffset: 50 } }
          expect(store.producers.check(batch, 0, 0)).toEqual(duplicate)
          const next = disk.crash("uneven", 1)
          yield* world.close
          const again = yield* start(next.service)
          const found = openStream(again, 1)
          expect([found.logStartOffset, found.logEndOffset]).toEqual([50, 50])
          expect(found.producers.check(batch, 0, 0)).toEqual(duplicate)
          yield* again.close
        })
      )
    ))

  it("holds read_committed consumers back at a recovered transaction before anything new is committed", () =>
    run(
      Effect.scoped(
        Effect.gen(function* () {
          const world = yield* start(new SimulatedDisk(5).service)
          const producer = { producerId: 7, producerEpoch: 0, baseSequence: 0, transactional: true }
          append(openStream(world, 1), buildBatch([{ value: new Uint8Array(1) }], producer))
          const { replica } = yield* replicaOn(world)
          replica.attach({ replica: { watermarks: new Watermarks(0, 1, 1) } } as Parameters<typeof replica.attach>[0])
          expect(replica.partition).toMatchObject({ highWatermark: 1, lastStableOffset: 0, isEpochCommitted: false })
          yield* world.close
        })
      )
    ))

  it("resets to the leader's log start, even inside a batch", () =>
    run(
      Effect.scoped(
        Effect.gen(function* () {
          const world = yield* start(new SimulatedDisk(4).service)
          const { store, replica, write } = yield* replicaOn(world)
          write({ _tag: "Batches", batches: [batchAt(0, 5)], endOffset: 5 })
          write({ _tag: "Reset", to: { epoch: 3, offset: 55 }, unclean: true, state: undefined })
          write({ _tag: "Batches", batches: [batchAt(50, 10, 3), batchAt(60, 1, 3)], endOffset: 61 })
          yield* world.wal.awaitDurable
          expect([store.logStartOffset, store.logEndOffset]).toEqual([55, 61])
          expect(sent(replica, 55, 61)).toEqual([
            [50, 60],
            [60, 61]
          ])
          expect(recoveredReplica(store).markers).toEqual([{ epoch: 3, offset: 55, unclean: true }])
          yield* world.close
        })
      )
    ))

  it("gets no epoch before one into which an earlier release has merged others", () =>
    run(
      Effect.scoped(
        Effect.gen(function* () {
          const world = yield* start(new SimulatedDisk(4).service)
          const { store, write } = yield* replicaOn(world)
          store.beginEpoch(9)
          write({ _tag: "Batches", batches: [batchAt(0, 5, 3)], endOffset: 5 })
          for (let i = 1; i < EPOCHS_MAX; i++) store.beginEpoch(9 + i)
          expect(recoveredReplica(store).markers[0]).toEqual({ epoch: 9, offset: 0, unclean: false })
          yield* world.close
        })
      )
    ))

  /** Five records in a segment file that has not been read recently, and a follower that lacks them. */
  const withColdFile = (
    reject: SimulatedDisk["reject"],
    use: (replica: PartitionReplica, told: { readable: number }, leased: () => number) => Effect.Effect<void>
  ) =>
    run(
      Effect.gen(function* () {
        const disk = new SimulatedDisk(6)
        const world = yield* start(disk.service, { warmBytes: 0 })
        const told = { readable: 0 }
        const { store, replica, write } = yield* replicaOn(world, () => void told.readable++)
        write({ _tag: "Batches", batches: [batchAt(0, 5)], endOffset: 5 })
        yield* world.wal.awaitDurable
        world.flusher.start()
        yield* world.flusher.flushNow(store)
        disk.reject = reject
        expect(sent(replica, 0, 5)).toBeUndefined()
        yield* use(replica, told, () => world.stores.context.buffers.leasedBytes)
        yield* world.close
      }).pipe(Effect.scoped, Effect.provide(TestClock.layer()))
    )

  it("is read again for a follower when a read has failed", () => {
    let reads = 0
    return withColdFile(
      (operation) => (operation === "read" && reads++ === 0 ? "EIO" : undefined),
      (replica, told) =>
        Effect.gen(function* () {
          yield* turns(50)
          // Not immediately: a failing disk must not be retried in a tight loop.
          expect([reads, told.readable]).toEqual([1, 0])
          yield* TestClock.adjust(1_000)
          expect(told.readable).toBe(1)
          expect(sent(replica, 0, 5)).toBeUndefined()
          yield* until("it has been read", () => told.readable === 2)
          expect(sent(replica, 0, 5)).toEqual([[0, 5]])
        })
    )
  })

  it.each([
    ["has left", (replica: PartitionReplica) => replica.dropped(1)],
    ["leads no longer", (replica: PartitionReplica) => replica.leftEpoch()]
  ])("releases the data read for a follower when the replica %s", (_, end) =>
    withColdFile(
      () => undefined,
      (replica, _told, leased) =>
        Effect.gen(function* () {
          yield* until("the read is under way", () => leased() > 0)
          replica.attach({ replica: { watermarks: new Watermarks(0, 5, 5) } } as Parameters<typeof replica.attach>[0])
          expect([replica.isReading(2), replica.isReading(3)]).toEqual([true, false])
          end(replica)
          yield* turns(50)
          expect(leased()).toBe(0)
        })
    )
  )
})

it("sends a copy of the newest batch if the commit ring gives no lease", () =>
  run(
    Effect.gen(function* () {
      const world = yield* start(new SimulatedDisk(1).service)
      const { store, replica, write } = yield* replicaOn({ ...world, wal: { ...world.wal, lease: () => undefined } })
      const batch = batchAt(0, 1)
      write({ _tag: "Batches", batches: [batch], endOffset: 1 })
      const { data } = replica.read(planOf(0, 1))!.batches[0]!
      expect(data).toEqual(batch.data)
      expect(data.buffer === world.wal.view(store.index.address(0), 1)!.buffer).toBe(false)
      yield* world.close
    }).pipe(Effect.scoped)
  ))
