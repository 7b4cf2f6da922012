import { expect, it } from "vitest"
import { problemFindings } from "../../../src/commands/doctor/Doctor.ts"

it("doctor counts a node's many failed replicas, and still shows every other kind of problem", () => {
  const failed = { node: 3, kind: "replica-failed", topic: "t", message: "A file is missing." } as const
  const findings = problemFindings([
    ...Array.from({ length: 1_000 }, (_, partition) => ({ ...failed, partition })),
    { node: 3, kind: "disk-full", message: "The disk is full." },
    { node: 2, kind: "down", message: "No heartbeats." }
  ])
  expect(findings.slice(4)).toEqual([
    { level: "problem", text: "Node 3, replica-failed on t-4: A file is missing." },
    { level: "problem", text: 'Node 3, replica-failed: 995 more. "cluster status --json" lists all of them.' },
    { level: "problem", text: "Node 3, disk-full: The disk is full." },
    { level: "warning", text: "Node 2, down: No heartbeats." }
  ])
})
