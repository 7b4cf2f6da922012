/**
 * The archiver: the actor that starts the rounds while its node leads the metadata log, and reports their results. All
 * its state is in the store and the metadata, so after a defect it opens the journal again.
 */

import { bytesOf } from "@chronik-effect/core/archive/Catalog.ts"
import { assert } from "@chronik-effect/core/base/Assert.ts"
import { isDamage } from "@chronik-effect/transfer/archive/Documents.ts"
import { oldestPack } from "@chronik-effect/transfer/archive/Survey.ts"
import { Deferred, Effect, Exit } from "effect"
import type { Behavior } from "../../actor/Actor.ts"
import type { Alarm } from "../../actor/Alarm.ts"
import { withBackoff } from "../../actor/Supervisor.ts"
import type { Partitions } from "../../replication/Partitions.ts"
import type { Round } from "../journal/ArchiverParts.ts"
import type { JournalError, JournalWriter } from "../journal/JournalWriter.ts"
import { type ArchiveCall, Nodes } from "../journal/Nodes.ts"
import { Unconfirmed } from "../journal/Ownership.ts"
import { randomId } from "../service/RandomId.ts"
import { READ_ONLY } from "../service/ReadOnly.ts"
import { hasNothingToClaim, openAdopted } from "../timeline/AdoptedTimeline.ts"
import { saveLostPoints } from "../timeline/LostPoints.ts"
import { openJournal } from "../timeline/Opening.ts"
import { CopyWatch, markReadOnly } from "./CopyWatch.ts"
import type { OffloadParts } from "./Offload.ts"
import { type RoundResult, Rounds } from "./Rounds.ts"

/** Every message starts a round. `reply` gets null once the archive is complete, or else the reason why it is not. */
export interface ArchiverMessage {
  readonly reply?: Deferred.Deferred<string | null>
}

const RETRY_MS_MIN = 100
const WARNING_INTERVAL_MS = 600_000
/** A failover causes a few failed rounds, which are not reported. */
const SILENT_FAILURES = 4

interface Parts extends OffloadParts {
  readonly nodeId: number
  readonly awaitsRestore: () => boolean
  readonly isReadOnly: boolean
  readonly partitions: Partitions["Service"]
  readonly call: ArchiveCall
  /** Sends this actor a message. */
  readonly alarm: Alarm
}

/**
 * - `restoring`: the cluster's restore does not need the archiver yet.
 * - `standby`: another node leads the metadata log.
 * - `read-only`: the node only marks the metadata, so that the cluster forks if it ever writes.
 * - `active`: it runs rounds. Only in this role does it have an open journal.
 */
type Role = "restoring" | "standby" | "read-only" | "active"

const roleOf = ({ metadata, awaitsRestore, isReadOnly }: Parts): Role => {
  if (awaitsRestore() || hasNothingToClaim(metadata.image())) return "restoring"
  if (metadata.shared?.log.leads() === false) return "standby"
  return isReadOnly ? "read-only" : "active"
}

const checkpointIfDue = ({ isCheckpointDue, journal }: Rounds): Effect.Effect<void> =>
  Effect.matchEffect(isCheckpointDue ? Effect.gen(() => journal.writeCheckpoint()) : Effect.void, {
    onSuccess: () => journal.warnings.setUpkeep("checkpoint", undefined),
    // The store's message names a new checkpoint each time, so the first one stays.
    onFailure: ({ message }) =>
      journal.warnings.get("checkpoint") === undefined ? journal.warnings.setUpkeep("checkpoint", message) : Effect.void
  })

export class Archiver implements Behavior<ArchiverMessage> {
  readonly name = "archiver"
  readonly part = "archive"
  readonly capacity = 1_024
  readonly wake = "afterCallback"
  readonly restart = withBackoff
  readonly #parts: Parts
  readonly #copies: CopyWatch
  readonly #replies: Array<Deferred.Deferred<string | null>> = []
  #rounds: Rounds | undefined
  /** The start of the oldest round whose records are not all archived. */
  #waitingSinceMs: number | undefined
  #failures = 0
  #warnedMs: number | undefined

  constructor(parts: Parts) {
    this.#parts = parts
    this.#copies = new CopyWatch(parts)
  }

  /** Undefined unless this node is the cluster's archiver. */
  get journal(): JournalWriter | undefined {
    return this.#rounds?.journal
  }

  receive({ reply }: ArchiverMessage): undefined {
    if (reply !== undefined) this.#replies.push(reply)
  }

  afterRound(): Effect.Effect<unknown> | undefined {
    const { alarm, nowMs, lagMaxMs } = this.#parts
    const dueMs = nowMs() + lagMaxMs / 2
    const role = roleOf(this.#parts)
    alarm.stop()
    if (role === "restoring" || role === "standby") {
      this.#rounds = undefined
      this.#waitingSinceMs = undefined
      this.#reply(role === "restoring" ? "The cluster is still being restored." : new Unconfirmed().message)
      return void alarm.set(dueMs)
    }
    if (role === "read-only") {
      assert(this.#rounds === undefined, "a read-only node must never open the journal")
      this.#reply(READ_ONLY)
      alarm.set(dueMs)
      return Effect.catch(markReadOnly(this.#parts), ({ message }) => Effect.logDebug(message))
    }
    return Effect.map(
      Effect.gen(() => this.#round()),
      ({ outcome }) => {
        const backoffMs = Math.min(RETRY_MS_MIN * 2 ** (this.#failures - 1), lagMaxMs / 4)
        alarm.set(outcome === "failed" ? nowMs() + Math.max(RETRY_MS_MIN, backoffMs) : dueMs)
      }
    )
  }

  reject({ reply }: ArchiverMessage): void {
    if (reply !== undefined) Deferred.doneUnsafe(reply, Exit.succeed("The archiver is busy or has stopped."))
  }

  onDefect(): void {
    const { alarm, nowMs, lagMaxMs } = this.#parts
    this.#rounds = undefined
    this.#reply("The archiver has failed. The node's log has the cause.")
    alarm.set(nowMs() + lagMaxMs / 2)
  }

  waitsFor(): string | undefined {
    return this.#waitingSinceMs === undefined ? undefined : `${this.#parts.store.location} lacks the next restore point`
  }

  waitingMicros(): number {
    return (this.#parts.nowMs() - (this.#waitingSinceMs ?? this.#parts.nowMs())) * 1_000
  }

  *#round(): Effect.fn.Return<RoundResult> {
    const { metadata, call, nodeId, nowMs, wallMs } = this.#parts
    const nodes = new Nodes(randomId(), metadata, call)
    const startedMs = wallMs()
    const pollStartMs = nowMs()
    this.#waitingSinceMs ??= pollStartMs
    const fingerprint = yield* nodes.poll(nodeId)
    const pollMs = nowMs() - pollStartMs
    const report = (result: RoundResult) =>
      Effect.suspend(() => nodes.report({ ...this.#summary(), ...result, pollMs }))
    const onProgress = report({ outcome: "progress", problem: null })
    const isAwaited = this.#replies.length > 0
    const isLastAttempt = isAwaited && this.#failures >= SILENT_FAILURES
    const round = { nodes, fingerprint, startedMs, onProgress, isAwaited, isLastAttempt }
    const result = yield* Effect.gen(() => this.#run(round)).pipe(
      Effect.withSpan("archive round"),
      Effect.catch((error) => Effect.succeed(this.#failed(error)))
    )
    assert(result.outcome !== "failed" || result.problem !== null, "a failed round must not pass for a complete one")
    this.#failures = result.problem === null ? 0 : this.#failures + 1
    const isFinal = result.outcome !== "failed" || this.#failures > SILENT_FAILURES
    yield* report(isFinal ? result : { ...result, problem: null })
    if (isFinal) yield* this.#log(result.problem)
    if (result.outcome !== "failed" && this.#rounds !== undefined) yield* checkpointIfDue(this.#rounds)
    if (result.problem === null) this.#waitingSinceMs = undefined
    if (isFinal) this.#reply(result.problem)
    return result
  }

  *#run(round: Round): Effect.fn.Return<RoundResult, JournalError> {
    const { homes } = round.nodes
    this.#rounds ??= new Rounds(
      this.#parts,
      (yield* openAdopted(this.#parts)) ?? (yield* openJournal(this.#parts, homes, this.#parts.partitions))
    )
    yield* this.#copies.beforeRound(this.#rounds.journal, homes)
    yield* saveLostPoints(this.#parts, this.#rounds.journal)
    return yield* this.#rounds.run(round)
  }

  #failed(error: JournalError): RoundResult {
    if (error._tag !== "StoreError") this.#rounds = undefined
    const isRoutine = error._tag === "Unconfirmed" || isDamage(error)
    if (!isRoutine) this.#failures = Math.max(this.#failures, SILENT_FAILURES)
    const isBlocked = !isRoutine && error.reason !== "unavailable"
    return { outcome: "failed", problem: error.message, ...(isBlocked && { isBlocked }) }
  }

  #summary() {
    const { journal } = this
    const oldest = journal && oldestPack(journal.timeline.id, journal.catalog.logs)
    return {
      timeline: journal?.timeline.id ?? null,
      pointTimeMs: journal?.ownership.pointTimeMs ?? null,
      bytes: journal?.catalog.logs.reduce((sum, { extents }) => sum + bytesOf(extents), 0) ?? 0,
      copying: journal?.draft.copying ?? [],
      warnings: journal?.warnings.all ?? [],
      released: this.#rounds?.offload.released ?? {},
      ...(oldest && { oldestPack: oldest.key }),
      isLost: journal !== undefined && (journal.hasLosses || journal.ownership.completeMs === undefined)
    }
  }

  #log(problem: string | null): Effect.Effect<void> {
    const nowMs = this.#parts.nowMs()
    const warnedMs = this.#warnedMs
    if (problem === null) {
      this.#warnedMs = undefined
      return warnedMs === undefined ? Effect.void : Effect.logInfo("The archive is current again.")
    }
    if (warnedMs !== undefined && nowMs - warnedMs < WARNING_INTERVAL_MS) return Effect.void
    this.#warnedMs = nowMs
    return Effect.logWarning(`The archive is falling behind. ${problem}`)
  }

  #reply(problem: string | null): void {
    for (const reply of this.#replies.splice(0)) Deferred.doneUnsafe(reply, Exit.succeed(problem))
  }
}
