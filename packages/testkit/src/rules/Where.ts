/** The `where` functions with which a test selects records and requests. */
import { type Check, satisfying } from "@chronik-effect/core/base/Arguments.ts"

export const predicate: Check = satisfying("a function", (value) => typeof value === "function")

/** Whether a function's body is a block without a `return`, as in `(record) => { record.key === "a" }`. */
const neverReturns = (source: string): boolean => source.endsWith("}") && !/\breturn\b|\[native code\]/.test(source)

/** Applies a test's `where` function, if there is one. Throws if the function would select everything or nothing. */
export function fitsWhere<A>(where: ((value: A) => unknown) | undefined, value: A): boolean {
  const result = where === undefined || where(value)
  // Jest runs tests in a realm of their own, where `instanceof` misses the promises of Node's modules.
  if (typeof Object(result).then === "function") throw new TypeError("where must return true or false, not a promise.")
  if (result === undefined && neverReturns(String(where))) {
    throw new TypeError('where must return true or false, but it has no "return".')
  }
  return Boolean(result)
}
