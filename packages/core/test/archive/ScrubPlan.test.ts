import { expect, test } from "vitest"
import { nextStage } from "../../src/archive/ScrubPlan.ts"

test("a pass reads each owner's objects, then the checkpoints, and then the journal", () => {
  const stages = [nextStage(undefined, ["a", "c"])]
  while (stages.at(-1)!._tag !== "Ended") stages.push(nextStage(stages.at(-1), ["b", "c"]))
  expect(stages.map((stage) => Object.values(stage).at(-1)).join(" ")).toBe("a b c checkpoints journal Ended")
})
