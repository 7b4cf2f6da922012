/** Turns a failure into text, so that a test can assert why something was rejected. */
import { inspect } from "node:util"
import { Cause, Exit, Result } from "effect"

/** Includes nested errors, but no stack, whose names could match by accident. */
const textOf = (error: unknown): string => {
  const all = inspect(error, { depth: 8, breakLength: Number.POSITIVE_INFINITY }).replace(/\n\s+at .*/g, "")
  return error instanceof Error ? `${error.message}\n${all}` : all
}

/** Returns the error of a promise, and throws if the promise succeeds. */
export const rejectionOf = (promise: PromiseLike<unknown>): PromiseLike<string> =>
  promise.then((value) => {
    throw new Error(`Expected a rejection, but got ${inspect(value)}`)
  }, textOf)

/** Returns the error of an `Exit` or a `Result`, and throws for a success. */
export const failureOf = (outcome: Exit.Exit<unknown, unknown> | Result.Result<unknown, unknown>): string => {
  if (Result.isResult(outcome) && Result.isFailure(outcome)) return textOf(outcome.failure)
  if (Exit.isExit(outcome) && Exit.isFailure(outcome)) return textOf(Cause.squash(outcome.cause))
  throw new Error(`Expected a failure, but got ${inspect(outcome)}`)
}
