/**
 * Builds the `Wal` service from its parts: recovery, ring, appender, segments, maintainer and committer.
 *
 * When its scope closes, it syncs all reserved records, writes the clean shutdown mark, stops the fibers and closes the
 * files, in that order.
 */
import { assertGeometry, type Geometry, segmentBytesOf, WalRecordKind } from "@chronik-effect/core/wal/Block.ts"
import { Cause, Effect, Layer, Random, type Scope } from "effect"
import { supervise, withBackoff } from "../../actor/Supervisor.ts"
import { Disk, DiskError } from "../../io/disk/Disk.ts"
import { asIdle } from "../../observe/Fibers.ts"
import { Measures } from "../../observe/Measures.ts"
import { deriveConditions, NodeHealth } from "../../observe/NodeHealth.ts"
import type { Observability } from "../../observe/Observability.ts"
import { CommitRing } from "./CommitRing.ts"
import { DiskWatch } from "./DiskWatch.ts"
import { freshChunks, spareChunks } from "./SpareChunks.ts"
import { Wal, WalCorrupt, WalEvents, type WalOptions } from "./Wal.ts"
import { WalAppender } from "./WalAppender.ts"
import { WalCommitter } from "./WalCommitter.ts"
import { WalMaintainer } from "./WalMaintainer.ts"
import { type OpenedLog, openLog, visitRuns } from "./WalRecovery.ts"
import { WalSegments } from "./WalSegments.ts"

const MIB = 1 << 20

/** The geometry of every data directory. Only tests use a different one. */
export const GEOMETRY: Geometry = { chunkBytes: 16 * MIB, segmentChunks: 4 }

/** Fails with `WalCorrupt` if the WAL is damaged, and with `DiskError` if it cannot be opened. */
export const layer = (
  options: WalOptions
): Layer.Layer<Wal, WalCorrupt | DiskError, Disk | WalEvents | Observability> => Layer.effect(Wal, make(options))

interface Parts {
  readonly log: OpenedLog
  readonly segmentBytes: number
  readonly ring: CommitRing
  readonly segments: WalSegments
  readonly maintainer: WalMaintainer
  readonly appender: WalAppender
  readonly committer: WalCommitter
  readonly watch: DiskWatch
}

export const make: (
  options: WalOptions
) => Effect.Effect<Wal["Service"], WalCorrupt | DiskError, Disk | WalEvents | Scope.Scope | Observability> =
  Effect.fnUntraced(function* (options: WalOptions) {
    const parts = yield* assemble(options)
    yield* start(parts)
    return serviceOf(parts)
  })

const random32 = Random.nextIntBetween(0, 2 ** 32 - 1)

const assemble = Effect.fnUntraced(function* (options: WalOptions) {
  const { directory, chunkBytes = GEOMETRY.chunkBytes, segmentChunks = GEOMETRY.segmentChunks } = options
  const geometry = { chunkBytes, segmentChunks }
  assertGeometry(geometry)
  const segmentBytes = segmentBytesOf(geometry)
  const disk = yield* Disk
  const events = yield* WalEvents
  const folder = { disk, directory, segmentBytes, syncs: options.durability === "durable" }
  const memory = options.durability === "ephemeral" ? spareChunks : freshChunks
  const salt = { low: yield* random32, high: yield* random32 }
  const log = yield* attemptOpen(() => openLog(folder, geometry, memory, salt, options))
  for (const warning of log.warnings) yield* Effect.logWarning(warning)
  yield* deriveConditions(log.left.conditions)
  const { lastSequence, lastCrc } = log.scan
  const onProgress = (): void => committer.progressed()
  const watch: DiskWatch = new DiskWatch(yield* NodeHealth, {
    directory,
    stallMs: options.stallMs ?? 10_000,
    nowMs: () => disk.nowMicros() / 1000,
    waitingMs: () => Math.max(committer.waitingMicros, maintainer.waitingMicros) / 1000,
    isOutOfSpace: () => maintainer.isOutOfSpace,
    shortage: () => maintainer.shortage,
    changed: onProgress
  })
  const ring = new CommitRing(chunkBytes, memory)
  const segments = new WalSegments(folder, log.live, log.free, (sequence) => events.sealed(sequence))
  const maintainer = new WalMaintainer(segments, {
    ...folder,
    segmentsMax: Math.max(options.segmentsMax ?? 16, log.live.length + 1),
    startBlocks: options.startBlocks ?? 1,
    onBusy: watch.wake,
    onProgress
  })
  const appender = new WalAppender(ring, segments, maintainer, {
    segmentBytes,
    blockBytesMax: Math.min(options.blockBytesMax ?? 4 * MIB, chunkBytes),
    pendingBytesMax: Math.min(options.pendingBytesMax ?? 32 * MIB, 2 * chunkBytes),
    metadataReserveBytes: Math.min(options.metadataReserveBytes ?? MIB, chunkBytes / 2),
    lastSequence,
    events
  })
  const committer = new WalCommitter(ring, segments, appender, {
    ...folder,
    geometry,
    salt,
    lastSequence,
    lastCrc,
    events,
    measures: yield* Measures,
    lockLost: options.lockLost ?? (() => undefined),
    onBusy: watch.wake
  })
  events.started(committer)
  return { log, segmentBytes, ring, segments, maintainer, appender, committer, watch }
})

const attemptOpen = (open: () => OpenedLog): Effect.Effect<OpenedLog, WalCorrupt | DiskError> =>
  Effect.suspend(() => {
    try {
      return Effect.succeed(open())
    } catch (error) {
      if (error instanceof WalCorrupt || error instanceof DiskError) return Effect.fail(error)
      throw error
    }
  })

/** Reports a fiber as busy while its disk operation is in progress. */
const diskWait = (part: { readonly waitingMicros: number }, text: string) => ({
  waitsFor: () => (part.waitingMicros > 0 ? text : undefined),
  waitingMicros: () => part.waitingMicros
})

/** Starts the fibers and registers the finalizers, which run in reverse order. */
const start = Effect.fnUntraced(function* ({ ring, segments, maintainer, appender, committer, watch }: Parts) {
  yield* Effect.addFinalizer(() =>
    Effect.andThen(
      committer.syncsFinished,
      Effect.sync(() => {
        segments.closeAll()
        ring.close(appender.end)
      })
    )
  )
  const onDown = (cause: Cause.Cause<unknown>) => committer.fail(reasonOf(cause))
  yield* supervise(
    {
      name: "wal segments",
      part: "log",
      waits: { time: "a segment to prepare or recycle" },
      ...diskWait(maintainer, "the disk has not finished preparing a WAL segment"),
      restart: "never",
      onDown
    },
    maintainer.run
  )
  yield* supervise(
    {
      name: "wal committer",
      part: "log",
      waits: { time: "a sync to finish" },
      ...diskWait(committer, "the disk has not finished a WAL write or sync"),
      restart: "never",
      onDown
    },
    committer.run
  )
  yield* supervise(
    { name: "disk watch", part: "log", waits: { time: "disk activity, or its next check" }, restart: withBackoff },
    asIdle(watch.run)
  )
  yield* Effect.addFinalizer(() =>
    committer.awaitDurable.pipe(
      Effect.andThen(Effect.sync(() => committer.markCleanStop())),
      Effect.catchCause((cause) => Effect.logError(`The write-ahead log was not closed cleanly: ${reasonOf(cause)}`))
    )
  )
})

const reasonOf = (cause: Cause.Cause<unknown>): string => {
  const error = Cause.squash(cause)
  return error instanceof Error ? error.message : String(error)
}

function serviceOf(parts: Parts): Wal["Service"] {
  const { segmentBytes, ring, segments, maintainer, appender, committer, watch } = parts
  return Wal.of({
    reserve: (kind, logId, length, endOffset) => appender.reserve(kind, logId, length, endOffset),
    reserveEssential: (logId, length, endOffset) => appender.reserveEssential(logId, length, endOffset),
    admitsEssential: () => maintainer.admitsEssential,
    canReserveDirect: (bytes, length) => appender.canReserveDirect(bytes, length),
    reserveDirect: (logId, length, endOffset, bytes, also) =>
      appender.reserveDirect(logId, length, endOffset, bytes, also),
    relocate: (logId, length) => appender.reserve(WalRecordKind.Relocated, logId, length, 0),
    budget: maintainer.budget,
    chunkAt: (address) => ring.chunkAt(address),
    positionAt: (address) => ring.positionAt(address),
    recordBytesMax: appender.recordBytesMax,
    segmentBytes,
    deferredSegmentsMax: maintainer.deferredMax,
    full: () => appender.full,
    problem: () => watch.problem,
    demandSpace: () => {
      // Until the problem is reported, the node accepts further batches, which would use up the reserve.
      if (maintainer.isOutOfSpace && watch.problem !== undefined) maintainer.demand(true)
    },
    withholdSpace: (onRejected) => {
      appender.withholdSpace(onRejected)
      if (onRejected === undefined) watch.clear()
    },
    awaitSpace: committer.awaitSpace,
    isUnderPressure: () => appender.isUnderPressure,
    producersWait: () => appender.producersWait,
    progress: committer.progress,
    endAddress: () => appender.end,
    durableAddress: () => appender.durableAddress,
    awaitDurable: committer.awaitDurable,
    view: (address, length) => {
      if (!ring.holds(address, length) || address + length > appender.end) return undefined
      const place = ring.positionAt(address)
      return ring.chunkAt(address).subarray(place, place + length)
    },
    read: (address, length, into, at) => segments.read(address, length, into, at),
    lease: (address) => ring.lease(address),
    segments: () =>
      segments.live.map((segment) => ({
        sequence: segment.sequence,
        startAddress: segment.startAddress,
        endAddress: segment === segments.head ? appender.end : segment.endAddress,
        sealed: segment.sealed,
        frames: segment.frames
      })),
    release: (sequence) => maintainer.release(sequence),
    reportFlushProgress: (part, cause) => maintainer.reportFlushProgress(part, cause),
    onSegmentUsed: (listener) => segments.onUsed(listener),
    endSegment: () => appender.endSegment(),
    erase: maintainer.erase(() => appender.end),
    recovered: recoveredOf(parts.log, segmentBytes),
    stats: () => ({
      ...committer.stats,
      pendingBytes: appender.pendingBytes,
      segments: segments.live.length,
      freeSegments: segments.free.length,
      fileBytes: [...segments.live, ...segments.spares, ...segments.free].reduce((sum, { filled }) => sum + filled, 0),
      detachedChunks: ring.detachedChunks,
      full: appender.full
    })
  })
}

const recoveredOf = ({ live, scan }: OpenedLog, segmentBytes: number): Wal["Service"]["recovered"] => ({
  frames: (visit, from = 0) => {
    const runs = scan.runs.filter(({ end }) => end > from)
    visitRuns(live, runs, segmentBytes, visit)
  },
  isComplete: scan.firstSequence <= 1,
  runs: scan.runs,
  metadata: (visit) => visitRuns(live, scan.metadataBlocks, segmentBytes, visit),
  cleanStop: scan.cleanStop,
  hasCrashed: scan.hasCrashed,
  tornBytes: scan.tornBytes,
  isProven: (address) => !scan.unprovenOfAll.some(({ start, end }) => address >= start && address < end)
})
