/** A job that `send` has accepted does not expire. A call that cannot ensure that rejects. */
import { retryTopicOf, STAY_MS, waitTopicOf } from "@chronik-effect/client/jobs/JobTopics.ts"
import { startBroker } from "@chronik-effect/testkit/index.ts"
import { afterAll, expect, it } from "vitest"
import { RejectJob } from "../../src/index.ts"
import { setUp } from "./Fixture.ts"

const MODE = "retention.unfinished"
const DAY = { "retention.ms": "86400000" }
const config = { "authorizer.class.name": "standard" }
const broker = await startBroker({ config, users: { alice: "secret" }, waitTimeout: 60_000 })
afterAll(() => broker.close())
const admin = broker.adminClient
const principal = "User:alice"
for (const resourceType of ["topic", "group"] as const)
  await admin.createAcls({ acls: [{ principal, operation: "all", resourceType, resourceName: "*" }] })

type Configs = Record<string, string>
type Operation = "alter-configs" | "describe-configs"

const deny = (resourceName: string, ...operations: Array<Operation>) =>
  admin.createAcls({
    acls: operations.map((operation) => ({
      principal,
      permission: "deny",
      operation,
      resourceType: "topic",
      resourceName
    }))
  })
const modeOf = async (topic: string) => (await admin.topic({ topic })).configs[MODE]
const commandFor = (topic: string) => `"chronik-effect topic alter ${topic} --config ${MODE}=keep"`
const reject = () => Promise.reject(new RejectJob())

/** Returns a queue, and a topic that an operator has created. */
async function start(configs: Configs = {}, ...denied: Array<Operation>) {
  const t = await setUp(broker, { sasl: { username: "alice", password: "secret" } })
  await admin.createTopic({ topic: t.topic, configs })
  if (denied.length > 0) await deny(t.topic, ...denied)
  return t
}

async function createAgain(topic: string): Promise<void> {
  await admin.deleteTopic({ topic })
  await admin.createTopic({ topic, configs: DAY })
}

type Use = (t: Awaited<ReturnType<typeof start>>) => Promise<unknown>

const SENDS: Array<[string, Use]> = [
  ["a send", (t) => t.send("a")],
  ["a delayed send", (t) => t.queue.send(t.topic, "a", { delayMs: 3_600_000 })]
]
const USES: Array<[string, Use]> = [...SENDS, ["a worker", (t) => t.work()]]

it.each(USES)("%s keeps the jobs of a topic that has records and its own retention time", async (_, use) => {
  const t = await start(DAY)
  await broker.produce(t.topic, { value: "1" })
  await use(t)
  expect(await modeOf(t.topic)).toBe("keep")
})

it.each(USES)("%s that may not keep jobs rejects and stores nothing, until an operator has chosen", async (_, use) => {
  const t = await start(DAY, "alter-configs")
  for (const _try of [1, 2]) await expect(use(t)).rejects.toThrow(commandFor(t.topic))
  expect(await broker.topic(t.topic).records()).toEqual([])
  expect(broker.requests({ api: "Produce", topic: waitTopicOf(t.topic) })).toEqual([])
  await admin.alterConfigs({ kind: "topic", name: t.topic, set: { [MODE]: "expire" } })
  await use(t)
})

it.each<Configs>([{ "retention.ms": "-1" }, { [MODE]: "keep" }, { [MODE]: "expire" }])(
  "a sender needs no permission on the configs of a topic with %o",
  async (configs) => {
    const t = await start(configs, "alter-configs", "describe-configs")
    await t.send("a")
    expect(await modeOf(t.topic)).toBe(configs[MODE])
  }
)

it("a sender that may not read the configs does not assume that jobs are kept", async () => {
  const t = await start({}, "alter-configs", "describe-configs")
  await expect(t.send("a")).rejects.toThrow(commandFor(t.topic))
})

it("a worker that may not read the configs starts only if it leaves them to an operator", async () => {
  const t = await start({}, "alter-configs", "describe-configs")
  await expect(t.work()).rejects.toThrow(commandFor(t.topic))
  await t.work(undefined, { configureGroup: false })
})

it("a sender need not set the config if the broker's retention is unlimited", async () => {
  await using unlimited = await startBroker({ config: { "log.retention.ms": "-1" }, topics: ["jobs"] })
  unlimited.faults.on("IncrementalAlterConfigs").error("TOPIC_AUTHORIZATION_FAILED")
  await (await setUp(unlimited)).queue.send("jobs", "a")
})

it("a send reports why the cluster rejects the config", async () => {
  const t = await start()
  broker.faults.on("IncrementalAlterConfigs").times(1).error("POLICY_VIOLATION")
  await expect(t.send("a")).rejects.toThrow(/could expire.*POLICY_VIOLATION/)
  await t.send("b")
  expect([await modeOf(t.topic), (await broker.topic(t.topic).records()).length]).toEqual(["keep", 1])
})

it.each(SENDS)("%s notices that its topic was created again", async (_, use) => {
  const t = await start()
  await use(t)
  await createAgain(t.topic)
  await use(t)
  expect(await modeOf(t.topic)).toBe("keep")
  await deny(t.topic, "alter-configs")
  await createAgain(t.topic)
  await expect(use(t)).rejects.toThrow(commandFor(t.topic))
})

it("a running worker notices that its topic was created again", async () => {
  const t = await start()
  await t.work()
  await t.send("a")
  await t.untilConfirmed("accept a#1")
  await createAgain(t.topic)
  await expect.poll(() => modeOf(t.topic)).toBe("keep")
})

it("keeps the dead letters, retries and delayed jobs in topics that an operator has created", async () => {
  const t = await start()
  const copies = [`dlq.${t.topic}`, retryTopicOf(t.topic, t.topic), waitTopicOf(t.topic)]
  const configs = { ...DAY, "message.timestamp.type": "LogAppendTime" }
  for (const topic of copies) await admin.createTopic({ topic, configs, partitions: STAY_MS.length })
  await broker.produce(copies[0]!, { value: "1" })
  await t.queue.send(t.topic, "a", { delayMs: 3_600_000 })
  await t.work()
  expect(await Promise.all(copies.map(modeOf))).toEqual(["keep", "keep", "keep"])
})

it("keeps redriven jobs in a retry topic that an operator has created", async () => {
  const t = await start()
  const worker = await t.work(reject)
  await t.send("a")
  await t.untilConfirmed("reject a#1")
  await worker.stop()
  const topic = retryTopicOf(t.topic, t.topic)
  await admin.createTopic({ topic, configs: DAY })
  await t.queue.redrive(t.topic)
  expect(await modeOf(topic)).toBe("keep")
})

it("a worker does not start if its dead letters would expire", async () => {
  const t = await start()
  const topic = `dlq.${t.topic}`
  await admin.createTopic({ topic, configs: { "errors.deadletterqueue.group.enable": "true" } })
  await deny(topic, "alter-configs")
  await expect(t.work()).rejects.toThrow(commandFor(topic))
})

it("a worker notices that its dead-letter topic was created again", async () => {
  const t = await start()
  const topic = `dlq.${t.topic}`
  await t.work(reject)
  await t.send("a")
  await t.untilConfirmed("reject a#1")
  await createAgain(topic)
  await t.send("b")
  await t.untilConfirmed("reject a#1", "reject b#1")
  expect(await modeOf(topic)).toBe("keep")
})
