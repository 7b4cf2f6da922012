import { readFileSync } from "node:fs"
import { expect, it } from "vitest"
import { brokenLinks } from "../../../tidy/Documents.ts"
import { type CaseList, judge, readCaseList } from "./CaseList.ts"
import type { Result } from "./Worker.ts"

const read = (name: string): string => readFileSync(new URL(name, import.meta.url), "utf8")

const verdicts = (listed: string, ...statuses: ReadonlyArray<Result["status"]>): ReadonlyArray<string> => {
  const list: CaseList = { differences: [{ name: listed, reason: "Known" }], notApplicable: [] }
  const results = statuses.map((status) => ({ status, reason: "Why", seconds: 0 }))
  return judge("a.Test.run", results, list).map(({ name, outcome, reason }) => `${name} ${outcome} ${reason}`.trim())
}

it("fails a case that is not listed", () => {
  expect(verdicts("a.Test.ru", "failed")).toEqual(["a.Test.run failed Why"])
  expect(verdicts("a.Test.run[1]", "failed", "failed", "passed")).toEqual([
    "a.Test.run[1] skipped Known",
    "a.Test.run[2] failed Why",
    "a.Test.run[3] passed"
  ])
})

it("reports a listed case that passes, and fails one without a result", () => {
  expect(verdicts("a.Test.run", "passed", "broken")).toEqual([
    'a.Test.run[1] passed passes now, but cases.md lists it under "Known"',
    "a.Test.run[2] failed Why"
  ])
})

it("reads every item of cases.md once", () => {
  const { differences, notApplicable } = readCaseList()
  const names = [...differences, ...notApplicable].map(({ name }) => name)
  const innermostItems = read("cases.md").match(/^ +- |^- .*\n(?! +- )/gm)!
  expect(new Set(names).size).toBe(innermostItems.length)
})

it("links only to pages and headings that exist", () => {
  expect(brokenLinks("test/conformance/suites/kafka/cases.md", read("cases.md"))).toEqual([])
})
