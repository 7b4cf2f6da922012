/** Reports the nodes when a test or a hook fails. Any failure counts, because clients word their timeouts in many ways. */
import { readFileSync } from "node:fs"
import { afterAll, beforeAll, beforeEach, expect, type RunnerTask, TestRunner } from "vitest"
import { forgetNodes, pendingReport, rearmReport, reportStall } from "./Stalls.ts"

const failureOf = ({ name, result }: RunnerTask): string | undefined =>
  result?.errors?.[0] && `${name}: ${result.errors[0].message}`

/** Finds the failure of an unfinished suite's `beforeAll` hook, which the runner announces to no other hook. */
const hookFailureIn = (task: RunnerTask): string | undefined =>
  task.type === "suite" && task.result?.duration === undefined
    ? (failureOf(task) ?? task.tasks.map(hookFailureIn).find(Boolean))
    : undefined

// The runner awaits this method before the test's own `afterEach` hooks, which may end the stall.
Object.assign(TestRunner.prototype, { onTaskFinished: pendingReport })

// After a poll has given up, `finally` and `await using` tear the nodes down before the runner sees the error.
const { poll } = expect
const onPollTimeout = (): void => void reportStall("expect.poll() timed out")
expect.poll = (actual, options) =>
  poll((context) => {
    context.signal.addEventListener("abort", onPollTimeout)
    return actual(context)
  }, options)

/** Call this once for each test file. */
export async function reportFailures(): Promise<void> {
  forgetNodes()
  // Other files should not pay for loading the kit.
  if (/\bstart(Cluster|Broker)\b/.test(readFileSync(expect.getState().testPath!, "utf8"))) await import("./KitNodes.ts")
  // biome-ignore lint/correctness/noEmptyPattern: Vitest requires a destructured context.
  beforeAll(({}, file) => rearmReport(() => hookFailureIn(file)))
  beforeEach(({ task, signal }) => {
    rearmReport(() => failureOf(task) ?? hookFailureIn(task.file))
    // An Effect test closes its scope as soon as this signal aborts.
    signal.addEventListener("abort", () => void reportStall(`${task.name}: ${signal.reason}`))
  })
  afterAll(() => pendingReport())
}
