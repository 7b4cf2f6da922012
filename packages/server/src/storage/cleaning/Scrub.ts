/**
 * The scrub is one fiber that reads all segment files at a limited rate, so that damage is found while other replicas
 * still have the data.
 *
 * It reads like a consumer of old data, with all the checks of `LogReader`, and a read that finds damage fails
 * the replica. A damaged log that passes the scrub becomes healthy again, since retention may have deleted the damaged
 * file. Records that are only in the WAL are read only for a damaged log, because its damage may be there.
 */
import { scrubStart } from "@chronik-effect/core/log/ScrubStart.ts"
import type { Step } from "@chronik-effect/core/quota/WorkBudget.ts"
import { Clock, Context, Effect, Layer, Queue } from "effect"
import { supervise, withBackoff } from "../../actor/Supervisor.ts"
import { asIdle } from "../../observe/Fibers.ts"
import type { Observability } from "../../observe/Observability.ts"
import type { PartitionStore } from "../log/PartitionStore.ts"
import { PartitionStores } from "../log/PartitionStores.ts"
import { gapProblem, sizeOnDisk, sizeProblem } from "../segment/FileCheck.ts"
import { BUFFER_BYTES } from "../segment/SegmentFileBuffers.ts"
import { attempt, storageError } from "../segment/StorageError.ts"
import { BackgroundPace, startStep } from "../wal/BackgroundPace.ts"

export interface ScrubSettings {
  /** `log.scrub.bytes.per.second`; 0 turns the scrub off. */
  readonly bytesPerSecond: number
  /** `log.scrub.interval.ms`: the pause between two passes. */
  readonly intervalMs: number
}

export interface ScrubStats {
  bytesRead: number
  passes: number
  /** The total and completed bytes of the current pass, or else of the last one. */
  passBytes: number
  passBytesDone: number
}

export class Scrub extends Context.Service<Scrub, { readonly stats: Readonly<ScrubStats> }>()("chronik/Scrub") {}

/** Calls `changed` when the settings may have changed. Returns a function that unsubscribes. */
export type Subscribe = (changed: () => void) => () => void

/** The delay between startup and the first pass, unless the interval is shorter. */
const FIRST_PASS_MS = 60_000
/** The minimum size that a read counts against the rate, because even a small read costs a seek. */
const READ_BYTES_MIN = 64 * 1024

interface Scrubber {
  readonly settings: () => ScrubSettings
  /** Completes when the settings may have changed. */
  readonly changed: Effect.Effect<void>
  readonly stats: ScrubStats
  readonly pace: BackgroundPace
}

/** A log, or the part of it before or after the place where the pass begins. */
interface Part {
  readonly store: PartitionStore
  readonly from?: number
  readonly end?: number
}

/** Orders the logs so that a pass begins with the file that has `share` of their bytes before it, and wraps around. */
const partsFrom = (logs: ReadonlyArray<PartitionStore>, share: number): ReadonlyArray<Part> => {
  if (share === 0) return logs.map((store) => ({ store }))
  const parts = logs.toSorted((a, b) => a.logId - b.logId).map((store) => ({ store }))
  let bytesLeft = share * bytesOf(logs)
  for (const [i, { store }] of parts.entries()) {
    for (const { size, baseOffset } of store.segments.files) {
      bytesLeft -= size
      if (bytesLeft < 0)
        return [{ store, from: baseOffset }, ...parts.slice(i + 1), ...parts.slice(0, i), { store, end: baseOffset }]
    }
  }
  return parts
}

const bytesOf = (logs: ReadonlyArray<PartitionStore>): number =>
  logs.reduce((bytes, store) => bytes + store.segments.bytes, 0)

const rest = Effect.fnUntraced(function* ({ settings, changed, stats, pace }: Scrubber, read: Step) {
  const { bytes } = read
  stats.bytesRead += bytes
  stats.passBytesDone += bytes
  while (settings().bytesPerSecond === 0) yield* changed
  yield* asIdle(pace.rest({ ...read, bytes: Math.max(bytes, READ_BYTES_MIN) }))
})

/** Returns an error message if the file that holds `offset` is missing or too short. */
const fileProblem = ({ segments, context }: PartitionStore, offset: number): string | undefined => {
  const file = segments.find(offset)
  return sizeProblem(file, context.disk.exists(file.logPath) ? sizeOnDisk(context.disk, file.logPath) : undefined)
}

/** Reads the files of a part. Returns an error message if a file is missing or too short, and fails if a read fails. */
const verify = Effect.fnUntraced(function* (scrubber: Scrubber, { store, from = 0, end }: Part) {
  const { segments } = store
  const gap = gapProblem(store.manifest, segments.directory)
  if (gap !== undefined) return gap
  const passEnd = end ?? segments.endOffset
  // The log may be truncated, compacted or deleted between two reads.
  for (let offset = Math.max(from, store.logStartOffset); offset < Math.min(passEnd, segments.endOffset);) {
    const problem = yield* attempt(() => fileProblem(store, offset))
    if (problem !== undefined) return problem
    const { endOffset } = segments.find(offset)
    const plan = { offset, endOffset, maxBytes: BUFFER_BYTES, minOneBatch: true, verifiesAll: true }
    const endStep = startStep()
    const read = yield* store.readCold(plan)
    for (const lease of read.leases) lease.release()
    yield* rest(scrubber, endStep(read.bytes))
    offset = Math.max(read.nextOffset, store.logStartOffset)
  }
  if (store.failure !== undefined) yield* verifyRest(scrubber, store, passEnd)
  return undefined
})

/** Reads the batches from `fromOffset` on, which were in the WAL when the pass reached the log. */
const verifyRest = Effect.fnUntraced(function* (scrubber: Scrubber, store: PartitionStore, fromOffset: number) {
  const endOffset = store.logEndOffset
  for (let offset = Math.max(fromOffset, store.logStartOffset); offset < Math.min(endOffset, store.logEndOffset);) {
    const endStep = startStep()
    const warm = yield* attempt(() => store.read(offset, store.logEndOffset, BUFFER_BYTES, true, true))
    const read = warm.cold === undefined ? warm : yield* store.readCold(warm.cold)
    for (const lease of read.leases) lease.release()
    scrubber.stats.passBytes += read.bytes
    yield* rest(scrubber, endStep(read.bytes))
    offset = Math.max(read.nextOffset, store.logStartOffset)
  }
})

/**
 * Marks the replica as healthy, unless its producer state is incomplete. With incomplete state, the replica would serve
 * aborted records and store retries twice. Only a restart rebuilds that state.
 */
const repair = (store: PartitionStore): void =>
  store.storedProducers.isPartial
    ? store.context.warn(
        `${store.segments.directory} is readable again. Restart the node to rebuild its producer state.`
      )
    : store.repaired()

const scrub = (scrubber: Scrubber, part: Part): Effect.Effect<void> => {
  const { store } = part
  const before = store.failure
  // Only a read of the whole log can show that its damage is gone.
  return Effect.match(verify(scrubber, before === undefined ? part : { store }), {
    onSuccess: (problem) => {
      if (problem !== undefined) store.fail({ kind: "damaged", reason: problem })
      else if (before?.kind === "damaged" && store.failure === before) repair(store)
    },
    // Fail the replica only for damage. Any other error, such as a truncation during the read, is temporary, and the
    // next pass tries again.
    onFailure: (error) => store.failIfDamaged(storageError(store.segments.directory, error))
  })
}

const nowMs = Effect.clockWith((clock) => Effect.succeed(Number(clock.monotonicTimeNanosUnsafe()) / 1e6))

/** Waits until the scrub is enabled and the interval, capped at `pauseMsMax`, has passed. */
const pause = Effect.fnUntraced(function* ({ settings, changed }: Scrubber, pauseMsMax: number) {
  const sinceMs = yield* nowMs
  while (true) {
    const { bytesPerSecond, intervalMs } = settings()
    const leftMs = sinceMs + Math.min(intervalMs, pauseMsMax) - (yield* nowMs)
    if (bytesPerSecond === 0) yield* changed
    else if (leftMs > 0) yield* Effect.timeoutOption(changed, Math.ceil(leftMs))
    else return
  }
})

const make = Effect.fnUntraced(function* (settings: () => ScrubSettings, subscribe: Subscribe) {
  const stores = yield* PartitionStores
  const changes = yield* Queue.sliding<void>(1)
  const unsubscribe = subscribe(() => void Queue.offerUnsafe(changes, undefined))
  yield* Effect.addFinalizer(() => Effect.sync(unsubscribe))
  const stats: ScrubStats = { bytesRead: 0, passes: 0, passBytes: 0, passBytesDone: 0 }
  const bytesPerSecondMax = () => Math.max(1, settings().bytesPerSecond)
  const pace = new BackgroundPace(stores.context.wal.budget, "disk-scrub", { bytesPerSecondMax })
  const scrubber: Scrubber = { settings, changed: Queue.take(changes), stats, pace }
  let start: number | undefined
  const pass = Effect.gen(function* () {
    const logs = [...stores.all()]
    stats.passBytes = bytesOf(logs)
    start ??= scrubStart((stats.passBytes / settings().bytesPerSecond) * 1_000, yield* Clock.currentTimeMillis)
    // Failed logs go first, because an operator who has restored a file is waiting for the result.
    const failed = logs.filter(({ failure }) => failure !== undefined).map((store) => ({ store }))
    const healthy = logs.filter(({ failure }) => failure === undefined)
    stats.passBytesDone = 0
    for (const part of [...failed, ...partsFrom(healthy, start)]) if (!part.store.deleted) yield* scrub(scrubber, part)
    stats.passBytesDone = stats.passBytes
    stats.passes++
  })
  yield* supervise(
    {
      name: "scrub",
      part: "log",
      waits: { queue: "a settings change", time: "its next read" },
      restart: withBackoff
    },
    Effect.gen(function* () {
      yield* asIdle(pause(scrubber, FIRST_PASS_MS))
      while (true) {
        yield* pass
        yield* asIdle(pause(scrubber, Number.POSITIVE_INFINITY))
      }
    })
  )
  return Scrub.of({ stats })
})

export const layer = (
  settings: () => ScrubSettings,
  subscribe: Subscribe
): Layer.Layer<Scrub, never, PartitionStores | Observability> => Layer.effect(Scrub, make(settings, subscribe))
