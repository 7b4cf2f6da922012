/** The queue with missing permissions, with tight limits, and with topics that an operator changes. */
import { randomBytes } from "node:crypto"
import { updateFeature } from "@chronik-effect/client/admin/FeatureAdmin.ts"
import { retryTopicOf, waitTopicOf } from "@chronik-effect/client/jobs/JobTopics.ts"
import { configsOf } from "@chronik-effect/client/jobs/TopicSetup.ts"
import { MAX_MESSAGE_BYTES_LIMIT } from "@chronik-effect/core/config/TopicConfig.ts"
import { Codec } from "@chronik-effect/core/record/RecordBatch.ts"
import { startBroker } from "@chronik-effect/testkit/index.ts"
import { appendSkip } from "@chronik-effect/testkit/operations/ClockJobs.ts"
import { Effect } from "effect"
import { afterAll, describe, expect, it, onTestFinished, vi } from "vitest"
import { makeProducer } from "../../../../test/support/Producer.ts"
import { RejectJob } from "../../src/index.ts"
import { withJitter } from "../../src/worker/Retry.ts"
import { HELD_JOBS_MAX } from "../../src/worker/Scheduler.ts"
import { forever, range, setUp } from "./Fixture.ts"

const broker = await startBroker({ config: { "authorizer.class.name": "standard" }, waitTimeout: 60_000 })
afterAll(() => broker.close())
const { adminClient: admin, faults } = broker
type Acl = Parameters<typeof admin.createAcls>[0]["acls"][number]
const principal = "User:ANONYMOUS"
for (const resourceType of ["topic", "group"] as const)
  await admin.createAcls({ acls: [{ principal, operation: "all", resourceType, resourceName: "*" }] })

const deny = (resourceType: Acl["resourceType"], resourceName: string, ...operations: Array<Acl["operation"]>) =>
  admin.createAcls({
    acls: operations.map((operation) => ({ principal, permission: "deny", operation, resourceType, resourceName }))
  })
const down = () => Promise.reject(new Error("down"))
const reject = () => Promise.reject(new RejectJob("invalid"))
const LIMIT = "share.delivery.count.limit"
const SIZE = "max.message.bytes"
const HOUR = { delaysMs: [3_600_000], attempts: 10 }

async function start() {
  const t = await setUp(broker)
  const dead = `dlq.${t.topic}`
  await t.configure("share.auto.offset.reset", "earliest")
  return {
    ...t,
    dead,
    retries: retryTopicOf(t.topic, t.topic),
    nameDeadLetters: () => t.configure("errors.deadletterqueue.topic.name", dead),
    configOf: async (topic: string, name: string) => (await t.withClient((one) => configsOf(one, topic))).get(name),
    expectWarnings: (...texts: Array<string>) =>
      expect(t.errors.filter(({ code }) => code === "CONFIG").map(({ message }) => message)).toEqual(
        texts.map((text) => expect.stringContaining(text))
      )
  }
}

describe("the start of a worker", () => {
  it("needs only Create and DescribeConfigs for the broker's dead letters", async () => {
    const t = await start()
    await deny("topic", t.dead, "describe", "read", "write", "alter-configs")
    await t.work(reject, { deadLetter: true })
    await t.work(reject, { deadLetter: true })
    t.expectWarnings("only from the broker", "only from the broker")
    await t.send("a")
    await broker.topic(t.dead).waitForRecords(1)
  })

  it("needs no AlterConfigs on a group that has its configs", async () => {
    const t = await start()
    await deny("group", t.topic, "alter-configs")
    await expect(t.work(reject)).rejects.toThrow(/could lose failed jobs.*GROUP_AUTHORIZATION_FAILED/)
    await t.queue.work(t.topic, reject, { group: "other" }).then((worker) => worker.stop())
    await deny("group", "other", "alter-configs")
    await admin.createAcls({
      acls: [{ principal, operation: "describe-configs", resourceType: "group", resourceName: "other" }]
    })
    await t.work(reject, { group: "other" })
    t.expectWarnings()
  })

  it("fails if the operator's dead-letter topic is missing, or takes no letters from the broker", async () => {
    const t = await start()
    await t.nameDeadLetters()
    await deny("topic", t.dead, "create", "alter-configs")
    await expect(t.work(reject)).rejects.toThrow(/Creating topic .*TOPIC_AUTHORIZATION_FAILED/)
    await admin.createTopic({ topic: t.dead, configs: { "retention.unfinished": "keep" } })
    await expect(t.work(reject)).rejects.toThrow(/The configs of topic .*TOPIC_AUTHORIZATION_FAILED/)
    await admin.alterConfigs({ kind: "topic", name: t.dead, set: { "errors.deadletterqueue.group.enable": "true" } })
    await t.work(reject)
    t.expectWarnings(`Set ${SIZE}=`)
  })

  it("trusts an operator's dead-letter topic that it may not see, but names none that it cannot create", async () => {
    const t = await start()
    await deny("topic", t.dead, "all")
    await expect(t.work(reject)).rejects.toThrow("TOPIC_AUTHORIZATION_FAILED")
    await expect(t.work(reject, { configureGroup: false })).rejects.toThrow("Cannot set up dead")
    await t.nameDeadLetters()
    await t.work(reject)
    t.expectWarnings("only from the broker")
  })

  it("writes dead letters itself if it may not configure its group", async () => {
    const t = await start()
    await t.work(reject, { configureGroup: false })
    await t.send("a")
    await broker.topic(t.dead).waitForRecords(1)
    await t.work(reject, { configureGroup: false, deadLetter: `failed-${t.topic}`, group: `${t.topic}b` })
    t.expectWarnings()
  })

  it("fails with configs that lose dead letters", async () => {
    const t = await start()
    await (await t.work()).stop()
    await expect(t.queue.work(t.dead, () => {}, { group: t.topic })).rejects.toThrow("its own dead-letter topic")
    await admin.alterConfigs({ kind: "topic", name: t.dead, set: { "errors.deadletterqueue.group.enable": "false" } })
    await expect(t.work()).rejects.toThrow("group.enable=false")
    await t.configure("errors.deadletterqueue.copy.record.enable", "false")
    await expect(t.work()).rejects.toThrow("have no payload")
    await t.work(undefined, { deadLetter: false })
  })

  it("fails if the dead-letter topic inherits a limit that it cannot lift", async () => {
    await using small = await startBroker({ config: { "log.retention.bytes": "1000000" } })
    const t = await setUp(small)
    const topic = `dlq.${t.topic}`
    await small.adminClient.createTopic({ topic, configs: { "retention.unfinished": "keep" } })
    small.faults.on("IncrementalAlterConfigs", { topic }).error("TOPIC_AUTHORIZATION_FAILED")
    await expect(t.work()).rejects.toThrow("Set retention.bytes=-1")
  })

  it("warns if it may not move delayed jobs", async () => {
    const t = await start()
    await t.queue.send(t.topic, "a", { delayMs: 3_600_000 })
    await deny("topic", t.topic, "write")
    const other = await setUp(broker)
    await other.queue.work(t.topic, () => {}, { onError: (error) => t.errors.push(error) })
    t.expectWarnings(`cannot take the jobs in ${waitTopicOf(t.topic)}`)
    await expect(other.queue.send(t.topic, "b", { delayMs: 1 })).rejects.toThrow("Write is not allowed")
  })
})

describe("a worker that may not store retries", () => {
  it("holds a job for its wait, and keeps its last error at the delivery limit", async () => {
    const t = await start()
    await t.configure(LIMIT, "2")
    await deny("topic", waitTopicOf(t.retries), "read")
    await t.send("a")
    const times: Array<number> = []
    await t.work(() => times.push(performance.now()) && down(), { retry: { delaysMs: [300], attempts: 9 } })
    expect(await t.deadLetters(1)).toMatchObject([{ headers: { "__queue.error": "down" } }])
    expect(times[1]! - times[0]!).toBeGreaterThanOrEqual(300)
    expect(t.errors.join()).toContain("cannot store retries")
  })

  it("frees the slots of waiting jobs up to a limit, warns there, and releases them at a stop", async () => {
    const t = await start()
    await deny("group", waitTopicOf(t.retries), "read")
    await t.send(...range(HELD_JOBS_MAX).map(() => "a"), "ok", "b", "c")
    const worker = await t.work(({ value }) => value !== "ok" && down(), { retry: HOUR })
    t.expectWarnings("cannot store retries")
    await t.untilStarted(HELD_JOBS_MAX + 2)
    t.expectWarnings("cannot store retries", "has reached its limit")
    const other = await t.work()
    await t.untilConfirmed("accept ok#1", "accept c#1")
    await other.stop()
    await worker.stop()
    expect(t.confirmed.slice(2).sort()).toEqual([...range(HELD_JOBS_MAX).map(() => "release a#1"), "release b#1"])
  })

  it("has all its slots again after a wait, and no more", async () => {
    const t = await start()
    await deny("topic", t.retries, "all")
    await t.send("a")
    const retry = { delaysMs: [250, 3_600_000] }
    await t.work(({ value }) => (value === "a" ? down() : forever()), { retry })
    await t.untilStarted(2)
    await t.send("b", "c")
    await t.untilStarted(3)
    await t.work()
    await t.untilConfirmed("release a#1", "accept c#1")
  })

  it("keeps fetching during a last attempt", async () => {
    const t = await start()
    await t.configure(LIMIT, "2")
    await deny("topic", t.retries, "all")
    await t.send("a")
    const options = { concurrency: 2, timeoutMs: 9_000 }
    await t.work(({ value, attempt }) => value === "a" && (attempt === 1 ? down() : forever()), options)
    await t.untilStarted(2)
    await t.send("b")
    await t.untilConfirmed("release a#1", "accept b#1")
  })

  it("keeps fetching while another worker's job waits after its last attempt", async () => {
    const t = await start()
    await deny("topic", t.retries, "all")
    await t.send("a")
    for (let crashes = 0; crashes < 4; crashes++) await t.crash()
    const retry = { delaysMs: [7_000], attempts: 9 }
    await t.work(({ value }) => value === "a" && down(), { configureGroup: false, deadLetter: false, retry })
    await t.untilStarted(1)
    await t.send("b")
    await t.untilConfirmed("accept b#1")
  })
})

describe("with a delivery limit of 2", () => {
  it.each([undefined, { delaysMs: [0], attempts: 3 }])(
    "a worker that cannot read it loses no job: %j",
    async (retry) => {
      const t = await start()
      await t.configure(LIMIT, "2")
      await t.send("a")
      await t.work(({ attempt }) => attempt < 3 && down(), { configureGroup: false, deadLetter: true, retry })
      await broker.group(t.topic).waitUntilCaughtUp()
      await t.untilConfirmed("release a#1", "release a#2", "accept a#3")
    }
  )

  it("a job has two attempts by default, and a long error is cut", async () => {
    const t = await start()
    await t.configure(LIMIT, "2")
    await t.send("a")
    await t.work(() => Promise.reject("x".repeat(5_000)), { retry: undefined })
    await broker.group(t.topic).waitUntilCaughtUp()
    const [letter] = await t.deadLetters(1)
    expect([t.started.length, letter!.headers["__queue.error"]!.length]).toEqual([2, 4_000])
  })

  it("a worker that stops leaves no new job to its last delivery", async () => {
    const t = await start()
    await t.configure(LIMIT, "2")
    await t.send("a")
    using gate = faults
      .on("ShareFetch", { where: ({ response }) => !!response?.responses[0]?.partitions[0]?.acquiredRecords.length })
      .after()
      .hold()
    const worker = await t.work()
    await gate.waitUntilHeld()
    await Promise.all([worker.stop(), gate.open()])
    expect(t.confirmed).toEqual(["accept a#1"])
  })

  it("a job that has crashed a worker is kept, also if the broker has no dead letters", async () => {
    const old = await startBroker()
    onTestFinished(old.close)
    const t = await setUp(old)
    await t.withClient((client) => updateFeature(client, "share.version", 1, true))
    await t.configure("share.auto.offset.reset", "earliest")
    await t.configure(LIMIT, "2")
    await t.send("a")
    await t.crash()
    // Only the worker can keep this job, so it must not give up.
    old.faults.on("Produce").times(1).error("UNKNOWN_SERVER_ERROR")
    await t.work(forever, { retry: { attempts: 1 } })
    expect(await t.deadLetters(1)).toMatchObject([{ value: '"a"', headers: { "__dlq.errors.delivery.count": "1" } }])
    expect([t.started, t.errors[0]!.message]).toEqual([[], expect.stringContaining("need share.version 2")])
  })
})

describe("the topics of copies", () => {
  it("stay within the broker's largest size", async () => {
    const t = await start()
    await t.create(1, { [SIZE]: `${MAX_MESSAGE_BYTES_LIMIT}` })
    await t.configure(LIMIT, "2")
    await t.work(({ attempt }) => attempt < 3 && down(), { deadLetter: true })
    await t.send("a")
    await t.untilConfirmed("release a#1", "release a#2", "accept a#3")
    t.expectWarnings()
  })

  it("grow with the job's topic", async () => {
    const t = await start()
    await t.create(1)
    await t.work(down, { retry: { delaysMs: [250] } })
    await t.queue.send(t.topic, "-", { delayMs: 1 })
    await t.untilConfirmed("release -#1", "release -#2")
    await admin.alterConfigs({ kind: "topic", name: t.topic, set: { [SIZE]: "2000000" } })
    const large = randomBytes(1_200_000).toString("base64")
    await t.queue.send(t.topic, large, { delayMs: 1 })
    expect((await t.deadLetters(2)).some(({ value }) => value === `"${large}"`)).toBe(true)
    expect(t.errors.filter(({ code }) => code !== "HANDLER_FAILED")).toEqual([])
  })

  it("keep retries as long as the job's topic, after its retention was raised", async () => {
    const t = await start()
    await admin.createTopic({ topic: t.retries })
    await t.create(1, { "retention.ms": "-1" })
    await t.work()
    expect(await t.configOf(t.retries, "retention.ms")).toBe("-1")
  })

  it("deliver a waiting retry after the retry topic was deleted", async () => {
    const t = await start()
    await t.send("a")
    await t.work(({ attempt }) => attempt === 1 && down(), { retry: HOUR })
    await t.untilConfirmed("release a#1")
    await admin.deleteTopic({ topic: t.retries })
    await expect.poll(() => t.withClient((client) => client.placement(t.retries))).toBeDefined()
    await broker.group(t.topic).waitUntilCaughtUp()
    await t.untilConfirmed("release a#1", "accept a#2")
  })

  it("get the min.insync.replicas of the job's topic", async () => {
    const t = await start()
    await t.create(1, { "min.insync.replicas": "3" })
    await t.work()
    expect(await t.configOf(t.dead, "min.insync.replicas")).toBe("3")
  })

  it("keep a due job that its topic refuses", async () => {
    const t = await start()
    faults.on("Produce", { topic: t.topic }).times(2).error("INVALID_RECORD")
    await t.work()
    await t.queue.send(t.topic, "a", { delayMs: 1 })
    await expect.poll(() => t.errors.join()).toContain("will be tried again")
    // The report can precede the job's new wait, which an earlier skip does not shorten.
    const skip = () => t.withClient((client) => appendSkip(client, waitTopicOf(t.topic), 60_000))
    await expect.poll(() => skip().then(() => t.started.length), { interval: 250 }).toBe(1)
    await t.untilConfirmed("accept a#1")
  })

  it("are created after an outage that outlasts the request timeout", async () => {
    const t = await setUp(broker, { requestTimeoutMs: 3_000 })
    await t.work(down, { retry: HOUR })
    {
      using _outage = faults.on("CreateTopics").error("NOT_CONTROLLER")
      await t.send("a")
      await expect.poll(() => t.errors.join()).toContain("Cannot store the failed job")
    }
    await t.untilConfirmed("release a#1")
    expect((await admin.jobs({ group: t.topic })).waiting.count).toBe(1)
  })

  it("must have the partitions of a wait topic", async () => {
    const t = await start()
    await admin.createTopic({ topic: waitTopicOf(t.topic) })
    await expect(t.queue.send(t.topic, "a", { delayMs: 1 })).rejects.toThrow("needs 12 partitions")
    await admin.deleteTopic({ topic: waitTopicOf(t.topic) })
    await t.queue.send(t.topic, "a", { delayMs: 1 })
  })
})

it("adds up to 20% of jitter to a wait", () => {
  expect([withJitter(1_000, 0), withJitter(1_000, 1)]).toEqual([1_000, 1_200])
})

it("reports a release if a worker stops before it has stored a dead letter", async () => {
  const t = await start()
  using _fault = faults.on("Produce", { topic: t.dead }).error("UNKNOWN_SERVER_ERROR")
  const worker = await t.work(() => Promise.race([worker.stop(), reject()]))
  await t.send("a")
  await t.untilConfirmed("release a#1")
})

it("retries and keeps a compressed job above the broker's record size limit", async () => {
  const name = "max.decompressed.message.bytes"
  const strict = await startBroker({ config: { [name]: "1000" }, waitTimeout: 60_000 })
  onTestFinished(() => strict.close())
  const t = await setUp(strict)
  await t.create(1, { [name]: "2000020" })
  const job = { key: null, value: Buffer.from(`"${"x".repeat(2_000_000)}"`), timestamp: Date.now() }
  await t.withClient((client) =>
    Effect.flatMap(makeProducer(client, { codec: Codec.GZIP }), (producer) => producer.send(t.topic, 0, [job]))
  )
  await t.work(down, { retry: { delaysMs: [300] } })
  const [letter] = await t.deadLetters(1)
  expect(letter!.headers).toMatchObject({ "__queue.error": "down", "__dlq.errors.delivery.count": "2" })
  expect(letter!.value?.length).toBe(job.value.length)
})

it("warns the process, but not onError, if a worker with Read alone cannot see delayed jobs", async () => {
  const t = await start()
  await deny("topic", waitTopicOf(t.topic), "all")
  using warn = vi.spyOn(process, "emitWarning").mockReturnValue()
  await t.work(down, { configureGroup: false, deadLetter: false, retry: undefined })
  expect(warn.mock.calls.map(([text]) => text)).toEqual([expect.stringContaining("cannot move delayed jobs")])
  t.expectWarnings()
})

it("leaves out a stack trace for which the dead-letter topic has no room", async () => {
  const t = await start()
  await t.work(() =>
    Promise.reject(Object.assign(new RejectJob("invalid"), { stack: randomBytes(3_000).toString("base64") }))
  )
  await admin.alterConfigs({ kind: "topic", name: t.dead, set: { [SIZE]: "1000" } })
  await deny("topic", t.dead, "alter-configs")
  await t.send("a")
  const { headers } = (await t.deadLetters(1))[0]!
  expect([headers["__queue.error"], headers["__queue.stack"]]).toEqual(["invalid", undefined])
})

it("reports no death that the broker has not confirmed", async () => {
  const t = await start()
  const attempts: Array<number> = []
  faults.on("ShareAcknowledge", { group: t.topic }).times(1).disconnect()
  await t.send("a")
  await t.work(reject, { onDead: ({ attempt }) => attempts.push(attempt) })
  await t.untilConfirmed("reject a#2")
  expect(attempts).toEqual([2])
})

it("makes no copy of a job that fails after it has blocked the event loop past its lock", async () => {
  const t = await start()
  await t.configure("share.record.lock.duration.ms", "1000")
  await t.send("a")
  await t.work(
    ({ attempt }) => attempt === 1 && Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1_100) && reject()
  )
  await expect.poll(() => t.confirmed.join()).toContain("accept a")
  expect(t.codes()).not.toContain("REJECTED")
})
