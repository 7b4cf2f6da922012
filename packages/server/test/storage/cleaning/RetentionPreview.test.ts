/** A plan shows what retention will delete, so a preview must agree with the rule, or say that it cannot tell. */
import type { TopicSettings } from "@chronik-effect/core/config/TopicSettings.ts"
import type { RetentionSegment } from "@chronik-effect/core/log/Retention.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { HEADER_BYTES } from "@chronik-effect/core/record/RecordBatch.ts"
import type { Hold } from "@chronik-effect/server/storage/cleaning/Holds.ts"
import { retentionSegments, type TierRetention } from "@chronik-effect/server/storage/cleaning/RetainedLogs.ts"
import { localBytesOf, previewLogs } from "@chronik-effect/server/storage/cleaning/RetentionPreview.ts"
import type { PartitionStore } from "@chronik-effect/server/storage/log/PartitionStore.ts"
import { expect, it } from "@effect/vitest"
import { Effect } from "effect"
import { TestClock } from "effect/testing"
import { vi } from "vitest"
import * as DiskMemory from "../../../src/io/disk/DiskMemory.ts"
import { appendWaiting, makeBatch, openStream, SETTINGS, start } from "../log/PartitionStoreWorld.ts"

const BYTES = makeBatch({ records: 1, bytes: 10 }).length
const NO_TIERS: TierRetention = { round: () => Effect.void, preview: () => Effect.succeed([]) }

/** At 10,000 ms, a log has three segments of one record, with the timestamps 1,000, 2,000 and 3,000. */
const threeSegments = Effect.gen(function* () {
  yield* TestClock.setTime(10_000)
  const world = yield* Effect.acquireRelease(start(DiskMemory.make()), ({ close }) => close)
  const store = openStream(world, 1, { ...SETTINGS, segmentBytes: BYTES })
  for (const timestamp of [1_000, 2_000, 3_000])
    yield* appendWaiting(world, store, makeBatch({ records: 1, bytes: 10, timestamp }))
  return { world, store }
})

interface Setting {
  readonly hold?: Hold
  readonly tiers?: TierRetention
}

const previewsOf = (
  store: PartitionStore,
  settings: Partial<TopicSettings>,
  { hold, tiers = NO_TIERS }: Setting = {}
) =>
  previewLogs(new Map([[store, { ...SETTINGS, ...settings }]]), {
    undoMs: 100,
    checkIntervalMs: 7,
    holdOf: () => hold,
    tiers
  })

const HOLD = { offset: 1, group: "g", areOffsetsKnown: true }
const NOTHING = {
  bytes: 3 * BYTES,
  expiredOffset: 0,
  activeOffset: 2,
  heldOffset: -1,
  errorCode: ErrorCode.NONE,
  nextExpiryMs: -1,
  isInDoubt: false
}

it.effect.each<readonly [string, Partial<TopicSettings>, Setting, object]>([
  ["no limit", {}, {}, {}],
  ["a segment that outlasts the delay", { retentionMs: 9_100 }, {}, { nextExpiryMs: 108 }],
  ["a segment that expires during the delay", { retentionMs: 9_099 }, {}, { expiredOffset: 1, nextExpiryMs: 1_107 }],
  ["a limit that all segments exceed", { retentionMs: 0 }, {}, { expiredOffset: 3 }],
  ["a time that is never reached", { retentionMs: 2 ** 63 }, {}, {}],
  ["a time that a response cannot carry", { retentionMs: 2 ** 53 + 20_002 }, {}, {}],
  ["a size limit", { retentionBytes: BYTES }, {}, { expiredOffset: 2 }],
  ["a policy without deletion", { retentionMs: 0, deletes: false }, {}, {}],
  ["a hold", { retentionMs: 0 }, { hold: HOLD }, { expiredOffset: 1, heldOffset: 1 }],
  [
    "a group whose offsets are unknown",
    { retentionMs: 0 },
    { hold: { ...HOLD, offset: 0, areOffsetsKnown: false } },
    { heldOffset: 0, errorCode: ErrorCode.COORDINATOR_NOT_AVAILABLE }
  ]
])("previews %s", ([, settings, setting, expected]) =>
  Effect.gen(function* () {
    const { store } = yield* threeSegments
    const previews = yield* previewsOf(store, settings, setting)
    expect(previews.get(store)).toEqual({ ...NOTHING, ...expected })
    expect([localBytesOf(previews), store.logStartOffset]).toEqual([previews.get(store)!.expiredOffset * BYTES, 0])
  })
)

it.effect("counts neither uncommitted records nor the time in doubt, and says that there is a doubt", () =>
  Effect.gen(function* () {
    const { store } = yield* threeSegments
    const preview = Effect.map(previewsOf(store, { retentionMs: 0 }), (all) => all.get(store))
    store.listen({ highWatermark: () => 2 })
    expect(yield* preview).toMatchObject({ expiredOffset: 2, isInDoubt: false })
    const { wallClock } = store.context
    vi.spyOn(wallClock, "doubt").mockReturnValue({ ...wallClock.doubt(), doubtedMs: () => 8_500 })
    expect(yield* preview).toMatchObject({ expiredOffset: 1, isInDoubt: true })
  })
)

it.effect("includes a log's tier, and omits the log if its tier cannot be read", () =>
  Effect.gen(function* () {
    const { store } = yield* threeSegments
    store.startAt(1)
    const older = [{ baseOffset: 0, endOffset: 1, bytes: 5, maxTimestamp: 1_000 }]
    const planned: Array<number> = []
    const readable: TierRetention["preview"] = (stores, plan) =>
      Effect.sync(() => planned.push(...stores.map((one) => plan(one, 0, older)))).pipe(Effect.as([]))
    const bytesWith = (isTiered: boolean, preview: TierRetention["preview"]) =>
      Effect.map(previewsOf(store, { isTiered, retentionMs: 8_000 }, { tiers: { ...NO_TIERS, preview } }), (all) => [
        all.get(store)?.expiredOffset,
        localBytesOf(all)
      ])
    expect([yield* bytesWith(true, readable), planned]).toEqual([[2, BYTES], [2]])
    expect(yield* bytesWith(true, Effect.succeed)).toEqual([undefined, 0])
    expect(yield* bytesWith(false, Effect.succeed)).toEqual([2, BYTES])
  })
)

it.effect("does not announce a file that is already below the log start", () =>
  Effect.gen(function* () {
    const { store } = yield* threeSegments
    const all = store.rolls.segments()
    store.startAt(1)
    vi.spyOn(store.rolls, "segments").mockReturnValue(all)
    expect(localBytesOf(new Map([[store, { ...NOTHING, expiredOffset: 2 }]]))).toBe(BYTES)
  })
)

it.effect("previews an empty log, and omits a deleted one", () =>
  Effect.gen(function* () {
    const { world, store } = yield* threeSegments
    const empty = openStream(world, 2)
    expect((yield* previewsOf(empty, { retentionMs: 0 })).get(empty)).toEqual({ ...NOTHING, bytes: 0, activeOffset: 0 })
    const earlier = yield* previewsOf(store, { retentionMs: 0 })
    world.stores.drop(store, 1)
    expect([localBytesOf(earlier), (yield* previewsOf(store, { retentionMs: 0 })).size]).toEqual([0, 0])
  })
)

it.effect("a filler ages with the next segment, and other segments without a timestamp from their last change", () =>
  Effect.gen(function* () {
    const { store } = yield* threeSegments
    const shapes: ReadonlyArray<Pick<RetentionSegment, "bytes" | "maxTimestamp">> = [
      { bytes: HEADER_BYTES, maxTimestamp: -1 },
      { bytes: HEADER_BYTES, maxTimestamp: 0 },
      { bytes: BYTES, maxTimestamp: -1 },
      { bytes: BYTES, maxTimestamp: 5 },
      { bytes: HEADER_BYTES, maxTimestamp: -1 }
    ]
    const segments = shapes.map((shape) => ({ ...store.rolls.segments()[0]!, ...shape, changedMillis: 77 }))
    const ages = (timesOf?: () => object) => retentionSegments(store, segments, timesOf).map((one) => one.maxTimestamp)
    expect(ages()).toEqual([0, 0, 77, 5, 77])
    expect(ages(() => ({ changedMillis: 9 }))).toEqual([0, 0, 9, 5, 9])
    // A segment is as young as its last record, also if a test has skipped time in between.
    vi.spyOn(store.context.skipped, "beforeMs").mockImplementation((_, offset) => 100 + offset)
    expect(ages()).toEqual([100, 100, 177, 105, 177])
  })
)
