/** Starts a node's uploader, archiver and sweeper, and connects them to the other nodes. */

import type { ArchiveStatus } from "@chronik-effect/core/archive/Status.ts"
import { isTiered } from "@chronik-effect/core/metadata/Tiers.ts"
import { VARIABLES } from "@chronik-effect/core/metadata/Variables.ts"
import type { PayloadOf, SuccessOf } from "@chronik-effect/core/peer/RequestRpcs.ts"
import { MEMORY } from "@chronik-effect/platform/memory/MemoryBudgets.ts"
import { monotonicMsOf } from "@chronik-effect/platform/runtime/MonotonicTime.ts"
import type { ObjectStore, StoreError } from "@chronik-effect/transfer/objects/ObjectStore.ts"
import { openStore } from "@chronik-effect/transfer/objects/Open.ts"
import { Clock, Context, Effect, Exit, Layer, Semaphore } from "effect"
import { Actor } from "../actor/Actor.ts"
import { Alarm } from "../actor/Alarm.ts"
import { Deadlines } from "../actor/Deadlines.ts"
import { NodeConfig } from "../config/NodeConfig.ts"
import { TransactionCoordinator } from "../coordinator/TransactionCoordinator.ts"
import { processEnvironment } from "../io/process/Environment.ts"
import { MetadataStore } from "../metadata/MetadataStore.ts"
import { currentParent } from "../observe/Spans.ts"
import { type CallHandler, ClusterPeers } from "../peer/PeerRpc.ts"
import { Partitions } from "../replication/Partitions.ts"
import { TieredLogs } from "../replication/TieredLogs.ts"
import { LogCleaner } from "../storage/cleaning/LogCleaner.ts"
import { Retention } from "../storage/cleaning/Retention.ts"
import type { ArchiverParts } from "./journal/ArchiverParts.ts"
import type { ArchiveCall, ArchiveTag } from "./journal/Nodes.ts"
import { ownershipsOf } from "./journal/Ownership.ts"
import { type Checks, startChecks } from "./proof/Checks.ts"
import { startProver } from "./proof/Prover.ts"
import { Archiver, type ArchiverMessage } from "./rounds/Archiver.ts"
import { ownHome } from "./rounds/CopyWatch.ts"
import { Archive, type ArchiveService, SyncFailed } from "./service/Archive.ts"
import { readOnlyArchive, readOnlyStore } from "./service/ReadOnly.ts"
import { Tuning } from "./service/Tuning.ts"
import { startSweeper } from "./sweep/Sweeping.ts"
import { makeTierReader } from "./tier/TierReader.ts"
import { tierRetention } from "./tier/TierRetention.ts"
import { rejectUsedArchive } from "./timeline/UsedArchive.ts"
import { makeBacklog } from "./upload/Backlog.ts"
import { Participant } from "./upload/Participant.ts"
import { Uploader } from "./upload/Uploader.ts"

/** How long a shutdown or a topic's deletion waits for the last restore point. */
const LAST_POINT_MS = 5_000

const syncFailed = (message: string): SyncFailed => new SyncFailed({ message })

type Handlers = { readonly [Tag in ArchiveTag]: (payload: PayloadOf<Tag>) => Effect.Effect<SuccessOf<Tag>> }

const counted = (inner: ObjectStore): { readonly store: ObjectStore; readonly totals: ArchiveService["totals"] } => {
  const totals = { requests: 0, failedRequests: 0, uploadedBytes: 0 }
  const count = <A>(request: Effect.Effect<A, StoreError>, chunks: ReadonlyArray<Uint8Array> = []) =>
    Effect.onExit(request, (exit) =>
      Effect.sync(() => {
        totals.requests++
        if (Exit.isFailure(exit)) totals.failedRequests++
        else for (const { length } of chunks) totals.uploadedBytes += length
      })
    )
  const store: ObjectStore = {
    location: inner.location,
    put: (key, chunks, known) => count(inner.put(key, chunks, known), chunks),
    get: (key, range) => count(inner.get(key, range)),
    list: (prefix, after) => count(inner.list(prefix, after)),
    remove: (keys) => count(inner.remove(keys))
  }
  return { store, totals }
}

const startActors = Effect.fnUntraced(function* (parts: ArchiverParts, participant: Participant) {
  const { nodeId, restore, broker } = yield* NodeConfig
  // This node's restore begins later in its startup. Tiered topics need the archiver, because they may not fit the disks.
  const awaitsRestore = (): boolean => {
    const image = parts.metadata.image()
    if (VARIABLES.restoredFrom.isSet(image)) return false
    return VARIABLES.restorePlan.isSet(image) ? ![...image.topics()].some(isTiered) : restore !== undefined
  }
  const peers = (yield* ClusterPeers)?.rpc
  const uploader = yield* Actor.make(new Uploader(parts.store, yield* Partitions, parts.nowMs))
  const turn = Semaphore.makeUnsafe(1)
  const round = Effect.suspend(() => actor.ask<string | null>((reply) => ({ reply })))
  const home = yield* ownHome
  const handlers: Handlers = {
    ArchivePollHome: ({ round }) => Effect.sync(() => ({ sum: participant.poll(round), home })),
    ArchiveCut: ({ round, step }) => Effect.sync(() => participant.cut(round, step)),
    ArchiveUpload: (upload) =>
      upload.ranges.length === 0
        ? Effect.map(checks.probe.run, (problem) => ({ ranges: [], problem }))
        : Effect.flatMap(currentParent, (parent) => uploader.ask((reply) => ({ upload, parent, reply }))),
    ArchiveReport: (report) => Effect.sync(() => participant.report(report)),
    ArchiveSync: (request) => checks.sync(request)
  }
  const call: ArchiveCall = (node, tag, payload) =>
    node === nodeId || peers === undefined ? handlers[tag](payload) : peers.call(node, tag, payload)
  const alarm = new Alarm(yield* Deadlines, parts.nowMs, () => actor.tell({}))
  yield* Effect.addFinalizer(() => Effect.sync(() => alarm.stop()))
  const isReadOnly = broker.boolean("archive.read.only")
  const archiver = new Archiver({
    ...parts,
    prove: yield* startProver(parts),
    nodeId,
    call,
    alarm,
    awaitsRestore,
    isReadOnly,
    partitions: yield* Partitions
  })
  const actor: Actor<ArchiverMessage> = yield* Actor.make(archiver)
  const journal = () => archiver.journal
  const lastReport = () => participant.lastReport
  const checks: Checks = yield* startChecks({ ...parts, nodeId, journal, lastReport, call, round, turn })
  for (const tag of Object.keys(handlers) as Array<ArchiveTag>)
    yield* peers?.serve(tag, handlers[tag] as CallHandler<ArchiveTag>) ?? Effect.void
  yield* parts.metadata.shared?.watchLeader({ tell: () => actor.tell({}) }) ?? Effect.void
  yield* startSweeper(parts, archiver, turn)
  actor.tell({})
  const inFlight = () =>
    [actor, uploader].flatMap(({ name: heldBy, behavior }) => {
      const waitsFor = behavior.waitsFor?.()
      return waitsFor === undefined ? [] : [{ heldBy, waitsFor, ageMs: behavior.waitingMicros!()! / 1_000 }]
    })
  return { journal, checks, call, inFlight }
})

/** Until an archiver reports, the status comes from the metadata. */
const statusOf = (
  { store: { location }, metadata, lagMaxMs, retentionMs: keptMs, nowMs, wallMs }: ArchiverParts,
  participant: Participant,
  warningsOf: Checks["warnings"]
) => {
  const stored = () =>
    ownershipsOf(metadata.image())
      .filter((one) => one.location === location)
      .sort((a, b) => (b.completeMs ?? 0) - (a.completeMs ?? 0))[0]
  const storedMs = stored()?.completeMs
  if (storedMs !== undefined) participant.completeMs = nowMs() - Math.max(0, wallMs() - storedMs)
  const retentionMs = Number.isFinite(keptMs) ? keptMs : -1
  return (): ArchiveStatus => {
    const { lastReport, completeMs } = participant
    const { timeline = null, pointTimeMs = null } = (lastReport?.timeline ? lastReport : stored()) ?? {}
    const { bytes = 0, problem = null } = lastReport ?? {}
    const warnings = warningsOf()
    const lagMs = completeMs === undefined ? null : nowMs() - completeMs
    return {
      location,
      timeline,
      pointTimeMs,
      lagMs,
      lagMaxMs,
      retentionMs,
      bytes,
      problem,
      ...(lastReport?.isBlocked && { isBlocked: true }),
      ...(warnings.length > 0 && { warnings })
    }
  }
}

const connectStorage = Effect.fnUntraced(function* (participant: Participant, tiered: TieredLogs) {
  const metadata = yield* MetadataStore
  const cleaner = yield* LogCleaner
  const retention = yield* Retention
  cleaner.limitTo(participant.compactionLimit)
  retention.delegate(tierRetention(yield* Partitions, metadata, tiered))
  let { variables } = metadata.image()
  const unsubscribe = metadata.subscribe((_, image) => {
    if (image.variables !== variables) participant.trim()
    variables = image.variables
  })
  yield* Effect.addFinalizer(() => Effect.sync(unsubscribe))
})

const make = Effect.fnUntraced(function* (location: string, replacement: ObjectStore | undefined) {
  const { nodeId, broker } = yield* NodeConfig
  const metadata = yield* MetadataStore
  const clock = yield* Clock.Clock
  const isReadOnly = broker.boolean("archive.read.only")
  const opened = replacement ?? (yield* openStore(location, processEnvironment.env))
  const { store, totals } = counted(isReadOnly ? readOnlyStore(opened) : opened)
  if (!isReadOnly) yield* rejectUsedArchive(store)
  const retentionMs = broker.integer("archive.retention.ms")
  const parts: ArchiverParts = {
    ...(yield* Tuning),
    store,
    metadata,
    lagMaxMs: broker.integer("archive.lag.max.ms"),
    retentionMs: retentionMs < 0 ? Number.POSITIVE_INFINITY : retentionMs,
    nowMs: () => monotonicMsOf(clock),
    wallMs: () => Math.floor(clock.currentTimeMillisUnsafe())
  }
  const { markerHold: markers } = yield* TransactionCoordinator
  const participant = new Participant({
    nodeId,
    compactionWaitMs: isReadOnly ? -1 : Math.max(parts.compactionWaitMs, parts.lagMaxMs),
    markers,
    partitions: yield* Partitions,
    deadlines: yield* Deadlines,
    nowMs: parts.nowMs
  })
  yield* Effect.addFinalizer(() => Effect.sync(() => participant.release()))
  const status = statusOf(parts, participant, () => checks.warnings())
  const { journal, checks, call, inFlight } = yield* startActors(parts, participant)
  const tiered = yield* makeTierReader({
    ...parts,
    onDamage: checks.suspect,
    image: metadata.image,
    journal,
    cacheBytes: MEMORY.tierCacheBytes
  })
  yield* connectStorage(participant, tiered)
  const sync = (audits: boolean) =>
    Effect.suspend(() => call(metadata.shared?.log.leader()?.node ?? nodeId, "ArchiveSync", { audits })).pipe(
      Effect.mapError(({ message }) =>
        syncFailed(`The controller is unavailable or runs without --archive: ${message}.`)
      ),
      Effect.flatMap((problem) => (problem === null ? Effect.sync(status) : Effect.fail(syncFailed(problem))))
    )
  const trySync = (timeoutMs: number = LAST_POINT_MS) =>
    sync(false).pipe(
      Effect.timeoutOrElse({
        duration: Math.min(timeoutMs, LAST_POINT_MS),
        orElse: () => Effect.fail(syncFailed("The upload did not finish in time."))
      }),
      Effect.catch(({ message }) => Effect.logWarning(`The archive may lack the newest records. ${message}`))
    )
  // A cluster node does this earlier, while it still leads its partitions.
  if (metadata.shared === undefined && !isReadOnly)
    yield* Effect.addFinalizer((exit) => (Exit.isSuccess(exit) ? trySync() : Effect.void))
  const backlog = yield* makeBacklog(sync(false))
  const archive: ArchiveService = {
    status,
    refresh: checks.probe.refresh,
    sync: sync(true),
    totals,
    tierReads: tiered.totals,
    trySync,
    backlog,
    inFlight
  }
  return Context.make(Archive, isReadOnly ? readOnlyArchive(archive) : archive).pipe(Context.add(TieredLogs, tiered))
})

export const layerArchive = (location: string, replacement: ObjectStore | undefined) =>
  Layer.effectContext(make(location, replacement))
