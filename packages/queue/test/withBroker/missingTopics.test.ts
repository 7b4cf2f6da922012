/** While the cluster cannot create a worker's topics, failed jobs wait, and the worker says why. */
import { startBroker } from "@chronik-effect/testkit/index.ts"
import { afterAll, afterEach, expect, it } from "vitest"
import { type Job, RejectJob } from "../../src/index.ts"
import { range, setUp } from "./Fixture.ts"

const broker = await startBroker({ waitTimeout: 60_000 })
afterAll(() => broker.close())
afterEach(() => broker.faults.clear())

const CODES = [
  "INVALID_REPLICATION_FACTOR",
  "POLICY_VIOLATION",
  "UNKNOWN_SERVER_ERROR",
  "INVALID_TOPIC_EXCEPTION"
] as const
const failBad = ({ value }: Job) => (String(value).startsWith("bad") ? Promise.reject(new Error("no")) : undefined)

async function withoutNewTopics(code: (typeof CODES)[number] = "POLICY_VIOLATION") {
  const t = await setUp(broker)
  await t.create(1)
  const fault = broker.faults.on("CreateTopics").error(code)
  const waits = () => t.errors.filter(({ message }) => message.includes("failed jobs wait in this worker"))
  const untilReported = (topic: string) =>
    expect.poll(() => waits().join()).toMatch(new RegExp(`Creating topic ${topic}.*${code}`))
  return { ...t, waits, untilReported, recover: () => fault.remove() }
}

it.each(CODES)("stores a dead letter once %s has passed, and runs other jobs meanwhile", async (code) => {
  const t = await withoutNewTopics(code)
  await t.work(failBad, { retry: { attempts: 1 } })
  expect(t.errors.join()).toMatch(new RegExp(`is not ready, so its dead jobs wait.*${code}`))
  await t.send("bad", "good")
  await t.untilReported("dlq")
  await t.untilConfirmed("accept good#1")
  t.recover()
  expect(await t.deadLetters(1)).toMatchObject([{ value: '"bad"' }])
})

it("reports one reason once, however many jobs wait", async () => {
  const t = await withoutNewTopics()
  await t.work((job) => (job.value === "last" ? undefined : Promise.reject(new RejectJob())))
  await t.send(...range(20), "last")
  await t.untilConfirmed("accept last#1")
  expect(t.waits()).toHaveLength(1)
  t.recover()
  await t.deadLetters(20)
})

it("loses no dead job to more restarts than the group has deliveries", async () => {
  const t = await withoutNewTopics()
  await t.send("bad")
  for (const count of range(7)) {
    const worker = await t.work(() => Promise.reject(new RejectJob()))
    await expect.poll(t.waits).toHaveLength(count + 1)
    await worker.stop()
  }
  t.recover()
  await t.work(() => Promise.reject(new RejectJob()))
  await t.deadLetters(1)
  expect(t.started.map(({ attempt }) => attempt)).toEqual(range(8).map(() => 1))
})

it("gets the letter of a job that crashes its workers, although no other job fails", async () => {
  const t = await withoutNewTopics()
  await t.configure("share.delivery.count.limit", "2")
  await (await t.work()).stop()
  await t.send("bad")
  for (const _ of range(2)) await t.crash()
  await t.work()
  t.recover()
  await broker.topic(`dlq.${t.topic}`).waitForRecords(1)
  expect(t.started).toEqual([])
})

it("gives a job all its attempts, even without dead letters", async () => {
  const t = await withoutNewTopics()
  const retry = { attempts: 8, delaysMs: [0] }
  await t.work(({ attempt }) => (attempt < 8 ? Promise.reject(new Error("no")) : undefined), {
    retry,
    deadLetter: false
  })
  await t.send("a")
  await t.untilReported("queue.retry")
  t.recover()
  await expect.poll(() => t.confirmed).toContain("accept a#8")
})

it("retries a job in the worker, as long as that cannot lose it", async () => {
  const t = await withoutNewTopics()
  const retry = { attempts: 8, delaysMs: [0] }
  await t.work(({ attempt }) => (attempt < 5 ? Promise.reject(new Error("no")) : undefined), { retry })
  await t.send("a")
  await expect.poll(() => t.confirmed).toContain("accept a#5")
})

it("does not start a group that would skip jobs because the cluster cannot store its configs", async () => {
  const t = await setUp(broker)
  await t.send("a")
  const limit = broker.faults.on("IncrementalAlterConfigs").error("POLICY_VIOLATION")
  await expect(t.work()).rejects.toThrow("POLICY_VIOLATION")
  await expect(t.work(undefined, { deadLetter: false })).rejects.toThrow(/could skip jobs.*POLICY_VIOLATION/)
  limit.remove()
  await t.work()
  await t.untilConfirmed("accept a#1")
})

it("asks for an operator once the dead-letter topic turns out to be forbidden", async () => {
  const t = await withoutNewTopics()
  await t.work()
  broker.faults.on("CreateTopics").error("TOPIC_AUTHORIZATION_FAILED")
  t.recover()
  await expect.poll(() => t.errors.join()).toMatch(/TOPIC_AUTHORIZATION_FAILED.*restart the worker/)
})

it("reports a reason again if it returns after a letter was stored", async () => {
  const t = await withoutNewTopics()
  await t.work(() => Promise.reject(new RejectJob()))
  await t.send("a")
  await t.untilReported("dlq")
  t.recover()
  await t.untilConfirmed("reject a#1")
  broker.faults.on("CreateTopics").error("POLICY_VIOLATION")
  await broker.adminClient.deleteTopic({ topic: `dlq.${t.topic}` })
  await t.send("b")
  await expect.poll(t.waits).toHaveLength(2)
})
