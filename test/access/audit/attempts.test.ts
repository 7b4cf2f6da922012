/** A change that a denied lookup stops is never sent, but it still leaves a denial in the audit log. */
import { connectAdmin } from "@chronik-effect/admin/promises.ts"
import { expect, it } from "vitest"
import { fileWith } from "../../../packages/plans/test/apply/Files.ts"
import { commandLine } from "../../support/CommandLine.ts"
import { startSite, TEAM } from "../lists/Site.ts"

it.each([
  ["topics: { shared: { partitions: 9 } }", "DescribeConfigs"],
  ["acls: []", "DescribeAcls"],
  ["users: {}", "DescribeUserScramCredentials"],
  ["quotas: []", "DescribeClientQuotas"]
])("apply of %s", async (text, api) => {
  const { broker, password, denials } = await startSite([...TEAM, "read --topic shared"])
  await broker.adminClient.createTopic({ topic: "shared" })
  const login = ["-b", broker.bootstrap, "--user", "shop", "--password-file", password]
  const { code, stdout, stderr } = await commandLine("apply", fileWith(text), ...login)
  expect(code).not.toBe(0)
  expect(stdout + stderr).toContain("AUTHORIZATION_FAILED")
  expect(await denials()).toEqual([expect.stringContaining(`(${api})`)])
})

it.each([
  [{ call: "deleteTopic", topic: "hr.pay" }, "TOPIC hr.pay"],
  [{ call: "deleteGroup", group: "hr.app" }, "GROUP hr.app"]
] as const)("another user's plan %j", async (change, resource) => {
  const { broker, denials } = await startSite(TEAM)
  const root = broker.adminClient
  await root.createTopic({ topic: "hr.pay" })
  await root.resetGroup({ group: "hr.app", to: "latest", topics: [{ topic: "hr.pay" }] })
  const shop = connectAdmin({ address: broker.admin!, user: "shop", password: "secret" })
  await expect(shop.applyPlan(await root.plan(change))).rejects.toThrow("lacks the permission")
  expect(await denials()).toEqual([expect.stringContaining(`on ${resource}`)])
})
