/**
 * Measures work as the number of function calls in the product's sources, which is the same on every host.
 *
 * V8 counts the calls, and does not optimize code meanwhile, so keep the measured work small. Loops that call no function of the
 * product, such as `Array.prototype.includes`, are not counted.
 */
import { type Profiler, Session } from "node:inspector"
import { costlyAssertions, enableCostlyAssertions } from "@chronik-effect/core/base/Assert.ts"

const PRODUCT = /\/packages\/[^/]+\/src\//

/** Opens an inspector session with this thread. */
export const inspect = (): { session: Session; post: (method: string, params?: object) => unknown } => {
  const session = new Session()
  session.connect()
  // A session of the thread itself responds synchronously.
  const post = (method: string, params: object = {}): unknown => {
    let response: { readonly error: Error | null; readonly result: unknown } | undefined
    session.post(method, params, (error, result) => {
      response = { error, result }
    })
    if (response?.error !== null) throw new Error(`The inspector did not run ${method}.`, { cause: response?.error })
    return response.result
  }
  return { session, post }
}

/** Starts counting. The returned function stops and returns the count. */
export const startCountingCalls = (): (() => number) => {
  const { session, post } = inspect()
  post("Profiler.enable")
  post("Profiler.startPreciseCoverage", { callCount: true })
  return () => {
    const { result } = post("Profiler.takePreciseCoverage") as Profiler.TakePreciseCoverageReturnType
    post("Profiler.stopPreciseCoverage")
    session.disconnect()
    const functions = result.filter(({ url }) => PRODUCT.test(url)).flatMap((script) => script.functions)
    return functions.reduce((sum, { ranges }) => sum + ranges[0]!.count, 0)
  }
}

/** Leaves out the costly assertions, which a node does not run. */
export const countCalls = (work: () => unknown): number => {
  const wereEnabled = costlyAssertions
  enableCostlyAssertions(false)
  try {
    const stop = startCountingCalls()
    work()
    return stop()
  } finally {
    enableCostlyAssertions(wereEnabled)
  }
}
