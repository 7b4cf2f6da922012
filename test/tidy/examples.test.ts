/** The tests in `examples/` are short, and wait for conditions instead of time. */
import { readdirSync } from "node:fs"
import { join } from "node:path"
import { expect, it } from "vitest"
import { linksOf, REPOSITORY, read } from "./Documents.ts"

const files = ["examples/test", "examples/python"].flatMap((folder) =>
  readdirSync(join(REPOSITORY, folder))
    .filter((name) => /\.(ts|py)$/.test(name))
    .map((name) => `${folder}/${name}`)
)
const tests = files.filter((path) => /\.test\.ts$|\/test_\w+\.py$/.test(path))

it("the README of the examples links to each of the eleven tests", () => {
  expect(tests).toHaveLength(11)
  expect(linksOf("examples/README.md", read("examples/README.md"))).toEqual(expect.arrayContaining(tests))
})

it("each example test has fewer than 30 lines", () => {
  expect(tests.filter((path) => read(path).trimEnd().split("\n").length >= 30)).toEqual([])
})

it("the job queue has fewer than 40 lines", () => {
  expect(read("examples/job-queue.ts").split("\n").length).toBeLessThan(40)
})

it("no example test sleeps, polls, retries or changes a timeout", () => {
  const waiting =
    /\bset(?:Timeout|Interval|Immediate)\b|node:timers|\b(?:sleep|delay|waitFor|waitUntil|expect\.poll)\(|\b(?:(?:test|hook|wait)Timeout|timeout|retry) ?[:=]|^}, [\d_]+\)/m
  expect([...files, "examples/vitest.config.ts"].filter((path) => waiting.test(read(path)))).toEqual([])
})
