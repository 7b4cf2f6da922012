import { expect, test } from "vitest"
import { nextStage, slowLinkMs } from "../../src/archive/ScrubPlan.ts"

const MIB = 1024 * 1024

test.for([0.1, 1, 4])("the default scrub takes less than a sixth of a link with %s MiB/s", (speed) => {
  const tookMs = 2_000 / speed
  expect(slowLinkMs(tookMs, MIB)).toBeGreaterThan(6 * tookMs)
})

test("neither latency nor a stalled request holds the scrub up for long", () => {
  expect(slowLinkMs(80, MIB)).toBe(0)
  expect(slowLinkMs(86_400_000, MIB)).toBeLessThan(600_000)
})

test("a pass reads each owner's objects, then the checkpoints, and then the journal", () => {
  const stages = [nextStage(undefined, ["a", "c"])]
  while (stages.at(-1)!._tag !== "Ended") stages.push(nextStage(stages.at(-1), ["b", "c"]))
  expect(stages.map((stage) => Object.values(stage).at(-1)).join(" ")).toBe("a b c checkpoints journal Ended")
})
