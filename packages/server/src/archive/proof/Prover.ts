/** Reads back the extents that are due to leave the disks. It runs beside the rounds, so that it delays no point. */
import { extentEndingAt } from "@chronik-effect/core/archive/Catalog.ts"
import { rangeOf } from "@chronik-effect/core/archive/KnownDamage.ts"
import type { Proofs, ProofTask } from "@chronik-effect/core/archive/Proofs.ts"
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

export const startProver = Effect.fnUntraced(function* (parts: ArchiverParts) {
  const { nowMs, lagMaxMs, progressMs, packBytes, proofMs } = parts
  const [hasJob, isIdle] = [Latch.makeUnsafe(false), Latch.makeUnsafe(true)]
  let job: ProofJob | undefined
  let failure: { readonly journal: JournalWriter; readonly error: JournalError } | undefined
  let chainMs = nowMs()
  // The extents of a step are confirmed together, so a slow or failing link gets small steps.
  let stepBytes = packBytes
  const step = Effect.fnUntraced(function* (store: ObjectStore, { journal, proofs, tasks }: ProofJob) {
    const isThorough = nowMs() - chainMs >= CHAIN_PROOF_FACTOR * proofMs
    if (!(yield* proveChain(store, journal, isThorough))) return void tasks.splice(0)
    if (isThorough) chainMs = nowMs()
    let [count, bytes] = [0, 0]
    while (count < Math.min(tasks.length, STEP_EXTENTS) && bytes < stepBytes) bytes += tasks[count++]!.extent.bytes
    const needed = tasks.splice(0, count).filter((task) => proofs.isNeeded(task, nowMs()))
    const { id } = journal.timeline
    const bad = yield* findDamaged(
      store,
      id,
      needed.map(({ extent }) => extent)
    )
    for (const task of needed) {
      const { log, extent } = task
      if (!bad.has(extent)) proofs.confirm(task, nowMs())
      else if (extentEndingAt(journal.catalog.log(log), extent.endOffset) === extent)
        journal.findings.damage.add(rangeOf(id, log, extent))
    }
  })
  const proving = Effect.gen(function* () {
    while (true) {
      yield* asIdle(hasJob.await)
      const current = job!
      const [{ journal }, startedMs] = [current, nowMs()]
      const result = yield* Effect.result(journal.findings.watch("proof", parts.store, (store) => step(store, current)))
      const isFast = result._tag === "Success" && nowMs() - startedMs < proofMs / 8
      stepBytes = isFast ? Math.min(2 * stepBytes, 4 * MEMORY.archivePacks * packBytes) : packBytes
      if (result._tag === "Failure") failure = { journal, error: result.failure }
      else if (job!.tasks.length > 0) continue
      job = undefined
      hasJob.closeUnsafe()
      isIdle.openUnsafe()
    }
  })
  const waits = { latch: "records that are due to be offloaded" }
  yield* supervise({ name: "archive prover", part: "archive", waits, restart: withBackoff }, proving)
  const prove: Prove = Effect.fnUntraced(function* (next) {
    const wasIdle = job === undefined
    job = next
    isIdle.closeUnsafe()
    hasJob.openUnsafe()
    if (wasIdle) yield* Effect.timeoutOption(isIdle.await, Math.min(lagMaxMs / 8, progressMs))
    const error = failure?.journal === next.journal ? failure.error : undefined
    failure = undefined
    if (error !== undefined) return yield* error
  })
  return prove
})
