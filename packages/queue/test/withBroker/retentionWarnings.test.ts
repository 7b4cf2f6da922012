/** A job or a dead letter is either kept, or its process gets a warning. */
import { deleteRecords } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { openTransactions } from "@chronik-effect/client/produce/Transactions.ts"
import { startBroker } from "@chronik-effect/testkit/index.ts"
import { Effect } from "effect"
import { afterAll, expect, it, onTestFinished, vi } from "vitest"
import { RejectJob } from "../../src/index.ts"
import { setUp } from "./Fixture.ts"

const MODE = "retention.unfinished"
const secured = await startBroker({ config: { "authorizer.class.name": "standard" }, users: { alice: "secret" } })
const broker = await startBroker()
afterAll(() => Promise.all([secured.close(), broker.close()]))
const admin = secured.adminClient

type Operation = "all" | "write"

const allow = (resourceType: "topic" | "group", resourceName: string, operation: Operation) =>
  admin.createAcls({
    acls: [{ principal: "User:alice", operation, resourceType, resourceName }]
  })

async function watched(...args: Parameters<typeof setUp>) {
  const t = await setUp(...args)
  const warn = vi.spyOn(process, "emitWarning").mockReturnValue()
  onTestFinished(() => warn.mockRestore())
  const warnings = () => warn.mock.calls.map(([text]) => `${text}`).filter((text) => text.includes("can expire"))
  return { ...t, warnings }
}

const asAlice = () => watched(secured, { sasl: { username: "alice", password: "secret" } })

async function createAgain(topic: string): Promise<void> {
  await admin.deleteTopic({ topic })
  await admin.createTopic({ topic })
}

it.each<[Operation, Record<string, string>, Array<string>]>([
  ["write", {}, ["which this client cannot confirm"]],
  ["write", { "retention.ms": "86400000" }, ["which this client cannot confirm"]],
  ["write", { "retention.ms": "-1" }, []],
  ["write", { [MODE]: "keep" }, []],
  ["write", { [MODE]: "expire" }, []],
  ["all", { "retention.ms": "86400000" }, ["because it has its own retention.ms"]],
  ["all", { "retention.ms": "86400000", [MODE]: "expire" }, []]
])("tells a sender with %s on a topic with %o whether its jobs can expire", async (operation, configs, texts) => {
  const t = await asAlice()
  await admin.createTopic({ topic: t.topic, configs })
  await allow("topic", t.topic, operation)
  for (const value of ["a", "b"]) await t.send(value)
  expect(t.warnings()).toEqual(texts.map((text) => expect.stringContaining(text)))
})

it.each<[Operation, string | undefined, number]>([
  ["all", "keep", 0],
  ["write", undefined, 1]
])("notices that its topic was created again, as a sender with %s", async (operation, mode, warnings) => {
  const t = await asAlice()
  await admin.createTopic({ topic: t.topic, configs: { [MODE]: "keep" } })
  await allow("topic", t.topic, operation)
  await t.send("a")
  await createAgain(t.topic)
  await t.send("b")
  const { configs } = await admin.topic({ topic: t.topic })
  expect([configs[MODE], t.warnings().length]).toEqual([mode, warnings])
})

it.each<[Operation, string | undefined, number, number]>([
  ["all", "keep", 0, 0],
  ["write", undefined, 1, 2]
])("looks at each new dead-letter topic, as a worker with %s", async (operation, mode, atStart, atEnd) => {
  const t = await asAlice()
  const deadLetter = `dlq.${t.topic}`
  await admin.createTopic({ topic: deadLetter })
  await Promise.all([allow("topic", t.topic, "all"), allow("group", t.topic, "all")])
  await allow("topic", deadLetter, operation)
  await admin.alterConfigs({ kind: "group", name: t.topic, set: { "share.auto.offset.reset": "earliest" } })
  await t.work(() => Promise.reject(new RejectJob()), { deadLetter, configureGroup: false })
  expect(t.warnings()).toHaveLength(atStart)
  await t.send("a")
  await t.untilConfirmed("reject a#1")
  await createAgain(deadLetter)
  await t.send("b")
  await t.untilConfirmed("reject a#1", "reject b#1")
  const { configs } = await admin.topic({ topic: deadLetter })
  expect([configs[MODE], t.warnings().length]).toEqual([mode, atEnd])
})

type Use = (t: Awaited<ReturnType<typeof asAlice>>) => Promise<unknown>

const USES: Array<[string, Use]> = [
  ["a send", (t) => t.send("a", "b", "c")],
  ["a delayed send", (t) => t.queue.send(t.topic, "a", { delayMs: 1 })],
  ["a worker", (t) => t.work()]
]

/** Returns a queue that may do everything, and a topic that an operator has created. */
async function withTopic(configs: Record<string, string> = {}) {
  const t = await watched(broker)
  await broker.adminClient.createTopic({ topic: t.topic, partitions: 3, configs })
  return { ...t, mode: async () => (await broker.adminClient.topic({ topic: t.topic })).configs[MODE] }
}

it.each(USES)("keeps the jobs of a topic that has never had a record, after %s", async (_, use) => {
  const t = await withTopic()
  await use(t)
  expect([await t.mode(), t.warnings()]).toEqual(["keep", []])
})

it("keeps the jobs of an empty topic to which several queues send at once", async () => {
  const t = await withTopic()
  const others = await Promise.all([1, 2, 3].map(() => setUp(broker)))
  using gate = broker.faults.on("Produce", { topic: t.topic }).hold()
  const sent = Promise.all(others.map(({ queue }) => queue.send(t.topic, "a")))
  await gate.waitForHits(others.length)
  gate.open()
  await sent
  expect([await t.mode(), t.warnings()]).toEqual(["keep", []])
})

it.each(USES)("leaves a topic with records as it is after %s, and names the command once", async (_, use) => {
  const t = await withTopic()
  await broker.produce(t.topic, { partition: 2, value: "1" })
  await use(t)
  await t.send("d")
  const command = `"chronik-effect topic alter ${t.topic} --config ${MODE}=keep"`
  expect([await t.mode(), t.warnings()]).toEqual([undefined, [expect.stringContaining(command)]])
  expect(t.warnings()[0]).toContain("because it had records before")
})

it("keeps the jobs of an empty topic whose leader does not know it yet", async () => {
  const t = await withTopic()
  const lag = broker.faults.on("ListOffsets").error("UNKNOWN_TOPIC_OR_PARTITION")
  await t.send("a")
  expect(t.warnings()).toEqual([expect.stringContaining("UNKNOWN_TOPIC_OR_PARTITION")])
  lag.remove()
  await expect.poll(t.mode).toBe("keep")
})

it("counts the records that others write after a send has failed", async () => {
  const t = await withTopic({ "max.message.bytes": "1000" })
  await expect(t.send("a".repeat(2_000))).rejects.toThrow("MESSAGE_TOO_LARGE")
  await broker.produce(t.topic, { value: "1" })
  await t.send("a")
  expect([await t.mode(), t.warnings().length]).toEqual([undefined, 1])
})

it("counts records that are deleted", async () => {
  const t = await withTopic()
  await broker.produce(t.topic, { partition: 1, value: "1" })
  await t.withClient((client) => deleteRecords(client, t.topic, 1, -1))
  await t.send("a")
  expect([await t.mode(), t.warnings().length]).toEqual([undefined, 1])
})

it("counts the records of an open transaction", async () => {
  const t = await withTopic()
  using gate = broker.faults.on("EndTxn").hold()
  const committed = t.withClient((client) =>
    Effect.flatMap(openTransactions(client, { transactionalId: t.topic, timeoutMs: 60_000 }), (transactions) =>
      transactions!.commit({ batches: [{ topic: t.topic, partition: 0, records: [{ value: null }] }] })
    )
  )
  await gate.waitUntilHeld()
  await t.work()
  gate.open()
  await committed
  expect([await t.mode(), t.warnings().length]).toEqual([undefined, 1])
})

it.each([
  [{ "retention.ms": "-1" }, undefined],
  [{ [MODE]: "keep" }, "keep"],
  [{ [MODE]: "expire" }, "expire"]
])("says nothing about a topic with records and %o", async (configs, mode) => {
  const t = await withTopic(configs)
  await broker.produce(t.topic, { value: "1" })
  await t.work()
  await t.send("a")
  expect([await t.mode(), t.warnings()]).toEqual([mode, []])
})

it("leaves a dead-letter topic with records as it is", async () => {
  const t = await withTopic()
  const topic = `dlq.${t.topic}`
  await broker.produce(topic, { value: "1" })
  await t.work()
  expect((await broker.adminClient.topic({ topic })).configs[MODE]).toBeUndefined()
  expect(t.warnings()).toEqual([expect.stringContaining(`Dead letters can expire from topic ${topic}`)])
})

it("does not take a partition that it cannot read for an empty one", async () => {
  const t = await withTopic()
  await broker.produce(t.topic, { partition: 2, value: "1" })
  const fault = broker.faults.on("ListOffsets").error("UNKNOWN_SERVER_ERROR")
  onTestFinished(() => void fault.remove())
  await t.send("a")
  expect([await t.mode(), t.warnings()]).toEqual([undefined, [expect.stringContaining("UNKNOWN_SERVER_ERROR")]])
})
