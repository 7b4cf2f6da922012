/**
 * Makes and applies the plans of every kind of change, for the commands and the admin API.
 *
 * Kafka's protocol has no conditional changes, so another client can act between the last check and the change.
 */
import * as Clock from "effect/Clock"
import * as Effect from "effect/Effect"
import { type ClientError, clientError } from "../ClientError.ts"
import { RetryMsMax } from "../KafkaClient.ts"
import { type Kind, type Look, type Plan, verdictOf } from "./Plan.ts"

const LOOK_MS = 4_000
const ALL_LOOKS_MS = 8_000
const RETRY_MS = 1_000

/** A plan, with the means to apply it. `apply` and `perform` together act at most once. */
export interface Prepared<Result = unknown, E = ClientError, C = Plan["change"]> {
  readonly plan: Plan<C>
  /** Observes again, and makes the change unless the plan is stale. */
  readonly apply: Effect.Effect<Result, E | ClientError>
  /** Makes the change without a second observation, for a caller that has not waited since the plan was made. */
  readonly perform: Effect.Effect<Result, E>
}

const decideNow = Effect.fnUntraced(function* <C, Seen, Result, Target, E>(
  kind: Kind<C, Seen, Result, Target, E>,
  target: Target,
  change: C
) {
  const unknowns = new Set<string>()
  const endMs = (yield* Clock.currentTimeMillis) + ALL_LOOKS_MS
  const late = Effect.fail({ message: "The cluster did not respond in time." })
  const look: Look = (what, observation) =>
    Clock.currentTimeMillis.pipe(
      Effect.map((nowMs) => Math.min(LOOK_MS, endMs - nowMs)),
      Effect.flatMap((duration) =>
        duration > 0 ? Effect.timeoutOrElse(observation, { duration, orElse: () => late }) : late
      ),
      Effect.provideService(RetryMsMax, RETRY_MS),
      Effect.catch(({ message }) =>
        Effect.sync(() => void unknowns.add(`Could not check ${what}. ${message.replace(/(?<![.?])$/, ".")}`))
      )
    )
  const seen = yield* kind.observe(target, change, look)
  return { ...kind.decide(seen, change), unknowns: [...unknowns].sort() }
})

/** Fails unless the plan's basis still holds. The error of a stale plan has the kind `stale`. */
export const checkPlan = Effect.fnUntraced(function* <C, Seen, Result, Target, E>(
  kind: Kind<C, Seen, Result, Target, E>,
  target: Target,
  plan: Pick<Plan<C>, "change" | "basis">
): Effect.fn.Return<void, E | ClientError> {
  const { basis, unknowns } = yield* decideNow(kind, target, plan.change)
  const verdict = verdictOf(plan.basis, basis)
  if (verdict._tag === "Current") return
  if (verdict._tag === "Unverified" && unknowns.length > 0) {
    const message = `Nothing was changed, because the plan depends on ${verdict.fact}. ${unknowns.join(" ")} Try again.`
    return yield* clientError("timeout", message)
  }
  const reason = verdict._tag === "Stale" ? verdict.reason : `${verdict.fact} changed`
  return yield* clientError("stale", `The plan is out of date: ${reason}. Nothing was changed. Make a new plan.`)
})

/** Returns the plan of a change, without changing anything. */
export const prepare = Effect.fnUntraced(function* <C, Seen, Result, Target, E>(
  kind: Kind<C, Seen, Result, Target, E>,
  target: Target,
  asked: NoInfer<C>
): Effect.fn.Return<Prepared<Result, E, C>, E> {
  const { change, shown = change, effects, warnings, unknowns, basis: facts } = yield* decideNow(kind, target, asked)
  const basis = Object.fromEntries(
    Object.entries(facts).flatMap(([fact, value]) => (value === undefined ? [] : [[fact, value] as const]))
  )
  const perform = yield* Effect.cached(Effect.suspend(() => kind.perform(target, change)))
  return {
    plan: { id: crypto.randomUUID(), change: shown, effects, warnings, unknowns, basis },
    apply: Effect.andThen(checkPlan(kind, target, { change, basis }), perform),
    perform
  }
})
