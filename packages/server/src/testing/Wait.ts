/** The loop behind every wait of the test kit. It checks a condition after each change, and never on a timer. */
import { Effect } from "effect"
import type { Harness } from "./Harness.ts"

/** The result of a wait, or a sentence that says what the check saw instead. */
export type Outcome<A> = { readonly value: A } | { readonly saw: string }

export interface Wait<A> {
  /** Completes the sentence "Timed out waiting for …". */
  readonly what: string
  /** Default: `harness.waitTimeoutMs`. */
  readonly timeoutMs?: number | undefined
  /** If the check throws or fails, the wait rejects with that error. */
  readonly check: () => Outcome<A> | Effect.Effect<Outcome<A>, Error>
}

/** Resolves once the check has a value. Rejects with a report at the timeout, and at once if the harness is closed. */
export async function waitFor<A>(harness: Harness, wait: Wait<A>): Promise<A> {
  harness.checkOpen()
  const { what, timeoutMs = harness.waitTimeoutMs } = wait
  let saw = "The broker did not respond."
  const checking = Effect.gen(function* () {
    while (true) {
      const changed = harness.nextChange()
      const checked = wait.check()
      const outcome = Effect.isEffect(checked) ? yield* checked : checked
      if ("value" in outcome) return outcome
      saw = outcome.saw
      yield* changed
    }
  })
  const closed = Effect.andThen(harness.closed, () =>
    Effect.fail(new Error(`The broker was closed while waiting for ${what}. Is an "await" missing?`))
  )
  const timeout = Effect.as(Effect.sleep(timeoutMs), undefined)
  const found = await Effect.runPromise(Effect.raceAllFirst([closed, checking, timeout]))
  if (found !== undefined) return found.value
  throw new Error(`Timed out after ${timeoutMs} ms waiting for ${what}. ${saw}`)
}
