import { problemCondition } from "@chronik-effect/client/health/HealthItems.ts"
import { conditionOf } from "@chronik-effect/core/conditions/Conditions.ts"
import { expect, it } from "vitest"
import { conditionFindings } from "../../../src/commands/doctor/Findings.ts"
import { renderProblems } from "../../../src/render/problems.ts"

it("doctor keeps each of a node's many failed replicas, and every other kind of problem", () => {
  const failed = {
    item: "problem",
    kind: "replica-failed",
    topic: "t",
    message: "A file is missing.",
    reason: { _tag: "replica-failed" }
  } as const
  const findings = conditionFindings([
    ...Array.from({ length: 1_000 }, (_, partition) =>
      problemCondition({ ...failed, partition, reason: { ...failed.reason, topic: "t", partition } }, 3)
    ),
    problemCondition(
      { item: "problem", kind: "disk-full", message: "The disk is full.", reason: { _tag: "disk-full" } },
      3
    ),
    { ...conditionOf({ _tag: "down" }, 2), message: "No heartbeats." }
  ])
  expect(findings.slice(999)).toMatchObject([
    { level: "problem", text: "Node 3, replica-failed on t-999: A file is missing." },
    { level: "problem", text: "Node 3, disk-full: The disk is full." },
    { level: "warning", text: "Node 2, down: No heartbeats." }
  ])
})

it("cluster status shows a node's full disk after another node's many failed replicas", () => {
  const failed = {
    node: 1,
    kind: "replica-failed",
    topic: "t",
    message: "A file is missing.",
    reason: { _tag: "replica-failed" }
  }
  const lines = renderProblems([
    ...Array.from({ length: 8 }, (_, partition) => ({
      ...failed,
      partition,
      reason: { ...failed.reason, topic: "t", partition }
    })),
    { node: 2, kind: "disk-full", message: "The disk is full." }
  ])
  expect(lines.slice(4)).toEqual([
    "  Node 1, replica-failed on t-4: A file is missing.",
    "  and 3 more, which --json lists",
    "  Node 2, disk-full: The disk is full."
  ])
})

it("doctor shows a check that could not be made as a warning, once for all nodes", () => {
  expect(conditionFindings([1, 2].map((node) => conditionOf({ _tag: "unchecked" }, node)))).toMatchObject([
    { level: "warning", severity: "unknown", reason: { _tag: "unchecked" }, nodes: [1, 2] }
  ])
})
