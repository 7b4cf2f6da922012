/** Applies `retention.ms` and `retention.bytes` to the tiered logs that this node leads, over both of their parts. */

import { extentAt } from "@chronik-effect/core/archive/Catalog.ts"
import type { Extent } from "@chronik-effect/core/archive/Format.ts"
import { hasUntimed } from "@chronik-effect/core/archive/Pages.ts"
import type { RetentionSegment } from "@chronik-effect/core/log/Retention.ts"
import { forEachInSlices, pace } from "@chronik-effect/platform/runtime/Slices.ts"
import { Array as Arrays, Duration, Effect } from "effect"
import type { MetadataStore } from "../../metadata/MetadataStore.ts"
import type { Partition } from "../../replication/Partition.ts"
import type { Partitions } from "../../replication/Partitions.ts"
import type { TieredLogs, TierUnavailable } from "../../replication/TieredLogs.ts"
import { TIER_CHANGES_MAX, tierStartOf } from "../../replication/TierStart.ts"
import { onAgeClock } from "../../storage/cleaning/Ages.ts"
import type { TierPlan, TierRetention } from "../../storage/cleaning/RetainedLogs.ts"
import { hasLimits } from "../../storage/cleaning/Retention.ts"
import { isServing } from "../upload/LedLog.ts"

/** The next round of all topics' retention waits this long for the store. */
const CATALOG_WAIT_MS = 10_000
/** A segment without bytes would never count as too much, and more bytes could make the one before it go too early. */
const UNKNOWN_BYTES = 1
/** The logs whose opened pages are in memory at once. */
const OPENED_LOGS_MAX = 32
/** Each step descends at least one level. */
const OPENING_STEPS_MAX = 8
const SIGHTINGS_MAX = 256

type Extents = ReadonlyArray<Extent>
type Sightings = Array<{ readonly endOffset: number; readonly timeMs: number }>

/** Records without timestamps are as old as this node's first look at an extent that reaches them, sealed or not. */
const sightings = new WeakMap<Partition["store"], Sightings>()

const noteSighting = ({ store, logStartOffset }: Partition, untimedEnd = 0): Sightings => {
  const seen = (sightings.get(store) ?? []).filter(({ endOffset }) => endOffset > logStartOffset)
  if (untimedEnd > (seen.at(-1)?.endOffset ?? 0))
    seen.push({ endOffset: untimedEnd, timeMs: store.context.nowMillis() })
  if (seen.length > SIGHTINGS_MAX) {
    // The records of a forgotten sighting count as younger, so the one with the closest neighbors goes.
    const spans = seen.slice(2).map(({ timeMs }, i) => timeMs - seen[i]!.timeMs)
    seen.splice(1 + spans.indexOf(Math.min(...spans)), 1)
  }
  sightings.set(store, seen)
  return seen
}

const localBaseOf = ({ store, localStartOffset }: Partition): number =>
  Math.min(store.rolls.oldest(0, 1)[0]?.baseOffset ?? localStartOffset, localStartOffset)

/** Returns what precedes the local segments. No byte counts twice, although their first one may overlap an extent. */
const archivedSegments = (log: Partition, extents: Extents = []): ReadonlyArray<RetentionSegment> => {
  const end = localBaseOf(log)
  const segments: Array<RetentionSegment> = []
  const seen = noteSighting(log, extents.findLast((one) => one.baseOffset < end && hasUntimed(one))?.endOffset)
  let baseOffset = log.logStartOffset
  for (const extent of extents) {
    const endOffset = Math.min(extent.endOffset, end)
    if (endOffset <= baseOffset) continue
    const seenMs = hasUntimed(extent) ? seen.find((one) => one.endOffset >= extent.endOffset)!.timeMs : -1
    const maxTimestamp = onAgeClock(log.store, endOffset - 1, Math.max(seenMs, extent.maxTimestamp))
    const bytes = extent.endOffset > end ? UNKNOWN_BYTES : extent.bytes
    segments.push({ baseOffset, endOffset, maxTimestamp, bytes, isGroup: extent.page !== undefined })
    baseOffset = endOffset
  }
  if (baseOffset < end) segments.push({ baseOffset, endOffset: end, maxTimestamp: -1, bytes: UNKNOWN_BYTES })
  return segments
}

/** One round's view of the archive. A sealed extent expires only if all extents below it do, so any view is safe. */
class Views {
  readonly extents = new Map<Partition, Extents>()
  readonly #tiered: TieredLogs
  readonly #plan: TierPlan
  #waitedMs = 0

  constructor(tiered: TieredLogs, plan: TierPlan) {
    this.#tiered = tiered
    this.#plan = plan
  }

  startOf(log: Partition): number {
    return this.#plan(log.store, log.logStartOffset, archivedSegments(log, this.extents.get(log)))
  }

  /** Returns an offset whose page may let more records expire: at the local segments' start, or at the planned one. */
  sealedEdgeOf(log: Partition): number | undefined {
    const extents = this.extents.get(log) ?? []
    if (!isLed(log) || !extents.some(({ page }) => page !== undefined)) return undefined
    return [localBaseOf(log), this.startOf(log)].find(
      (offset) => offset >= log.logStartOffset && extentAt(extents, offset)?.page !== undefined
    )
  }

  *load(log: Partition, offsets: ReadonlyArray<number> = []): Effect.fn.Return<void, TierUnavailable> {
    this.extents.set(log, yield* this.#tiered.extents(log, offsets))
  }

  *openEdges(log: Partition): Effect.fn.Return<void, TierUnavailable> {
    const offsets: Array<number> = []
    while (offsets.length < OPENING_STEPS_MAX) {
      const offset = this.sealedEdgeOf(log)
      if (offset === undefined) return
      offsets.push(offset)
      yield* this.load(log, offsets)
    }
  }

  /** Runs a step for all logs, in the time that the round has left. */
  *tryFor(logs: ReadonlyArray<Partition>, step: "load" | "openEdges"): Effect.fn.Return<void> {
    if (this.#waitedMs >= CATALOG_WAIT_MS) return
    const attempt = (log: Partition) =>
      Effect.catch(
        Effect.gen(() => this[step](log)),
        ({ message }) => Effect.logDebug(`Retention cannot see all of ${log.name}. ${message}`)
      )
    const [waited] = yield* Effect.forEach(logs, attempt, { concurrency: "unbounded" }).pipe(
      Effect.timeoutOption(CATALOG_WAIT_MS - this.#waitedMs),
      Effect.timed
    )
    this.#waitedMs += Duration.toMillis(waited)
  }
}

const isLed = (log: Partition): boolean => log.settings.isTiered && isServing(log, log.leaderEpoch)

const isDue = (log: Partition): boolean => isLed(log) && hasLimits(log.store)

/** Loads what `plan` needs to see, and passes the logs to `visit`, a few at a time. */
const survey = Effect.fnUntraced(function* (
  views: Views,
  logs: ReadonlyArray<Partition>,
  visit: (some: ReadonlyArray<Partition>) => Effect.Effect<void>
) {
  yield* views.tryFor(
    logs.filter((log) => log.logStartOffset < log.localStartOffset),
    "load"
  )
  const exact: Array<Partition> = []
  const sealed: Array<Partition> = []
  yield* forEachInSlices(logs, (log) => (views.sealedEdgeOf(log) === undefined ? exact : sealed).push(log))
  for (const some of Arrays.chunksOf(exact, TIER_CHANGES_MAX)) yield* visit(some)
  for (const some of Arrays.chunksOf(sealed, OPENED_LOGS_MAX)) {
    yield* views.tryFor(some, "openEdges")
    yield* visit(some)
  }
})

/** Without the catalog, a log still loses the records that its local part alone has pushed beyond `retention.bytes`. */
export const tierRetention = (
  partitions: Partitions["Service"],
  metadata: MetadataStore["Service"],
  tiered: TieredLogs
): TierRetention => ({
  preview: (stores, plan) => {
    const [asked, views] = [new Set(stores), new Views(tiered, plan)]
    const logs = [...partitions.all()].filter((log) => asked.has(log.store) && isLed(log))
    const unseen: Array<Partition["store"]> = []
    const visit = (log: Partition): void => {
      const lacksCatalog = log.logStartOffset < log.localStartOffset && !views.extents.has(log)
      if (lacksCatalog || !isLed(log)) unseen.push(log.store)
      else views.startOf(log)
      views.extents.delete(log)
    }
    return Effect.as(
      survey(views, logs, (some) => forEachInSlices(some, visit)),
      unseen
    )
  },
  round: Effect.fnUntraced(function* (plan) {
    const logs = [...partitions.all()].filter(isDue)
    if (logs.length === 0) return
    const views = new Views(tiered, plan)
    const advance = Effect.fnUntraced(function* (some: ReadonlyArray<Partition>) {
      yield* pace
      const tiers = some.filter(isDue).flatMap((log) => {
        const start = views.startOf(log)
        views.extents.delete(log)
        return start > log.logStartOffset ? [tierStartOf(log, start)] : []
      })
      if (tiers.length === 0) return
      yield* Effect.catch(metadata.propose({ _tag: "AdvanceTiers", tiers, archiver: null }), ({ message }) =>
        Effect.logWarning(`The retention of tiered topics will be retried. ${message}`)
      )
    })
    yield* survey(views, logs, advance)
  })
})
