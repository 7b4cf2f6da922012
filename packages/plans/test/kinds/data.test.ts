/** What the plans about records, configs, offsets and schemas show, through the admin API of a real broker. */

import { makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { waitTopicOf } from "@chronik-effect/client/jobs/JobTopics.ts"
import { AdminRpcs, AdminViews } from "@chronik-effect/core/admin/AdminRpcs.ts"
import type { Change, ChangePlan as Plan } from "@chronik-effect/core/admin/PlanRpcs.ts"
import { Change as ChangeSchema } from "@chronik-effect/core/admin/PlanRpcs.ts"
import { messagesOf } from "@chronik-effect/core/model/Reason.ts"
import { toAny } from "@chronik-effect/core/protocol/codec/Destination.ts"
import { connectQueue, RejectJob } from "@chronik-effect/queue/index.ts"
import { startBroker } from "@chronik-effect/testkit/index.ts"
import { Effect } from "effect"
import { uncapitalize } from "effect/String"
import { afterAll, beforeEach, describe, expect, it, onTestFinished } from "vitest"
import { IN_TIME } from "../../../../test/support/Time.ts"
import { prepare } from "../../src/engine/Engine.ts"
import { KINDS } from "../../src/kinds/Kinds.ts"

const DAY_MS = 86_400_000
const broker = await startBroker({ schemaRegistry: true, config: { "log.retention.hours": 120 } })
const admin = broker.adminClient
afterAll(() => broker.close())
beforeEach(() => broker.reset())

const [topic, group] = ["orders", "billing"]
const has = (text: string): string => expect.stringContaining(text)
const stale = (reason: string) => ({ _tag: "InvalidInput", code: "STALE_PLAN", message: has(reason) })
const noticesOf = ({ findings }: Plan) => messagesOf(findings, "notice")
const lossesOf = ({ effects }: Plan) =>
  effects.filter(({ kind }) => kind === "records").map((one) => [one.topic, one.count])
const configure = (set: Record<string, string | number>, reset: Array<string> = []): Promise<Plan> =>
  admin.plan({ call: "alterConfigs", kind: "topic", name: topic, set, reset })
const commit = (offset: number, name = topic) => admin.resetGroup({ group, to: { offset }, topics: [{ topic: name }] })

/** Creates a topic with ten records from the last ten days, which have three keys. */
async function fill(name = topic, configs: Record<string, string> = { "retention.ms": "-1" }): Promise<void> {
  await admin.createTopic({ topic: name, configs })
  const records = Array.from({ length: 10 }, (_, at) => ({
    key: `${at % 3}`,
    value: "x".repeat(1_000),
    createTimeMs: Date.now() - (9.5 - at) * DAY_MS
  }))
  await admin.produce({ topic: name, records, allowExpired: true })
}

it("has a plan for every changing call, or a reason for none", () => {
  const reasons = {
    "they change nothing themselves": ["plan", "applyPlan", "checkSchema", "checkTopic"],
    "they only add something": [
      "addNode",
      "createDelegationToken",
      "createTopic",
      "produce",
      "produceWithSchema",
      "resendRecord",
      "registerSchema",
      "redrive",
      "syncArchive"
    ],
    "its dry run shows what a node's own clock decides": ["acceptClock"],
    "the token stays valid": ["renewDelegationToken"],
    "they only move a leader": ["electPreferred", "transferLeadership"],
    "it injects a fault into a development cluster": ["devOrder"]
  }
  const planned = ChangeSchema.members.map(({ fields }) => fields.call.literal)
  const changing = [...AdminRpcs.requests.keys()].filter((tag) => !AdminViews.requests.has(tag)).map(uncapitalize)
  expect(changing.sort()).toEqual([...planned, ...Object.values(reasons).flat()].sort())
})

it.each([
  [{ call: "deleteTopics", topic }, 'Did you mean "deleteTopic"?'],
  [{ call: "deleteTopic", topic: "missing" }, "UNKNOWN_TOPIC_OR_PARTITION"],
  [{ call: "deleteRecords", topic }, 'Specify either one "partition"'],
  [{ call: "deleteRecords", topic, partition: 0, before: 1 }, 'no input field "before"'],
  [{ call: "deleteRecords", topic, partition: 1 }, "has no partition 1"],
  [{ call: "deleteRecords", topic, partition: 0, offset: 11 }, "Use an offset from 0 to 10"],
  [{ call: "addPartitions", topic, partitions: 1 }, "INVALID_PARTITIONS"],
  [{ call: "alterConfigs", kind: "topic", name: topic, set: { "retention.ms": "soon" } }, "INVALID_CONFIG"],
  [{ call: "resetGroup", group, to: "latest", topic }, 'no input field "topic"'],
  [{ call: "deleteGroup", group }, "GROUP_ID_NOT_FOUND"],
  [{ call: "discard", group }, 'Specify either "id"'],
  [{ call: "deleteSubject", subject: "missing" }, "not found"]
])("rejects %j", async (change, reason) => {
  await fill()
  await expect(admin.plan(change as Change)).rejects.toThrow(reason)
})

describe("a topic", () => {
  it("is deleted without a warning only if it is unused", async () => {
    await fill()
    await commit(10)
    const plan = await admin.plan({ call: "deleteTopic", topic })
    expect(plan).toMatchObject({ effects: [{ count: 10 }, { group }], warnings: [], unknowns: [] })
    await admin.produce({ topic, records: [{ value: "new" }] })
    expect((await admin.plan(plan.change)).warnings).toEqual([
      has("billing (up to 1 record)"),
      has("received up to 1 record")
    ])
    await admin.deleteTopic({ topic })
    await expect(admin.applyPlan(plan)).rejects.toMatchObject(stale("no longer exists"))
  })

  it.each(["__consumer_offsets", "_schemas"])("%s is internal to every kind of change", async (topic) => {
    await fill().then(() => commit(1))
    await admin.registerSchema({ subject: "any", schema: '"int"' })
    const changes: ReadonlyArray<Change> = [
      { call: "deleteTopic", topic },
      { call: "alterConfigs", kind: "topic", name: topic, set: { "cleanup.policy": "delete", "retention.ms": "9d" } }
    ]
    for (const change of changes) expect((await admin.plan(change)).warnings).toContainEqual(has("internal topic"))
  })

  it("names the groups that have not read the records to delete", async () => {
    await fill().then(() => commit(4))
    const upTo = (offset: number) => admin.plan({ call: "deleteRecords", topic, partition: 0, offset })
    expect(await upTo(4)).toMatchObject({ effects: [{ count: 4 }], warnings: [] })
    expect((await upTo(7)).warnings).toEqual([has("billing (up to 3 records)")])
  })

  it("predicts that a compacted topic rejects the deletion of records", async () => {
    await fill(topic, { "cleanup.policy": "compact" })
    const plan = await admin.plan({ call: "deleteRecords", topic, partition: 0, offset: 1 })
    expect(plan.warnings).toEqual([has('lacks "delete"')])
  })

  it("notes the order of keys before it grows", async () => {
    await fill()
    const plan = await admin.plan({ call: "addPartitions", topic, partitions: 3 })
    expect(plan).toMatchObject({ effects: [{ from: 1, to: 3 }], warnings: [] })
    expect(noticesOf(plan)).toEqual([has("another partition")])
    await admin.addPartitions({ topic, partitions: 2 })
    await expect(admin.applyPlan(plan)).rejects.toMatchObject(stale("changed from 1 to 2"))
  })
})

describe("a config change", () => {
  it.each([
    [{ "retention.ms": 30 }, 10, ["only 30 milliseconds", "deletes up to 10 records", "billing (up to 8 records)"]],
    [{ "retention.ms": "7d" }, 3, ["lets up to 3 records of orders be deleted later", "billing (up to 1 record)"]],
    [{ "retention.ms": "30d" }, 0, []],
    [{ "retention.bytes": 4_500 }, 6, ["is in bytes", "lets up to about 6 records", "billing (up to 4 records)"]],
    [{ "retention.bytes": "1GB" }, 0, []],
    [{ "cleanup.policy": "compact" }, 7, ["lets up to 7 records"]],
    [{ "cleanup.policy": "compact,delete", "retention.ms": "8d" }, 7, ["lets up to 7 records"]]
  ])("to %j applies to %d records of one segment", async (set, count, warnings) => {
    await fill().then(() => commit(2))
    const plan = await configure(set)
    expect([lossesOf(plan), plan.warnings, plan.unknowns]).toEqual([[[topic, count]], warnings.map(has), []])
    expect((await admin.topic({ topic })).configs).toEqual({ "retention.ms": "-1" })
  })

  it("says which records go after the undo delay, and how long the others wait for their segment", async () => {
    await admin.createTopic({ topic, configs: { "retention.ms": "-1", "segment.ms": `${2.5 * DAY_MS}` } })
    for (const days of [9, 8, 7, 6, 5, 4, 1])
      await admin.produce({ topic, records: [{ value: "x", createTimeMs: Date.now() - days * DAY_MS }] })
    const plan = await configure({ "retention.ms": 4.5 * DAY_MS })
    const [soon, later] = plan.effects.at(-1)!.when!
    expect([soon, later]).toMatchObject([
      { event: "undo-delay", count: 3, afterMs: 60_000 },
      { event: "segment-expiry", count: 2 }
    ])
    expect(later!.afterMs! / DAY_MS).toBeCloseTo(0.5, 1)
    expect(plan.warnings).toEqual(["This change deletes up to 3 records of orders, and up to 2 more records later."])
  })

  it("to compaction counts the tombstones that remain", async () => {
    await admin.createTopic({ topic })
    const values = { gone: ["a", null], back: [null, "b"], kept: ["c"] }
    const records = Object.entries(values).flatMap(([key, all]) => all.map((value) => ({ key, value })))
    await admin.produce({ topic, records })
    expect(lossesOf(await configure({ "cleanup.policy": "compact" }))).toEqual([[topic, 3]])
  })

  it("finds the default behind a reset, and depends on it", async () => {
    await fill()
    const plan = await configure({}, ["retention.ms"])
    expect(plan.effects).toMatchObject([{ from: "-1", to: `${5 * DAY_MS}` }, { count: 5 }])
    await admin.alterConfigs({ kind: "broker", name: "", set: { "log.retention.ms": "1d" } })
    await expect(admin.applyPlan({ ...plan, yes: true })).rejects.toMatchObject(stale("the default for retention.ms"))
  })

  it("depends on the cleanup policy that made it harmless", async () => {
    await fill(topic, { "cleanup.policy": "compact" })
    const plan = await configure({ "retention.ms": "1d" })
    expect([lossesOf(plan), plan.warnings]).toEqual([[], []])
    expect(plan.findings).toMatchObject([{ reason: { _tag: "retention-without-delete" } }])
    expect((await configure({}, ["cleanup.policy"])).warnings).toEqual(["This change can delete records of orders."])
    expect(lossesOf(await configure({}, ["cleanup.policy"]))).toEqual([[topic, 5]])
    await admin.alterConfigs({ kind: "topic", name: topic, reset: ["cleanup.policy"] })
    await expect(admin.applyPlan(plan)).rejects.toMatchObject(stale("cleanup.policy"))
  })

  it.each(["", "1"])("of broker '%s' names every topic that inherits it", async (name) => {
    const heirs = Array.from({ length: 12 }, (_, at) => `heir-${at + 10}`)
    await Promise.all([fill(), ...heirs.map((heir) => fill(heir, {}))])
    const plan = await admin.plan({ call: "alterConfigs", kind: "broker", name, set: { "log.retention.ms": "2d" } })
    expect(lossesOf(plan)).toEqual(heirs.map((heir) => [heir, 8]))
    expect(plan.warnings).toEqual([expect.stringMatching(/96 records.* and 2 more/)])
    expect(noticesOf(plan)).toEqual([has("Every topic that inherits")])
    await admin.alterConfigs({ kind: "topic", name: topic, reset: ["retention.ms"] })
    await expect(admin.applyPlan({ ...plan, yes: true })).rejects.toMatchObject(stale("the list of topics"))
  })

  it("warns about lowered and unsafe values, and has no effect if nothing differs", async () => {
    await admin.createTopic({ topic, configs: { "min.insync.replicas": 2 } })
    expect(await configure({ "min.insync.replicas": 2 }, ["segment.ms"])).toMatchObject({ effects: [], warnings: [] })
    expect((await configure({}, ["min.insync.replicas"])).warnings).toEqual([has("lowered from 2 to 1")])
    expect(noticesOf(await configure({ "min.insync.replicas": 3 }))).toEqual([has("exceed the in-sync replicas")])
    expect(noticesOf(await configure({ "max.message.bytes": "1GB" }))).toEqual([has("is lowered to 16711680")])
    const ofGroup = await admin.plan({
      call: "alterConfigs",
      kind: "group",
      name: group,
      set: { "share.delivery.count.limit": 2 }
    })
    expect(noticesOf(ofGroup)).toEqual([has("lowered from 5 to 2")])
  })

  it("keeps a secret out of the plan, and never stores its placeholder", async () => {
    const change = { call: "alterConfigs", kind: "broker", name: "1", set: { "plugin.password": "hunter2" } } as const
    const plan = await admin.plan(change)
    expect(JSON.stringify(plan)).not.toContain("hunter2")
    await expect(admin.applyPlan(plan)).rejects.toThrow("A plan holds no secrets")
    expect(await admin.applyPlan({ ...plan, change })).toEqual({ repeated: false, result: null })
  })
})

describe("a group", () => {
  it("names every topic of a reset, and is not rewound again after it has caught up", async () => {
    for (const name of [topic, "payments"]) await fill(name).then(() => commit(10, name))
    const plan = await admin.plan({ call: "resetGroup", group, to: "earliest" })
    expect(plan).toMatchObject({
      effects: [{ topic }, { topic: "payments", from: 10, to: 0 }],
      warnings: []
    })
    expect(noticesOf(plan)).toEqual([has("orders, payments")])
    expect((await admin.plan({ call: "resetGroup", group, to: { shift: -1 } })).warnings).toEqual([
      has("orders, payments")
    ])
    const { result } = await admin.applyPlan(plan)
    await admin.resetGroup({ group, to: "latest" })
    expect(await admin.applyPlan(plan)).toEqual({ repeated: true, result })
    expect((await admin.group({ group })).positions).toMatchObject([{ committed: 10 }, { committed: 10 }])
  })

  it("skips one record if two operators plan that at the same time", async () => {
    await fill().then(() => commit(3))
    const plans = await Promise.all([1, 2].map(() => admin.plan({ call: "resetGroup", group, to: { shift: 1 } })))
    const outcomes = await Promise.allSettled(plans.map((plan) => admin.applyPlan(plan)))
    expect(outcomes.filter(({ status }) => status === "rejected")).toMatchObject([{ reason: stale("the offsets") }])
    expect((await admin.group({ group })).positions).toMatchObject([{ committed: 4 }])
  })

  it("is not moved by a plan that showed no offsets", async () => {
    const plan = await admin.plan({ call: "resetGroup", group, to: "earliest" })
    await fill().then(() => commit(3))
    expect((await admin.applyPlan(plan)).result).toEqual([])
  })

  it.each<Change>([
    { call: "deleteGroup", group },
    { call: "deleteOffsets", group, topic }
  ])("shows the offsets that $call deletes", async (change) => {
    await fill().then(() => commit(3))
    const plan = await admin.plan(change)
    expect([plan.effects.at(-1), plan.warnings]).toMatchObject([
      { topic, from: 3, to: null },
      [has("7 unread records")]
    ])
    await commit(4)
    await expect(admin.applyPlan({ ...plan, yes: true })).rejects.toMatchObject(stale("the offsets of group billing"))
    await admin.applyPlan({ ...(await admin.plan(change)), yes: true })
    expect((await admin.groups({ topic })).groups).toEqual([])
  })
})

it("shows a queue's workers and waiting jobs, and discards only the dead jobs that it counted", async () => {
  const queue = await connectQueue({ brokers: [broker.bootstrap] })
  onTestFinished(() => queue.close())
  await queue.work(topic, () => Promise.reject(new RejectJob("down")), { onError: () => {} })
  const kill = async (count: number) => {
    await queue.send(topic, count)
    await expect.poll(async () => (await admin.jobs({ group: topic })).dead.count, IN_TIME).toBe(count)
  }
  await kill(1)
  const plan = await admin.plan({ call: "discard", group: topic, all: true })
  await kill(2)
  expect([plan.effects, await admin.applyPlan(plan)]).toMatchObject([[{ count: 1 }], { result: { discarded: 1 } }])
  expect((await admin.jobs({ group: topic })).dead.jobs).toMatchObject([{ value: "2" }])
  await queue.send(topic, "later", { delayMs: DAY_MS })
  for (const name of [topic, waitTopicOf(topic)])
    expect((await admin.plan({ call: "deleteTopic", topic: name })).warnings).toContainEqual(
      has("1 delayed or retrying job")
    )
  expect((await admin.plan({ call: "deleteTopic", topic })).warnings).toContainEqual(has("are reading orders now"))
  const deletion = await admin.plan({ call: "deleteGroup", group: topic })
  expect(deletion.warnings).toEqual(expect.arrayContaining([has("active member"), has("Such jobs stay stored")]))
})

it("deletes no schema version that it has not shown, and notes a weaker level", async () => {
  const subject = "orders-value"
  await admin.registerSchema({ subject, schema: '"int"' })
  const plan = await admin.plan({ call: "deleteSubject", subject })
  await admin.registerSchema({ subject, schema: '"long"' })
  await expect(admin.applyPlan(plan)).rejects.toMatchObject(stale("changed from 1 to 1,2"))
  await admin.applyPlan(await admin.plan({ call: "deleteSchemaVersion", subject, version: 2 }))
  const forGood = await admin.plan({ call: "deleteSubject", subject, permanent: true })
  expect(forGood).toMatchObject({ effects: [{ count: 2 }], warnings: [], unknowns: [] })
  expect(noticesOf(forGood)).toEqual([has("no longer be decoded")])
  expect((await admin.applyPlan(forGood)).result).toEqual({ versions: [1, 2] })
  const level = (compatibility: "FULL" | "FORWARD") => admin.plan({ call: "setCompatibility", subject, compatibility })
  expect([await level("FULL"), await level("FORWARD")].map(noticesOf)).toEqual([[], [has("break consumers")]])
})

it("foresees that a schema which another one references cannot be deleted", async () => {
  const money = { type: "record", name: "Money", fields: [] }
  const order = { type: "record", name: "Order", fields: [{ name: "price", type: "Money" }] }
  await admin.registerSchema({ subject: "money", schema: JSON.stringify(money) })
  const references = [{ name: "Money", subject: "money", version: 1 }]
  await admin.registerSchema({ subject: "order", schema: JSON.stringify(order), references })
  const warningsOf = async (permanent: boolean) =>
    (await admin.plan({ call: "deleteSubject", subject: "money", permanent })).warnings
  expect(await warningsOf(false)).toEqual([has("This change will fail. The schema with id")])
  await expect(admin.deleteSubject({ subject: "money" })).rejects.toThrow("references exist")
  await admin.deleteSubject({ subject: "order" })
  expect([await warningsOf(false), await warningsOf(true)]).toEqual([[], [has("first, permanently")]])
  await admin.deleteSubject({ subject: "money" })
})

describe("under faults", () => {
  const preparedWith = (passesPrivateCalls: boolean, set: Record<string, string | number> = { "retention.ms": "1d" }) =>
    makeKafkaClient({ bootstrap: broker.bootstrap }).pipe(
      Effect.tap((client) =>
        client.at(toAny(), (one) => Effect.sync(() => one.passesPrivateCalls.set(one.address, passesPrivateCalls)))
      ),
      Effect.flatMap((client) =>
        prepare(KINDS.alterConfigs, client, {
          call: "alterConfigs",
          kind: "topic",
          name: topic,
          set
        })
      )
    )
  const prepared = preparedWith(true)
  const retention = async () => (await admin.topic({ topic })).configs["retention.ms"]

  it("skipped time counts, because the node is asked", async () => {
    await admin.createTopic({ topic })
    await broker.produce(topic, { value: "new" })
    await broker.clock.advance("2 days")
    const { plan } = await Effect.runPromise(Effect.scoped(prepared))
    expect(plan.effects.at(-1)!.when).toEqual([{ event: "undo-delay", count: 1, ifIdle: 1, afterMs: 60_000 }])
    expect(plan.warnings).toEqual([
      "This change deletes up to 1 record of orders, unless newer records reach the same segment first."
    ])
  })

  it("a broker that offers no preview gets a bound", async () => {
    await fill()
    const { plan } = await Effect.runPromise(Effect.scoped(preparedWith(false)))
    expect(plan.effects.at(-1)).toMatchObject({
      count: 9,
      isBound: true,
      when: [{ event: "retention-check", count: 9 }],
      text: has("upper bound")
    })
  })

  it("without a preview, the bound for a size covers records of any size", async () => {
    await admin.createTopic({ topic })
    await admin.produce({ topic, records: [{ value: "a" }, { value: "b" }, { value: "x".repeat(9_000) }] })
    const { plan } = await Effect.runPromise(Effect.scoped(preparedWith(false, { "retention.bytes": 8_000 })))
    expect(plan.effects.at(-1)).toMatchObject({ count: 3, isBound: true })
  })

  it("a count that never arrives is unknown, and does not block the change", async () => {
    await fill()
    broker.faults.on("ListOffsets").delay("10 minutes")
    const { plan } = await Effect.runPromise(Effect.scoped(Effect.tap(prepared, ({ perform }) => perform)))
    expect(plan).toMatchObject({ unknowns: [has("did not respond in time")], warnings: [has("can delete records")] })
    expect(await retention()).toBe(`${DAY_MS}`)
  })

  it("a basis that cannot be checked changes nothing", async () => {
    await fill()
    const applied = Effect.flatMap(prepared, ({ apply }) => {
      broker.faults.on("DescribeConfigs").error("TOPIC_AUTHORIZATION_FAILED")
      return apply
    })
    await expect(Effect.runPromise(Effect.scoped(applied))).rejects.toThrow(
      "Nothing was changed, because the plan depends on"
    )
    expect(await retention()).toBe("-1")
  })

  it("a plan whose attempt has failed is not attempted again", async () => {
    await fill(topic, { "cleanup.policy": "compact" })
    const plan = await admin.plan({ call: "deleteRecords", topic, partition: 0 })
    await expect(admin.applyPlan({ ...plan, yes: true })).rejects.toThrow("POLICY_VIOLATION")
    await expect(admin.applyPlan({ ...plan, yes: true })).rejects.toMatchObject(stale("An earlier attempt"))
  })
})

it.each([
  ["delete", false],
  ["compact", true],
  ["compact, delete", false],
  ["", false]
])("with cleanup.policy=%j, the plan and the broker both forbid deleting records: %s", async (policy, isForbidden) => {
  await fill(topic, { "cleanup.policy": policy, "retention.ms": "-1" })
  const plan = await admin.plan({ call: "deleteRecords", topic, partition: 0, offset: 4 })
  expect(plan.warnings.some((text) => text.includes("The broker will reject"))).toBe(isForbidden)
  const applied = admin.applyPlan({ ...plan, yes: true })
  await (isForbidden ? expect(applied).rejects.toThrow("POLICY_VIOLATION") : applied)
  expect((await admin.topic({ topic })).partitions[0]!.startOffset).toBe(isForbidden ? 0 : 4)
})
