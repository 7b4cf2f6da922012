/**
 * Shares the event loop between the movers and the handlers of a process. A handler can block the loop or end the
 * process, so a job waits in two cases:
 *
 * - Its own move is not recorded yet. Otherwise the job could undo that move, and be moved again without end.
 * - The loop was blocked recently, and a mover has work. Otherwise each of the mover's requests would wait for a
 *   handler, and its session or its transaction would time out again and again.
 */
import { runtime } from "@chronik-effect/platform/runtime/Runtime.ts"
import * as Deferred from "effect/Deferred"
import * as Effect from "effect/Effect"
import type * as Scope from "effect/Scope"

const OWN_MOVE_MS_MAX = 20_000
/** Covers the three seconds for which Kafka delays the first join of a group. */
const TURN_MS_MAX = 5_000
const SHORT_TURN_MS = 2_000
const PROBE_MS = 250
const BLOCKED_MS = 750
/** How long a blocked loop is remembered, and how often a mover gets a turn that is not short. */
const MEMORY_MS = 60_000

/** Returns the time on the process's monotonic clock. */
export const localMs = (): number => runtime.micros() / 1_000

/** All queues of the process share this state, as they share the loop. */
const busy: Set<Turn> = new Set()
let probedAtMs = 0
let blockedAtMs: number = Number.NEGATIVE_INFINITY

function probe(): void {
  const nowMs = localMs()
  if (nowMs > probedAtMs + BLOCKED_MS) blockedAtMs = nowMs
  probedAtMs = nowMs
}

/** One mover's claim on the event loop. */
export class Turn {
  #ended: Deferred.Deferred<void> = Deferred.makeUnsafe()
  readonly #moving: Set<string | undefined> = new Set()
  #grantedAtMs: number = Number.NEGATIVE_INFINITY

  /** The mover has work, such as a join, or the move of the jobs with these ids. */
  begin(moving: ReadonlyArray<string | undefined> = []): void {
    for (const id of moving) this.#moving.add(id)
    busy.add(this)
  }

  end(): void {
    if (!busy.delete(this)) return
    const ended = this.#ended
    this.#ended = Deferred.makeUnsafe()
    this.#moving.clear()
    if (localMs() < this.#grantedAtMs + SHORT_TURN_MS) this.#grantedAtMs = Number.NEGATIVE_INFINITY
    Deferred.doneUnsafe(ended, Effect.void)
  }

  /** Returns what a job must wait for, if anything. */
  waitOf(jobId: string, nowMs: number): Effect.Effect<unknown> | undefined {
    if (this.#moving.has(jobId)) return Effect.timeoutOption(Deferred.await(this.#ended), OWN_MOVE_MS_MAX)
    if (nowMs > blockedAtMs + MEMORY_MS) return undefined
    if (nowMs > this.#grantedAtMs + MEMORY_MS) this.#grantedAtMs = nowMs
    const leftMs = this.#grantedAtMs + TURN_MS_MAX - nowMs
    return leftMs > 0 ? Effect.timeoutOption(Deferred.await(this.#ended), leftMs) : undefined
  }
}

/** Watches the event loop until the scope closes. */
export const makeTurn: Effect.Effect<Turn, never, Scope.Scope> = Effect.gen(function* () {
  const turn = new Turn()
  probedAtMs = localMs()
  yield* Effect.forkScoped(Effect.forever(Effect.map(Effect.sleep(PROBE_MS), probe)))
  yield* Effect.addFinalizer(() => Effect.sync(() => turn.end()))
  return turn
})

/** Returns the bounded wait that must precede a job's handler, or undefined if the job can start at once. */
export function waitForMovers(jobId: string): Effect.Effect<void> | undefined {
  if (busy.size === 0) return undefined
  probe()
  const waits = [...busy].flatMap((turn) => turn.waitOf(jobId, probedAtMs) ?? [])
  return waits.length === 0 ? undefined : Effect.all(waits, { concurrency: "unbounded", discard: true })
}
