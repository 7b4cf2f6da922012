import { expect, test } from "vitest"
import type { ClusterStatus } from "../../src/admin/ClusterAdmin.ts"
import { removalProblem } from "../../src/admin/MemberAdmin.ts"

const partition = { topic: "orders", partition: 0 }
const status: ClusterStatus = {
  clusterId: "c",
  controller: 1,
  nodes: [1, 2, 3, 4].map((node) => ({ node, host: "h", port: node, rack: null, alive: true, leads: 0, replicas: 1 })),
  topics: 1,
  partitions: [{ ...partition, leader: 1, replicas: [1, 2, 4, 3], inSync: [1, 2, 3] }],
  moves: []
}

test("the old and the new replicas of a reassignment do not add up when a node is removed", () => {
  expect(removalProblem(status, 3, "--fewer")).toContain("too few nodes for all replicas of")
  const moving = { ...status, moves: [{ ...partition, adding: [4], removing: [3] }] }
  for (const node of [1, 3]) expect(removalProblem(moving, node, "--fewer")).toBe(undefined)
})
