/** Remembers the waits that timed out, so that a failed test does not show their report twice. */

const KEPT_MAX = 64

/** A registered symbol, because each runner's entry point is bundled with its own copy of this module. */
const HEADLINES = Symbol.for("chronik-effect/testing/Reported")

/** Returns the first line of each recent error. A runner may indent the other lines. */
const headlines = (): ReadonlyArray<string> => Reflect.get(globalThis, HEADLINES) ?? []

export function noteReport(headline: string): void {
  const value = [...headlines(), headline].slice(-KEPT_MAX)
  Object.defineProperty(globalThis, HEADLINES, { value, configurable: true })
}

/** Whether a test's failure quotes such an error. Matchers and runners pass on only its text. */
export const hasReport = (failure: string): boolean => headlines().some((headline) => failure.includes(headline))
