/** Keeps a failed assertion visible where the node tolerates every failure of some work. */
import { AssertionError } from "@chronik-effect/core/base/Assert.ts"
import { Cause, Effect } from "effect"

/** Logs an error if the cause is a failed assertion. */
export const logAssertion = (cause: Cause.Cause<unknown>): Effect.Effect<void> =>
  cause.reasons.some((reason) => Cause.isDieReason(reason) && reason.defect instanceof AssertionError)
    ? Effect.logError(`An assertion failed. This is a bug in the broker; please report it. ${Cause.pretty(cause)}`)
    : Effect.void
