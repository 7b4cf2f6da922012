/**
 * Assertions for invariants. They stay enabled in production.
 *
 * A failed assertion is a bug in this program, never a fault in client input: bad input is reported as a value
 * (`ErrorCode`, `Result`). The message states the invariant that was violated.
 */
export class AssertionError extends Error {
  override readonly name = "AssertionError"
}

export function assert(condition: boolean, message: string): asserts condition {
  if (!condition) throw new AssertionError(message)
}

/** Marks the default branch of a switch that the compiler has proven exhaustive. */
export function unreachable(value: never): never {
  throw new AssertionError(`unexpected value ${String(value)}`)
}

/** Call this first in a `catch` that turns an exception into a value, so that it cannot hide a failed assertion. */
export function rethrowAssertion(error: unknown): void {
  if (error instanceof AssertionError) throw error
}

/** Whether to check the invariants that take more than constant time. Only tests and simulators turn this on. */
export let costlyAssertions: boolean = false

export function enableCostlyAssertions(isEnabled: boolean = true): void {
  costlyAssertions = isEnabled
}
