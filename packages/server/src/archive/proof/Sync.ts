/** What `archive sync` does on the controller. The audit runs beside the archiver, because it can take long. */

import { isFailure } from "@chronik-effect/client/health/ArchiveHealth.ts"
import type { ArchiveWarning } from "@chronik-effect/core/archive/Status.ts"
import { type Sentences, sentenceOf } from "@chronik-effect/core/model/Reason.ts"
import { Data, Effect, Equal, type Semaphore } from "effect"
import type { JournalError, JournalParts, JournalWriter } from "../journal/JournalWriter.ts"
import type { ArchiveCall } from "../journal/Nodes.ts"
import { Unconfirmed } from "../journal/Ownership.ts"
import { audit } from "./Audit.ts"
import { settle } from "./Suspects.ts"

/** The rounds in a row that may repair nothing. */
const STALLED_ROUNDS_MAX = 3

/** A `cause` is the text that the archiver or another node has sent. */
type SyncReason =
  | { readonly _tag: "round-incomplete"; readonly cause: string }
  | { readonly _tag: "node-cannot-read"; readonly cause: string }
  | { readonly _tag: "node-unchecked"; readonly node: number; readonly cause: string }
  | { readonly _tag: "warning-stands"; readonly cause: string }
  | { readonly _tag: "repairs-stalled"; readonly location: string; readonly damage: string | undefined }

const SENTENCES: Sentences<SyncReason> = {
  "round-incomplete": ({ cause }) => cause,
  "node-cannot-read": ({ cause }) => cause,
  "node-unchecked": ({ node, cause }) => `Cannot check that node ${node} can read the archive: ${cause}. Try again.`,
  "warning-stands": ({ cause }) => cause,
  "repairs-stalled": ({ location, damage = "" }) =>
    `${location} keeps losing objects, or they cannot be replaced. Check that no lifecycle rule or other program deletes them. ${damage}`.trim()
}

/** The archive is not complete, or not every node can read it. */
export class NotSynced extends Data.TaggedError("NotSynced")<{ readonly reason: SyncReason }> {
  override get message(): string {
    return sentenceOf(SENTENCES, this.reason)
  }
}

export interface SyncParts extends JournalParts {
  readonly nodeId: number
  readonly journal: () => JournalWriter | undefined
  readonly call: ArchiveCall
  /** Runs a round, and returns the archiver's reply. */
  readonly round: Effect.Effect<string | null>
  readonly turn: Semaphore.Semaphore
}

const workLeft = ({ findings, lost }: JournalWriter): number =>
  findings.repairable.reduce((sum, { baseOffset, endOffset }) => sum + endOffset - baseOffset, Number(lost.entries))

/** Returns the journal that the round has completed. */
const completeRound = Effect.fnUntraced(function* (
  parts: SyncParts
): Effect.fn.Return<JournalWriter, NotSynced | Unconfirmed> {
  const cause = yield* parts.round
  if (cause !== null) return yield* new NotSynced({ reason: { _tag: "round-incomplete", cause } })
  return parts.journal() ?? (yield* new Unconfirmed())
})

/** A node that is down, or declines the call because it runs no archive, reads nothing. The round has shown that no partition waits for it. */
const probeNodes = Effect.fnUntraced(function* (
  { nodeId, metadata, call }: SyncParts,
  { timeline }: JournalWriter
): Effect.fn.Return<void, NotSynced> {
  const live = (): ReadonlyArray<number> => Array.from(metadata.image().liveBrokers(), (one) => one.nodeId)
  const probe = (node: number): Effect.Effect<SyncReason | undefined> =>
    Effect.match(call(node, "ArchiveUpload", { timeline: timeline.id, sequence: 0, budgetMs: 0, ranges: [] }), {
      onSuccess: ({ problem }) => (problem === null ? undefined : { _tag: "node-cannot-read", cause: problem }),
      onFailure: ({ reason, message: cause }) =>
        reason !== "rejected" && live().includes(node) ? { _tag: "node-unchecked", node, cause } : undefined
    })
  const reasons = yield* Effect.forEach(new Set([nodeId, ...live()]), probe, { concurrency: "unbounded" })
  const reason = reasons.find((one) => one !== undefined)
  if (reason !== undefined) return yield* new NotSynced({ reason })
})

/** Ends a sync that has nothing left to repair. `reported` has the warnings that the nodes know from the last round. */
const conclude = Effect.fnUntraced(function* (
  parts: SyncParts,
  journal: JournalWriter,
  reported: ReadonlyArray<ArchiveWarning>
): Effect.fn.Return<void, NotSynced | Unconfirmed> {
  if (journal.seemsReplaced || !Equal.equals(reported, journal.warnings.all)) yield* completeRound(parts)
  yield* probeNodes(parts, journal)
  // The point is intact, even if a restore would have to name its timeline.
  const failure = journal.warnings.all.find((one) => isFailure(one) && one.kind !== "rivals")
  if (failure !== undefined) return yield* new NotSynced({ reason: { _tag: "warning-stands", cause: failure.message } })
})

/** Runs rounds until all known damage is repaired. It gives up when they stop making progress. */
export const auditedSync = Effect.fnUntraced(function* (
  parts: SyncParts
): Effect.fn.Return<void, NotSynced | JournalError> {
  const { store, turn } = parts
  /** The journal whose audit still holds. After that, only the repaired ranges are read again. */
  let audited: JournalWriter | undefined
  let leastWork = Number.POSITIVE_INFINITY
  let stalledRounds = 0
  while (stalledRounds < STALLED_ROUNDS_MAX) {
    const journal = yield* completeRound(parts)
    const reported = journal.warnings.all
    yield* audited === journal ? settle(store, journal) : turn.withPermit(audit(store, journal, true))
    audited = journal.lost.entries ? undefined : journal
    const work = workLeft(journal)
    if (work === 0) return yield* conclude(parts, journal, reported)
    stalledRounds = work < leastWork ? 0 : stalledRounds + 1
    leastWork = Math.min(leastWork, work)
  }
  const damage = parts.journal()?.warnings.get("damage")?.message
  return yield* new NotSynced({ reason: { _tag: "repairs-stalled", location: store.location, damage } })
})
