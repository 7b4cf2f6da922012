import type { Text } from "@chronik-effect/platform/terminal/Output.ts"
import { CLEAR_LINE } from "@chronik-effect/platform/terminal/Paint.ts"
import { expect, it } from "vitest"
import { renderPlan } from "../../../cli/src/commands/mirror/MirrorPlan.ts"
import { MirrorProgress } from "../../../cli/src/commands/mirror/MirrorProgress.ts"
import type { Progress } from "../../src/mirror/state/Mirror.ts"

const COPYING: Progress = {
  isCaughtUp: false,
  topics: 1,
  movedTopics: 0,
  partitions: 1,
  unavailable: 0,
  isCuttingOver: false,
  copiedBytes: 0,
  lag: 5,
  isLagKnown: true,
  unverified: 0,
  problems: [],
  findings: []
}

function screen(isTerminal: boolean) {
  const lines: Array<string> = []
  let seconds = 0
  const print = (text: Text) => void lines.push(...[text].flat())
  const output = new MirrorProgress({ isTerminal, columns: 15, print }, () => 1_000 * seconds)
  const tick = (changes: Partial<Progress> = {}) =>
    output.report({ ...COPYING, copiedBytes: 1_024 * ++seconds, ...changes }, "COMMAND")
  return { lines, tick, warn: output.warn }
}

it("logs few lines, and each problem and hint once", () => {
  const { lines, tick } = screen(false)
  for (let i = 0; i < 40; i++) tick({ problems: ["Bad."] })
  for (let i = 0; i < 10; i++) tick({ isCaughtUp: i % 2 === 0 })
  expect(lines).toEqual([
    "problem: Bad.",
    "1 problem: lag 5, 0 to verify, 1KiB copied, 1KiB/s",
    "1 problem: lag 5, 0 to verify, 31KiB copied, 1KiB/s",
    "All problems are resolved.",
    expect.stringContaining("ready for cutover"),
    "  COMMAND",
    "Caught up: lag 5, 0 to verify, 41KiB copied, 1KiB/s"
  ])
})

it("logs at once that the lag is unknown", () => {
  const { lines, tick } = screen(false)
  tick()
  tick({ unavailable: 1, isLagKnown: false })
  expect(lines[1]).toContain("1 partition unavailable: lag unknown (at least 5),")
})

it("does not call the partitions of a cutover unavailable", () => {
  const { lines, tick } = screen(false)
  tick({ unavailable: 1, isLagKnown: false, isCuttingOver: true })
  expect(lines[0]).toMatch(/^Cutting over: /)
})

it("fits its line to a terminal, and clears it before a warning", () => {
  const { lines, tick, warn } = screen(true)
  tick()
  warn("Look.")
  expect(lines).toEqual([`${CLEAR_LINE}Copying: lag 5`, CLEAR_LINE, "warning: Look."])
})

it("repeats a warning only after it has forgotten it", () => {
  const { lines, warn } = screen(false)
  for (const index of [...Array(10_001).keys(), 1, 0]) warn(`${index}`)
  expect(lines.slice(10_001)).toEqual(["warning: 0"])
})

it("shows the largest of 1,000 topics", () => {
  const topics = Array.from({ length: 1_000 }, (_, i) => ({
    name: `t${i}`,
    state: "new" as const,
    partitions: 1,
    offsets: null,
    bytes: i
  }))
  const lines = renderPlan({ topics, counts: { topics: 1_000, acls: 1 }, differences: [], problems: [] })
  expect(lines[2]).toMatch(/^t999 +1 +\? +999B +new$/)
  expect(lines.slice(22)).toEqual([
    "... and 980 more (--json lists all)",
    "",
    "To mirror: 1000 topics, 1 ACL. Size: 487.8KiB per replica."
  ])
})
