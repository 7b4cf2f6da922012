/** Applies `retention.ms` and `retention.bytes` to the tiered logs that this node leads, over both of their parts. */
import { pace } from "@chronik-effect/client/io/Slices.ts"
import type { Extent } from "@chronik-effect/core/archive/Format.ts"
import type { RetentionSegment } from "@chronik-effect/core/log/Retention.ts"
import { Array as Arrays, Effect } from "effect"
import type { MetadataStore } from "../metadata/MetadataStore.ts"
import type { Partition } from "../replication/Partition.ts"
import type { Partitions } from "../replication/Partitions.ts"
import type { TieredLogs } from "../replication/TieredLogs.ts"
import { TIER_CHANGES_MAX, tierStartOf } from "../replication/TierStart.ts"
import { onAgeClock } from "../storage/cleaning/Ages.ts"
import { hasLimits, type TierRetention } from "../storage/cleaning/Retention.ts"
import { isServing } from "./LedLog.ts"

/** The next round of all topics' retention waits this long for the store. */
const CATALOG_WAIT_MS = 10_000
/** A segment without bytes would never count as too much, and more bytes could make the one before it go too early. */
const UNKNOWN_BYTES = 1

/** Records without timestamps are as old as this node's first look at them. The keys are their extents' ends. */
const firstSeen = new WeakMap<Partition["store"], Map<number, number>>()

/** Returns what precedes the local segments. No byte counts twice, although their first one may overlap an extent. */
const archivedSegments = (
  { store, logStartOffset, localStartOffset }: Partition,
  extents: ReadonlyArray<Extent> = []
): ReadonlyArray<RetentionSegment> => {
  const end = Math.min(store.rolls.oldest(0, 1)[0]?.baseOffset ?? localStartOffset, localStartOffset)
  const segments: Array<RetentionSegment> = []
  const seen = firstSeen.get(store) ?? new Map<number, number>()
  firstSeen.set(store, seen)
  const ends = new Set(seen.size > 0 ? extents.map(({ endOffset }) => endOffset) : [])
  if (ends.size > 0) for (const offset of seen.keys()) if (!ends.has(offset)) seen.delete(offset)
  let baseOffset = logStartOffset
  for (const extent of extents) {
    const endOffset = Math.min(extent.endOffset, end)
    if (endOffset <= baseOffset) continue
    if (extent.maxTimestamp < 0 && !seen.has(extent.endOffset)) seen.set(extent.endOffset, store.context.nowMillis())
    const maxTimestamp = onAgeClock(
      store,
      endOffset - 1,
      Math.max(seen.get(extent.endOffset) ?? -1, extent.maxTimestamp)
    )
    segments.push({ baseOffset, endOffset, maxTimestamp, bytes: extent.endOffset > end ? UNKNOWN_BYTES : extent.bytes })
    baseOffset = endOffset
  }
  if (baseOffset < end) segments.push({ baseOffset, endOffset: end, maxTimestamp: -1, bytes: UNKNOWN_BYTES })
  return segments
}

/** Without the catalog, a log still loses the records that its local part alone has pushed beyond `retention.bytes`. */
export const tierRetention = (
  partitions: Partitions["Service"],
  metadata: MetadataStore["Service"],
  tiered: TieredLogs
): TierRetention =>
  Effect.fnUntraced(function* (plan) {
    const isDue = (log: Partition): boolean =>
      log.settings.isTiered && isServing(log, log.leaderEpoch) && hasLimits(log.store)
    const logs = [...partitions.all()].filter(isDue)
    if (logs.length === 0) return
    const extents = new Map<Partition, ReadonlyArray<Extent>>()
    yield* Effect.forEach(
      logs.filter((log) => log.logStartOffset < log.localStartOffset),
      (log) =>
        Effect.matchEffect(tiered.extents(log), {
          onSuccess: (found) => Effect.succeed(extents.set(log, found)),
          onFailure: ({ message }) => Effect.logDebug(`Retention cannot see all of ${log.name}. ${message}`)
        }),
      { concurrency: "unbounded" }
    ).pipe(Effect.timeoutOption(CATALOG_WAIT_MS))
    for (const some of Arrays.chunksOf(logs, TIER_CHANGES_MAX)) {
      yield* pace
      const tiers = some.filter(isDue).flatMap((log) => {
        const start = plan(log.store, log.logStartOffset, archivedSegments(log, extents.get(log)))
        return start > log.logStartOffset ? [tierStartOf(log, start)] : []
      })
      if (tiers.length === 0) continue
      yield* Effect.catch(metadata.propose({ _tag: "AdvanceTiers", tiers, archiver: null }), ({ message }) =>
        Effect.logWarning(`The retention of tiered topics will be retried. ${message}`)
      )
    }
  })
