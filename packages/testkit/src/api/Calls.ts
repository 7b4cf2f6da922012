/** What all asynchronous calls of the kit share. */

import type { Harness } from "../harness/Harness.ts"
import { durationMs } from "../rules/Duration.ts"
import type { WaitOptions } from "./Duration.ts"

/**
 * Turns a function into a call of the kit. The call rejects after `close()`, and never throws synchronously. Its errors
 * have the caller's stack, so that a test runner points at the test's line.
 */
export function kitCall<Args extends ReadonlyArray<unknown>, A>(
  harness: Harness,
  run: (...args: Args) => A | Promise<A>
): (...args: Args) => Promise<A> {
  return withCallerStack((...args: Args) => {
    harness.checkOpen()
    return run(...args)
  })
}

/** Like `kitCall`, for a call that needs no open broker. */
export function withCallerStack<Args extends ReadonlyArray<unknown>, A>(
  run: (...args: Args) => A | Promise<A>
): (...args: Args) => Promise<A> {
  const call = async (...args: Args): Promise<A> => {
    const caller: { stack?: string } = {}
    Error.captureStackTrace(caller, call)
    try {
      return await run(...args)
    } catch (error) {
      if (error instanceof Error)
        error.stack = caller.stack?.replace(/^.*/, () => `${error.name}: ${error.message}`) ?? ""
      throw error
    }
  }
  return call
}

/** Returns the timeout of a wait, or undefined for the default. */
export const timeoutMsOf = ({ timeout }: WaitOptions): number | undefined =>
  timeout === undefined ? undefined : durationMs("timeout", timeout)
