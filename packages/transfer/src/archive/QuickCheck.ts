/** What `archive status LOCATION` can learn about a point with bounded work: the reported damage, and missing packs. */
import { type DamagedRange, KnownDamage } from "@chronik-effect/core/archive/KnownDamage.ts"
import { Effect } from "effect"
import { findingsOf, textsOf } from "../errors/Findings.ts"
import type { ObjectStore, StoreError } from "../objects/ObjectStore.ts"
import { type ArchiveReason, archiveText, type Warned } from "./ArchiveReason.ts"
import { isDocumentKey } from "./Copies.ts"
import { listReports, readReports } from "./DamageReports.ts"
import { skipsDamage, topicOf } from "./DamageText.ts"
import type { ArchiveError } from "./Documents.ts"
import { examine } from "./Examine.ts"
import type { ChosenPoint } from "./Points.ts"
import { Problems } from "./Problems.ts"
import { survey } from "./Survey.ts"

/** Reported objects are read again, because they may have been put back. */
const REREAD_BYTES = 64 * 1024 * 1024
const REREAD_DOCUMENTS = 16

export interface QuickCheck extends Warned {
  readonly problems: ReadonlyArray<string>
}

export const quickCheck = Effect.fnUntraced(function* (
  store: ObjectStore,
  { timeline, catalog }: ChosenPoint
): Effect.fn.Return<QuickCheck, ArchiveError | StoreError> {
  const { ranges, isComplete } = yield* survey(store, timeline, catalog.logs)
  const reported = yield* readReports(store, yield* listReports(store, timeline))
  const [problems, budget] = [new Problems(), { bytes: REREAD_BYTES }]
  const read = (range: DamagedRange) => examine(store, timeline, catalog.log(range), range, budget)
  const found = yield* Effect.forEach(new KnownDamage([...reported.ranges, ...ranges]).ranges, read, { concurrency: 8 })
  for (const key of reported.documents.filter(isDocumentKey).slice(-REREAD_DOCUMENTS))
    yield* problems.checkDocument(store, key)
  const { lost, skipped } = Object.groupBy(found.flat(), (one) => (skipsDamage(catalog, one) ? "skipped" : "lost"))
  const reasonFor = (some: ReadonlyArray<DamagedRange> = []): ReadonlyArray<ArchiveReason> => {
    const ranges = some.map(({ key, topicId, partition, baseOffset, endOffset }) => ({
      key,
      topic: topicOf(catalog, { topicId, partition })?.name ?? topicId,
      partition,
      baseOffset,
      endOffset
    }))
    return ranges.length === 0 ? [] : [{ _tag: "records-damaged", location: store.location, ranges }]
  }
  const failed = [...findingsOf("problem", reasonFor(lost), archiveText), ...problems.findings]
  const noted = [
    ...findingsOf("warning", reasonFor(skipped), archiveText),
    ...findingsOf<ArchiveReason>("unknown", isComplete ? [] : [{ _tag: "search-partial" }], archiveText)
  ]
  return { problems: textsOf(failed), warnings: textsOf(noted), findings: [...failed, ...noted] }
})
