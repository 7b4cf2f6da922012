/** A log with many small segments must not keep the write-ahead log from the other logs. */
import { Effect } from "effect"
import { afterEach, expect, it, vi } from "vitest"
import {
  appendWaiting,
  ModelLog,
  makeBatch,
  openStream,
  readAll,
  SETTINGS,
  start,
  type World
} from "../../../packages/server/test/storage/log/PartitionStoreWorld.ts"
import { inVirtualTime } from "./VirtualTime.ts"

const SMALL = { ...SETTINGS, segmentMs: 1 }

afterEach(() => void vi.restoreAllMocks())

/** Each batch of log 1 starts a segment. Log 2 then fills the WAL, so that the flusher starts far behind. */
const behind = Effect.fnUntraced(function* (world: World, batches: number, settings = SMALL) {
  const [small, other, model] = [openStream(world, 1, settings), openStream(world, 2), new ModelLog()]
  for (let i = 0; i < batches; i++)
    model.add(yield* appendWaiting(world, small, makeBatch({ records: 1, bytes: 400, timestamp: 1 + 2 * i })))
  while (world.wal.segments().length < 12) yield* appendWaiting(world, other, makeBatch({ records: 1, bytes: 20_000 }))
  yield* world.wal.awaitDurable
  world.flusher.start()
  return { small, model }
})

const firstRelease = Effect.fnUntraced(function* (world: World) {
  while (world.flusher.stats.segments === 0) yield* Effect.sleep(1)
})

it("a flusher that is behind relocates small segments, loses none in a crash, and writes their files later", () =>
  inVirtualTime(1, ({ disk, attach, errors }) =>
    Effect.gen(function* () {
      const world = yield* start(disk.service)
      const { small, model } = yield* behind(world, 200)
      yield* firstRelease(world)
      expect([small.segments.files.length, small.index.size]).toEqual([0, 200])
      expect(errors).toEqual([])

      const next = yield* start(attach(disk.crash("lost", 1)).service)
      const recovered = openStream(next, 1, SMALL)
      expect(Buffer.compare(yield* readAll(recovered, 0, model.end, 500_000), model.from(0))).toBe(0)
      openStream(next, 2)
      next.flusher.start()
      yield* Effect.andThen(next.flusher.idle, Effect.sleep(100))
      yield* next.flusher.flushNow(recovered, model.end)
      expect(recovered.segments.files).toHaveLength(200)
      yield* Effect.andThen(next.close, Effect.exit(world.close))
    })
  ))

it.each([
  { what: "what exceeds half a WAL segment", batches: 400, settings: SMALL, files: 128 },
  { what: "ordinary segments", batches: 200, settings: SETTINGS, files: 1 }
])("it still flushes $what", ({ batches, settings, files }) =>
  inVirtualTime(1, ({ disk }) =>
    Effect.gen(function* () {
      const world = yield* start(disk.service)
      const { small } = yield* behind(world, batches, settings)
      yield* firstRelease(world)
      expect(small.segments.files).toHaveLength(files)
      yield* world.close
    })
  )
)

it("it puts off a requested flush of small segments", () =>
  inVirtualTime(1, ({ disk }) =>
    Effect.gen(function* () {
      const world = yield* start(disk.service)
      const { small, model } = yield* behind(world, 200)
      yield* world.flusher.flushNow(small, model.end)
      expect(small.segments.files).toHaveLength(0)
      yield* world.close
    })
  ))

it("it writes the files after all if the WAL never gets space for the relocation", () =>
  inVirtualTime(1, ({ disk }) =>
    Effect.gen(function* () {
      const world = yield* start(disk.service)
      const { small } = yield* behind(world, 200)
      vi.spyOn(world.stores.context.journal, "relocate").mockReturnValue(false)
      Object.assign(world.wal, { awaitSpace: Effect.never })
      yield* firstRelease(world)
      expect(small.segments.files).toHaveLength(200)
      yield* world.close
    })
  ))
