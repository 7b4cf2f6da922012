/**
 * Meets the damage that can be known before a restore copies anything: packs that a listing shows as missing, truncated
 * or cold, and the ranges that the archive has reported. A wrong checksum elsewhere shows only when the pack is copied.
 */
import { type ArchivedLog, logKey } from "@chronik-effect/core/archive/Catalog.ts"
import type { Extent } from "@chronik-effect/core/archive/Format.ts"
import { isGap } from "@chronik-effect/core/archive/Gaps.ts"
import { isLive } from "@chronik-effect/core/archive/Reach.ts"
import { Effect } from "effect"
import { readKnownDamage } from "../archive/DamageReports.ts"
import { type ArchiveError, readExtent } from "../archive/Documents.ts"
import { readPage } from "../archive/PageStore.ts"
import { makeRescue } from "../archive/Rescue.ts"
import { survey } from "../archive/Survey.ts"
import type { ObjectStore, StoreError } from "../objects/ObjectStore.ts"
import type { Losses } from "./Losses.ts"

/** Each suspect is read, because a listing can be late, and a reported object may have been put back. */
const READS_MAX = 256

type Failure = ArchiveError | StoreError

/**
 * Fails at the first loss, unless `losses` skips it. Returns whether the search has covered every object. Below
 * `copiedAfter`, a log stays in the archive, and its size must not delay the restore.
 */
export const meetKnownLosses = Effect.fnUntraced(function* (
  store: ObjectStore,
  timeline: string,
  logs: ReadonlyArray<ArchivedLog>,
  losses: Losses,
  copiedAfter: (log: ArchivedLog) => number = () => 0
): Effect.fn.Return<boolean, Failure> {
  // The point already has a warning for the entries that have left gaps.
  const stored = logs.map((log) => ({ ...log, extents: log.extents.filter((extent) => !isGap(extent)) }))
  const { ranges, isComplete } = yield* survey(store, timeline, stored, copiedAfter)
  const suspects = Map.groupBy([...(yield* readKnownDamage(store, timeline)), ...ranges], logKey)
  const rescue = makeRescue(store)
  let reads = 0
  function* visit(log: ArchivedLog, extent: Extent): Effect.fn.Return<void, Failure> {
    const isSuspect = suspects
      .get(logKey(log))!
      .some(({ baseOffset, endOffset }) => baseOffset < extent.endOffset && extent.baseOffset < endOffset)
    if (!isSuspect || !isLive(log, extent) || reads++ >= READS_MAX) return
    const read: Effect.Effect<ReadonlyArray<Extent>, Failure> = extent.page
      ? readPage(store, timeline, extent)
      : Effect.as(readExtent(store, timeline, extent), [])
    const found = yield* Effect.catchTag(read, "ArchiveError", Effect.succeed)
    if ("_tag" in found) return yield* losses.accept(found, log, (yield* rescue(timeline, log, extent)).lost)
    for (const listed of found) yield* visit(log, listed)
  }
  for (const log of stored.filter((one) => suspects.has(logKey(one))))
    for (const extent of log.extents) yield* visit(log, extent)
  return isComplete && reads <= READS_MAX
})
