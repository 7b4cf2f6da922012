/**
 * Small and large batches, truncations and deletions over several process runs. Each run ends with a shutdown or with a
 * crash at a random disk operation, so each start finds what the previous run left unfinished.
 */
import { Prng } from "@chronik-effect/core/base/Prng.ts"
import { liveName } from "@chronik-effect/server/storage/wal/WalFile.ts"
import { Effect, Logger } from "effect"
import { expect, it } from "vitest"
import { SimulatedDisk } from "../../../../../test/durability/SimulatedDisk.ts"
import {
  appendWaiting,
  DATA,
  ModelLog,
  makeBatch,
  openStream,
  readAll,
  start,
  type World
} from "./PartitionStoreWorld.ts"

/** Set `SEEDS=500` for a longer fuzz run. */
const SEEDS = Number(process.env.SEEDS ?? 8)
const LIVES = 4
/** The crash images per run. Each is recovered, and the next run continues from one of them. */
const CRASHES = 6
/** Batches, of one record each. */
const TRUNCATION_MAX = 8
const OPTIONS = { directBytesMin: 10_000 }
/**
 * The number and size of batches: more small ones than a large one writes along with itself, more than a segment, and a
 * few.
 */
const BACKLOG = [260, 10] as const
const LARGE = [18, 20_000] as const
const RUNS = [
  [],
  [BACKLOG, LARGE],
  [BACKLOG, LARGE],
  [LARGE],
  [
    [40, 5_000],
    [2, 20_000]
  ]
] as const

interface Crash {
  readonly disk: SimulatedDisk
  readonly durableEnd: number
}

/** Opens the log, compares it with the model, and returns its end offset. */
const verified = Effect.fnUntraced(function* (world: World, model: ModelLog, durableEnd: number) {
  const store = openStream(world, 1)
  const end = store.logEndOffset
  expect(end).toBeGreaterThanOrEqual(durableEnd)
  const from = store.logStartOffset
  expect(from).toBeLessThanOrEqual(model.start)
  const expected = Buffer.concat(model.batches.slice(from, end).map(({ bytes }) => bytes))
  expect(Buffer.compare(yield* readAll(store, from, end, 1e6), expected)).toBe(0)
  if (end > from) expect([...store.producers.entries()][0]?.lastSequence).toBe(end - 1)
  return end
})

const survives = Effect.fnUntraced(function* ({ disk, durableEnd }: Crash, model: ModelLog) {
  const world = yield* start(disk.service, OPTIONS)
  yield* verified(world, model, durableEnd)
  yield* world.close
})

const append = Effect.fnUntraced(function* (world: World, model: ModelLog, bytes: number) {
  const batch = makeBatch({ records: 1, bytes, producer: { id: 7, epoch: 0, sequence: model.end } })
  model.add(yield* appendWaiting(world, world.stores.find(1)!, batch))
})

const live = Effect.fnUntraced(function* ({ disk, durableEnd }: Crash, model: ModelLog, random: Prng) {
  const world = yield* start(disk.service, OPTIONS)
  let durable = yield* verified(world, model, durableEnd)
  model.start = openStream(world, 1).logStartOffset
  model.truncateTo(durable)
  const store = openStream(world, 1)
  if (durable > model.start + TRUNCATION_MAX && random.chance(0.3)) {
    durable -= 1 + random.below(TRUNCATION_MAX)
    store.truncateTo(durable)
    model.truncateTo(durable)
    yield* world.wal.awaitDurable
  }
  const other = openStream(world, 2)
  const crashes: Array<Crash> = []
  let operations = 0
  const flushAndCrash = () => {
    world.flusher.start()
    disk.onOperation = () => {
      // Each operation is equally likely to be sampled.
      const place = operations++ < CRASHES ? crashes.length : random.below(operations)
      if (place < CRASHES) crashes[place] = { disk: disk.snapshot("uneven", random.uint32()), durableEnd: durable }
    }
  }
  if (random.chance(0.4)) flushAndCrash()
  for (const [count, bytes] of random.pick(RUNS)) {
    for (let i = 0; i < count; i++) {
      yield* append(world, model, bytes)
      if (i < count - 1 && !random.chance(bytes / 40_000)) continue
      yield* world.wal.awaitDurable
      durable = model.end
      if (random.chance(0.1)) yield* world.stores.context.journal.checkpoint()
      if (!random.chance(0.05) || durable <= model.start + TRUNCATION_MAX) continue
      model.start = durable - TRUNCATION_MAX
      store.startAt(model.start)
    }
  }
  // Segments are recycled only by a log that is written to.
  for (let i = 0; i < 4; i++) {
    if (i === 3) flushAndCrash()
    yield* appendWaiting(world, other, makeBatch({ records: 1, bytes: 100 }))
    yield* world.wal.awaitDurable
  }
  yield* world.flusher.idle
  yield* world.close
  return [...crashes, { disk: disk.snapshot("uneven", 0), durableEnd: durable }]
})

const lives = Effect.fnUntraced(function* (seed: number) {
  const random = new Prng(seed)
  const model = new ModelLog()
  let next: Crash = { disk: new SimulatedDisk(seed), durableEnd: 0 }
  for (let life = 0; life < LIVES; life++) {
    const crashes = yield* live(next, model, random)
    next = random.pick(crashes)
    for (const crash of crashes) if (crash !== next) yield* survives(crash, model)
  }
})

it("nothing is lost if a truncation older than the checkpoint is recycled between two crashes", () =>
  Effect.runPromise(
    Effect.gen(function* () {
      const model = new ModelLog()
      const first = new SimulatedDisk(1)
      const world = yield* start(first.service, OPTIONS)
      const store = openStream(world, 1)
      for (const [count, bytes] of [BACKLOG, LARGE]) for (let i = 0; i < count; i++) yield* append(world, model, bytes)
      yield* world.wal.awaitDurable
      const images: Array<SimulatedDisk> = []
      world.flusher.dependent("crash", () => Effect.sync(() => void images.push(first.snapshot("uneven", 1))))
      world.flusher.start()
      yield* world.flusher.flushNow(store, model.end)
      yield* world.flusher.idle
      yield* world.close
      // The checkpoint shows all data as flushed, and the first segment still exists.
      const second = images.splice(0)[0]!
      const again = yield* start(second.service, OPTIONS)
      yield* verified(again, model, model.end)
      yield* appendWaiting(again, openStream(again, 2), makeBatch({ records: 1, bytes: 100 }))
      yield* again.wal.awaitDurable
      second.onOperation = () => void images.push(second.snapshot("uneven", images.length))
      again.flusher.start()
      yield* again.flusher.idle
      yield* again.close
      for (const disk of images) yield* survives({ disk, durableEnd: model.end }, model)
    }).pipe(Effect.provide(Logger.layer([])))
  ))

it("a truncated batch is not a duplicate after a crash, though a producer snapshot had it", () =>
  Effect.runPromise(
    Effect.gen(function* () {
      const disk = new SimulatedDisk(1)
      const world = yield* start(disk.service, OPTIONS)
      const [store, model] = [openStream(world, 1), new ModelLog()]
      yield* append(world, model, 10)
      const truncation = makeBatch({ records: 1, bytes: 10, producer: { id: 8, epoch: 0, sequence: 0 } })
      yield* appendWaiting(world, store, truncation)
      yield* world.wal.awaitDurable
      world.flusher.start()
      yield* world.flusher.flushNow(store, 1)
      store.truncateTo(1)
      yield* append(world, model, 10)
      yield* world.wal.awaitDurable
      const again = yield* start(disk.snapshot("uneven", 1).service, OPTIONS)
      expect(openStream(again, 1).producers.check(truncation, 0, Date.now()).duplicate).toBeUndefined()
      yield* verified(again, model, 2)
      yield* Effect.all([again.close, world.close])
    })
  ))

it("a start has space for its own WAL records if a crash has left a spare segment empty", () =>
  Effect.runPromise(
    Effect.gen(function* () {
      const { service } = new SimulatedDisk(1)
      service.makeDirectory(`${DATA}/wal`)
      service.open(`${DATA}/wal/${liveName(0)}`, "create").close()
      const world = yield* start(service, OPTIONS)
      expect(openStream(world, 1).mark(0)).toBe(true)
      yield* world.close
    })
  ))

it.each(Array.from({ length: SEEDS }, (_, seed) => seed))(
  "nothing durable is lost in the process runs of seed %i",
  (seed) => Effect.runPromise(Effect.provide(lives(seed), Logger.layer([])))
)
