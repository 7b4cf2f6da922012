import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { buildMarkerBatch } from "@chronik-effect/core/record/ControlRecord.ts"
import * as ScrubModule from "@chronik-effect/server/storage/cleaning/Scrub.ts"
import type { PartitionStore } from "@chronik-effect/server/storage/log/PartitionStore.ts"
import { PartitionStores } from "@chronik-effect/server/storage/log/PartitionStores.ts"
import { snapshotPath } from "@chronik-effect/server/storage/log/ProducerSnapshots.ts"
import { Context, Effect, Layer, Logger } from "effect"
import { expect, it } from "vitest"
import { SimulatedDisk } from "../../../../../test/durability/SimulatedDisk.ts"
import type { Disk } from "../../../src/io/disk/Disk.ts"
import { type Ambient, withAmbient } from "../../Ambient.ts"
import { appendWaiting, makeBatch, openStream, SETTINGS, start, type World } from "./PartitionStoreWorld.ts"

const run = <A>(effect: Effect.Effect<A, unknown, Ambient>): Promise<A> =>
  Effect.runPromise(effect.pipe(withAmbient, Effect.provide(Logger.layer([]))))

const open = (world: World) =>
  openStream(world, 1, { ...SETTINGS, segmentBytes: 100_000, producerExpirationMs: Number.MAX_SAFE_INTEGER })

const inTransaction = (producerId: number, baseSequence: number) =>
  buildBatch([{ timestamp: 1000, value: new Uint8Array(25_000) }], {
    producerId,
    producerEpoch: 0,
    baseSequence,
    transactional: true
  })

const abort = (producerId: number) =>
  buildMarkerBatch({ producerId, producerEpoch: 0, committed: false, coordinatorEpoch: 0, timestamp: 1000 })

const records = (producerId: number) => [0, 1, 2].map((sequence) => inTransaction(producerId, sequence))

const write = (world: World, batches: ReadonlyArray<Uint8Array>) =>
  Effect.forEach(batches, (batch) => appendWaiting(world, open(world), batch))

/** Writes to another partition until the WAL has recycled everything before. */
const pushOut = Effect.fnUntraced(function* (world: World) {
  world.flusher.start()
  const filler = openStream(world, 99)
  for (let i = 0; i < 30; i++) yield* appendWaiting(world, filler, makeBatch({ records: 1, bytes: 30_000 }))
  yield* world.wal.awaitDurable
  yield* world.flusher.idle
})

const crash = Effect.fnUntraced(function* (disk: SimulatedDisk, world: World) {
  yield* world.wal.awaitDurable
  const left = disk.crash("uneven", 1)
  yield* world.close
  return left
})

const scrubOnce = Effect.fnUntraced(function* ({ stores }: World) {
  const layer = ScrubModule.layer(
    () => ({ bytesPerSecond: 1e12, intervalMs: 1 }),
    () => () => {}
  )
  const built = yield* Layer.build(Layer.provide(layer, Layer.succeed(PartitionStores, stores)))
  while (Context.get(built, ScrubModule.Scrub).stats.passes === 0) yield* Effect.yieldNow
}, Effect.scoped)

/** A first snapshot file has producer 1's transaction as open, and the listed one as aborted. The WAL holds no batch. */
const twoSnapshots = Effect.gen(function* () {
  const disk = new SimulatedDisk(1)
  const world = yield* start(disk.service, { inlineSnapshotBytesMax: 0 })
  // The first checkpoint is older than the first producer.
  yield* write(world, [makeBatch({ records: 1, bytes: 30_000 })])
  yield* pushOut(world)
  for (const batches of [records(1), [abort(1), ...records(2)]]) {
    yield* write(world, batches)
    yield* pushOut(world)
  }
  const store = open(world)
  return { disk, world, store, path: snapshotPath(store, store.manifest.state.snapshot!.stored!.id) }
})

const stateOf = ({ producers }: PartitionStore) => ({
  aborted: producers.transactions.aborted.map(({ firstOffset, lastOffset }) => [firstOffset, lastOffset]),
  open: [1, 2, 3].map((producerId) => producers.transactions.firstOffsetOf(producerId)),
  duplicate: producers.check(inTransaction(2, 2), 0, 1000).duplicate?.baseOffset
})
const STATE = { aborted: [[1, 4]], open: [-1, 5, -1], duplicate: 7 }

const stateAfterStart = Effect.fnUntraced(function* (disk: SimulatedDisk) {
  const world = yield* start(disk.service)
  const state = stateOf(open(world))
  yield* world.close
  return state
})

const HARMS = {
  missing: (disk: Disk["Service"], path: string) => disk.remove(path),
  damaged: (disk: Disk["Service"], path: string) => {
    const file = disk.open(path, "write")
    file.write(Uint8Array.of(0xff), 0, 1, 41)
    file.close()
  }
}

it.each(["missing", "damaged"] as const)("rebuilds the state from the log if the snapshot is %s", (harm) =>
  run(
    Effect.gen(function* () {
      const { disk, world, store, path } = yield* twoSnapshots
      expect(stateOf(store)).toEqual(STATE)
      const left = yield* crash(disk, world)
      HARMS[harm](left.service, path)
      expect(yield* stateAfterStart(left)).toEqual(STATE)
    })
  )
)

it("rebuilds the state if the snapshot was lost during a graceful shutdown, and the node crashes later", () =>
  run(
    Effect.gen(function* () {
      const { disk, world, path } = yield* twoSnapshots
      yield* world.close
      disk.service.remove(path)
      disk.service.syncDirectory(path.slice(0, path.lastIndexOf("/")))
      expect(yield* stateAfterStart(yield* crash(disk, yield* start(disk.service)))).toEqual(STATE)
    })
  ))

it("does not reopen a transaction from an older snapshot if its marker has been deleted", () =>
  run(
    Effect.gen(function* () {
      const { disk, world, store, path } = yield* twoSnapshots
      store.startAt(store.logEndOffset)
      const left = yield* crash(disk, world)
      left.service.remove(path)
      expect((yield* stateAfterStart(left)).open[0]).toBe(-1)
    })
  ))

it("saves no state that a read error has left incomplete", () =>
  run(
    Effect.gen(function* () {
      const { disk, world, path } = yield* twoSnapshots
      yield* write(world, records(3))
      const left = yield* crash(disk, world)
      left.service.remove(path)
      const broken = yield* start(left.service)
      left.reject = (operation, name) => (operation === "read" && name.endsWith(".log") ? "EIO" : undefined)
      expect(open(broken).failure?.kind).toBe("damaged")
      left.reject = () => undefined
      yield* pushOut(broken)
      expect(yield* stateAfterStart(yield* crash(left, broken))).toEqual({ ...STATE, open: [-1, 5, 8] })
    })
  ))

it("saves no state that was rebuilt from a damaged file, so that restoring the file restores the state", () =>
  run(
    Effect.gen(function* () {
      const { disk, world, store, path } = yield* twoSnapshots
      const file = store.segments.find(4)
      const { position } = file.locate(4)
      yield* write(world, records(3))
      const left = yield* crash(disk, world)
      const setMagic = ({ service }: SimulatedDisk, magic: number) => {
        const handle = service.open(file.logPath, "write")
        handle.write(Uint8Array.of(magic), 0, 1, position + 16)
        handle.datasyncNow()
        handle.close()
      }
      HARMS.damaged(left.service, path)
      setMagic(left, 0)
      const damaged = yield* start(left.service)
      expect(open(damaged).failure?.kind).toBe("damaged")
      setMagic(left, 2)
      yield* scrubOnce(damaged)
      expect(open(damaged).failure?.kind).toBe("damaged")
      yield* pushOut(damaged)
      expect(yield* stateAfterStart(yield* crash(left, damaged))).toEqual({ ...STATE, open: [-1, 5, 8] })
    })
  ))
