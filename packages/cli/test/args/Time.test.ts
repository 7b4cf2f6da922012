import { describe, expect, it } from "vitest"
import { commandLine } from "../../../../test/support/CommandLine.ts"
import { commandsOf } from "../../src/args/Command.ts"
import { type DurationRule, readDuration, readTimeAgo } from "../../src/args/Time.ts"
import { ROOT } from "../../src/Commands.ts"

const rule = (unit: DurationRule["unit"]): DurationRule => ({ unit, minMs: 100, maxMs: 86_400_000 })

describe("readDuration", () => {
  it.each([
    ["20", "seconds", 20_000],
    ["0.1", "seconds", 100],
    ["20", "minutes", 1_200_000],
    ["200", "milliseconds", 200],
    ["1", "days", 86_400_000],
    ["20s", "minutes", 20_000],
    ["1.1h", "seconds", 3_960_000],
    ["2 hours", "seconds", 7_200_000],
    [".5s", "days", 500]
  ] as const)("reads %j in a flag of %s", (text, unit, ms) => {
    expect(readDuration(text, "--wait", rule(unit))).toBe(ms)
  })

  it.each(["", "s", "-1s", "99ms", "25h", "100.5", "100.5ms", "1y", "1 constructor"])("rejects %j", (text) => {
    expect(() => readDuration(text, "--wait", rule("milliseconds"))).toThrow("--wait must be a duration from 100ms")
  })
})

it.each([
  ["-1h", 400_000],
  ["-9 weeks", 0],
  ["1h", undefined],
  ["-1", undefined]
])("reads %j as the relative time %s", (text, ms) => {
  expect(readTimeAgo(text, "--from", 4_000_000)).toBe(ms)
})

it("no flag is named after one unit of time", () => {
  const values = [...commandsOf(ROOT)].flatMap(([, { flags }]) => flags.map(({ value }) => value))
  expect(values.filter((value) => /^(MS|(MILLI)?SECONDS|MINUTES|HOURS|DAYS)$/.test(value ?? ""))).toEqual([])
})

it.each([
  "bench --duration",
  "bench --warm-up",
  "transaction find-hanging --older-than",
  "archive sync --timeout",
  "topic list --timeout",
  "cert dev --days",
  "mirror cutover --idle"
])("%s uses the same parser", async (line) => {
  const { code, stderr } = await commandLine(
    ...line.split(" "),
    "9999w",
    ...(/^mirror/.test(line) ? ["--from=127.0.0.1:1"] : [])
  )
  expect([code, stderr]).toEqual([2, expect.stringContaining("must be a duration from")])
})
