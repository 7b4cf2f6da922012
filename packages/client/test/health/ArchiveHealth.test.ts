import type { ArchiveStatus } from "@chronik-effect/core/archive/Status.ts"
import { expect, it } from "vitest"
import { archiveConditions, archiveHealth } from "../../src/health/ArchiveHealth.ts"

const well: ArchiveStatus = {
  location: "s3://a",
  timeline: "t",
  pointTimeMs: 1,
  lagMs: 10,
  lagMaxMs: 10,
  retentionMs: -1,
  bytes: 0,
  problem: null
}

/** Node 1 is the controller. */
const problemsOf = (...nodes: ReadonlyArray<ArchiveStatus | null | undefined>): string | undefined =>
  archiveHealth(
    new Map(nodes.map((status, node) => [node, status === undefined ? [] : [{ item: "archive", status }]])),
    1
  )?.problems.join()

it("judges the lag by the controller's status", () => {
  expect(problemsOf({ ...well, lagMs: 11 }, well)).toBe("")
  expect(problemsOf(well, { ...well, lagMs: 11 })).toContain("further behind than archive.lag.max.ms")
  expect(problemsOf({ ...well, lagMs: null, problem: "Denied." })).toBe("Denied.")
})

it("names the nodes whose setting differs", () => {
  expect(problemsOf(undefined, undefined)).toBeUndefined()
  expect(problemsOf(null, null)).toContain("no node runs with --archive")
  expect(problemsOf(well, null, undefined)).toMatch(/^Node 1 runs without --archive.*Node 2 runs without/)
  expect(problemsOf({ ...well, location: "s3://b" }, well)).toContain("Node 0 archives to s3://b")
  expect(problemsOf({ ...well, retentionMs: 7 }, well)).toMatch(/^Node 0 has .*retention.ms=7, but .*retention.ms=-1/)
})

it("names a read-only node, unless all nodes are read-only", () => {
  const readOnly = { ...well, lagMs: null, warnings: [{ kind: "read-only", message: "" }] }
  expect(problemsOf(well, readOnly)).toContain("Node 1 has archive.read.only")
  expect(problemsOf(readOnly, well)).toContain("Node 0 has archive.read.only")
  expect(problemsOf(readOnly, readOnly)).toBe("")
})

const conditionsOf = (status: ArchiveStatus) => archiveConditions(new Map([[1, [{ item: "archive", status }]]]), 1)

it("gives the warnings of an older node their codes, and keeps their text", () => {
  const warnings = ["tier", "pages", "expiring"].map((kind) => ({ kind, message: `Old text of ${kind}.` }))
  expect(conditionsOf({ ...well, warnings })).toMatchObject([
    { code: "tiered-records-lost", severity: "problem", message: "Old text of tier." },
    { code: "archive-upkeep-failing", severity: "warning", reason: { _tag: "archive-upkeep-failing" } },
    { code: "archive-old-timelines", severity: "warning", remedy: expect.stringContaining("archive retire") }
  ])
})

it("shows a warning of a newer node whose kind it does not know", () => {
  const reason = { _tag: "archive-locked", days: 3 }
  expect(conditionsOf({ ...well, warnings: [{ kind: "locked", message: "Unlock it.", reason }] })).toEqual([
    { code: "archive-locked", severity: "warning", reason, message: "Unlock it.", remedy: "Unlock it." }
  ])
})

it("warns of an archive that has never been complete, which is no problem", () => {
  const first = { ...well, lagMs: null }
  expect(conditionsOf(first)).toMatchObject([{ code: "archive-incomplete", severity: "warning" }])
  expect(problemsOf(first)).toBe("")
})
