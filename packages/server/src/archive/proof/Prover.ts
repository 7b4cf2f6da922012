/** Reads back the extents that are due to leave the disks. It runs beside the rounds, so that it delays no point. */

import { extentEndingAt } from "@chronik-effect/core/archive/Catalog.ts"
import { rangeOf } from "@chronik-effect/core/archive/KnownDamage.ts"
import type { Proofs, ProofTask } from "@chronik-effect/core/archive/Proofs.ts"
import { assert } from "@chronik-effect/core/base/Assert.ts"
import { MEMORY } from "@chronik-effect/platform/memory/MemoryBudgets.ts"
import { findDamaged } from "@chronik-effect/transfer/archive/ReadBack.ts"
import type { ObjectStore } from "@chronik-effect/transfer/objects/ObjectStore.ts"
import { Effect, Latch } from "effect"
import { supervise, withBackoff } from "../../actor/Supervisor.ts"
import { asIdle } from "../../observe/Fibers.ts"
import type { ArchiverParts } from "../journal/ArchiverParts.ts"
import type { JournalError, JournalWriter } from "../journal/JournalWriter.ts"
import { proveChain } from "./Chain.ts"

const STEP_EXTENTS = 4_096
/** Documents have spares, so their proof lasts this many times as long as that of an extent. */
const CHAIN_PROOF_FACTOR = 60

export interface ProofJob {
  readonly journal: JournalWriter
  readonly proofs: Proofs
  /** The prover takes them from the front. */
  readonly tasks: Array<ProofTask>
}

/**
 * Replaces the unfinished job. If there was none, it waits a short time for the result. It fails if a read has failed
 * since the last call.
 */
export type Prove = (job: ProofJob) => Effect.Effect<void, JournalError>

/** `Failed` lasts until the next job, whose caller gets the error. */
type State =
  | { readonly _tag: "Idle" }
  | { readonly _tag: "Proving"; readonly job: ProofJob }
  | { readonly _tag: "Failed"; readonly journal: JournalWriter; readonly error: JournalError }

/** Confirms each extent that the store returns intact, and reports the others. */
const readBack = Effect.fnUntraced(function* (
  store: ObjectStore,
  { journal, proofs, tasks }: Pick<ProofJob, "journal" | "proofs" | "tasks">,
  nowMs: () => number
) {
  const { id } = journal.timeline
  const bad = yield* findDamaged(
    store,
    id,
    tasks.map(({ extent }) => extent)
  )
  for (const task of tasks) {
    const { log, extent } = task
    if (!bad.has(extent)) proofs.confirm(task, nowMs())
    else if (extentEndingAt(journal.catalog.log(log), extent.endOffset) === extent)
      journal.findings.damage.add(rangeOf(id, log, extent))
  }
})

export const startProver = Effect.fnUntraced(function* (parts: ArchiverParts) {
  const { nowMs, lagMaxMs, progressMs, packBytes, proofMs } = parts
  const hasJob = Latch.makeUnsafe(false)
  const isIdle = Latch.makeUnsafe(true)
  let state: State = { _tag: "Idle" }
  const enter = (next: State): void => {
    state = next
    const closed = next._tag === "Proving" ? isIdle : hasJob
    const opened = next._tag === "Proving" ? hasJob : isIdle
    closed.closeUnsafe()
    opened.openUnsafe()
  }
  const currentJob = (): ProofJob => {
    assert(state._tag === "Proving", "only the prover may end a job")
    return state.job
  }
  const takeError = (journal: JournalWriter): JournalError | undefined => {
    if (state._tag !== "Failed") return undefined
    const error = state.journal === journal ? state.error : undefined
    enter({ _tag: "Idle" })
    return error
  }
  let chainMs = nowMs()
  // The extents of a step are confirmed together, so a slow or failing link gets small steps.
  let stepBytes = packBytes
  const step = Effect.fnUntraced(function* (store: ObjectStore, { journal, proofs, tasks }: ProofJob) {
    const isThorough = nowMs() - chainMs >= CHAIN_PROOF_FACTOR * proofMs
    if (!(yield* proveChain(store, journal, isThorough))) return void tasks.splice(0)
    if (isThorough) chainMs = nowMs()
    let count = 0
    let bytes = 0
    while (count < Math.min(tasks.length, STEP_EXTENTS) && bytes < stepBytes) bytes += tasks[count++]!.extent.bytes
    const needed = tasks.splice(0, count).filter((task) => proofs.isNeeded(task, nowMs()))
    yield* readBack(store, { journal, proofs, tasks: needed }, nowMs)
  })
  const proving = Effect.gen(function* () {
    while (true) {
      yield* asIdle(hasJob.await)
      const current = currentJob()
      const { journal } = current
      const startedMs = nowMs()
      const result = yield* Effect.result(journal.findings.watch("proof", parts.store, (store) => step(store, current)))
      const isFast = result._tag === "Success" && nowMs() - startedMs < proofMs / 8
      stepBytes = isFast ? Math.min(2 * stepBytes, 4 * MEMORY.archivePacks * packBytes) : packBytes
      if (result._tag === "Failure") enter({ _tag: "Failed", journal, error: result.failure })
      else if (currentJob().tasks.length === 0) enter({ _tag: "Idle" })
    }
  })
  const waits = { latch: "records that are due to be offloaded" }
  yield* supervise({ name: "archive prover", part: "archive", waits, restart: withBackoff }, proving)
  const prove: Prove = Effect.fnUntraced(function* (next) {
    const earlier = takeError(next.journal)
    const wasIdle = state._tag === "Idle"
    enter({ _tag: "Proving", job: next })
    if (wasIdle) yield* Effect.timeoutOption(isIdle.await, Math.min(lagMaxMs / 8, progressMs))
    const error = takeError(next.journal) ?? earlier
    if (error !== undefined) return yield* error
  })
  return prove
})
