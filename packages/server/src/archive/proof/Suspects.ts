/** Checks what audits, scrubs, readers and reports suspect, and keeps the result in the store. */

import type { LogName } from "@chronik-effect/core/archive/Catalog.ts"
import type { Extent } from "@chronik-effect/core/archive/Format.ts"
import type { DamagedRange } from "@chronik-effect/core/archive/KnownDamage.ts"
import { TIMELINES } from "@chronik-effect/core/archive/Names.ts"
import { assert } from "@chronik-effect/core/base/Assert.ts"
import { checkCopies, healCopies, isDocumentKey } from "@chronik-effect/transfer/archive/Copies.ts"
import { readReports, writeReport } from "@chronik-effect/transfer/archive/DamageReports.ts"
import { examine, overlapping, readSmall } from "@chronik-effect/transfer/archive/Examine.ts"
import type { ObjectStore } from "@chronik-effect/transfer/objects/ObjectStore.ts"
import { Array as Arrays, Clock, Effect } from "effect"
import type { JournalError, JournalWriter } from "../journal/JournalWriter.ts"
import { Unconfirmed } from "../journal/Ownership.ts"
import { noteLostDocument } from "./Chain.ts"
import { searchOlderPacks } from "./Rescues.ts"
import { publishDamage } from "./Verdicts.ts"

const CONCURRENT_RANGES = 4
const RANGES_PER_STEP = 256
/** Limits the downloads that only look for objects which were put back. */
const RECHECK_BYTES_PER_MS = 16
const RECHECK_MS_MAX = 86_400_000

type Step = Effect.fn.Return<void, JournalError>

/** What a report says counts as damage until it is examined. */
export const adoptReports = Effect.fnUntraced(function* (
  store: ObjectStore,
  journal: JournalWriter,
  listed: ReadonlyArray<string>
): Step {
  const { findings } = journal
  findings.hasOutdated ||= listed.some((key) => key !== findings.saved?.key)
  if (findings.saved?.key !== undefined && !listed.includes(findings.saved.key)) findings.saved = undefined
  const keys = listed.filter((key) => !findings.reports.has(key))
  if (keys.length === 0 || journal.catalog.isEmpty) return
  const { ranges, documents } = yield* readReports(store, keys)
  for (const range of ranges) for (const set of [findings.damage, findings.suspects]) set.add(range)
  for (const key of documents.filter(isDocumentKey)) findings.documents.add(key)
  for (const key of keys) findings.reports.add(key)
  findings.hasOutdated = true
  yield* publishDamage(store.location, journal)
})

function* examineSuspects(store: ObjectStore, journal: JournalWriter): Step {
  const { catalog, findings, timeline } = journal
  const { damage, suspects } = findings
  const budget = { bytes: Number.MAX_SAFE_INTEGER }
  const extents: Array<readonly [LogName, Extent]> = []
  const check = Effect.fnUntraced(function* (range: DamagedRange, intact: ReadonlySet<Extent>) {
    const log = catalog.log(range)
    const clearBelow = (endOffset: number): void => {
      for (const set of [damage, suspects]) set.clear(range, range.baseOffset, endOffset)
    }
    const onDamaged = (one: Extent) => extents.push([range, one])
    const found = yield* examine(store, timeline.id, log, range, budget, { intact, onDamaged, onProgress: clearBelow })
    // A later archiver's sweeper deletes what this catalog still uses.
    if (found.length > 0 && !(yield* journal.isCurrent)) return yield* new Unconfirmed()
    const isUnchanged = (one: DamagedRange) =>
      overlapping(catalog.log(one).extents, one)[0] === overlapping(log.extents, one)[0]
    if (!found.every(isUnchanged)) return
    clearBelow(range.endOffset)
    for (const one of found) damage.add(one)
  })
  while (!suspects.isEmpty)
    for (const ranges of Arrays.chunksOf(suspects.ranges, RANGES_PER_STEP)) {
      const listed = ranges.flatMap((range) => overlapping(catalog.log(range).extents, range))
      const intact = yield* readSmall(store, timeline.id, listed)
      yield* Effect.forEach(ranges, (range) => check(range, intact), { concurrency: CONCURRENT_RANGES })
    }
  if (extents.length > 0) yield* searchOlderPacks(store, journal, extents)
  const pauseMs = Math.min((Number.MAX_SAFE_INTEGER - budget.bytes) / RECHECK_BYTES_PER_MS, RECHECK_MS_MAX)
  if (pauseMs > 0) findings.recheckMs = (yield* Clock.currentTimeMillis) + pauseMs
}

/** The new report is stored before the others go, so that a crash forgets nothing. */
function* save(store: ObjectStore, journal: JournalWriter): Step {
  const { findings, timeline } = journal
  const report = { ranges: findings.damage.ranges, documents: [...findings.documents] }
  const text = JSON.stringify(report)
  const read = [...findings.reports]
  const isSaved = text === findings.saved?.text
  const isEmpty = report.ranges.length + report.documents.length === 0
  if ((isSaved && !findings.hasOutdated) || (isEmpty && read.length === 0)) return
  if (!(yield* journal.isCurrent)) return yield* new Unconfirmed()
  // An unmounted directory must stay empty.
  if ((yield* checkCopies(store, TIMELINES + timeline.id)).intact === undefined) return
  if (!isSaved) findings.saved = { text, key: isEmpty ? undefined : yield* writeReport(store, timeline.id, report) }
  const own = findings.saved!.key
  if (own !== undefined) findings.reports.add(own)
  const older = read.filter((key) => key !== own)
  assert(isEmpty || own !== undefined, "known damage must be stored before the reports of it go")
  findings.hasOutdated = false
  // A store that forbids deletions keeps the older reports, which cost the next archiver only a few reads.
  yield* Effect.matchEffect(store.remove(older), {
    onSuccess: () => Effect.sync(() => older.map((key) => findings.reports.delete(key))),
    onFailure: ({ message }) => Effect.logWarning(`Outdated damage reports stay in the archive. ${message}`)
  })
}

/** Makes no request if nothing has changed. */
export const settle = Effect.fnUntraced(
  function* (store: ObjectStore, journal: JournalWriter): Step {
    const { documents } = journal.findings
    yield* examineSuspects(store, journal)
    for (const key of documents) {
      if (!(yield* healCopies(store, key))) yield* noteLostDocument(journal, key)
      documents.delete(key)
    }
    yield* publishDamage(store.location, journal)
    // A sweep must be able to make room in a store that is full.
    yield* Effect.catchTag(
      Effect.gen(() => save(store, journal)),
      "StoreError",
      ({ message }) => Effect.logDebug(`The known damage will be stored later. ${message}`)
    )
  },
  (effect, _, { findings }) => findings.turn.withPermit(effect)
)
