/**
 * The reports in `<timeline>/damage/`, which exist only while damage is known. Anyone may add one. The archiver checks
 * what they say, and replaces them with one of its own.
 */
import { ARCHIVE_FORMAT } from "@chronik-effect/core/archive/Format.ts"
import { type DamagedRange, DamageReport, KnownDamage } from "@chronik-effect/core/archive/KnownDamage.ts"
import { Effect, Random } from "effect"
import type { ObjectStore, StoreError } from "../objects/ObjectStore.ts"
import { type ArchiveError, getDocument, putDocument } from "./Documents.ts"
import { forEachObject, ifIntact } from "./Journal.ts"

const REPORTS_MAX = 64
const REPORT_NAME = /^[0-9a-f]+$/

const folderOf = (timeline: string): string => `${timeline}/damage/`

export const listReports = Effect.fnUntraced(function* (
  store: ObjectStore,
  timeline: string
): Effect.fn.Return<ReadonlyArray<string>, StoreError> {
  const keys: Array<string> = []
  const add = (name: string, { key }: { key: string }) =>
    REPORT_NAME.test(name) && keys.push(key) === REPORTS_MAX && "stop"
  yield* forEachObject(store, folderOf(timeline), undefined, add)
  return keys
})

/** Joins the reports. One that is itself damaged says nothing, and the scrub finds its damage again. */
export const readReports = Effect.fnUntraced(function* (
  store: ObjectStore,
  keys: ReadonlyArray<string>
): Effect.fn.Return<DamageReport, ArchiveError | StoreError> {
  const [damage, documents] = [new KnownDamage(), new Set<string>()]
  for (const key of keys) {
    const report = yield* ifIntact(getDocument(store, key, DamageReport))
    for (const range of report?.ranges ?? []) damage.add(range)
    for (const document of report?.documents ?? []) documents.add(document)
  }
  return { ranges: damage.ranges, documents: [...documents] }
})

/** The ranges may have been put back since, or may be intact in an older point. */
export const readKnownDamage = (
  store: ObjectStore,
  timeline: string
): Effect.Effect<ReadonlyArray<DamagedRange>, ArchiveError | StoreError> =>
  Effect.flatMap(listReports(store, timeline), (keys) => Effect.map(readReports(store, keys), ({ ranges }) => ranges))

/** Returns the report's key. */
export const writeReport = Effect.fnUntraced(function* (
  store: ObjectStore,
  timeline: string,
  report: DamageReport
): Effect.fn.Return<string, StoreError> {
  const key = folderOf(timeline) + Math.abs(yield* Random.nextInt).toString(16)
  yield* putDocument(store, ARCHIVE_FORMAT, key, report)
  return key
})
