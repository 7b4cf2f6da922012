/**
 * Makes and applies the plans of every kind of change, for the commands and the admin API.
 *
 * Kafka's protocol has no conditional changes, so another client can act between the last check and the change.
 */

import { askingFirst } from "@chronik-effect/client/admin/AskingFirst.ts"
import { ClientError, clientError } from "@chronik-effect/client/connection/ClientError.ts"
import { RequestGate } from "@chronik-effect/client/connection/Connection.ts"
import { rehearse } from "@chronik-effect/client/connection/Rehearsal.ts"
import { RetryMsMax } from "@chronik-effect/client/connection/Retry.ts"
import { makeUuid } from "@chronik-effect/core/base/Uuid.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { type Finding, messagesOf } from "@chronik-effect/core/model/Reason.ts"
import { runtime } from "@chronik-effect/platform/runtime/Runtime.ts"
import * as Clock from "effect/Clock"
import * as Effect from "effect/Effect"
import * as Predicate from "effect/Predicate"
import type { Attempts } from "./Attempts.ts"
import { deletionUnchecked, isOutage, unchecked } from "./Checks.ts"
import { failedChecks } from "./Lists.ts"
import { distinct, isWarning, type Kind, type Look, type Plan, verdictOf } from "./Plan.ts"
import { GroupsMax } from "./Readers.ts"
import { rejectionFindings } from "./Rejections.ts"

export const LOOK_MS = 4_000
const ALL_LOOKS_MS = 8_000
const GLANCE_MS = 2_000
const GLANCE_GROUPS = 1_000
const RETRY_MS = 1_000

const MISSING: ReadonlyArray<number> = [
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  ErrorCode.GROUP_ID_NOT_FOUND,
  ErrorCode.OFFSET_OUT_OF_RANGE,
  ErrorCode.RESOURCE_NOT_FOUND
]

const stale = (reason: string): ClientError =>
  clientError("stale", `The plan is out of date: ${reason}. Nothing was changed. Make a new plan.`)

/** A schema registry's error has the kind `missing`. */
const isMissing = (error: unknown): boolean =>
  error instanceof ClientError
    ? MISSING.includes(error.code)
    : Predicate.hasProperty(error, "kind") && error.kind === "missing"

/** A plan, with the means to apply it. `apply` and `perform` together act at most once. */
export interface Prepared<Result = unknown, E = ClientError, C = Plan["change"], Seen = unknown> {
  readonly plan: Plan<C>
  /** The observation on which the plan rests. */
  readonly seen: Seen
  /** Observes again, and fails if the plan is stale. */
  readonly check: Effect.Effect<void, E | ClientError>
  /** Observes again, and makes the change unless the plan is stale. */
  readonly apply: Effect.Effect<Result, E | ClientError>
  /** Makes the change without a second observation, for a caller that has not waited since the plan was made. */
  readonly perform: Effect.Effect<Result, E>
}

/** Observes and decides. Its findings are the warnings and the notices, followed by the unknowns. */
export const observeAndDecide = Effect.fnUntraced(function* <C, Seen, Result, Target, E>(
  kind: Kind<C, Seen, Result, Target, E>,
  target: Target,
  change: C,
  { allLooksMs = ALL_LOOKS_MS, rehearses = false }: { readonly allLooksMs?: number; readonly rehearses?: boolean } = {}
) {
  const unknowns: Array<Finding> = []
  let hasOutage = false
  let endMs = (yield* Clock.currentTimeMillis) + allLooksMs
  const retryMs = Math.min(RETRY_MS, yield* RetryMsMax)
  const late = Effect.fail(clientError("timeout", "The cluster did not respond in time."))
  const look: Look = (check, observation) =>
    Clock.currentTimeMillis.pipe(
      Effect.map((nowMs) => Math.min(LOOK_MS, endMs - nowMs)),
      Effect.flatMap((duration) =>
        duration > 0 ? Effect.timeoutOrElse(askingFirst(observation), { duration, orElse: () => late }) : late
      ),
      Effect.provideService(RetryMsMax, retryMs),
      Effect.catch((error) =>
        Effect.sync(() => {
          hasOutage ||= isOutage(check, error)
          return void unknowns.push(unchecked(check, error))
        })
      )
    )
  const seen = yield* kind.observe(target, change, look)
  const { warnings, deletes, ...decision } = kind.decide(seen, change)
  const doubts = deletes && hasOutage && !warnings.some(isWarning) ? [deletionUnchecked()] : []
  const rehearsed = rehearses ? kind.rehearsal?.(decision.change, seen) : undefined
  // Slow observations must not leave the rehearsal without time.
  endMs = Number.POSITIVE_INFINITY
  // Only the kinds that work on a Kafka client have a rehearsal.
  const operation = rehearsed && (kind.perform(target, rehearsed) as Effect.Effect<unknown, ClientError>)
  // Unlike the other looks, a rehearsal does not ask for its permissions first.
  const rehearsal = operation && Effect.provideService(rehearse(operation), RequestGate, yield* RequestGate)
  const rejection = rehearsal ? yield* look({ _tag: "acceptance" }, rehearsal) : undefined
  const rejections = rejection ? rejectionFindings(rejection, warnings) : []
  unknowns.sort((a, b) => (a.message < b.message ? -1 : 1))
  return { ...decision, seen, findings: distinct([...warnings, ...doubts, ...rejections, ...unknowns]) }
})

const decideNow: typeof observeAndDecide = (...all) => Effect.withSpan(observeAndDecide(...all), "Plan.observe")

/** Fails unless the plan's basis still holds. The error of a stale plan has the kind `stale`. */
export const checkPlan = Effect.fn("Plan.check")(function* <C, Seen, Result, Target, E>(
  kind: Kind<C, Seen, Result, Target, E>,
  target: Target,
  plan: Pick<Plan<C>, "change" | "basis">
): Effect.fn.Return<void, E | ClientError> {
  // The readers of a topic change with ordinary traffic, so they are in no basis.
  const decided = Effect.provideService(decideNow(kind, target, plan.change), GroupsMax, 0)
  const { basis, findings } = yield* Effect.mapError(decided, (error) =>
    isMissing(error) ? stale("what it would change no longer exists") : error
  )
  const verdict = verdictOf(plan.basis, basis)
  if (verdict._tag === "Current") return
  const unknowns = messagesOf(failedChecks(findings), "unknown")
  if (verdict._tag === "Unverified" && unknowns.length > 0) {
    // Trying again would not help an invalid change.
    if (kind.validate) yield* kind.validate(target, plan.change)
    const message = `Nothing was changed, because the plan depends on ${verdict.fact}. ${unknowns.join(" ")} Try again.`
    return yield* clientError("timeout", message)
  }
  return yield* stale(verdict._tag === "Stale" ? verdict.reason : `${verdict.fact} changed`)
})

/** Returns the plan of a change, without changing anything. */
export const prepare = Effect.fn("Plan.prepare")(function* <C, Seen, Result, Target, E>(
  kind: Kind<C, Seen, Result, Target, E>,
  target: Target,
  asked: NoInfer<C>
): Effect.fn.Return<Prepared<Result, E, C, Seen>, E> {
  if (kind.validate) yield* kind.validate(target, asked)
  const {
    change,
    shown = change,
    effects,
    findings,
    basis: facts,
    seen
  } = yield* decideNow(kind, target, asked, { rehearses: true })
  const basis = Object.fromEntries(
    Object.entries(facts).flatMap(([fact, value]) => (value === undefined ? [] : [[fact, value] as const]))
  )
  const perform = yield* Effect.cached(Effect.suspend(() => kind.perform(target, change)))
  const check = checkPlan(kind, target, { change, basis })
  return {
    plan: {
      id: makeUuid(runtime.randomBytes(16)),
      change: shown,
      effects,
      warnings: messagesOf(findings, "warning"),
      unknowns: messagesOf(findings, "unknown"),
      findings,
      basis
    },
    seen,
    check,
    apply: Effect.andThen(check, perform),
    perform
  }
})

/** Applies a plan that comes from another process. Calls with the same `key` must not overlap. */
export const applyOnce = Effect.fn("Plan.apply")(function* <C, Seen, Result, Target, E>(
  kind: Kind<C, Seen, Result, Target, E>,
  target: Target,
  plan: Pick<Plan<C>, "change" | "basis">,
  attempts: Attempts,
  key: string
): Effect.fn.Return<{ readonly repeated: boolean; readonly result: unknown }, E | ClientError> {
  const earlier = attempts.find(key)
  if (earlier?._tag === "Finished") return { repeated: true, result: earlier.result }
  if (earlier !== undefined) {
    const message = "An earlier attempt to apply this plan did not finish. Make a new plan to see what remains to do."
    return yield* clientError("stale", message)
  }
  yield* checkPlan(kind, target, plan)
  attempts.begin(key)
  const result = (yield* kind.perform(target, plan.change)) ?? null
  attempts.finish(key, result)
  return { repeated: false, result }
})

/** Returns the findings of a short observation, for a change that is made without a plan. */
export const findingsOf = <C, Seen, Result, Target, E>(
  kind: Kind<C, Seen, Result, Target, E>,
  target: Target,
  change: C
): Effect.Effect<ReadonlyArray<Finding>> =>
  decideNow(kind, target, change, { allLooksMs: GLANCE_MS }).pipe(
    Effect.map(({ findings }) => findings),
    Effect.provideService(RetryMsMax, 0),
    Effect.provideService(GroupsMax, GLANCE_GROUPS),
    Effect.timeout(GLANCE_MS + RETRY_MS),
    // The change itself reports what is wrong with it.
    Effect.catch((error) => Effect.as(Effect.logDebug("Cannot check a change for likely mistakes.", error), []))
  )
