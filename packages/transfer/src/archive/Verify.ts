/**
 * Verifies an archive: every batch of one restore point, and that the timeline's other points have all their objects.
 * It tolerates a sweeper that runs meanwhile. Only `reportDamage` writes.
 */
import { bytesOf } from "@chronik-effect/core/archive/Catalog.ts"
import type { Extent } from "@chronik-effect/core/archive/Format.ts"
import { type DamageReport, KnownDamage, rangeOf } from "@chronik-effect/core/archive/KnownDamage.ts"
import { packKey, pageKeys, TIMELINES } from "@chronik-effect/core/archive/Names.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { Effect } from "effect"
import { textsOf } from "../errors/Findings.ts"
import { type ObjectStore, StoreError } from "../objects/ObjectStore.ts"
import { type ArchiveReason, type Offsets, reasonsOf, warned } from "./ArchiveReason.ts"
import { listReports, readReports, writeReport } from "./DamageReports.ts"
import { ArchiveError, checkExtent, damaged, getExisting, isDamage } from "./Documents.ts"
import { readStart } from "./History.ts"
import { readPageCopy } from "./PageStore.ts"
import { type ChosenPoint, choosePoint, type PointRequest } from "./Points.ts"
import type { Problems } from "./Problems.ts"
import { hasTimeline } from "./TimelineDocuments.ts"
import { type VerifyProgress, verifyJournal } from "./VerifyJournal.ts"
import { VerifyRun } from "./VerifyRun.ts"
import { forEachWindow, type Use } from "./Windows.ts"

export interface Verification extends ChosenPoint {
  readonly bytes: number
  readonly batches: number
  /** Whether the point can be restored. If so, any problems concern other points or single copies. */
  readonly isPointIntact: boolean
  /** The first hundred of them. */
  readonly problems: ReadonlyArray<string>
  /** What a running cluster may be able to repair. */
  readonly report: DamageReport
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

/** Returns whether problems are damage, because the point still exists. An unmounted directory lacks every object. */
const isKept = Effect.fnUntraced(function* (
  store: ObjectStore,
  { timeline, name }: ChosenPoint
): Effect.fn.Return<boolean, ArchiveError | StoreError> {
  if (!(yield* hasTimeline(store, timeline))) {
    const message = `${store.location} no longer has timeline ${timeline}. Check the store or the mount.`
    return yield* new StoreError({ reason: "unavailable", message })
  }
  return name.sequence >= ((yield* readStart(store, timeline)).base?.sequence ?? 0)
})

const verifyPoint = Effect.fnUntraced(function* (
  store: ObjectStore,
  point: ChosenPoint,
  run: VerifyRun,
  progress: VerifyProgress | undefined
): Effect.fn.Return<Pick<Verification, "bytes" | "batches">, ArchiveError | StoreError> {
  const { timeline, catalog } = point
  const { problems } = run
  const names = new Map(catalog.state.topics.map(({ topicId, name }) => [topicId, name]))
  const totals = {
    bytes: catalog.logs.reduce((sum, { extents }) => sum + bytesOf(extents), 0),
    batches: run.resumed?.batches ?? 0
  }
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
    if (used.length === 0) return 0
    let count = 0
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
      count += batches ?? 0
      progress?.advance(extent.bytes)
    }
    return count
  })
  const verify = Effect.fnUntraced(function* (used: ReadonlyArray<Use>) {
    const { extent } = used[0]!
    const isDue = run.open(extent)
    let batches = 0
    // A page that was damaged since an earlier run would hide packs that are still due.
    if (extent.page) yield* verifyPage(used[0]!)
    else if (isDue) batches = yield* verifyPack(used.filter((use) => use.extent.bytes > 0))
    else progress?.advance(bytesOf(used.map((use) => use.extent)))
    totals.batches += batches
    run.close(extent, batches)
    if (problems.found.length > 0) run.isConfirmed ??= yield* isKept(store, point)
  })
  yield* forEachWindow(store, timeline, catalog.logs, (objects) =>
    Effect.forEach(objects, verify, { concurrency: CONCURRENT_PACKS, discard: true })
  )
  return totals
})

const unfinishedWarning = ({ unfinished }: Problems): ReadonlyArray<ArchiveReason> =>
  unfinished.size === 0 ? [] : [{ _tag: "copies-unfinished", keys: [...unfinished] }]

/** A resumed run keeps its point, although the archive may have newer ones by now. */
const chooseFor = Effect.fnUntraced(function* (
  store: ObjectStore,
  request: PointRequest,
  run: VerifyRun
): Effect.fn.Return<ChosenPoint, ArchiveError | StoreError> {
  const { timeline = run.resumed?.timeline, atMs = run.resumed?.atMs } = request
  const cannotResume = (detail: string): ArchiveError => new ArchiveError({ _tag: "check-not-resumable", detail })
  const point = yield* Effect.catchTag(choosePoint(store, { ...request, timeline, atMs }), "ArchiveError", (error) =>
    run.resumed !== undefined && !isDamage(error) ? cannotResume(error.message) : error
  )
  return run.begin(point) ? point : yield* cannotResume("The bookmark is mistyped, or belongs to another point.")
})

/** After a failure, `run` has the problems so far, and the bookmark from which another run can continue. */
export const verifyArchive = Effect.fnUntraced(function* (
  store: ObjectStore,
  request: PointRequest,
  progress?: VerifyProgress,
  run: VerifyRun = new VerifyRun()
): Effect.fn.Return<Verification, ArchiveError | StoreError> {
  for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
    const point = yield* chooseFor(store, request, run)
    const { problems } = run
    const totals = yield* verifyPoint(store, point, run, progress)
    const isPointIntact = problems.damage.isEmpty
    if (problems.found.length > 0 && !(yield* isKept(store, point))) continue
    // The journal's check rules out a sweep by itself.
    run.isConfirmed = true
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
      report
    }
  }
  return yield* new ArchiveError({ _tag: "points-expire-too-fast", location: store.location })
})

/** Leaves a report for the cluster, unless the existing ones say the same. */
export const reportDamage = Effect.fnUntraced(function* (
  store: ObjectStore,
  { timeline, report }: Verification,
  isDryRun: boolean = false
): Effect.fn.Return<void, ArchiveError | StoreError> {
  if (isDryRun) return
  const known = yield* readReports(store, yield* listReports(store, timeline))
  const [news, documents] = [new KnownDamage(report.ranges), new Set(known.documents)]
  for (const range of known.ranges) news.clear(range, range.baseOffset, range.endOffset)
  if (!news.isEmpty || report.documents.some((key) => !documents.has(key))) yield* writeReport(store, timeline, report)
})
