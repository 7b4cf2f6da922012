/** The loop behind every wait of the test kit that has a timeout. It checks a condition again only after a change. */

import { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import { printable } from "@chronik-effect/core/base/Printable.ts"
import { runtime } from "@chronik-effect/platform/runtime/Runtime.ts"
import { Deferred, Effect } from "effect"
import { callerSignal } from "../harness/CallerSignal.ts"
import type { Harness } from "../harness/Harness.ts"
import { WaitTimeoutError } from "../harness/WaitLimit.ts"
import { watchLogs } from "./Changes.ts"
import { report } from "./Report.ts"
import { noteReport } from "./Reported.ts"

/** The result of a wait, or a sentence that says what the check saw instead. */
export type Outcome<A> = { readonly value: A } | { readonly saw: string }

export interface Wait<A> {
  /** Completes the sentence "Timed out waiting for …". */
  readonly what: string
  /** The group that the report describes first. */
  readonly group?: string | undefined
  /** Default: `harness.waitTimeoutMs`. */
  readonly timeoutMs?: number | undefined
  /** If the check throws or fails, the wait rejects with that error, unless it is a retriable `ClientError`. */
  readonly check: () => Outcome<A> | Effect.Effect<Outcome<A>, Error>
}

/** The first check may take this long even if the timeout is shorter, so that a timeout of 0 checks once. */
const FIRST_CHECK_MS = 2_000
/** After the default timeout, the report must be ready before a test runner gives up. */
const LATE_REPORT_MS = 450

/** A wait may spend this long on checks before it begins to pause between them. */
const UNPACED_MS = 50
const PAUSE_PER_CHECK_MS = 3
const PAUSE_MS_MAX = 250

const nowMs = (): number => runtime.micros() / 1000

/**
 * Returns a function that computes the pause after a check. A check may read a whole topic, and would otherwise run
 * after every request and starve the clients that it waits for. No pause reaches the timeout. The jobs wait for a check
 * that skips their backoff, so such a check starts the count again.
 */
function makePacer(harness: Harness, deadlineMs: number): (checkMs: number) => number {
  let spentMs = 0
  let skips = harness.skippedBackoffs
  return (checkMs) => {
    if (skips !== harness.skippedBackoffs) spentMs = 0
    skips = harness.skippedBackoffs
    const isPaced = spentMs > UNPACED_MS
    spentMs += checkMs
    return isPaced ? Math.min(checkMs * PAUSE_PER_CHECK_MS, PAUSE_MS_MAX, (deadlineMs - nowMs()) / 2 - checkMs) : 0
  }
}

/** A wait outlasts a restart or a failover. */
const isTemporary = (error: Error): boolean => error instanceof ClientError && error.retriable
const asOutcome = ({ message }: Error): Effect.Effect<{ readonly saw: string }> => Effect.succeed({ saw: message })

/** Resolves once the check has a value. Rejects with a report at the timeout, and at once if the harness is closed. */
export async function waitFor<A>(harness: Harness, wait: Wait<A>): Promise<A> {
  harness.checkOpen()
  const { what, timeoutMs = harness.waitTimeoutMs } = wait
  const signal = callerSignal()
  const checkedOnce = Deferred.makeUnsafe<void>()
  let saw = "The broker did not respond."
  const deadlineMs = nowMs() + timeoutMs
  const pauseAfter = makePacer(harness, deadlineMs)
  const round = Effect.gen(function* () {
    const startMs = nowMs()
    const changed = harness.nextChange()
    yield* watchLogs(harness)
    const checked = wait.check()
    const outcome = Effect.isEffect(checked) ? yield* Effect.catchIf(checked, isTemporary, asOutcome) : checked
    if ("value" in outcome) return outcome
    saw = outcome.saw
    yield* Deferred.succeed(checkedOnce, undefined)
    const pauseMs = pauseAfter(nowMs() - startMs)
    if (pauseMs > 0) yield* Effect.sleep(pauseMs)
    yield* changed
    // A change is reported from inside the broker. Let the broker finish, and check once for a burst of changes.
    return yield* Effect.as(Effect.yieldNow, undefined)
  }).pipe(Effect.scoped)
  const checking = Effect.repeat(round, { until: (found) => found !== undefined })
  const closed = Effect.andThen(harness.closed, () =>
    Effect.fail(new Error(`The broker was closed while waiting for ${what}. Is an "await" missing?`))
  )
  const timeout = Effect.sleep(timeoutMs).pipe(
    Effect.andThen(Effect.timeoutOption(Deferred.await(checkedOnce), Math.max(0, FIRST_CHECK_MS - timeoutMs))),
    Effect.as(undefined)
  )
  const found = await Effect.runPromise(Effect.raceAllFirst([closed, checking, timeout]), { signal })
  if (found !== undefined) return found.value
  const withinMs = timeoutMs > FIRST_CHECK_MS ? LATE_REPORT_MS : undefined
  const details = await report(harness, { group: wait.group, withinMs })
  const headline = `Timed out after ${timeoutMs} ms waiting for ${printable(what)}. ${printable(saw)}`
  noteReport(headline)
  throw new WaitTimeoutError(`${headline}\n\n${details}`)
}
