/** The rules that depend on a call's input. `test/smoke/permissions.test.ts` tries every call at a node. */
import { expect, it } from "vitest"
import { needsOf } from "../../src/admin/Needs.ts"
import { lackOf, type Need } from "../../src/security/Denial.ts"

const textOf = (need: Need): string => {
  const { operation, resourceType, resource } = lackOf(need)
  const text = `${operation} ${resourceType === "cluster" ? resourceType : `${resourceType}:${resource}`}`
  return `${text}${need.isExplicit ? " explicitly" : ""}${need.alternative ? ` or ${textOf(need.alternative)}` : ""}`
}

const NAMES = { topic: "t", group: "g", transactionalId: "x" }

it.each<[Parameters<typeof needsOf>[0], object, string]>([
  ["Status", {}, ""],
  ["DeleteTopic", {}, "delete topic:t"],
  ["DeleteGroup", {}, "delete group:g"],
  ["CreateTopic", {}, "create topic:t or create cluster"],
  ["Plan", { call: "deleteTopic" }, "delete topic:t"],
  ["ApplyPlan", { change: { call: "deleteGroup", group: "other" } }, "delete group:other"],
  ["ResendRecord", {}, "read topic:t, write topic:t"],
  ["Configs", { kind: "group", name: "g" }, "describe-configs group:g"],
  ["AlterConfigs", { kind: "broker", name: "1" }, "alter-configs cluster"],
  ["ResetGroup", {}, "read group:g"],
  ["ResetGroup", { dryRun: false, topics: [NAMES] }, "read group:g, read topic:t"],
  ["ResetGroup", { dryRun: true, topics: [NAMES] }, "describe group:g, describe topic:t"],
  ["DeleteOffsets", {}, "delete group:g, read topic:t"],
  ["Transaction", {}, "describe transactional-id:x"],
  ["AbortTransaction", {}, "alter cluster or cluster-action cluster, read topic:t"],
  ["TerminateTransaction", {}, "write transactional-id:x"],
  ["Reassign", {}, "alter cluster, describe topic:t"],
  ["Reassign", { partitions: [] }, "alter cluster"],
  ["TestAcl", {}, "describe cluster, describe-configs cluster"],
  ["CreateDelegationToken", { owner: "User:ann" }, ""],
  ["CreateDelegationToken", { owner: "User:bob" }, "create-tokens user:User:bob"],
  ["Traces", {}, "describe cluster explicitly"],
  ["DevOrder", {}, "alter cluster explicitly"]
])("%s with %j needs: %s", (call, input, needs) => {
  expect(
    needsOf(call, { ...NAMES, ...input }, "User:ann")
      .map(textOf)
      .join(", ")
  ).toBe(needs)
})
