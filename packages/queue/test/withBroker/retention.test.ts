/** Retention keeps a job from its send until it has succeeded or was discarded, and no longer. */
import { retryTopicOf } from "@chronik-effect/client/jobs/JobTopics.ts"
import { DEAD_LETTER_HEADER_PREFIX } from "@chronik-effect/core/share/DeadLetterBatch.ts"
import { type Broker, type Cluster, startBroker, startCluster } from "@chronik-effect/testkit/index.ts"
import { afterAll, beforeEach, expect, it, onTestFinished } from "vitest"
import { RejectJob, type WorkOptions } from "../../src/index.ts"
import { setUp } from "./Fixture.ts"

const DAYS = 86_400_000
const MODE = "retention.unfinished"
const reject = () => Promise.reject(new RejectJob())

const shared = await startBroker({ waitTimeout: 60_000 })
afterAll(() => shared.close())
beforeEach(() => shared.reset())

async function own<A extends Broker | Cluster>(starting: Promise<A>): Promise<A> {
  const broker = await starting
  onTestFinished(() => broker.close())
  return broker
}

async function queueOn(broker: Broker | Cluster, options = {}) {
  const t = await setUp(broker, options)
  const admin = broker.adminClient
  return {
    ...t,
    letters: `dlq.${t.topic}`,
    /** Returns the values that each topic still has 20 days later. */
    later: async (...topics: Array<string>) => {
      await broker.clock.advance(20 * DAYS)
      const records = await Promise.all(topics.map((topic) => broker.topic(topic).records()))
      return records.map((all) => all.map(({ value }) => String(value).replaceAll('"', "")).join(""))
    },
    modeOf: async (topic: string) => (await admin.topic({ topic })).configs[MODE],
    /** Sends a job, and stops its worker once the job is dead. */
    kill: async (value: string, more: WorkOptions = {}) => {
      const dead = Promise.withResolvers<unknown>()
      const worker = await t.work(reject, { ...more, onDead: dead.resolve })
      await t.send(value)
      await dead.promise
      await worker.stop()
    }
  }
}

it.each([
  ["one node", async () => shared],
  ["three nodes", () => own(startCluster({ waitTimeout: 60_000 }))],
  ["a node with its own retention time", () => own(startBroker({ config: { "log.retention.hours": "168" } }))]
])("keeps a job on %s in each of its stages, and deletes it afterward", async (_, start) => {
  const broker = await start()
  const t = await queueOn(broker)
  const retries = retryTopicOf(t.topic, t.topic)
  await broker.produce("other", { value: "x" })
  await t.send("a")
  expect(await t.later(t.topic, "other")).toEqual(["a", ""])

  const failing = await t.work(reject)
  await t.untilConfirmed("reject a#1")
  await failing.stop()
  expect(await t.later(t.topic, t.letters)).toEqual(["", "a"])

  expect(await t.queue.redrive(t.topic)).toMatchObject({ redriven: 1 })
  await t.send("b")
  expect(await t.later(t.topic, t.letters, retries)).toEqual(["b", "", "a"])

  const worker = await t.work()
  await t.untilConfirmed("reject a#1", "accept a#1", "accept b#1")
  await worker.stop()
  expect(await t.later(t.topic, t.letters, retries)).toEqual(["", "", ""])
})

it("keeps a delayed job that is due before the first worker starts", async () => {
  const t = await queueOn(shared)
  await t.create(1)
  await t.queue.send(t.topic, "a", { delayMs: 1 })
  await shared.topic(t.topic).waitForRecords(1)
  expect(await t.later(t.topic)).toEqual(["a"])
})

it.each([
  [{}, "keep", "a"],
  [{ "retention.ms": "-1" }, undefined, "a"],
  [{ "retention.ms": `${DAYS}`, [MODE]: "keep" }, "keep", "a"],
  [{ "retention.ms": `${DAYS}` }, "keep", "a"],
  [{ [MODE]: "expire" }, "expire", ""],
  [{ "retention.bytes": "0" }, "keep", ""]
])("respects the configs %o of an existing topic", async (configs, mode, kept) => {
  const t = await queueOn(shared)
  await t.create(1, configs)
  await t.send("a")
  expect([await t.modeOf(t.topic), ...(await t.later(t.topic))]).toEqual([mode, kept])
})

it("lets the jobs and dead letters of a topic with expire go, although their group is behind", async () => {
  const t = await queueOn(shared)
  await t.create(1, { [MODE]: "expire" })
  await t.kill("a")
  await t.send("b")
  expect(await t.later(t.topic, t.letters)).toEqual(["", ""])
})

it("keeps a letter in an existing topic that two groups share, until its own group has discarded it", async () => {
  const t = await queueOn(shared)
  const deadLetter = "dlq.all"
  await shared.adminClient.createTopic({ topic: deadLetter })
  const other = await queueOn(shared)
  await t.kill("a", { deadLetter })
  await other.kill("b", { deadLetter })
  await t.deadLetters(2, deadLetter)
  await t.queue.discard(t.topic, { all: true })
  // The segment stays as a whole.
  expect(await t.later(deadLetter)).toEqual(["ab"])
  await t.queue.discard(other.topic, { all: true })
  expect(await t.later(deadLetter)).toEqual([""])
})

it.each([
  ["after a page of finished letters", 0, 300_000],
  ["in a partition whose letters group has no offset yet", 1, 1]
])("keeps another group's letters %s", async (_, partition, keyBytes) => {
  const t = await queueOn(shared)
  await shared.adminClient.createTopic({ topic: t.letters, partitions: 2 })
  await (await t.work()).stop()
  const headersOf = (group: string) => ({ [`${DEAD_LETTER_HEADER_PREFIX}group`]: group })
  await shared.produce(t.letters, { partition: 0, key: "k".repeat(keyBytes), value: "a", headers: headersOf(t.topic) })
  await shared.produce(t.letters, { partition, value: "b", headers: headersOf("other") })
  await shared.produce(t.letters, { partition, value: "c", headers: headersOf(t.topic) })
  // The second call starts at the offsets that the first has stored.
  for (const discarded of [2, 0]) expect(await t.queue.discard(t.topic, { all: true })).toMatchObject({ discarded })
  expect(await t.later(t.letters)).toEqual([partition === 0 ? "abc" : "bc"])
})

it("keeps the jobs of a sender that may only create and write", async () => {
  const users = { alice: "secret" }
  const broker = await own(startBroker({ config: { "authorizer.class.name": "standard" }, users }))
  const t = await queueOn(broker, { sasl: { username: "alice", password: "secret" } })
  const allow = (resourceName: string, ...operations: Array<"create" | "write">) =>
    broker.adminClient.createAcls({
      acls: operations.map((operation) => ({ principal: "User:alice", operation, resourceType: "topic", resourceName }))
    })
  await allow(t.topic, "create", "write")
  await t.send("a")
  expect(await t.modeOf(t.topic)).toBe("keep")
})

it.each([
  ["auto", "topic", { "retention.ms": "14d" }, 2],
  ["auto", "broker", { "log.retention.ms": "14d" }, 2],
  ["auto", "topic", { [MODE]: "expire" }, 2],
  ["keep", "topic", { [MODE]: "expire" }, 2],
  ["keep", "topic", { "retention.ms": "14d" }, 0],
  ["keep", "topic", { "retention.ms": "1d" }, 1]
] as const)("with %s, plans what a %s with %o deletes", async (mode, kind, set, count) => {
  const t = await queueOn(shared)
  await t.create(1, { [MODE]: mode })
  const worker = await t.work()
  await shared.produce(t.topic, { value: "1", timestamp: Date.now() - 20 * DAYS })
  await t.untilConfirmed("accept 1#1")
  await worker.stop()
  await shared.produce(t.topic, { value: "2", timestamp: Date.now() - 20 * DAYS })
  const plan = await shared.adminClient.plan({ call: "alterConfigs", kind, name: kind === "topic" ? t.topic : "", set })
  const warnings = plan.warnings.join()
  // The finished job shares its segment with the unfinished one, so alone it has to wait.
  const parts = plan.effects.flatMap(({ topic, when = [] }) => (topic === t.topic ? when : []))
  expect(parts).toMatchObject(count === 0 ? [] : [{ count, event: count === 1 ? "segment-expiry" : "undo-delay" }])
  expect(warnings.includes(`have not read: ${t.topic} (up to 1 record)`)).toBe(count === 2 && kind === "topic")
  await shared.adminClient.applyPlan({ ...plan, yes: true })
  expect((await t.later(t.topic))[0]!.includes("2")).toBe(count < 2)
})
