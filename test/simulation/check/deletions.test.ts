import { expect, it } from "vitest"
import type { Observation } from "../Observation.ts"
import { Deletions } from "./Deletions.ts"

const at = { node: 1, incarnation: 1, topicId: "t", partition: 0 }
const held: Observation = { _tag: "LogStartHeld", ...at, offset: 5 }
const commits = (logStartOffset: number): Observation => ({ _tag: "EpochCommitted", ...at, epoch: 1, logStartOffset })

const tell = (...observations: ReadonlyArray<Observation>): void => {
  const checker = new Deletions(() => {})
  for (const observation of observations) checker.observe(observation)
}

it("detects a leader that serves records which a majority has deleted", () => {
  tell(commits(0), held, commits(5), commits(7))
  expect(() => tell(held, commits(4))).toThrow(expect.objectContaining({ rule: "deleted-comes-back" }))
  tell(held, { ...commits(0), partition: 1 } as Observation)
})

it("allows it after an unclean election", () => {
  tell(held, { _tag: "MarkerAppended", ...at, epoch: 1, offset: 3, unclean: true }, commits(0))
})

it("does not mistake a node that applies an old election late for a later leader", () => {
  const late: Observation = { ...commits(0), node: 2, epoch: 0 } as Observation
  tell(commits(0), held, late)
  expect(() => tell(commits(0), held, { ...late, epoch: 2 } as Observation)).toThrow("records up to 5 were deleted")
})
