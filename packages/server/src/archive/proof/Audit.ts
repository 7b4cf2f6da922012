/** Finds what others have done to the cluster's archive, mostly from listings. The next round repairs what it can. */

import { type ArchivedLog, extentsEndingIn } from "@chronik-effect/core/archive/Catalog.ts"
import { rangeOf } from "@chronik-effect/core/archive/KnownDamage.ts"
import { type EntryName, sequenceOfPack } from "@chronik-effect/core/archive/Names.ts"
import { tierOf } from "@chronik-effect/core/metadata/Tiers.ts"
import { forEachInSlices } from "@chronik-effect/platform/runtime/Slices.ts"
import { listReports, readKnownDamage } from "@chronik-effect/transfer/archive/DamageReports.ts"
import { listEntryCopies } from "@chronik-effect/transfer/archive/Journal.ts"
import { findDamaged, REQUEST_COST_BYTES } from "@chronik-effect/transfer/archive/ReadBack.ts"
import { survey } from "@chronik-effect/transfer/archive/Survey.ts"
import { writeTimeline } from "@chronik-effect/transfer/archive/TimelineDocuments.ts"
import type { ObjectStore } from "@chronik-effect/transfer/objects/ObjectStore.ts"
import { Clock, Effect } from "effect"
import type { JournalError, JournalWriter } from "../journal/JournalWriter.ts"
import { Unconfirmed } from "../journal/Ownership.ts"
import { reviewTimelines } from "../timeline/OtherTimelines.ts"
import { proveChain } from "./Chain.ts"
import { adoptReports, settle } from "./Suspects.ts"

const NEW_BYTES_MAX = 32 * 1024 * 1024

/** Some stores check no checksum, so a sync reads the newest uploads that neither a sync nor an offload has read. */
const readNewest = Effect.fnUntraced(function* (
  store: ObjectStore,
  { catalog, findings, timeline }: JournalWriter,
  tierEndOf: (log: ArchivedLog) => number
): Effect.fn.Return<void, JournalError> {
  const { logs, packsFrom } = catalog
  const newIn = (log: ArchivedLog) => extentsEndingIn(log, tierEndOf(log)).filter((one) => !one.page && !one.timeline)
  const sizes = new Map<string, number>()
  yield* forEachInSlices(logs, (log) => {
    for (const { pack, packBytes } of newIn(log)) sizes.set(pack, Math.max(REQUEST_COST_BYTES, packBytes))
  })
  const names = [...sizes.keys()].filter((name) => sequenceOfPack(name)! >= findings.unsyncedFrom).sort()
  const chosen = new Set<string>()
  let bytes = 0
  for (const name of names.toReversed()) {
    if (bytes >= NEW_BYTES_MAX) break
    chosen.add(name)
    bytes += sizes.get(name)!
  }
  const newest = logs.flatMap((log) =>
    newIn(log)
      .filter(({ pack }) => chosen.has(pack))
      .map((extent) => ({ log, extent }))
  )
  const bad = yield* findDamaged(
    store,
    timeline.id,
    newest.map(({ extent }) => extent)
  )
  for (const { log, extent } of newest) if (bad.has(extent)) findings.suspects.add(rangeOf(timeline.id, log, extent))
  findings.unsyncedFrom = packsFrom
})

/** Everything above the tiers is looked up, which the disks bound. The scrub covers the rest of a large tier. */
const auditRecords = Effect.fnUntraced(function* (
  store: ObjectStore,
  journal: JournalWriter,
  isAsked: boolean
): Effect.fn.Return<void, JournalError> {
  const { catalog, findings, image, timeline } = journal
  const tierEndOf = ({ topicId, partition }: ArchivedLog) => tierOf(image, topicId, partition)?.endOffset ?? 0
  const rechecks = isAsked || (yield* Clock.currentTimeMillis) >= findings.recheckMs
  for (const range of rechecks ? findings.damage.ranges : []) findings.suspects.add(range)
  yield* adoptReports(store, journal, yield* listReports(store, timeline.id))
  for (const range of (yield* survey(store, timeline.id, catalog.logs, tierEndOf)).ranges) findings.suspects.add(range)
  // A fork has the topics of its parent, and shares its damage.
  if (timeline.parent !== undefined && !findings.hasReadParent)
    for (const range of yield* readKnownDamage(store, timeline.parent)) findings.suspects.add(range)
  findings.hasReadParent = true
  if (isAsked) yield* readNewest(store, journal, tierEndOf)
  yield* settle(store, journal)
})

/** Records its findings in the journal writer, and returns the checkpoints. No sweep of this node may run meanwhile. */
export const audit = Effect.fnUntraced(function* (
  store: ObjectStore,
  journal: JournalWriter,
  isAsked: boolean = false
): Effect.fn.Return<ReadonlyArray<EntryName>, JournalError> {
  const { head, timeline, lost } = journal
  if (head === undefined) return []
  if (isAsked) yield* proveChain(store, journal, true)
  const checkpoints = yield* listEntryCopies(store, timeline.id, "checkpoints", 0, head.sequence)
  const first = Math.min(head.sequence, (checkpoints.at(-1)?.sequence ?? 0) + 1)
  const entries = yield* listEntryCopies(store, timeline.id, "journal", first, head.sequence)
  // A later archiver's sweeper deletes what this catalog still uses.
  if (!(yield* journal.isCurrent)) return yield* new Unconfirmed()
  // An unmounted directory has no entries, and must stay empty.
  if (entries.length + checkpoints.length > 0) {
    yield* writeTimeline(store, timeline)
    yield* reviewTimelines(store, journal)
  }
  const isHeadReplaced = journal.hasSpares && checkpoints.at(-1)?.id === head.id
  if (!isHeadReplaced && new Set(entries.map(({ sequence }) => sequence)).size <= head.sequence - first)
    lost.entries = true
  yield* journal.findings.watch("audit", store, (watched) => auditRecords(watched, journal, isAsked))
  if (journal.hasLosses) yield* journal.warnOfLostPoints()
  return checkpoints
})
