/**
 * Builds the `Wal` service from its parts: recovery, ring, appender, segments and committer.
 *
 * When its scope closes, it syncs all reserved records, writes the clean shutdown mark, stops the fibers and closes the
 * files, in that order.
 */
import { assertGeometry, type Geometry, segmentBytesOf, WalRecordKind } from "@chronik-effect/core/wal/Block.ts"
import { Cause, Effect, Layer, Random, type Scope } from "effect"
import { supervise, withBackoff } from "../../actor/Supervisor.ts"
import { Disk, DiskError } from "../../io/Disk.ts"
import { asIdle } from "../../observe/Fibers.ts"
import { type MeasureSet, Measures } from "../../observe/Measures.ts"
import { NodeHealth, type ProblemList } from "../../observe/NodeHealth.ts"
import { CommitRing } from "./CommitRing.ts"
import { DiskWatch } from "./DiskWatch.ts"
import { freshChunks, spareChunks } from "./SpareChunks.ts"
import { Wal, WalCorrupt, WalEvents, type WalOptions } from "./Wal.ts"
import { WalAppender } from "./WalAppender.ts"
import { WalCommitter } from "./WalCommitter.ts"
import { type OpenedLog, openLog, visitLog } from "./WalRecovery.ts"
import { WalSegments } from "./WalSegments.ts"

const MIB = 1 << 20
const TWO_32 = 2 ** 32

/** The geometry of every data directory. Only tests use a different one. */
export const GEOMETRY: Geometry = { chunkBytes: 16 * MIB, segmentChunks: 4 }

/** Fails with `WalCorrupt` if the WAL is damaged, and with `DiskError` if it cannot be opened. */
export const layer = (options: WalOptions): Layer.Layer<Wal, WalCorrupt | DiskError, Disk | WalEvents> =>
  Layer.effect(Wal, make(options))

interface Parts {
  readonly geometry: Geometry
  readonly log: OpenedLog
  readonly ring: CommitRing
  readonly segments: WalSegments
  readonly appender: WalAppender
  readonly committer: WalCommitter
}

export const make: (
  options: WalOptions
) => Effect.Effect<Wal["Service"], WalCorrupt | DiskError, Disk | WalEvents | Scope.Scope> = Effect.fnUntraced(
  function* (options: WalOptions) {
    const disk = yield* Disk
    const events = yield* WalEvents
    const measures = yield* Measures
    const salt = { low: yield* random32, high: yield* random32 }
    const parts = yield* Effect.suspend(() => {
      try {
        return Effect.succeed(assemble(options, disk, events, salt, measures))
      } catch (error) {
        if (error instanceof WalCorrupt || error instanceof DiskError) return Effect.fail(error)
        throw error
      }
    })
    const watch = watchDisk(parts, options, disk, yield* NodeHealth)
    yield* start(parts, watch)
    return serviceOf(parts, watch)
  }
)

function watchDisk(
  { segments, committer }: Parts,
  options: WalOptions,
  disk: Disk["Service"],
  health: ProblemList
): DiskWatch {
  const watch = new DiskWatch(
    {
      directory: options.directory,
      stallMs: options.stallMs ?? 10_000,
      nowMs: () => disk.nowMicros() / 1000,
      waitingMs: () => Math.max(committer.waitingMicros, segments.waitingMicros) / 1000,
      isOutOfSpace: () => segments.isOutOfSpace,
      shortage: () => segments.shortage,
      changed: () => segments.onProgress()
    },
    health
  )
  committer.onBusy = watch.wake
  segments.onBusy = watch.wake
  return watch
}

const random32 = Random.nextIntBetween(0, TWO_32 - 1)

function assemble(
  options: WalOptions,
  disk: Disk["Service"],
  events: WalEvents["Service"],
  salt: { readonly low: number; readonly high: number },
  measures: MeasureSet
): Parts {
  const { chunkBytes = GEOMETRY.chunkBytes, segmentChunks = GEOMETRY.segmentChunks } = options
  const geometry = { chunkBytes, segmentChunks }
  assertGeometry(geometry)
  const segmentBytes = segmentBytesOf(geometry)
  const syncs = options.durability === "durable"
  const memory = options.durability === "ephemeral" ? spareChunks : freshChunks
  const log = openLog(disk, options.directory, geometry, memory, salt, syncs, options.expectedEnd)
  const ring = new CommitRing(chunkBytes, memory)
  const segmentsMax = Math.max(options.segmentsMax ?? 16, log.live.length + 1)
  const segments = new WalSegments(
    disk,
    { directory: options.directory, segmentBytes, segmentsMax, syncs, startBlocks: options.startBlocks ?? 1 },
    log.live,
    log.free
  )
  const appenderLimits = {
    segmentBytes,
    blockBytesMax: Math.min(options.blockBytesMax ?? 4 * MIB, chunkBytes),
    pendingBytesMax: Math.min(options.pendingBytesMax ?? 32 * MIB, 2 * chunkBytes),
    metadataReserveBytes: Math.min(options.metadataReserveBytes ?? MIB, chunkBytes / 2)
  }
  const appender = new WalAppender(ring, segments, appenderLimits, log.lastSequence)
  const committer = new WalCommitter(disk, ring, segments, appender, events, {
    syncs,
    chunkLog2: Math.log2(chunkBytes),
    segmentChunks: geometry.segmentChunks,
    saltLow: salt.low,
    saltHigh: salt.high,
    lastSequence: log.lastSequence,
    lastCrc: log.lastCrc,
    lockLost: options.lockLost ?? (() => undefined),
    measures
  })
  return { geometry, log: { ...log, live: [...log.live] }, ring, segments, appender, committer }
}

/** Reports a fiber as busy while its disk operation is in progress. */
const diskWait = (part: { readonly waitingMicros: number }, text: string) => ({
  waitsFor: () => (part.waitingMicros > 0 ? text : undefined),
  waitingMicros: () => part.waitingMicros
})

/**
 * Starts the fibers and registers the finalizers. They run in reverse order: sync and write the clean shutdown mark,
 * stop the fibers, close the files.
 */
const start = Effect.fnUntraced(function* ({ ring, segments, appender, committer }: Parts, watch: DiskWatch) {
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
      ...diskWait(segments, "the disk has not finished preparing a WAL segment"),
      restart: "never",
      onDown
    },
    segments.maintain
  )
  yield* supervise(
    {
      name: "wal committer",
      part: "log",
      waits: { time: "a block to write, or a sync to finish" },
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

function serviceOf(parts: Parts, watch: DiskWatch): Wal["Service"] {
  const { geometry, log, ring, segments, appender, committer } = parts
  const segmentBytes = segmentBytesOf(geometry)
  return Wal.of({
    reserve: (kind, logId, length, endOffset) => appender.reserve(kind, logId, length, endOffset),
    canReserveDirect: (bytes, length) => appender.canReserveDirect(bytes, length),
    reserveDirect: (logId, length, endOffset, bytes, also) => appender.place(logId, length, endOffset, bytes, also),
    relocate: (logId, length) => appender.reserve(WalRecordKind.Relocated, logId, length, 0),
    chunkAt: (address) => ring.chunkAt(address),
    positionAt: (address) => ring.positionAt(address),
    recordBytesMax: appender.recordBytesMax,
    segmentBytes,
    deferredSegmentsMax: segments.deferredMax,
    full: () => appender.full,
    problem: () => watch.problem,
    demandSpace: () => {
      if (segments.isOutOfSpace) segments.demand(true)
    },
    withholdSpace: (onRejected) => {
      appender.withholdSpace(onRejected)
      if (onRejected === undefined) watch.clear()
    },
    awaitSpace: committer.awaitSpace,
    isUnderPressure: () => appender.isUnderPressure,
    progress: committer.progress,
    endAddress: () => appender.end,
    durableAddress: () => appender.durableAddress,
    awaitDurable: committer.awaitDurable,
    view: (address, length) => {
      if (!ring.holds(address, length) || address + length > appender.end) return undefined
      const place = ring.positionAt(address)
      return ring.chunkAt(address).subarray(place, place + length)
    },
    read: (address, length, into, at) => {
      const segment = segments.bySequence(Math.floor(address / segmentBytes))
      const code = "ENOENT"
      if (segment === undefined) throw new DiskError({ operation: "read", path: `WAL address ${address}`, code })
      const got = segment.file.read(into, at, length, address - segment.startAddress)
      if (got < length) throw new DiskError({ operation: "read", path: segment.path, code: "ESHORT" })
    },
    lease: (address) => ring.lease(address),
    segments: () =>
      segments.live.map((segment) => ({
        sequence: segment.sequence,
        startAddress: segment.startAddress,
        endAddress: segment === segments.head ? appender.end : segment.endAddress,
        sealed: segment.sealed,
        frames: segment.frames
      })),
    release: (sequence) => segments.release(sequence),
    reportFlushProgress: (part, cause) => segments.reportFlushProgress(part, cause),
    endSegment: () => appender.endSegment(),
    erase: segments.erase(() => appender.end),
    recovered: {
      frames: (visit, from = 0) =>
        visitLog({ live: log.live, runs: log.runs.filter(({ end }) => end > from) }, geometry, visit),
      isComplete: log.firstSequence <= 1,
      runs: log.runs,
      metadata: (visit) => visitLog({ live: log.live, runs: log.metadataBlocks }, geometry, visit),
      cleanStop: log.cleanStop,
      tornBytes: log.tornBytes,
      isProven: (address) => !log.unprovenOfAll.some(({ start, end }) => address >= start && address < end)
    },
    stats: () => statsOf(parts)
  })
}

const statsOf = ({ ring, segments, appender, committer }: Parts): ReturnType<Wal["Service"]["stats"]> => ({
  blocks: committer.blocks,
  frames: committer.frames,
  bytes: committer.bytes,
  pendingBytes: appender.pendingBytes,
  flights: committer.inFlightCount,
  segments: segments.live.length,
  freeSegments: segments.free.length,
  detachedChunks: ring.detachedChunks,
  lastSyncMicros: committer.lastSyncMicros,
  waitingMicros: committer.waitingMicros,
  full: appender.full
})
