import { expect, it } from "vitest"
import { BASELINE, BEFORE, OURS } from "./Candidates.ts"
import { type Line, type Result, renderMarkdown } from "./Report.ts"
import type { Figures } from "./Rows.ts"

const CPU: Line = { name: "cpu", label: "CPU", ratio: true }

const cpu = (...values: ReadonlyArray<number>): Array<Figures> => values.map((value) => ({ cpu: value }))

const tableOf = (...results: ReadonlyArray<Result>): ReadonlyArray<string> =>
  renderMarkdown(results).split("\n\n")[0]!.split("\n")

it("shows each figure and each ratio with its spread", () => {
  const rounds = { [BASELINE]: cpu(2, 8, 9), [OURS]: cpu(1, 2, 9) }
  const lines = [CPU, { ...CPU, label: "mean", mean: true }]
  expect(tableOf({ nodes: 1, title: "load", lines, rounds })).toEqual([
    "| Workload | Figure | chronik-effect | Baseline |",
    "| --- | --- | --- | --- |",
    "| **One node** |  |  |  |",
    "| load | CPU | 2 (1–9) | 8 (2–9), × 2 (1–4) |",
    "|  | mean | 4 (1–9) | 6.33 (2–9), × 1.58 (1–4) |"
  ])
})

it("leaves a cell empty if it was not measured, and hides the figures of a load that failed", () => {
  const first = { nodes: 3, title: "first", lines: [CPU], rounds: { [OURS]: cpu(12_345.6), [BEFORE]: cpu(Number.NaN) } }
  const second = { ...first, title: "second", rounds: { [OURS]: [{ cpu: 1, errors: 2 }] } }
  expect(tableOf(first, second).slice(2)).toEqual([
    "| **Three nodes** |  |  |  |",
    "| first | CPU | 12,346 |  |",
    "| second | CPU | failed requests: 2 |  |"
  ])
})
