/**
 * Detects whether the disk under the write-ahead log (WAL) is full or stalled, and reports that to `NodeHealth`.
 *
 * - **Full**: the WAL rejected a record for lack of space and has not allocated a useful amount since. A lack of file
 *   descriptors also counts as full, but is reported to the operator as a separate problem.
 * - **Stalled**: a WAL write or fsync has been running for longer than the limit. Waiting for the flusher, or for a
 *   slow disk that does complete its fsyncs, is backpressure and does not count.
 *
 * A problem is cleared only after the disk has been healthy for a while. That time doubles with each relapse, so that a
 * marginal disk does not move leadership back and forth. No timer runs while the WAL is idle.
 */

import type { ProblemReason } from "@chronik-effect/core/conditions/ProblemConditions.ts"
import type { DiskProblem } from "@chronik-effect/core/model/Registration.ts"
import { Effect } from "effect"
import type { ProblemList } from "../../observe/NodeHealth.ts"
import { shortageOf } from "../directory/Shortage.ts"
import { Signal } from "./WalSignal.ts"

export interface WatchedLog {
  readonly directory: string
  readonly stallMs: number
  readonly nowMs: () => number
  /** Returns the age of the oldest disk operation in progress, or 0 if there is none. */
  readonly waitingMs: () => number
  readonly isOutOfSpace: () => boolean
  /** Returns the error that last kept the WAL from growing. */
  readonly shortage: () => Error | undefined
  /** Called after `problem` has changed. */
  readonly changed: () => void
}

const CHECK_MS_MAX = 250
const RECOVERY_MS_MIN = 1_000
const RECOVERY_MS_MAX = 60_000
/** A problem that returns within this time is a relapse. */
const RELAPSE_MS = 300_000

export class DiskWatch {
  readonly #log: WatchedLog
  readonly #health: ProblemList
  readonly #signal = new Signal()
  readonly #checkMs: number
  #problem: DiskProblem | undefined
  #reported: ProblemReason | undefined
  #wasOverdue = false
  #healthyMs = 0
  #recoveryMs = RECOVERY_MS_MIN
  #recoveredAtMs = Number.NEGATIVE_INFINITY

  constructor(health: ProblemList, log: WatchedLog) {
    this.#log = log
    this.#health = health
    this.#checkMs = Math.min(CHECK_MS_MAX, log.stallMs / 4)
  }

  get problem(): DiskProblem | undefined {
    return this.#problem
  }

  /** Called when a disk operation starts or the WAL runs out of space. */
  readonly wake = (): void => this.#signal.notify()

  readonly run: Effect.Effect<never> = Effect.forever(
    Effect.gen({ self: this }, function* (this: DiskWatch) {
      if (this.#problem === undefined && this.#log.waitingMs() === 0) yield* this.#signal.wait
      yield* Effect.sleep(this.#checkMs)
      this.#check()
    })
  )

  /** Ends the problem now. The next one does not count as a relapse. */
  clear(): void {
    this.#setProblem(undefined)
    this.#recoveredAtMs = Number.NEGATIVE_INFINITY
  }

  #check(): void {
    const { stallMs, waitingMs, isOutOfSpace } = this.#log
    // Require two overdue checks in a row, because after a process pause, timers fire before completed operations are
    // delivered.
    const isOverdue = waitingMs() >= stallMs
    const isStalled = isOverdue && this.#wasOverdue
    this.#wasOverdue = isOverdue
    this.#healthyMs = isOutOfSpace() || waitingMs() >= stallMs / 4 ? 0 : this.#healthyMs + this.#checkMs
    if (isStalled) this.#setProblem("stalled")
    else if (isOutOfSpace()) this.#setProblem("full")
    else if (this.#healthyMs > this.#recoveryMs) this.#setProblem(undefined)
  }

  #setProblem(problem: DiskProblem | undefined): void {
    const before = this.#problem
    const old = this.#reported
    const next = problem && this.#describe(problem)
    if (next?._tag === old?._tag) return
    const nowMs = this.#log.nowMs()
    if (problem === undefined) this.#recoveredAtMs = nowMs
    if (before === undefined) {
      const isRelapse = nowMs - this.#recoveredAtMs < RELAPSE_MS
      this.#recoveryMs = isRelapse ? Math.min(2 * this.#recoveryMs, RECOVERY_MS_MAX) : RECOVERY_MS_MIN
    }
    this.#problem = problem
    this.#reported = next
    // Report the new problem first, so that the node never looks healthy in between.
    if (next !== undefined) this.#health.raise(next)
    if (old !== undefined) this.#health.clear({ kind: old._tag })
    this.#log.changed()
  }

  #describe(problem: DiskProblem): ProblemReason {
    const { directory, stallMs } = this.#log
    if (problem === "stalled") return { _tag: "disk-stalled", directory, stallMs }
    const error = this.#log.shortage()
    const cause = error?.message ?? ""
    if (shortageOf(error) === "descriptors") return { _tag: "out-of-descriptors", cause }
    return { _tag: "disk-full", directory, lacksSpace: shortageOf(error) === "space", cause }
  }
}
