/**
 * Looks for damage in the tiers that a restore inherits. Reading them all could take days, so it reads the ranges that
 * the archive or a listing reports, and a sample of the rest.
 */

import { type ArchivedLog, bytesOf, logKey } from "@chronik-effect/core/archive/Catalog.ts"
import type { Extent } from "@chronik-effect/core/archive/Format.ts"
import { type DamagedRange, KnownDamage, rangeOf } from "@chronik-effect/core/archive/KnownDamage.ts"
import { isLive } from "@chronik-effect/core/archive/Reach.ts"
import { countGarbage } from "@chronik-effect/platform/memory/HeapGarbage.ts"
import { pace } from "@chronik-effect/platform/runtime/Slices.ts"
import { readKnownDamage } from "@chronik-effect/transfer/archive/DamageReports.ts"
import { type ArchiveError, damaged, readExtent } from "@chronik-effect/transfer/archive/Documents.ts"
import { readPage } from "@chronik-effect/transfer/archive/PageStore.ts"
import { makeRescue } from "@chronik-effect/transfer/archive/Rescue.ts"
import { survey } from "@chronik-effect/transfer/archive/Survey.ts"
import type { Losses } from "@chronik-effect/transfer/import/Losses.ts"
import type { ObjectStore, StoreError } from "@chronik-effect/transfer/objects/ObjectStore.ts"
import { Effect } from "effect"

/** Tiers up to this size are read as a whole. Of larger ones, a few evenly spaced extents are. */
const WHOLE_BYTES_MAX = 64 * 1024 * 1024
const SAMPLES = 16
/** The limit for the sample, and again for the reported ranges. */
const READS_MAX = 256

type Failure = ArchiveError | StoreError

export interface Probed {
  readonly damage: ReadonlyArray<DamagedRange>
  readonly unreadBytes: number
}

/** Fails at the first damage, unless `losses` skips it. `tiers` has the inherited part of each log of `timeline`. */
export const probeTiers = Effect.fnUntraced(function* (
  store: ObjectStore,
  timeline: string,
  tiers: ReadonlyArray<ArchivedLog>,
  losses: Losses
): Effect.fn.Return<Probed, Failure> {
  const reported = [...(yield* readKnownDamage(store, timeline)), ...(yield* survey(store, timeline, tiers)).ranges]
  const [suspects, damage, rescue] = [Map.groupBy(reported, logKey), new KnownDamage(), makeRescue(store)]
  const totalBytes = tiers.reduce((sum, { extents }) => sum + bytesOf(extents), 0)
  const stride = totalBytes <= WHOLE_BYTES_MAX ? 1 : Math.ceil(totalBytes / SAMPLES)
  let [position, unreadBytes, sampleReads, suspectReads] = [0, 0, 0, 0]
  const read = (log: ArchivedLog, extent: Extent): Effect.Effect<ReadonlyArray<Extent>, Failure> =>
    Effect.catchTag(
      extent.page
        ? readPage(store, timeline, extent)
        : Effect.as(
            Effect.map(readExtent(store, timeline, extent), ({ length }) => countGarbage(length)),
            []
          ),
      "ArchiveError",
      Effect.fnUntraced(function* (error) {
        yield* losses.accept(error, log, (yield* rescue(timeline, log, extent)).lost)
        damage.add(rangeOf(timeline, log, extent))
        return []
      })
    )
  function* visit(log: ArchivedLog, extent: Extent): Effect.fn.Return<void, Failure> {
    const { baseOffset, endOffset, bytes } = extent
    const end = position + bytes
    const own =
      suspects.get(logKey(log))?.filter((one) => one.baseOffset < endOffset && baseOffset < one.endOffset) ?? []
    const isSampled = Math.ceil(position / stride) * stride < end
    if (own.length > 0 ? suspectReads++ < READS_MAX : isSampled && sampleReads++ < READS_MAX) {
      for (const listed of yield* read(log, extent)) if (isLive(log, listed)) yield* visit(log, listed)
    } else {
      unreadBytes += bytes
      for (const one of own) {
        const part = { baseOffset: Math.max(baseOffset, one.baseOffset), endOffset: Math.min(endOffset, one.endOffset) }
        yield* losses.accept(damaged(store, one.key, "was found missing or damaged"), log, [part])
        damage.add({ ...one, ...part })
      }
    }
    position = end
  }
  for (const log of tiers) {
    for (const extent of log.extents) yield* visit(log, extent)
    yield* pace
  }
  return { damage: damage.ranges, unreadBytes }
})
