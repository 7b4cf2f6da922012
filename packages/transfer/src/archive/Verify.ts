/**
 * Verifies an archive: every batch of one restore point, and that the timeline's other points have all their objects.
 * It tolerates a sweeper that runs meanwhile. Only `reportDamage` writes.
 */
import { bytesOf } from "@chronik-effect/core/archive/Catalog.ts"
import { type Extent, PAGED_FORMAT } from "@chronik-effect/core/archive/Format.ts"
import { type DamageReport, KnownDamage, rangeOf } from "@chronik-effect/core/archive/KnownDamage.ts"
import { packKey, pageKeys, TIMELINES } from "@chronik-effect/core/archive/Names.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { Effect } from "effect"
import { textsOf } from "../errors/Findings.ts"
import type { ObjectStore, StoreError } from "../objects/ObjectStore.ts"
import { type ArchiveReason, type Offsets, reasonsOf, warned } from "./ArchiveReason.ts"
import { listReports, readReports, writeReport } from "./DamageReports.ts"
import { ArchiveError, checkExtent, damaged, getExisting } from "./Documents.ts"
import { readStart } from "./History.ts"
import { readPageCopy } from "./PageStore.ts"
import { type ChosenPoint, choosePoint, type PointRequest } from "./Points.ts"
import { Problems } from "./Problems.ts"
import { type VerifyProgress, verifyJournal } from "./VerifyJournal.ts"
import { forEachWindow, type Use } from "./Windows.ts"

export interface Verification extends ChosenPoint {
  readonly bytes: number
  readonly batches: number
  /** Whether the point can be restored. If so, any problems concern other points or single copies. */
  readonly isPointIntact: boolean
  /** The first hundred of them. */
  readonly problems: ReadonlyArray<string>
  /** What a running cluster may be able to repair, and the archive's format. */
  readonly report: DamageReport
  readonly format: number
}

const CONCURRENT_PACKS = 4
const ATTEMPTS = 3

/** Returns the number of batches, or what is wrong with one. Compaction may leave gaps between them. */
const countBatches = (bytes: Uint8Array, { baseOffset, endOffset, position }: Extent): number | string => {
  let [count, next] = [0, 0]
  for (let pos = 0; pos < bytes.length; pos += RecordBatch.sizeInBytes(bytes, pos), count++) {
    if (!RecordBatch.verifyCrc(bytes, pos) || RecordBatch.magic(bytes, pos) !== RecordBatch.MAGIC)
      return `has a corrupt batch at byte ${position + pos}`
    const end = RecordBatch.endOffset(bytes, pos)
    if (RecordBatch.baseOffset(bytes, pos) < next || end <= baseOffset || end > endOffset)
      return `has a batch with wrong offsets at byte ${position + pos}`
    next = end
  }
  return count
}

const verifyPoint = Effect.fnUntraced(function* (
  store: ObjectStore,
  { timeline, catalog }: ChosenPoint,
  problems: Problems,
  progress: VerifyProgress | undefined
): Effect.fn.Return<Pick<Verification, "bytes" | "batches">, ArchiveError | StoreError> {
  const names = new Map(catalog.state.topics.map(({ topicId, name }) => [topicId, name]))
  const totals = { bytes: catalog.logs.reduce((sum, { extents }) => sum + bytesOf(extents), 0), batches: 0 }
  progress?.start("Verifying records", totals.bytes)
  const lossOf = ({ log, extent: { baseOffset, endOffset } }: Use): Offsets => ({
    topic: names.get(log.topicId) ?? log.topicId,
    partition: log.partition,
    baseOffset,
    endOffset
  })
  const verifyPage = Effect.fnUntraced(function* (use: Use) {
    const [key] = pageKeys(timeline, use.extent)
    const intact = yield* problems.checkDocument(store, key, lossOf(use))
    const downloaded = intact && { ...store, get: () => Effect.succeed(intact.bytes) }
    const listed = downloaded && (yield* problems.noting(readPageCopy(downloaded, key, use.extent), lossOf(use)))
    if (listed === undefined) problems.damage.add(rangeOf(timeline, use.log, use.extent))
  })
  const verifyPack = Effect.fnUntraced(function* (used: ReadonlyArray<Use>) {
    if (used.length === 0) return
    const key = packKey(timeline, used[0]!.extent)
    const position = used.reduce((min, { extent }) => Math.min(min, extent.position), Number.POSITIVE_INFINITY)
    const end = used.reduce((max, { extent }) => Math.max(max, extent.position + extent.bytes), 0)
    const read = yield* Effect.result(getExisting(store, key, { position, bytes: end - position }))
    for (const { log, extent } of used) {
      const check = Effect.gen(function* () {
        const bytes = (yield* Effect.fromResult(read)).subarray(extent.position - position).subarray(0, extent.bytes)
        const found = countBatches(yield* checkExtent(store, timeline, extent, bytes), extent)
        return typeof found === "string" ? yield* damaged(store, key, found) : found
      })
      const batches = yield* problems.noting(check, lossOf({ log, extent }))
      if (batches === undefined) problems.damage.add(rangeOf(timeline, log, extent))
      totals.batches += batches ?? 0
      progress?.advance(extent.bytes)
    }
  })
  const verify = (used: ReadonlyArray<Use>) =>
    used[0]!.extent.page ? verifyPage(used[0]!) : verifyPack(used.filter(({ extent }) => extent.bytes > 0))
  yield* forEachWindow(store, timeline, catalog.logs, (objects) =>
    Effect.forEach(objects, verify, { concurrency: CONCURRENT_PACKS, discard: true })
  )
  return totals
})

const unfinishedWarning = ({ unfinished }: Problems): ReadonlyArray<ArchiveReason> =>
  unfinished.size === 0 ? [] : [{ _tag: "copies-unfinished", keys: [...unfinished] }]

export const verifyArchive = Effect.fnUntraced(function* (
  store: ObjectStore,
  request: PointRequest,
  progress?: VerifyProgress
): Effect.fn.Return<Verification, ArchiveError | StoreError> {
  for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
    const point = yield* choosePoint(store, request)
    const problems = new Problems()
    const totals = yield* verifyPoint(store, point, problems, progress)
    const isPointIntact = problems.damage.isEmpty
    const oldest = problems.found.length === 0 ? undefined : (yield* readStart(store, point.timeline)).base
    if (point.name.sequence < (oldest?.sequence ?? 0)) continue
    yield* verifyJournal(store, point.timeline, problems, progress)
    yield* problems.checkDocument(store, TIMELINES + point.timeline)
    const report = { ranges: problems.damage.ranges, documents: [...problems.documents] }
    const { warnings, findings } = warned([...reasonsOf(point), ...unfinishedWarning(problems)])
    return {
      ...point,
      ...totals,
      warnings,
      isPointIntact,
      problems: textsOf(problems.findings),
      findings: [...problems.findings, ...findings],
      report,
      format: problems.format
    }
  }
  const message = `The points of ${store.location} expire faster than they can be read. Raise archive.retention.ms.`
  return yield* new ArchiveError({ reason: "rejected", message })
})

/** Leaves a report for the cluster, unless the existing ones say the same. */
export const reportDamage = Effect.fnUntraced(function* (
  store: ObjectStore,
  { timeline, report, format }: Verification
): Effect.fn.Return<void, ArchiveError | StoreError> {
  if (format < PAGED_FORMAT) {
    const message = `An archive of format ${format} has no reports. Finish the cluster's upgrade.`
    return yield* new ArchiveError({ reason: "rejected", message })
  }
  const known = yield* readReports(store, yield* listReports(store, timeline))
  const [news, documents] = [new KnownDamage(report.ranges), new Set(known.documents)]
  for (const range of known.ranges) news.clear(range, range.baseOffset, range.endOffset)
  if (!news.isEmpty || report.documents.some((key) => !documents.has(key))) yield* writeReport(store, timeline, report)
})
