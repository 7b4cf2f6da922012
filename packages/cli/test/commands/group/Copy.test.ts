/** `group reset --copy-from`, and the admin API's `copyFrom` and `skip`. */

import { makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { retryTopicOf } from "@chronik-effect/client/jobs/JobTopics.ts"
import { prepare } from "@chronik-effect/plans/engine/Engine.ts"
import { resetGroup } from "@chronik-effect/plans/kinds/ResetKind.ts"
import { startBroker } from "@chronik-effect/testkit/index.ts"
import { Effect } from "effect"
import { Kafka, logLevel } from "kafkajs"
import { afterAll, beforeEach, expect, it, onTestFinished } from "vitest"
import { commandLine } from "../../../../../test/support/CommandLine.ts"
import { fileWith } from "../../../../plans/test/apply/Files.ts"

const broker = await startBroker()
const admin = broker.adminClient
afterAll(() => broker.close())

const commit = (group: string, topic: string, partition: number, offset: number, share = false) =>
  admin.resetGroup({ group, to: { offset }, topics: [{ topic, partitions: [partition] }], share })
const copy = (...words: Array<string>) => commandLine("group", "reset", "new", ...words, "-b", broker.bootstrap)
const offsetsOf = async (group: string): Promise<ReadonlyArray<string>> =>
  (await admin.group({ group })).positions.map((one) => `${one.topic}-${one.partition} ${one.committed}`)
const groups = async (): Promise<ReadonlyArray<string>> => (await admin.groups()).groups.map(({ group }) => group)
const planOf = (copyFrom: string) =>
  Effect.flatMap(makeKafkaClient({ bootstrap: broker.bootstrap }), (client) =>
    prepare(resetGroup, client, { call: "resetGroup", group: "new", to: { copyFrom } })
  ).pipe(
    Effect.map(({ plan }) => plan),
    Effect.scoped,
    Effect.runPromise
  )
const reasonsOf = async (copyFrom: string) => (await planOf(copyFrom)).findings?.map(({ reason }) => reason)
const CREATED = { _tag: "group-created", group: "new" }

beforeEach(async () => {
  await broker.reset()
  for (const [topic, partitions] of Object.entries({ orders: 2, payments: 1, refunds: 1 })) {
    await admin.createTopic({ topic, partitions })
    const records = Array.from({ length: 10 * partitions }, (_, at) => ({ value: "a", partition: at % partitions }))
    await admin.produce({ topic, records })
  }
  await commit("old", "orders", 0, 3)
  await commit("old", "orders", 1, 4)
  await commit("old", "payments", 0, 5)
})

it("copies all offsets to a new group, but only with --execute", async () => {
  for (const flags of [[], ["--dry-run"]]) expect((await copy("--copy-from", "old", ...flags)).code).toBe(0)
  expect([await groups(), await reasonsOf("old")]).toEqual([["old"], [CREATED]])
  expect((await copy("--copy-from", "old", "--execute")).code).toBe(0)
  const offsets = ["orders-0 3", "orders-1 4", "payments-0 5"]
  expect([await offsetsOf("old"), await offsetsOf("new")]).toEqual([offsets, offsets])
})

it("resetGroup copies offsets, also in a dry run and through a plan", async () => {
  const request = { group: "new", to: { copyFrom: "old" }, topics: [{ topic: "payments" }] }
  expect(await admin.resetGroup({ ...request, dryRun: true })).toMatchObject([{ topic: "payments", from: null, to: 5 }])
  expect(await groups()).toEqual(["old"])
  await admin.resetGroup(request)
  expect(await offsetsOf("new")).toEqual(["payments-0 5"])
  await admin.applyPlan(await admin.plan({ call: "resetGroup", group: "new", to: request.to }))
  expect(await offsetsOf("new")).toEqual(await offsetsOf("old"))
  await expect(admin.resetGroup({ group: "new", to: { copyFrom: "missing" } })).rejects.toThrow("missing")
})

it("resetGroup skips records, and stops at the end of the log", async () => {
  await admin.resetGroup({ group: "old", to: { skip: 6 } })
  expect(await offsetsOf("old")).toEqual(["orders-0 9", "orders-1 10", "payments-0 10"])
  const { effects } = await admin.plan({ call: "resetGroup", group: "old", to: { skip: 3 } })
  expect(effects[0]?.text).toContain("from offset 9 to 10, and skip 1 record")
  await expect(admin.resetGroup({ group: "old", to: { skip: -1 } })).rejects.toMatchObject({ _tag: "InvalidInput" })
})

it("changes only the named partitions, and warns if it moves several topics that nobody named", async () => {
  for (const topic of ["orders", "payments", "refunds"]) await commit("new", topic, 0, 9)
  expect(await reasonsOf("old")).toEqual([{ _tag: "all-topics-reset", group: "new", topics: ["orders", "payments"] }])
  await copy("--copy-from", "old", "--topic", "orders:1", "--topic", "payments", "--execute")
  expect(await offsetsOf("new")).toEqual(["orders-0 9", "orders-1 4", "payments-0 5", "refunds-0 9"])
})

it("names the partitions in which the source has no offset, and leaves them alone", async () => {
  await commit("half", "orders", 0, 2)
  await commit("new", "orders", 1, 9)
  expect((await copy("--copy-from", "half", "--execute")).stderr).toContain("Group half has no offset in orders-1")
  expect(await offsetsOf("new")).toEqual(["orders-0 2", "orders-1 9"])
})

it("warns of an offset outside the log, and takes the nearest one", async () => {
  await admin.deleteRecords({ topic: "payments", partition: 0, offset: 7 })
  expect((await copy("--copy-from", "old", "--execute", "--yes")).stderr).toContain("outside the log of payments-0")
  expect(await offsetsOf("new")).toContain("payments-0 7")
})

it("warns of a source with members, and rejects a target with members", async () => {
  const consumer = new Kafka({ brokers: broker.brokers, logLevel: logLevel.NOTHING }).consumer({
    groupId: "old",
    maxWaitTimeInMs: 50
  })
  onTestFinished(() => consumer.disconnect())
  await consumer.subscribe({ topic: "orders" })
  await consumer.run({ autoCommit: false, eachMessage: async () => {} })
  expect(await reasonsOf("old")).toEqual([CREATED, { _tag: "source-active", group: "old", members: 1 }])
  expect((await copy("--copy-from", "old", "--execute", "--yes")).code).toBe(0)
  const back = await commandLine("group", "reset", "old", "--copy-from", "new", "--execute", "-b", broker.bootstrap)
  expect(back.stderr).toContain("Group old has 1 member")
})

it("copies the start offsets of a share group without its retry topics, and to a share group", async () => {
  const retries = retryTopicOf("workers", "payments")
  await admin.createTopic({ topic: retries })
  await commit("workers", "payments", 0, 6, true)
  await commit("workers", retries, 0, 0, true)
  expect(await reasonsOf("workers")).toEqual([CREATED, { _tag: "source-is-share-group", group: "workers" }])
  await copy("--copy-from", "workers", "--share", "--execute")
  expect([(await admin.group({ group: "new" })).type, await offsetsOf("new")]).toEqual(["share", ["payments-0 6"]])
})

it("applies the offsets that the plan has shown, although the source has moved on", async () => {
  const plan = await planOf("old")
  await commit("old", "payments", 0, 8)
  await admin.applyPlan(plan)
  expect(await offsetsOf("new")).toContain("payments-0 5")
})

it.each([
  [["--copy-from", "odl"], "Group odl: the broker returned GROUP_ID_NOT_FOUND"],
  [["--copy-from", "old", "--topic", "refunds"], "Group old has no offsets to copy in refunds-0."],
  [["--copy-from", "old", "--topic", "orders:0,7"], "partition 7"],
  [["--copy-from", "old", "--to-latest"], "--to-latest and --copy-from were given"]
])("rejects %j", async (flags, problem) => {
  const { code, stderr } = await copy(...flags, "--execute")
  expect([code > 0, stderr, await groups()]).toEqual([true, expect.stringContaining(problem), ["old"]])
})

it("needs the permission to describe the source", async () => {
  await using secured = await startBroker({
    adminPort: 0,
    users: { alice: "secret" },
    config: { "authorizer.class.name": "standard" }
  })
  const root = secured.adminClient
  const allow = (operation: "read" | "describe", resourceType: "topic" | "group", resourceName: string) =>
    root.createAcls({ acls: [{ principal: "User:alice", operation, resourceType, resourceName }] })
  await root.createTopic({ topic: "orders" })
  await root.resetGroup({ group: "old", topics: [{ topic: "orders" }], to: "latest" })
  await allow("read", "topic", "orders")
  await allow("read", "group", "new")
  const login = ["-b", secured.bootstrap, "--user", "alice", "--password-file", fileWith("secret")]
  const { stderr } = await commandLine("group", "reset", "new", "--copy-from", "old", "--execute", ...login)
  expect(stderr).toContain("acl add User:alice describe --group old")
  await allow("describe", "group", "old")
  await commandLine("group", "reset", "new", "--copy-from", "old", "--execute", ...login)
  expect((await root.group({ group: "new" })).positions).toMatchObject([{ topic: "orders", committed: 0 }])
})
