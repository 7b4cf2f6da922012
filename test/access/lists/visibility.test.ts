/** Which lists a user sees as a whole, on a node and on a broker that cannot be asked. */
import { seesWhole } from "@chronik-effect/client/admin/Visibility.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { LISTS } from "@chronik-effect/core/security/FilteredLists.ts"
import { Effect } from "effect"
import { expect, it } from "vitest"
import { startSite, TEAM } from "./Site.ts"

const wholeLists = (client: KafkaClient) =>
  Effect.map(
    Effect.filter(LISTS, (list) => seesWhole(client, list)),
    (lists) => lists.join(" ")
  )

/** Drops the tagged field, as Apache Kafka does. */
const withoutTag = (client: KafkaClient) =>
  Effect.flatMap(client.any, (connection) => {
    const request = connection.requestIn.bind(connection)
    connection.requestIn = (api, version, value) => request(api, version, Object.assign({}, value, { list: "" }))
    return wholeLists(client)
  })

const ALL = LISTS.join(" ")
const VIEWER = "describe --cluster --topic * --group * --transactional-id *"

it.each<[grants: ReadonlyArray<string>, whole: string, untagged?: string]>([
  [[], ""],
  [TEAM, ""],
  [["describe --cluster"], "group-ids"],
  [["read --topic * --group *"], "topics group-ids groups subjects", ""],
  [[VIEWER], ALL],
  [[VIEWER, "write --topic hr --deny"], ALL],
  [[VIEWER, "describe --topic hr.* --deny"], "group-ids groups transactions subjects"],
  [[VIEWER, "all --group hr --subject hr --deny"], "topics group-ids transactions"],
  [[VIEWER, "all --transactional-id hr --host 10.0.0.1 --deny"], ALL, "topics group-ids groups subjects"]
])("%j shows all of: %s", async (grants, whole, untagged = whole) => {
  const { as, denials, broker } = await startSite(grants)
  expect([await as("shop", wholeLists), await as("shop", withoutTag)]).toEqual([whole, untagged])
  expect([await as("root", wholeLists), await as("root", withoutTag)]).toEqual([ALL, ALL])
  expect(await broker.adminClient.status()).not.toHaveProperty("filteredLists")
  expect(await denials()).toEqual([])
})

it("another user's ACL hides a resource that was open to everyone", async () => {
  const { as, run } = await startSite([], { "allow.everyone.if.no.acl.found": "true" })
  for (const ask of [wholeLists, withoutTag]) expect(await as("shop", ask)).toBe(ALL)
  await run("root", "acl add hr read --topic hr* --group hr")
  await run("root", "acl add shop read --topic hr")
  for (const ask of [wholeLists, withoutTag]) expect(await as("shop", ask)).toBe("group-ids transactions subjects")
})

it("without an authorizer, every list is whole", async () => {
  const { as } = await startSite([], { "authorizer.class.name": "" })
  for (const ask of [wholeLists, withoutTag]) expect(await as("shop", ask)).toBe(ALL)
})

it("a list is not whole if the broker refuses to show its ACLs", async () => {
  const { as, broker } = await startSite([VIEWER])
  using _fault = broker.faults.on("DescribeAcls").error("POLICY_VIOLATION")
  expect(await as("shop", withoutTag)).toBe("group-ids")
})
