import { expect, it } from "vitest"
import { parseSteps, showSteps, simulate, stepsOf } from "./StorageSimulation.ts"

it.each(Array.from({ length: 40 }, (_, i) => i + 1))(
  "the log matches the model across all restarts of seed %i",
  (seed) => {
    expect(simulate(seed), `npm run simulate:storage -- --seed ${seed} --shrink`).toBeUndefined()
  }
)

it("a recorded history replays identically, down to each disk operation", () => {
  const told = (steps = stepsOf(3)) => {
    const lines: Array<string> = []
    const note = (line: string) => void lines.push(line)
    simulate(3, steps, { step: note, disk: note })
    return lines
  }
  const first = told()
  expect(first.length).toBeGreaterThan(200)
  expect(told(parseSteps(showSteps(stepsOf(3))))).toEqual(first)
})

it("a file that is deleted while the flusher syncs others causes no error", () => {
  const steps =
    "compact:819 small:9 commit:727 commit:421 crash:587 others:345 crash:966 others:736 large:168 large:82 commit:646 crash:293 " +
    "others:842 flushPartition:613 stop:744 look:678 small:263 flushPartition:192 truncateTail:295 flushPartition:649 small:418 large:44 start:155 others:706"
  expect(simulate(12105, parseSteps(steps))).toBeUndefined()
})

it("a recycled WAL segment is not emptied under its old name if its rename could not be synced", () => {
  const steps =
    "large:403 stop:963 small:377 stop:697 trouble:117 small:264 small:732 commit:880 large:838 look:686 crash:819 large:48 large:719 large:218"
  expect(simulate(20645, parseSteps(steps))).toBeUndefined()
})

it("a transaction does not stay open after its unreadable marker was deleted", () => {
  const steps = "large:792 stop:129 large:16 damage:83 large:477 commit:179 crash:363 start:387"
  expect(simulate(21246, parseSteps(steps))).toBeUndefined()
})

it("a wrong entry in the middle of an index does not fail the replica", () => {
  const steps =
    "small:818 small:597 small:870 large:839 move:120 small:624 large:970 move:56 large:867 small:752 commit:325 flush:826 others:152 start:299 damage:853"
  expect(simulate(42686, parseSteps(steps))).toBeUndefined()
})

it("a read of an emptied file may report the damage of the next one", () => {
  expect(simulate(463)).toBeUndefined()
})
