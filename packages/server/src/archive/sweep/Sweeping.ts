/** Runs the sweeper on the archiver's node, and keeps its plan in the metadata, so that a restart continues a pass. */

import { sweepIntervalMs } from "@chronik-effect/core/archive/Expiry.ts"
import { EMPTY_PLAN, type SweepPlan } from "@chronik-effect/core/archive/SweepPlan.ts"
import { VARIABLES } from "@chronik-effect/core/metadata/Variables.ts"
import { Effect, type Semaphore } from "effect"
import { supervise, withBackoff } from "../../actor/Supervisor.ts"
import { WallClock } from "../../actor/WallClock.ts"
import { asIdle } from "../../observe/Fibers.ts"
import { Retention } from "../../storage/cleaning/Retention.ts"
import type { ArchiverParts } from "../journal/ArchiverParts.ts"
import type { JournalError, JournalParts, JournalWriter } from "../journal/JournalWriter.ts"
import { inspectJournal, METADATA_TIMEOUT_MS } from "../journal/Ownership.ts"
import { audit } from "../proof/Audit.ts"
import { reviewTimelines } from "../timeline/OtherTimelines.ts"
import { RECHECK_MS, ReviewTimes } from "../timeline/ReviewTimes.ts"
import { Sweeper, type Swept } from "./Sweeper.ts"

const SETTLE_MS_MAX = 10_000
/** The kinds of warnings that no sweep or audit can end soon. */
const UNWATCHED = ["points", "lost", "skipped", "timelines", "expiring", "checkpoint"]

export const loadPlan = ({ metadata }: JournalParts): SweepPlan => VARIABLES.sweep.read(metadata.image()) ?? EMPTY_PLAN

/** An archive that fits into one window needs no plan. */
export const savePlan = Effect.fnUntraced(function* (parts: JournalParts, plan: SweepPlan): Effect.fn.Return<void> {
  const image = parts.metadata.image()
  const command = VARIABLES.sweep.change(image, Object.keys(plan.cursors).length > 0 ? plan : undefined)
  if (command.value === command.expected) return
  const saving = parts.metadata.propose(command, METADATA_TIMEOUT_MS)
  yield* Effect.catch(saving, (cause) => Effect.logDebug("The next sweeper will repeat some work.", cause))
})

/** Audits the archive, and sweeps it unless it has losses or entries of another cluster. */
export const sweep = Effect.fnUntraced(function* (
  { store, metadata }: JournalParts,
  journal: JournalWriter,
  sweeper: Sweeper,
  turn: Semaphore.Semaphore
): Effect.fn.Return<void, JournalError> {
  const checkpoints = yield* turn.withPermit(audit(store, journal))
  const { timeline, head, ownership, warnings } = journal
  if (journal.hasLosses || head === undefined) return
  yield* inspectJournal(store, metadata, ownership)
  const own: Swept = {
    timeline,
    head,
    checkpoints,
    hasPoint: ownership.completeMs !== undefined,
    hasSkipped: journal.hasSkipped,
    logs: () => journal.catalog.logs,
    free: (log, extent) => journal.draft.relocations.add(log, extent)
  }
  const { oldest, problem } = yield* Effect.gen(() => sweeper.run(own))
  if (oldest !== undefined && oldest.sequence >= journal.intactFrom) yield* warnings.set("points", undefined)
  yield* warnings.setUpkeep("sweep", problem)
  if (warnings.get("expiring") !== undefined) yield* reviewTimelines(store, journal)
}, Effect.withSpan("archive sweep"))

const orLater = (review: Effect.Effect<void, JournalError>): Effect.Effect<void> =>
  Effect.catch(review, ({ message }) => Effect.logDebug(`The archive's timelines will be reviewed later. ${message}`))

export const startSweeper = Effect.fnUntraced(function* (
  parts: ArchiverParts,
  archiver: { readonly journal: JournalWriter | undefined },
  turn: Semaphore.Semaphore
) {
  const { lagMaxMs, wallMs, nowMs } = parts
  const wallClock = yield* WallClock
  const retention = yield* Retention
  const sweepWhileOpen = Effect.fnUntraced(function* (journal: JournalWriter) {
    const { terms, warnings } = journal
    const intervalMs = sweepIntervalMs(terms)
    const sweeper = new Sweeper({
      ...parts,
      terms,
      plan: loadPlan(parts),
      savePlan: (plan) => savePlan(parts, plan),
      time: () => ({ nowMs: wallMs(), doubtedMs: wallClock.doubt().doubtedMs }),
      settle: asIdle(Effect.sleep(Math.min(intervalMs / 4, SETTLE_MS_MAX))),
      withoutAudits: (effect) => turn.withPermit(effect)
    })
    retention.watchPoints(() => (archiver.journal === journal ? sweeper.keptPoints : undefined))
    const reviews = new ReviewTimes(parts)
    let sweptMs = Number.NEGATIVE_INFINITY
    while (archiver.journal === journal) {
      yield* orLater(Effect.gen(() => reviews.look(journal)))
      const isWatching = warnings.all.some(({ kind }) => !UNWATCHED.includes(kind))
      if (nowMs() - sweptMs >= (isWatching ? Math.min(intervalMs, RECHECK_MS) : intervalMs)) {
        sweptMs = nowMs()
        reviews.reviewed()
        yield* Effect.catch(sweep(parts, journal, sweeper, turn), ({ _tag, message }) =>
          _tag === "Unconfirmed"
            ? Effect.logDebug(`The sweep will be retried. ${message}`)
            : warnings.setUpkeep("sweep", message)
        )
      } else if (reviews.isDue && journal.head !== undefined) {
        reviews.reviewed()
        yield* orLater(turn.withPermit(reviewTimelines(parts.store, journal)))
      }
      yield* asIdle(Effect.sleep(lagMaxMs / 2))
    }
  })
  const sweeping = Effect.gen(function* () {
    while (true) yield* archiver.journal ? sweepWhileOpen(archiver.journal) : asIdle(Effect.sleep(lagMaxMs / 2))
  })
  const waits = { time: "its next round" }
  yield* supervise({ name: "archive sweeper", part: "archive", waits, restart: withBackoff }, sweeping)
})
