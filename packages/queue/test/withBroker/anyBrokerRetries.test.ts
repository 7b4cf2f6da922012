/** Delays, retries and dead letters on any broker. `npm run test:queue:kafka` runs this file against Apache Kafka. */
import { randomBytes } from "node:crypto"
import { deleteGroup } from "@chronik-effect/client/admin/GroupAdmin.ts"
import { createTopic, deleteTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { waitTopicOf } from "@chronik-effect/client/jobs/JobTopics.ts"
import { configsOf, topicExists } from "@chronik-effect/client/jobs/TopicSetup.ts"
import { describe, expect, it, onTestFinished } from "vitest"
import { readPartition } from "../../../../test/support/ReadRecords.ts"
import { connectQueue, RejectJob } from "../../src/index.ts"
import { anyBroker, forever, range, setUp } from "./Fixture.ts"

const broker = await anyBroker()
const down = () => Promise.reject(new Error("fetch failed", { cause: new Error("ECONNREFUSED") }))
const reject = () => Promise.reject(new RejectJob("no such user"))

async function another() {
  const queue = await connectQueue(broker)
  onTestFinished(() => queue.close({ timeoutMs: 0 }))
  return queue
}

describe("a delayed job", () => {
  it("is never early, passes longer delays, and reaches each group once", async () => {
    const t = await setUp(broker)
    const early: Array<unknown> = []
    const others: Array<unknown> = []
    await t.work(({ value, headers }) => Date.now() < Number(headers.due) && early.push(value))
    await (await another()).work(t.topic, ({ value }) => others.push(value), { group: `${t.topic}b` })
    const delays = [1_400, 700, 240, 1]
    for (const delayMs of [86_400_000, ...delays])
      await t.queue.send(t.topic, delayMs, { delayMs, key: "k", headers: { due: `${Date.now() + delayMs}` } })
    await t.untilConfirmed(...delays.map((value) => `accept ${value}#1`))
    await expect.poll(() => others.sort()).toEqual(delays.sort())
    expect([early, t.started[0]!.key, Object.keys(t.started[0]!.headers)]).toEqual([[], "k", ["due"]])
  })

  it("is moved by its sender if there is no worker, and not again after the offsets have expired", async () => {
    const t = await setUp(broker)
    await t.create(1)
    const sender = await another()
    await sender.send(t.topic, "a", { delayMs: 1 })
    await t.withClient((client) => readPartition(client, t.topic, 0, 0, 1))
    await sender.close()
    await t.withClient((client) => deleteGroup(client, waitTopicOf(t.topic)))
    await t.queue.send(t.topic, "b", { delayMs: 1 })
    await t.work()
    await t.untilConfirmed("accept a#1", "accept b#1")
  })

  it("is rejected at once if it is too large for its topic", async () => {
    const t = await setUp(broker)
    await t.create(1, { "max.message.bytes": "1000" })
    await expect(t.queue.send(t.topic, randomBytes(1_000), { delayMs: 1 })).rejects.toThrow("MESSAGE_TOO_LARGE")
  })

  it("does not block the others if its topic refuses it", async () => {
    const t = await setUp(broker)
    await t.create(1, { "cleanup.policy": "compact" })
    await t.work()
    await t.queue.send(t.topic, "no key", { delayMs: 1 })
    await expect.poll(() => t.errors.join()).toContain("will be tried again")
    await t.queue.send(t.topic, "b", { delayMs: 1, key: "k" })
    await t.untilConfirmed("accept b#1")
  })
})

describe("a retry", () => {
  it("waits, survives a deploy, keeps the job as it was, and runs in no other group", async () => {
    const t = await setUp(broker)
    const others: Array<unknown> = []
    await t.queue.work(t.topic, ({ value }) => others.push(value), { group: `${t.topic}b` })
    const headers = { tenant: "7", "__queue.origin": "other 1 2 3 4" }
    const sent = await t.queue.send(t.topic, "a", { key: "k", headers })
    const times: Array<number> = []
    const retry = { delaysMs: [1_000, 100] }
    const first = await another()
    await first.work(t.topic, () => times.push(Date.now()) && Promise.race([first.close(), down()]), {
      retry,
      onError: (error) => t.errors.push(error)
    })
    await expect.poll(() => times).toHaveLength(1)
    await t.work(() => times.push(Date.now()) < 3 && down(), { retry })
    await t.untilConfirmed("release a#2", "accept a#3")
    expect(t.codes()).toEqual(["HANDLER_FAILED", "HANDLER_FAILED"])
    expect(times[1]! - times[0]!).toBeGreaterThanOrEqual(1_000)
    expect(times[2]! - times[1]!).toBeGreaterThanOrEqual(100)
    expect(t.started[1]).toMatchObject({ ...sent, key: "k" })
    expect([t.started[1]!.headers, others]).toEqual([headers, ["a"]])
  })

  it("goes past the delivery limit, also if the group starts at the latest offset", async () => {
    const t = await setUp(broker)
    await t.send("a")
    const worker = await t.work(forever)
    await t.untilStarted(1)
    await worker.stop({ timeoutMs: 0 })
    await t.configure("share.auto.offset.reset", "latest")
    await t.work(({ attempt }) => attempt < 12 && down(), { retry: { delaysMs: [0], attempts: 12 } })
    await t.untilConfirmed(...range(11).map((index) => `release a#${index + 1}`), "accept a#12")
  })

  it("follows any number of stops", async () => {
    const t = await setUp(broker)
    await t.configure("share.delivery.count.limit", "2")
    await t.send("a")
    for (const count of [1, 2, 3]) {
      const worker = await t.work(forever, { retry: { attempts: 1 } })
      await t.untilStarted(count)
      await worker.stop({ timeoutMs: 0 })
    }
    expect(t.started.map(({ attempt }) => attempt)).toEqual([1, 2, 3])
  })
})

describe("a dead letter", () => {
  it("has the whole job, its origin and its last error, and outlasts the job", async () => {
    const t = await setUp(broker)
    await t.create(1, { "max.message.bytes": "2000000", "retention.ms": "-1" })
    const large = randomBytes(999_900).toString("hex")
    await t.queue.send(t.topic, large, { key: "k", headers: { tenant: "7" } })
    await t.send("rejected")
    await t.work(({ key }) => (key === "k" ? down() : reject()), { retry: { delaysMs: [300] } })
    const [exhausted, rejected] = await t.deadLetters(2)
    expect([exhausted!.value === `"${large}"`, exhausted!.key]).toEqual([true, "k"])
    expect(exhausted!.headers).toMatchObject({
      tenant: "7",
      "__queue.error": "fetch failed: ECONNREFUSED",
      "__dlq.errors.topic": t.topic,
      "__dlq.errors.offset": "0",
      "__dlq.errors.group": t.topic,
      "__dlq.errors.delivery.count": "2",
      "__dlq.errors.message": "Offset delivery count exceeded the threshold."
    })
    expect(rejected!.headers).toMatchObject({
      "__queue.error": "no such user",
      "__dlq.errors.message": "Offset rejected by client."
    })
    expect((await t.withClient((client) => configsOf(client, `dlq.${t.topic}`))).get("retention.ms")).toBe("-1")
  })

  it("has the headers of a job that has crashed its workers", async () => {
    const t = await setUp(broker)
    await t.configure("share.delivery.count.limit", "2")
    await t.configure("share.auto.offset.reset", "earliest")
    await t.configure("share.record.lock.duration.ms", "1000")
    await t.configure("share.renew.acknowledge.enable", "false")
    await t.queue.send(t.topic, "a", { headers: { tenant: "7" } })
    await t.crash()
    await t.work(forever, { retry: { attempts: 1 } })
    expect(await t.deadLetters(1)).toMatchObject([{ value: '"a"', headers: { tenant: "7" } }])
  })

  it("is kept after its topic was deleted", async () => {
    const t = await setUp(broker)
    await t.work(reject)
    await t.send("a")
    await t.untilConfirmed("reject a#1")
    await t.withClient((client) => deleteTopic(client, `dlq.${t.topic}`))
    await expect.poll(() => t.withClient((client) => topicExists(client, `dlq.${t.topic}`))).toBe(false)
    await t.send("b")
    await t.untilConfirmed("reject a#1", "reject b#1")
    expect(await t.deadLetters(1)).toMatchObject([{ value: '"b"' }])
  })

  it("needs a valid name, and a topic that keeps it", async () => {
    const t = await setUp(broker)
    await expect(t.work(reject, { deadLetter: "failed" })).rejects.toThrow('must start with "dlq."')
    await expect(t.work(reject, { deadLetter: "dlq.a b" })).rejects.toThrow("is not a valid name")
    await t.work(reject, { group: `${t.topic}: ü` })
    await t.work(reject, { deadLetter: false })
    await t.withClient((client) =>
      createTopic(client, { name: `dlq.${t.topic}`, configs: new Map([["retention.bytes", "1000"]]) })
    )
    await t.work(reject)
    expect(t.errors.filter(({ code }) => code === "CONFIG")).toMatchObject([
      { message: expect.stringContaining("Set retention.bytes=-1 on it") }
    ])
  })
})
