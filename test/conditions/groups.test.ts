import { makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { groupHealth } from "@chronik-effect/client/health/GroupHealth.ts"
import { CONDITIONS, type ConditionCode } from "@chronik-effect/core/conditions/Conditions.ts"
import { defaultLimitMs, GROUP_CONDITIONS } from "@chronik-effect/core/conditions/GroupConditions.ts"
import { startCluster } from "@chronik-effect/testkit/index.ts"
import { Effect } from "effect"
import { Kafka, logLevel } from "kafkajs"
import { expect, it } from "vitest"
import { parse } from "yaml"
import { shareMember } from "../../packages/testkit/test/ShareWire.ts"
import { Peer } from "../support/raw/Peer.ts"
import { createTopic } from "../support/raw/Requests.ts"
import { TransactionClient } from "../support/raw/TransactionClient.ts"
import { Site } from "../support/Site.ts"
import { read } from "../tidy/Documents.ts"
import { testCases } from "./Cases.ts"
import { GROUP_CASES, join, LONG_SESSIONS } from "./GroupCases.ts"
import { shiftClock } from "./StorageCases.ts"

testCases(GROUP_CASES)

const [group, topic] = ["billing", "orders"]
const HOUR_MS = 3_600_000

type Rule = {
  alert: string
  expr: string
  for?: string
  labels: { code?: string }
  annotations: { description: string }
}

it("each alert of a group has its condition's limit and remedy", () => {
  const rules: Array<Rule> = parse(read("monitoring/alerts.yml")).groups[0].rules
  for (const [code, { alerts = [], remedy }] of Object.entries(GROUP_CONDITIONS)) {
    const own = rules.filter(({ labels }) => labels.code === code)
    expect(own.map(({ alert }) => alert)).toEqual(alerts)
    for (const { expr, for: wait, annotations } of own) {
      expect(annotations.description).toContain(remedy)
      const limitMs = defaultLimitMs(code)
      const ruleMs = Number(/(?:>=|\* 0 \+) (\d+)\)?$/.exec(expr)?.[1] ?? 60 * Number.parseInt(wait ?? "0", 10)) * 1_000
      if (limitMs > 0) expect(ruleMs, code).toBe(limitMs)
    }
  }
})

const groupCodes = async (site: Site): Promise<ReadonlyArray<string>> =>
  JSON.parse(await site.run("doctor", "--json"))
    .map(({ code }: { code?: string }) => code)
    .filter((code: ConditionCode | undefined) => code !== undefined && CONDITIONS[code].isOfGroup)

const statesOf = async (site: Site): Promise<ReadonlyArray<string | undefined>> =>
  (await site.node().admin.group({ group })).positions.map(({ diagnosis }) => diagnosis?.reason._tag)

it.each([1, 3])("a consumer that starts at the end is fine until it ignores a record, on %i nodes", async (nodes) => {
  await using site = new Site()
  const config = { "group.initial.rebalance.delay.ms": 0, "offsets.topic.num.partitions": 1 }
  await (nodes === 1 ? site.start({ config }) : site.startCluster(3, () => ({ config })))
  const { admin } = site.node()
  await admin.createTopic({ topic, partitions: 3 })
  const produce = () => admin.produce({ topic, records: [0, 1, 2].map((partition) => ({ value: "v", partition })) })
  await produce()
  const kafka = new Kafka({ brokers: site.bootstrap.split(","), logLevel: logLevel.NOTHING })
  const consumer = kafka.consumer({
    groupId: group,
    maxWaitTimeInMs: 50,
    sessionTimeout: 600_000,
    rebalanceTimeout: 600_000
  })
  let fetches = 0
  consumer.on(consumer.events.FETCH, () => fetches++)
  await consumer.subscribe({ topic })
  await consumer.run({ autoCommit: false, eachMessage: async () => {} })
  await expect.poll(() => fetches).toBeGreaterThan(3 * nodes)
  shiftClock(site, HOUR_MS)
  await expect.poll(() => groupCodes(site)).toEqual([])
  expect(await admin.group({ group })).toMatchObject({
    lag: 3,
    lagMin: 0,
    isLagPartial: true,
    lagMax: 3,
    diagnosis: { label: "no commit" }
  })

  await produce()
  await expect.poll(() => statesOf(site)).toEqual(Array(3).fill("no-commit"))
  shiftClock(site, 0.3 * HOUR_MS)
  await expect.poll(() => groupCodes(site)).toEqual(["group-not-committing"])
  await consumer.disconnect()
  await expect.poll(() => groupCodes(site)).toEqual(["group-gone"])
  expect(await statesOf(site)).toEqual(Array(3).fill("no-member"))
})

it("a commit before markers and aborted records is caught up, also after a restart and their deletion", async () => {
  await using site = new Site()
  const { admin, port } = await site.start({ config: LONG_SESSIONS })
  const peer = await Peer.connect(port)
  const [made, producer] = [await createTopic(peer, topic, {}, 2), new TransactionClient(peer, "teller", 2)]
  await producer.initialize()
  for (const [partition, isCommitted] of [
    [0, true],
    [0, false],
    [1, true]
  ] as const) {
    await producer.send(made, "v", partition)
    await producer.end(isCommitted)
  }
  peer.end()
  await admin.resetGroup({ group, topics: [{ topic }], to: { offset: 1 } })
  await expect.poll(() => statesOf(site)).toEqual(["caught-up", "caught-up"])
  await admin.deleteRecords({ topic, partition: 1 })
  const restarted = (await site.restart()).admin
  expect(await statesOf(site)).toEqual(["caught-up", "caught-up"])
  await restarted.deleteRecords({ topic, partition: 0 })
  shiftClock(site, 30 * HOUR_MS)
  expect(await groupCodes(site)).toEqual([])
  expect(await restarted.group({ group })).not.toHaveProperty("deleted")
  expect((await restarted.groups({ lag: true })).groups[0]).not.toHaveProperty("deleted")
  expect((await restarted.metrics({ search: "chronik_group_deleted_records" })).metrics[0]!.samples).toEqual([])
})

it("a member that falls silent is gone after 15 minutes, in each protocol", async () => {
  await using site = new Site()
  const sessions = ["consumer", "share"].flatMap((type) => [
    ...["session.timeout.ms", "min.session.timeout.ms"].map((key) => [`group.${type}.${key}`, 3_000]),
    ...["heartbeat.interval.ms", "min.heartbeat.interval.ms"].map((key) => [`group.${type}.${key}`, 100])
  ])
  const classic = { "group.min.session.timeout.ms": 3_000, "group.initial.rebalance.delay.ms": 0 }
  const { admin } = await site.start({ config: { ...classic, ...Object.fromEntries(sessions) } })
  await admin.createTopic({ topic })
  await admin.produce({ topic, records: [{ value: "v" }] })
  for (const [group, share] of [["billing"], ["kafkajs"], ["workers", true]] as const)
    await admin.resetGroup({ group, topics: [{ topic }], to: "earliest", share: share ?? false })
  await join(site)
  await shareMember(site.bootstrap, "workers", topic)
  const kafka = new Kafka({ brokers: [site.bootstrap], logLevel: logLevel.NOTHING })
  const consumer = kafka.consumer({ groupId: "kafkajs", sessionTimeout: 3_000, heartbeatInterval: 100 })
  const hang = Promise.withResolvers<void>()
  await consumer.subscribe({ topic })
  await consumer.run({ eachMessage: () => hang.promise })
  const messages = async () => (await admin.groups({ lag: true })).groups.map(({ diagnosis }) => diagnosis?.message)
  await expect.poll(messages, { timeout: 30_000 }).toEqual(Array(3).fill(expect.stringContaining("timed out")))
  shiftClock(site, 0.3 * HOUR_MS)
  expect(await groupCodes(site)).toEqual(Array(3).fill("group-gone"))
  await Promise.all([consumer.disconnect(), hang.resolve()])
})

it("a nightly job that states its rhythm raises nothing, neither while it is away nor when it returns", async () => {
  await using site = new Site()
  const { admin } = await site.start({ config: LONG_SESSIONS })
  await admin.createTopic({ topic })
  const job = await join(site)
  await job.commit(0)
  await job.leave()
  await admin.produce({ topic, records: [{ value: "v" }] })
  shiftClock(site, 23 * HOUR_MS)
  expect(await groupCodes(site)).toEqual(["group-gone"])
  const [, advised] = /"chronik-effect (config alter group [^"]+)"/.exec(await site.run("doctor"))!
  expect(await site.run(...advised!.split(" "), "--dry-run")).toContain("from the default 900000")
  await site.run(...advised!.split(" "))
  expect(await site.run("config", "describe", "group", group)).toContain("max.record.wait.ms")
  expect([await statesOf(site), await groupCodes(site)]).toEqual([["no-member"], []])
  expect(await site.run("doctor")).toMatch(/^ok +Group billing.* after 1d1h\.$/m)
  const { metrics } = await admin.metrics({ search: "chronik_group_condition_limit_seconds" })
  expect(metrics[0]!.samples).toMatchObject([{ labels: { group, code: "group-gone" }, value: 90_000 }])
  await join(site)
  expect(await groupCodes(site)).toEqual([])
})

it("a node that does not respond leaves its groups unchecked, although the others report no gap", async () => {
  await using cluster = await startCluster({ nodes: 3 })
  cluster.faults.on("ApiVersions", { node: 3 }).disconnect()
  const health = Effect.flatMap(makeKafkaClient({ bootstrap: cluster.brokers[0]! }), groupHealth)
  const { conditions } = await Effect.runPromise(Effect.scoped(health))
  expect(conditions).toMatchObject([{ code: "groups-unchecked", node: 3 }])
})

it("doctor names or counts every group that has just stalled, and calls none of them ok", async () => {
  await using site = new Site()
  const { admin } = await site.start()
  await admin.createTopic({ topic })
  await admin.produce({ topic, records: [{ value: "v" }] })
  for (const group of "abcdefg") await admin.resetGroup({ group, topics: [{ topic }], to: "earliest" })
  shiftClock(site, 60_000)
  const text = await site.run("doctor")
  expect([text.match(/^note +Group /gm)?.length, /^note +2 more cases/m.test(text)]).toEqual([5, true])
  const findings: Array<{ level: string }> = JSON.parse(await site.run("doctor", "--json"))
  expect(findings.filter(({ level }) => level === "note")).toHaveLength(7)
  expect(await site.run("group", "list")).toMatch(/^g +classic +Empty +- +1 +no member$/m)
})

it("without a commit, the lag is its upper bound in JSON, and unknown in tables", async () => {
  await using site = new Site()
  const { admin } = await site.start({ config: LONG_SESSIONS })
  await admin.createTopic({ topic })
  await admin.produce({ topic, records: [{ value: "v" }, { value: "v" }] })
  await join(site)
  const total = { lag: 2, lagMin: 0, lagMax: 2, isLagPartial: true }
  const described = { ...total, positions: [{ lag: 2, lagMax: 2 }] }
  expect(await admin.group({ group })).toMatchObject(described)
  expect(JSON.parse(await site.run("group", "describe", group, "--json"))).toMatchObject(described)
  expect((await admin.groups({ lag: true })).groups).toMatchObject([total])
  expect(JSON.parse(await site.run("group", "list", "--json"))).toMatchObject([total])
  expect(await site.run("group", "list")).toMatch(/ unknown +no commit$/m)
})

it("a skip of one record passes the markers and aborted records before it", async () => {
  await using site = new Site()
  const { admin, port } = await site.start()
  using peer = await Peer.connect(port)
  const [made, producer] = [await createTopic(peer, topic), new TransactionClient(peer, "teller", 2)]
  await producer.initialize()
  for (const isCommitted of [true, false, true, true]) {
    await producer.send(made, "v")
    await producer.end(isCommitted)
  }
  await admin.resetGroup({ group, topics: [{ topic }], to: { offset: 1 } })
  const skip = async (count: string) =>
    JSON.parse(await site.run("group", "reset", group, "--skip", count, "--json")).moves
  await expect.poll(() => skip("9")).toMatchObject([{ from: 1, to: 7 }])
  expect(await skip("1")).toMatchObject([{ from: 1, to: 5 }])
})
