/** Decides what the end of a stream means for the jobs that it has emitted, and that have no outcome yet. */
import * as Cause from "effect/Cause"
import * as Exit from "effect/Exit"

export type StreamEnd =
  /** The jobs fail like handlers. Otherwise a job that breaks its pipeline would return at once, and never end. */
  | { readonly _tag: "Failed"; readonly cause: Cause.Cause<unknown> }
  /** The stream was finished or interrupted, so the jobs return without a delay, and do not end. */
  | { readonly _tag: "Stopped" }

/** Effect ends a stream with the error `Done`. */
const isError = (reason: Cause.Reason<unknown>): boolean =>
  Cause.isDieReason(reason) || (Cause.isFailReason(reason) && !Cause.isDone(reason.error))

/**
 * `exits` are those of the stream's scope and of its parents. An operator such as `merge` only interrupts its sources if
 * the pipeline fails.
 */
export function streamEndOf(exits: ReadonlyArray<Exit.Exit<unknown, unknown>>): StreamEnd {
  const errors = exits.map((exit) => (Exit.isFailure(exit) ? exit.cause.reasons.filter(isError) : []))
  const first = errors.find(({ length }) => length > 0)
  return first === undefined ? { _tag: "Stopped" } : { _tag: "Failed", cause: Cause.fromReasons(first) }
}
