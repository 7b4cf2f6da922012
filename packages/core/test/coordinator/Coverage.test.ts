import { Covered, judgeCoverage } from "@chronik-effect/core/coordinator/Coverage.ts"
import { expect, it } from "vitest"

const CLAIMS: Record<string, number> = { ".": Covered.ELSEWHERE, H: Covered.HERE, "?": Covered.NO_LEADER }

it.each([
  ["each partition is in one list", ["H.", ".H"], "whole"],
  ["one node has not heard of a new leader", ["H?", ".H"], "whole"],
  ["a partition has moved to a node that was asked earlier", ["H.", ".."], "moved"],
  ["a partition has moved to a node that was asked later", ["HH", ".H"], "moved"],
  ["a partition has got a leader after that node was asked", ["H?", ".."], "moved"],
  ["a partition has no leader", ["H?", ".?"], "lacks-leader"],
  ["one partition has no leader, and another has moved", ["?.", "?."], "moved"],
  ["a broker does not say", ["H.", ""], "unknown"]
])("%s", (_, nodes, verdict) => {
  expect(judgeCoverage(nodes.map((node) => [...node].map((claim) => CLAIMS[claim]!)))).toBe(verdict)
})
