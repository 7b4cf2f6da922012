/** What a round deletes and reports, and what a tiered log may take off its disk. */
import type { TopicSettings } from "@chronik-effect/core/config/TopicSettings.ts"
import { HEADER_BYTES } from "@chronik-effect/core/record/RecordBatch.ts"
import * as Retention from "@chronik-effect/server/storage/cleaning/Retention.ts"
import type { PartitionStore } from "@chronik-effect/server/storage/log/PartitionStore.ts"
import { PartitionStores } from "@chronik-effect/server/storage/log/PartitionStores.ts"
import { expect, vi } from "@effect/vitest"
import { Context, Effect, Layer, Logger } from "effect"
import { TestClock } from "effect/testing"
import * as DiskMemory from "../../../src/io/disk/DiskMemory.ts"
import { it } from "../../Ambient.ts"
import { appendWaiting, makeBatch, openStream, SETTINGS, start } from "../log/PartitionStoreWorld.ts"

const BYTES = makeBatch({ records: 1, bytes: 10 }).length
const HOLD = { offset: 1, group: "g", areOffsetsKnown: true }
const silent = Effect.provide(Logger.layer([]))

/** At 10,000 ms, a log has three segments of one record, with the timestamps 1,000, 2,000 and 3,000. */
const threeSegments = Effect.fnUntraced(function* (change: Partial<TopicSettings>) {
  yield* TestClock.setTime(10_000)
  const world = yield* Effect.acquireRelease(start(DiskMemory.make()), ({ close }) => close)
  const settings = { ...SETTINGS, segmentBytes: BYTES, ...change }
  const store = openStream(world, 1, settings)
  for (const timestamp of [1_000, 2_000, 3_000])
    yield* appendWaiting(world, store, makeBatch({ records: 1, bytes: 10, timestamp }))
  return { ...world, store, settings }
})

const doubt = ({ context: { wallClock } }: PartitionStore, jumpedMs: number) =>
  vi.spyOn(wallClock, "doubt").mockReturnValue({ ...wallClock.doubt(), jumpedMs, doubtedMs: () => jumpedMs })

it.effect.each<[Partial<TopicSettings>, number]>([
  [{ retentionMs: 0 }, 3],
  [{ retentionBytes: 0 }, 3],
  [{ retentionMs: 9_000 }, 0],
  [{ retentionMs: 0, deletes: false }, 0],
  [{ retentionMs: 0, isTiered: true }, 0]
])("under %j, a round starts the log at %i, and a measurement deletes nothing", ([settings, startOffset]) =>
  Effect.gen(function* () {
    const { retention, store } = yield* threeSegments(settings)
    yield* retention.measure
    expect(store.logStartOffset).toBe(0)
    expect([yield* retention.round, store.logStartOffset]).toEqual([Math.sign(startOffset), startOffset])
    expect(yield* retention.round).toBe(0)
  })
)

it.effect("a node that awaits its holds deletes and previews nothing until it has them", () =>
  Effect.gen(function* () {
    const { stores, store, settings } = yield* threeSegments({ retentionMs: 0 })
    const layer = Retention.layer({ checkIntervalMs: 1e9, awaitsHolds: true })
    const built = yield* Effect.provideService(Layer.build(layer), PartitionStores, stores)
    const retention = Context.get(built, Retention.Retention)
    const preview = () => retention.preview(new Map([[store, settings]]), undefined as never)
    expect([yield* retention.round, (yield* preview()).size, store.logStartOffset]).toEqual([0, 0, 0])
    retention.respect(() => Effect.succeed(() => HOLD))
    expect((yield* preview()).get(store)).toMatchObject({ expiredOffset: 1 })
    expect([yield* silent(retention.round), store.logStartOffset]).toEqual([1, 1])
  })
)

it.effect("a tiered log is planned with its tier, and obeys the undo delay and its hold", () =>
  Effect.gen(function* () {
    const { retention, store, health } = yield* threeSegments({ retentionMs: 7_500, isTiered: true })
    store.startAt(1)
    const older = [{ baseOffset: 0, endOffset: 1, bytes: 5, maxTimestamp: 1_000 }]
    const planned: Array<number> = []
    retention.delegate({
      round: (plan) => Effect.sync(() => void planned.push(plan(store, 0, older))),
      preview: () => Effect.succeed([])
    })
    yield* Effect.andThen(retention.measure, retention.round)
    retention.respect(() => Effect.succeed((_, startOffset) => ({ ...HOLD, offset: startOffset })))
    yield* silent(retention.round)
    expect(planned).toEqual([0, 2, 0])
    expect(health.warnings).toMatchObject([{ _tag: "records-held", bytes: 5 + BYTES }])
    older[0]!.maxTimestamp = 9_000
    yield* retention.round
    expect(health.warnings, "a young tier keeps the local segments too").toEqual([])
  })
)

it.effect.each<[string, Partial<TopicSettings>, typeof HOLD | undefined, number, number]>([
  ["a doubt", { retentionMs: 0 }, undefined, 0, 1],
  ["a doubt and a hold", { retentionMs: 0 }, HOLD, 1, 1],
  ["a log that only compacts", { retentionMs: 0, deletes: false }, HOLD, 0, 0]
])("a round counts the expired segments that stay, given %s", ([, settings, hold, held, spared]) =>
  Effect.gen(function* () {
    const { retention, store, health } = yield* threeSegments(settings)
    doubt(store, 7_500)
    retention.respect(() => Effect.succeed(() => hold))
    yield* silent(retention.measure)
    const heldBytes = health.warnings.flatMap((reason) => (reason._tag === "records-held" ? reason.bytes : []))
    expect([heldBytes, retention.keptByClock().bytes]).toEqual([Array(held).fill(BYTES), spared * BYTES])
  })
)

it.effect("a round ends a doubt that the peers have cleared up, before it judges a log", () =>
  Effect.gen(function* () {
    const { retention, store } = yield* threeSegments({ retentionMs: 0 })
    const doubting = doubt(store, 20_000)
    vi.spyOn(store.context.wallClock, "settle").mockImplementation(() => doubting.mockRestore())
    yield* retention.round
    expect(store.logStartOffset).toBe(3)
  })
)

it.effect("a round takes a snapshot of the producers' ages, and at once if a deletion waits for one", () =>
  Effect.gen(function* () {
    const { retention, store } = yield* threeSegments({})
    const save = vi.spyOn(store.storedProducers, "save")
    const saveAges = vi.spyOn(store.storedProducers, "saveAges").mockReturnValue()
    yield* retention.round
    expect([save.mock.calls, saveAges.mock.calls]).toEqual([[], [[10_000]]])
    vi.spyOn(store.manifest, "awaitsSnapshot", "get").mockReturnValue(true)
    yield* retention.round
    expect(save).toHaveBeenCalledOnce()
  })
)

it.effect("a deleted log is left alone", () =>
  Effect.gen(function* () {
    const { stores, store } = yield* threeSegments({ retentionMs: 0 })
    stores.drop(store, 1)
    const expireProducers = vi.spyOn(store.listener, "expireProducers")
    expect([Retention.applyRetention(store, 10_000), expireProducers.mock.calls]).toEqual([false, []])
  })
)

it.effect("records leave the disk only below the last stable offset, and are a backlog until the tier has them", () =>
  Effect.gen(function* () {
    const { store } = yield* threeSegments({ localRetentionMs: 0 })
    store.listen({ lastStableOffset: () => 2 })
    expect(Retention.offloadOffsetOf(store)).toBe(2)
    expect([0, 1, 2].map((tierEnd) => Retention.backlogBytesOf(store, tierEnd) / BYTES)).toEqual([2, 1, 0])
  })
)

const OLD = { bytes: BYTES, maxTimestamp: 1_000, changedMillis: 9_000 }
const YOUNG = { ...OLD, maxTimestamp: 9_000 }
const UNTIMED = { ...OLD, maxTimestamp: -1 }
const FILLER = { ...UNTIMED, bytes: HEADER_BYTES }

it.effect.each<[string, string, ReadonlyArray<typeof OLD>, number]>([
  ["a timestamp in the future", "", [{ ...OLD, maxTimestamp: 99_000, changedMillis: 1_000 }, YOUNG], 1],
  ["a new segment without timestamps", "", [UNTIMED, OLD], 0],
  ["an import's segment without timestamps", "source", [UNTIMED, OLD, YOUNG], 2],
  ["a filler before a segment that was not examined", "", [OLD, FILLER, OLD], 3]
])("the local retention judges %s", ([, importSource, shapes, offset]) =>
  Effect.gen(function* () {
    const { store } = yield* threeSegments({ localRetentionMs: 5_000, importSource })
    const all = store.rolls.segments().map((segment, at) => ({ ...segment, ...(shapes[at] ?? YOUNG) }))
    const rest = { ...all[1]!, baseOffset: 2, endOffset: Number.POSITIVE_INFINITY, bytes: HEADER_BYTES }
    vi.spyOn(store.rolls, "oldest").mockImplementation((_, filesMax) => (filesMax > 2 ? all : all.with(2, rest)))
    expect(Retention.offloadOffsetOf(store, 2)).toBe(offset)
  })
)
