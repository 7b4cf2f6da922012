import type { ArchiveStatus } from "@chronik-effect/core/archive/Status.ts"
import type { HealthItem } from "@chronik-effect/core/node/HealthReport.ts"
import { expect, it } from "vitest"
import { archiveConditions, archiveHealth, isBehind, warningsOf } from "../../src/health/ArchiveHealth.ts"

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

const READ_ONLY = { kind: "read-only", message: "", reason: { _tag: "archive-read-only" } }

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
  const readOnly = { ...well, lagMs: null, warnings: [READ_ONLY] }
  expect(problemsOf(well, readOnly)).toContain("Node 1 has archive.read.only")
  expect(problemsOf(readOnly, well)).toContain("Node 0 has archive.read.only")
  expect(problemsOf(readOnly, readOnly)).toBe("")
})

const conditionsOf = (status: ArchiveStatus) => archiveConditions(new Map([[1, [{ item: "archive", status }]]]), 1)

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

const UNREADABLE = { kind: "unreadable", message: "Unreadable.", reason: { _tag: "archive-unreadable" } }
const SWEEP = { kind: "sweep", message: "No sweep.", reason: { _tag: "archive-upkeep-failing" } }

it("has a problem for each node that cannot read the archive, whether or not it is the controller", () => {
  const blind = { ...well, warnings: [UNREADABLE] }
  expect(problemsOf(blind, well, { ...well })).toBe("Unreadable.")
  expect(problemsOf(well, blind, { ...well })).toBe("Unreadable.")
  expect(problemsOf({ ...blind }, blind)).toBe("Unreadable.,Unreadable.")
})

it("takes all other warnings only from the controller, or from another node if the controller has no status", () => {
  const damaged = { ...well, warnings: [{ kind: "damage", message: "Damaged.", reason: { _tag: "archive-damaged" } }] }
  expect(problemsOf({ ...damaged }, damaged)).toBe("Damaged.")
  expect(problemsOf(null, null, damaged)).toMatch(/,Damaged\.$/)
})

it.each([
  ["location", { location: "s3://b" }],
  ["terms", { lagMaxMs: 20 }],
  ["terms", { retentionMs: 20 }],
  ["read-only", { warnings: [READ_ONLY, SWEEP] }]
])("says that a node differs in the setting %s", (setting, change) => {
  const reports = new Map(
    [well, { ...well, ...change }].map((status, node) => [node, [{ item: "archive", status }] as const])
  )
  expect(archiveConditions(reports, 0)).toMatchObject([
    { reason: { _tag: "archive-settings-differ", node: 1, setting } }
  ])
})

it.each<[string, Partial<ArchiveStatus>, ReadonlyArray<string>, boolean]>([
  ["on time", {}, [], false],
  ["late", { lagMs: 11 }, ["archive-behind"], true],
  ["failing", { problem: "Denied." }, ["archive-failing"], true],
  ["failing from the start", { lagMs: null, problem: "Denied." }, ["archive-failing"], true],
  ["read-only", { lagMs: null, warnings: [READ_ONLY] }, ["archive-read-only"], false],
  ["not swept, and late", { lagMs: 11, warnings: [SWEEP] }, ["archive-behind", "archive-upkeep-failing"], true],
  [
    "of a newer node",
    { warnings: [{ kind: "locked", message: "", reason: { _tag: "archive-locked" } }] },
    ["archive-locked"],
    false
  ]
])("an archive that is %s", (_, change, codes, behind) => {
  expect(conditionsOf({ ...well, ...change }).map(({ code }) => code)).toEqual(codes)
  expect(isBehind({ ...well, ...change })).toBe(behind)
})

it("does not repeat a problem among the warnings", () => {
  expect(warningsOf({ ...well, warnings: [UNREADABLE, SWEEP] })).toEqual(["No sweep."])
  expect([warningsOf(well), warningsOf(null)]).toEqual([[], []])
})

it.each([
  [
    "a read has failed",
    10,
    { backlogBytes: 0, readFailure: "Gone." },
    [{ _tag: "tiered-reads-failing", node: 2, cause: "Gone." }]
  ],
  [
    "a backlog waits for a late archive",
    11,
    { backlogBytes: 1, readFailure: null },
    [{ _tag: "offload-behind", node: 2, bytes: 1 }]
  ],
  ["nothing waits for a late archive", 11, { backlogBytes: 0, readFailure: null }, []],
  ["a backlog is on a disk of unknown size", 10, { backlogBytes: 1e12, readFailure: null }, []]
])("the tier of a node other than the controller, if %s", (_, lagMs, tiers, reasons) => {
  const status = { ...well, lagMs }
  const reports = new Map<number, ReadonlyArray<HealthItem>>([
    [1, [{ item: "archive", status }]],
    [
      2,
      [
        { item: "session", timeoutMs: 1, extensionMs: 0 },
        { item: "archive", status, tiers }
      ]
    ]
  ])
  const ofTier = archiveConditions(reports, 1).filter(({ code }) => code !== "archive-behind")
  expect(ofTier.map(({ reason }) => reason)).toEqual(reasons)
})
