import type { ArchiveStatus } from "@chronik-effect/core/archive/Status.ts"
import { expect, it } from "vitest"
import { archiveHealth } from "../../src/health/ArchiveHealth.ts"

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
