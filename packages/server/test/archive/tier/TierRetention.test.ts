/** What retention sees of a tiered log, and which new starts it proposes. The tests play the rule and the catalog. */
import type { Extent } from "@chronik-effect/core/archive/Format.ts"
import type { RetentionSegment } from "@chronik-effect/core/log/Retention.ts"
import type { TierChange } from "@chronik-effect/core/metadata/Command.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { expect, it } from "@effect/vitest"
import { Clock, Effect, Fiber, Logger } from "effect"
import { TestClock } from "effect/testing"
import { tierRetention } from "../../../src/archive/tier/TierRetention.ts"
import type { Partition } from "../../../src/replication/Partition.ts"
import { type TieredLogs, TierUnavailable } from "../../../src/replication/TieredLogs.ts"
import type { TierPlan } from "../../../src/storage/cleaning/RetainedLogs.ts"
import { SETTINGS } from "../../storage/log/PartitionStoreWorld.ts"

/** By default, this node leads the log, whose offsets below 30 are only in the archive. */
const LED = {
  partition: 0,
  leads: true,
  logStartOffset: 0,
  localStartOffset: 30,
  /** The base offsets of the local segments. */
  bases: [30],
  isTiered: true,
  retentionMs: 1,
  nowMs: 0
}
type Log = Partition & typeof LED

function logOf(change: Partial<typeof LED> = {}): Log {
  const fields = { ...LED, ...change }
  const settings = { ...SETTINGS, isTiered: fields.isTiered, retentionMs: fields.retentionMs }
  const store = {
    identity: { settings: () => settings },
    context: { nowMillis: () => fields.nowMs, skipped: { beforeMs: () => 0 } },
    rolls: { oldest: () => fields.bases.map((baseOffset) => ({ baseOffset })) }
  }
  const leadership = { epoch: 4, leaderEpoch: 4, isEpochCommitted: true, closedWith: ErrorCode.NONE }
  // The cast lets a test set states that a real partition reaches only in a cluster with an archive.
  return Object.assign(fields, leadership, { name: "t", topicId: "id", settings, store }) as unknown as Log
}

/** Each offset has 100 bytes. */
const extent = (baseOffset: number, endOffset: number, maxTimestamp = endOffset, page?: object): Extent =>
  ({ baseOffset, endOffset, maxTimestamp, bytes: 100 * (endOffset - baseOffset), page }) as Extent
const sealed = (baseOffset: number, endOffset: number): Extent => extent(baseOffset, endOffset, endOffset, {})

const textOf = ({ baseOffset, endOffset, maxTimestamp, bytes, isGroup }: RetentionSegment): string =>
  `${baseOffset}-${endOffset} at ${maxTimestamp}, ${bytes} B${isGroup ? ", sealed" : ""}`

const UNAVAILABLE = Effect.fail(new TierUnavailable({ message: "The store is down." }))

/** `startOf` is the rule. `shown` has the archived segments that it saw last. */
function nodeOf(
  logs: ReadonlyArray<Partition>,
  extents: TieredLogs["extents"] | ReadonlyArray<Extent>,
  startOf: TierPlan = (_, start) => start
) {
  const node = {
    shown: [] as ReadonlyArray<RetentionSegment>,
    asked: [] as Array<ReadonlyArray<number>>,
    proposed: [] as Array<{ readonly tiers: ReadonlyArray<TierChange> }>,
    outcome: Effect.void as Effect.Effect<void, { readonly message: string }>
  }
  const propose = (command: (typeof node.proposed)[number]) => {
    node.proposed.push(command)
    return node.outcome
  }
  const read: TieredLogs["extents"] = (log, offsets = []) => {
    node.asked.push([...offsets])
    return typeof extents === "function" ? extents(log, offsets) : Effect.succeed(extents)
  }
  const plan: TierPlan = (store, start, older) => {
    node.shown = older
    return startOf(store, start, older)
  }
  const tiers = tierRetention({ all: () => logs } as never, { propose } as never, { extents: read } as TieredLogs)
  const preview = (some = logs) =>
    tiers.preview(
      some.map(({ store }) => store),
      plan
    )
  return Object.assign(node, { round: Effect.suspend(() => tiers.round(plan)), preview })
}

const THREE = [extent(0, 10), extent(10, 20), extent(20, 30)]

it.effect.each<[string, Partial<typeof LED>, ReadonlyArray<Extent>, ReadonlyArray<string>]>([
  ["each extent", {}, THREE, ["0-10 at 10, 1000 B", "10-20 at 20, 1000 B", "20-30 at 30, 1000 B"]],
  ["no extent below its start", { logStartOffset: 20 }, THREE, ["20-30 at 30, 1000 B"]],
  ["no extent that the disk has", { localStartOffset: 10, bases: [10] }, THREE, ["0-10 at 10, 1000 B"]],
  [
    "no bytes twice",
    { localStartOffset: 25, bases: [15, 28] },
    THREE,
    ["0-10 at 10, 1000 B", "10-15 at 20, 1 B"] as const
  ],
  ["all extents if the disk has no segment", { bases: [] }, [extent(0, 30)], ["0-30 at 30, 3000 B"]],
  ["no age for what the catalog lacks", {}, [extent(0, 10)], ["0-10 at 10, 1000 B", "10-30 at -1, 1 B"]],
  ["a page as a group", {}, [extent(0, 10), sealed(10, 30)], ["0-10 at 10, 1000 B", "10-30 at 30, 2000 B, sealed"]]
])("the rule sees %s", ([, change, extents, expected]) =>
  Effect.gen(function* () {
    const node = nodeOf([logOf(change)], extents)
    yield* node.round
    expect([node.shown.map(textOf), node.proposed]).toEqual([expected, []])
  })
)

it.effect("an extent is as young as its last record, also if a test has skipped time in between", () =>
  Effect.gen(function* () {
    const log = logOf()
    Object.assign(log.store.context.skipped, { beforeMs: (_: unknown, offset: number) => 100 * offset })
    const node = nodeOf([log], [extent(0, 30)])
    yield* node.round
    expect(node.shown).toMatchObject([{ maxTimestamp: 2_930 }])
  })
)

/** Returns a function that runs a round at a time, and returns the times of the log's extents. */
const timesIn = (log: Log) =>
  Effect.fnUntraced(function* (nowMs: number, extents: ReadonlyArray<Extent>) {
    const node = nodeOf([Object.assign(log, { nowMs })], extents)
    yield* node.round
    return node.shown.map(({ maxTimestamp }) => maxTimestamp)
  })

it.effect("archived records without timestamps age from when this node first saw them below its segments", () =>
  Effect.gen(function* () {
    const log = logOf({ bases: [20] })
    const timesAt = timesIn(log)
    const extents = [extent(0, 10, -1), extent(10, 20, 5), extent(20, 30, -1)]
    expect(yield* timesAt(1_000, extents)).toEqual([1_000, 5])
    log.bases = [30]
    expect(yield* timesAt(2_000, extents)).toEqual([1_000, 5, 2_000])
    expect(yield* timesAt(3_000, [extent(0, 30, 5, { hasUntimed: true })])).toEqual([2_000])
    expect(yield* timesAt(3_000, [extent(0, 30, 9_000, { hasUntimed: true })])).toEqual([9_000])
  })
)

it.effect("of too many such sightings, the one with the closest neighbors counts as the next one", () =>
  Effect.gen(function* () {
    const log = logOf({ localStartOffset: 1_000, bases: [] })
    const timesAt = timesIn(log)
    const extents = Array.from({ length: 258 }, (_, offset) => extent(offset, offset + 1, -1))
    const times = extents.map((_, at) => 100 * at).with(6, 690)
    times[8] = 710
    for (let at = 0; at < 256; at++) yield* timesAt(times[at]!, [extents[at]!])
    const seen = (count: number) =>
      Effect.map(timesAt(times[count - 1]!, extents.slice(0, count)), (all) => all.slice(0, -1))
    expect(yield* seen(256), "a repeated look is no sighting").toEqual(times.slice(0, 256))
    expect(yield* seen(257)).toEqual(times.slice(0, 257).with(7, 710))
    log.logStartOffset = 1
    expect(yield* seen(258), "a deleted extent makes room").toEqual(times.with(7, 710).slice(1))
  })
)

it.effect("a round proposes the starts that have moved, under the leader's epoch and 1,000 at a time", () =>
  Effect.gen(function* () {
    const logs = Array.from({ length: 1_002 }, (_, partition) => logOf({ partition, logStartOffset: 30 }))
    const node = nodeOf(logs, THREE, (store) => (store === logs[0]!.store ? 30 : 31))
    yield* node.round
    const change = { topicId: "id", leaderEpoch: 4, startOffset: 31, end: null }
    expect(node.proposed.map(({ tiers }) => tiers.length)).toEqual([999, 2])
    expect(node.proposed[1]).toEqual({
      _tag: "AdvanceTiers",
      tiers: [1_000, 1_001].map((partition) => ({ ...change, partition })),
      archiver: null
    })
    expect(node.asked, "a log that is wholly on disk needs no catalog").toEqual([])
  })
)

it.effect.each<[Partial<typeof LED>, boolean]>([
  [{ leads: false }, false],
  [{ isTiered: false }, false],
  [{ retentionMs: -1 }, true]
])("a round skips the log %j, and a preview sees it: %s", ([change, isPreviewed]) =>
  Effect.gen(function* () {
    const node = nodeOf([logOf(change)], THREE, () => 10)
    yield* node.round
    expect([node.asked, node.proposed]).toEqual([[], []])
    expect([yield* node.preview(), node.shown.length > 0, node.proposed]).toEqual([[], isPreviewed, []])
  })
)

it.effect("a log whose leadership ends while its catalog loads loses nothing, and has no preview", () =>
  Effect.gen(function* () {
    const log = logOf()
    const deposing = Effect.sync(() => Object.assign(log, { leads: false })).pipe(Effect.as([sealed(0, 30)]))
    const node = nodeOf(
      [log],
      () => deposing,
      () => 10
    )
    yield* node.round
    log.leads = true
    expect([yield* node.preview(), node.asked, node.proposed]).toEqual([[log.store], [[], []], []])
  })
)

it.effect("without the catalog, the tier has no age and no size, and its log has no preview", () =>
  Effect.gen(function* () {
    const [log, local, other] = [logOf(), logOf({ logStartOffset: 30 }), logOf()]
    const node = nodeOf([local, log, other], () => UNAVAILABLE)
    yield* node.round
    expect(node.shown.map(textOf)).toEqual(["0-30 at -1, 1 B"])
    const unseen = yield* node.preview([log, local])
    expect(unseen.map((store) => store === log.store)).toEqual([true])
  })
)

it.effect("a rejected proposal is logged, and repeated in the next round", () =>
  Effect.gen(function* () {
    const node = nodeOf([logOf()], THREE, () => 10)
    node.outcome = Effect.fail({ message: "There is no controller." })
    const logged: Array<string> = []
    const logger = Logger.layer([Logger.make(({ message }) => void logged.push(String(message)))])
    yield* Effect.provide(Effect.repeat(node.round, { times: 1 }), logger)
    expect(node.proposed).toHaveLength(2)
    expect(logged).toEqual(Array(2).fill(expect.stringContaining("will be retried. There is no controller.")))
  })
)

/** A catalog of pages with 20 offsets, each of which lists two extents. */
const paged: TieredLogs["extents"] = (_, offsets = []) =>
  Effect.succeed(
    [0, 20, 40].flatMap((base) =>
      offsets.some((offset) => offset >= base && offset < base + 20)
        ? [extent(base, base + 10), extent(base + 10, base + 20)]
        : [sealed(base, base + 20)]
    )
  )
const expiringUpTo =
  (timestamp: number): TierPlan =>
  (_, start, older) =>
    older.findLast(({ maxTimestamp }) => maxTimestamp <= timestamp)?.endOffset ?? start

it.effect.each<[string, Partial<typeof LED>, ReadonlyArray<number>, number | undefined]>([
  ["the planned start", { localStartOffset: 60, bases: [60] }, [20], 30],
  ["the first local segment, and then the planned start", { localStartOffset: 50, bases: [50] }, [50, 20], 30],
  ["the log's start, but none below it", { logStartOffset: 40, localStartOffset: 45, bases: [15] }, [40], undefined]
])("a round opens the page at %s", ([, change, opened, start]) =>
  Effect.gen(function* () {
    const node = nodeOf([logOf(change)], paged, expiringUpTo(35))
    yield* node.round
    expect([node.asked.at(-1), node.proposed[0]?.tiers[0]?.startOffset]).toEqual([opened, start])
  })
)

it.effect("a round gives up on a page that does not open, and deletes the pages that have wholly expired", () =>
  Effect.gen(function* () {
    const node = nodeOf([logOf()], [sealed(0, 10), sealed(10, 30)], expiringUpTo(25))
    yield* node.round
    expect([node.asked.length, node.proposed[0]!.tiers]).toMatchObject([1 + 8, [{ startOffset: 10 }]])
  })
)

it.effect("a round has the opened pages of only 32 logs at a time, and does not count those without pages", () =>
  Effect.gen(function* () {
    const logs = Array.from({ length: 35 }, (_, partition) => logOf({ partition }))
    const extents: TieredLogs["extents"] = (log, offsets) =>
      log.partition < 2 ? Effect.succeed(THREE) : paged(log, offsets)
    const node = nodeOf(logs, extents, expiringUpTo(15))
    yield* node.round
    expect(node.proposed.map(({ tiers }) => tiers.length)).toEqual([2, 32, 1])
  })
)

it.effect.each([
  [4_000, 2 + 2],
  [10_000, 2]
])("a round waits 10 s in all for a store that lists extents in %i ms, and opens no page", ([loadMs, requests]) =>
  Effect.gen(function* () {
    const slow: TieredLogs["extents"] = (log, offsets = []) =>
      offsets.length > 0 ? Effect.never : Effect.delay(paged(log), log.partition === 0 ? loadMs! : 1)
    const node = nodeOf([logOf(), logOf({ partition: 1 })], slow)
    const ended = yield* Effect.forkChild(Effect.andThen(node.round, Clock.currentTimeMillis))
    yield* TestClock.adjust(60_000)
    expect([yield* Fiber.join(ended), node.asked.length]).toEqual([10_000, requests])
  })
)
