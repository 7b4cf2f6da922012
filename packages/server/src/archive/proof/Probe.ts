/** Checks that this node can read the archive: whenever someone asks for its health, and otherwise only rarely. */

import { LAST_SEQUENCE } from "@chronik-effect/core/archive/Garbage.ts"
import { parseEntryName } from "@chronik-effect/core/archive/Names.ts"
import type { ArchiveWarning } from "@chronik-effect/core/archive/Status.ts"
import { listReports } from "@chronik-effect/transfer/archive/DamageReports.ts"
import { checkReadable, oldestPack } from "@chronik-effect/transfer/archive/Survey.ts"
import { timelineKeys } from "@chronik-effect/transfer/archive/TimelineDocuments.ts"
import { isRetained } from "@chronik-effect/transfer/archive/TimelineFacts.ts"
import { StoreError } from "@chronik-effect/transfer/objects/ObjectStore.ts"
import { Deferred, Effect, Latch } from "effect"
import { supervise, withBackoff } from "../../actor/Supervisor.ts"
import { asIdle } from "../../observe/Fibers.ts"
import type { ArchiverParts } from "../journal/ArchiverParts.ts"
import type { JournalError, JournalWriter } from "../journal/JournalWriter.ts"
import { warningOf } from "../service/Warning.ts"
import { pendingAdoption } from "../timeline/AdoptedTimeline.ts"
import { adoptReports, settle } from "./Suspects.ts"

/** Without a request, a probe runs after this many times `archive.lag.max.ms`. */
const INTERVAL_FACTOR = 30
const INTERVAL_MS_MAX = 300_000
/** A client gives up on a health report after 5 s. */
const WAIT_MS = 2_000

export interface ProbeParts extends ArchiverParts {
  readonly nodeId: number
  readonly journal: () => JournalWriter | undefined
  /** Returns the cluster's timeline if it has one, and the key of an old pack. */
  readonly target: () =>
    | { readonly timeline: string; readonly pack: string | undefined; readonly awaitsArchiver: boolean }
    | undefined
}

export interface Probe {
  /** Returns why this node could not read the archive in its last attempt. */
  readonly problem: () => ArchiveWarning | undefined
  /** Probes, and returns the problem. */
  readonly run: Effect.Effect<string | null>
  /** Makes `problem` current within a few seconds. */
  readonly refresh: Effect.Effect<void>
}

/** The archiver also learns here what `archive verify` has reported. */
const probe = Effect.fnUntraced(function* (parts: ProbeParts): Effect.fn.Return<void, JournalError> {
  const { store } = parts
  const journal = parts.journal()
  const target = parts.target()
  if (target === undefined) return
  // A restored cluster reads its parent's point until it has written, which a read-only one never does.
  const adoption = journal === undefined ? pendingAdoption(parts.metadata.image()) : undefined
  const { timeline } = adoption ?? target
  const oldest = journal && oldestPack(journal.timeline.id, journal.catalog.logs)
  const pack = oldest?.key ?? target.pack
  const reads = [
    pack === undefined ? Effect.succeed(false) : checkReadable(store, pack),
    listReports(store, timeline)
  ] as const
  const [hasPack, reports] = yield* Effect.all(reads, { concurrency: 2 })
  const [first, spare] = timelineKeys(timeline)
  if (!hasPack && !(yield* checkReadable(store, first)) && !(yield* checkReadable(store, spare))) {
    const message = `${store.location} lacks ${first}. Check that it is this cluster's archive, and run "archive sync".`
    return yield* new StoreError({ reason: "missing", message })
  }
  const needed = parseEntryName(adoption?.entry ?? "") ?? { sequence: LAST_SEQUENCE }
  if (parts.metadata.brokerConfig().boolean("archive.read.only") && !(yield* isRetained(store, timeline, needed))) {
    const message = `The point with this cluster's tiered records has expired in ${store.location}. Restore a newer one into empty data directories.`
    return yield* new StoreError({ reason: "missing", message })
  }
  if (target.awaitsArchiver && reports.length > 0) {
    const message = `${store.location} has reports of damage, and no archiver has checked them yet. Run "archive sync".`
    return yield* new StoreError({ reason: "unavailable", message })
  }
  if (journal?.timeline.id !== timeline) return
  for (const key of journal.findings.deniedKeys) yield* checkReadable(store, key)
  yield* adoptReports(store, journal, reports)
  if (hasPack || oldest === undefined || journal.findings.damage.overlaps(oldest, 0, oldest.endOffset)) return
  journal.findings.suspects.add(oldest)
  yield* settle(store, journal)
})

export const startProbe = Effect.fnUntraced(function* (parts: ProbeParts) {
  const { store, nodeId, lagMaxMs } = parts
  const cannotRead = (cause: string) => warningOf("unreadable", { _tag: "archive-unreadable", node: nodeId, cause })
  const isAsked = Latch.makeUnsafe(false)
  let next = Deferred.makeUnsafe<string | null>()
  let problem: ArchiveWarning | undefined
  /** Whether a caller has given up on the running probe. Others then do not wait for it. */
  let isOverdue = false
  const probing = Effect.gen(function* () {
    while (true) {
      yield* asIdle(Effect.timeoutOption(isAsked.await, Math.min(INTERVAL_FACTOR * lagMaxMs, INTERVAL_MS_MAX)))
      isAsked.closeUnsafe()
      const done = next
      next = Deferred.makeUnsafe()
      const attempt = Effect.map(Effect.result(probe(parts)), (result) => {
        const error = result._tag === "Failure" && result.failure._tag !== "Unconfirmed" ? result.failure : undefined
        problem = error && cannotRead(error.message)
        isOverdue = false
        return problem?.message ?? null
      })
      yield* Effect.onExit(attempt, (exit) => Deferred.done(done, exit))
    }
  })
  const waits = { time: "a health check" }
  yield* supervise({ name: "archive probe", part: "archive", waits, restart: withBackoff }, probing)
  const run = Effect.suspend(() => Effect.andThen(isAsked.open, Deferred.await(next)))
  const refresh = Effect.gen(function* () {
    if (isOverdue) return
    if ((yield* Effect.timeoutOption(run, WAIT_MS))._tag === "Some") return
    isOverdue = true
    problem ??= cannotRead(`${store.location} did not respond within ${WAIT_MS} ms. Check the store and the network.`)
  })
  const made: Probe = { problem: () => problem, run, refresh }
  return made
})
