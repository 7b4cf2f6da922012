/** Runs the sweep, whose output names each unsafe decision and the fault that leads to it. */
import { execFile } from "node:child_process"
import { promisify } from "node:util"
import { expect, it } from "vitest"

async function sweep(...flags: ReadonlyArray<string>): Promise<void> {
  const running = promisify(execFile)(process.execPath, [`${import.meta.dirname}/sweepDecisions.ts`, ...flags])
  const { stdout, stderr, code = 0 } = await running.catch((failure) => failure)
  expect(code, stdout + stderr).toBe(0)
  expect(stdout).toMatch(/ [1-9]\d* runs, 0 failures/)
}

it("no failed call makes a decision unsafe", () => sweep())

it("no fault at all makes a decision unsafe, on any node", { tags: ["full"], timeout: 3_600_000 }, () =>
  sweep("--full")
)
