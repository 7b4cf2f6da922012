import { Effect, Exit, Logger } from "effect"
import { describe, expect, it } from "vitest"
import { SimulatedDisk } from "../../../../../test/durability/SimulatedDisk.ts"
import {
  appendWaiting,
  ModelLog,
  makeBatch,
  openStream,
  readAll,
  start,
  sweep,
  type World
} from "../log/PartitionStoreWorld.ts"

const run = <A>(effect: Effect.Effect<A, unknown>): Promise<A> =>
  Effect.runPromise(effect.pipe(Effect.provide(Logger.layer([]))))

/** The data that must survive: each log, and how much of it was durable. */
class Truth {
  readonly logs = new Map<number, ModelLog>()
  readonly durableEnds = new Map<number, number>()

  constructor(streams: number) {
    for (let logId = 1; logId <= streams; logId++) this.logs.set(logId, new ModelLog())
  }
  flushed(): void {
    for (const [logId, log] of this.logs) this.durableEnds.set(logId, log.end)
  }
}

const STREAMS = 4

/** Writes about two WAL segments: a busy partition (with a producer id), and quiet ones that are relocated twice. */
const script = (world: World, truth: Truth) =>
  Effect.gen(function* () {
    for (let logId = 1; logId <= STREAMS; logId++) world.stores.find(logId) ?? openStream(world, logId)
    sweep(world)
    world.flusher.start()
    for (let i = 0; i < 150; i++) {
      const quiet = i % 12 === 0
      const logId = quiet ? 2 + ((i / 12) % (STREAMS - 1)) : 1
      const shape = quiet ? { records: 1, bytes: 60 } : { records: 2, bytes: 4_000 }
      const sequence = truth.logs.get(logId)!.end
      const producer = logId === 1 ? { producer: { id: 9, epoch: 0, sequence } } : {}
      const batch = makeBatch({ ...shape, timestamp: 1000 + i, ...producer })
      truth.logs.get(logId)!.add(yield* appendWaiting(world, world.stores.find(logId)!, batch))
      if (i % 10 !== 9) continue
      yield* world.wal.awaitDurable
      truth.flushed()
    }
    yield* world.wal.awaitDurable
    truth.flushed()
    yield* world.flusher.idle
    truth.logs.get(1)!.start = 40
    world.stores.find(1)!.startAt(40)
    yield* world.wal.awaitDurable
  })

/** Checks that the recovered log holds all durable data and nothing else, and accepts an append. */
const verify = (world: World, truth: Truth, what: string) =>
  Effect.gen(function* () {
    for (const [logId, log] of truth.logs) {
      const store = openStream(world, logId)
      const from = store.logStartOffset
      expect([0, log.start], what).toContain(from)
      expect(store.logEndOffset, what).toBeGreaterThanOrEqual(truth.durableEnds.get(logId) ?? 0)
      expect(store.logEndOffset, what).toBeLessThanOrEqual(log.end)
      const bytes = yield* readAll(store, from, store.logEndOffset, 30_000)
      log.batches = log.batches.filter((batch) => batch.end <= store.logEndOffset)
      expect(Buffer.compare(bytes, log.from(from)), `${what}: bytes of stream ${logId}`).toBe(0)
      log.start = from
      if (logId !== 1 || store.logEndOffset === from) continue
      const [producer] = [...store.producers.entries()]
      expect(producer?.lastSequence, what).toBe(store.logEndOffset - 1)
    }
  })

const crashAt = (operation: number, seed: number) =>
  Effect.gen(function* () {
    const disk = new SimulatedDisk(seed)
    let next: SimulatedDisk | undefined
    disk.onOperation = () => {
      if (disk.operations === operation) next = disk.crash("uneven", seed)
    }
    const truth = new Truth(STREAMS)
    const started = yield* Effect.exit(start(disk.service))
    if (Exit.isSuccess(started)) {
      const ended = yield* Effect.exit(
        Effect.raceFirst(
          script(started.value, truth),
          died(() => next !== undefined)
        )
      )
      yield* started.value.close
      // The crash completes pending syncs before it returns, so all of the above may have happened inside it.
      yield* Effect.yieldNow
      if (next === undefined && Exit.isFailure(ended)) yield* ended
    }
    const what = `crash after operation ${operation}`
    if (next === undefined) return false
    const again = yield* start(next.service)
    yield* verify(again, truth, what)
    // The second run flushes what the first run started, and also ends with a crash.
    const last = yield* Effect.exit(script(again, truth))
    expect(Exit.isSuccess(last), what).toBe(true)
    const third = next.crash("uneven", seed + 1)
    yield* again.close
    const world = yield* start(third.service)
    truth.flushed()
    yield* verify(world, truth, `${what}, second life`)
    yield* world.close
    return true
  })

/** Calls to a crashed disk may never complete, so do not wait for them. */
const died = (isDead: () => boolean) =>
  Effect.gen(function* () {
    let turns = 0
    while (turns < 200) {
      yield* Effect.yieldNow
      if (isDead()) turns++
    }
  })

describe("a crash while flushing", () => {
  it("after any operation of the disk loses nothing that was durable", async () => {
    const step = Number(process.env.EVERY ?? 3)
    let operation = 1
    while (await run(crashAt(operation, operation * 31))) operation += step
    expect(operation).toBeGreaterThan(150)
  }, 240_000)

  it("a failed write or sync of a segment file leaves the log readable, and is repaired later", () =>
    run(
      Effect.gen(function* () {
        for (const [operation, code] of [
          ["write", "ENOSPC"],
          ["datasync", "EIO"],
          ["open", "EMFILE"]
        ] as const) {
          const disk = new SimulatedDisk(5)
          const world = yield* start(disk.service)
          const truth = new Truth(STREAMS)
          let rejected = 0
          disk.reject = (asked, path) =>
            asked === operation && path.endsWith(".log") && rejected < 3 && ++rejected > 0 ? code : undefined
          yield* script(world, truth)
          expect(rejected, operation).toBe(3)
          expect(world.stores.find(1)!.segments.files.length).toBeGreaterThan(0)
          const bytes = yield* readAll(world.stores.find(1)!, 40, truth.logs.get(1)!.end, 30_000)
          expect(Buffer.compare(bytes, truth.logs.get(1)!.from(40))).toBe(0)
          yield* world.close
        }
      })
    ))
})
