/** A due job moves once, with and without transactions, whichever request of its move fails. */
import { describeTransaction } from "@chronik-effect/client/admin/TransactionAdmin.ts"
import { waitTopicOf } from "@chronik-effect/client/jobs/JobTopics.ts"
import { openTransactions } from "@chronik-effect/client/produce/Transactions.ts"
import { startBroker } from "@chronik-effect/testkit/index.ts"
import { afterAll, afterEach, describe, expect, it } from "vitest"
import { waitForMovers } from "../../src/mover/Turns.ts"
import { setUp } from "./Fixture.ts"

const broker = await startBroker({ config: { "authorizer.class.name": "standard" }, waitTimeout: 60_000 })
afterAll(() => broker.close())
const { adminClient: admin, faults, clock } = broker
afterEach(() => faults.clear())
const principal = "User:ANONYMOUS"
for (const resourceType of ["topic", "group", "transactional-id"] as const)
  await admin.createAcls({ acls: [{ principal, operation: "all", resourceType, resourceName: "*" }] })

async function start(hasTransactions: boolean, configs: Record<string, string> = {}) {
  const t = await setUp(broker)
  const name = waitTopicOf(t.topic)
  if (!hasTransactions)
    await admin.createAcls({
      acls: [{ principal, permission: "deny", operation: "all", resourceType: "transactional-id", resourceName: name }]
    })
  await t.create(1, configs)
  return {
    ...t,
    name,
    delay: (value: string, delayMs = 1) => t.queue.send(t.topic, value, { delayMs, key: "k" }),
    /** Selects the request that records a move. */
    recording: () =>
      hasTransactions
        ? faults.on("EndTxn")
        : faults.on("OffsetCommit", {
            where: ({ request }) =>
              request.topics[0]!.partitions.some((one) => one.partitionIndex > 0 && one.committedMetadata === "")
          })
  }
}

describe.each([true, false])("with transactions: %s", (hasTransactions) => {
  it.each(["before", "after"] as const)("a job runs once if its move fails %s it is recorded", async (when) => {
    const t = await start(hasTransactions)
    const fault = t.recording().times(1)[when]().error("UNKNOWN_SERVER_ERROR")
    await t.delay("a")
    await t.work()
    await fault.waitForHits(1)
    await t.delay("b")
    await t.untilConfirmed("accept a#1", "accept b#1")
    expect(t.errors).toEqual([])
  })

  it("a job does not start in its mover's process before its move is recorded", async () => {
    const t = await start(hasTransactions)
    await t.configure("share.isolation.level", "read_uncommitted")
    await t.work(() => {}, { concurrency: 2 })
    const gate = t.recording().hold()
    const { id } = await t.delay("a")
    await gate.waitUntilHeld()
    await (await setUp(broker)).queue.send(t.topic, "b")
    await t.untilConfirmed("accept b#1")
    expect(waitForMovers(id!)).toBeDefined()
    gate.open()
    await t.untilConfirmed("accept a#1", "accept b#1")
  })

  it("refused jobs wait again, and neither block nor repeat the others of their round", async () => {
    const t = await start(hasTransactions, { "cleanup.policy": "compact" })
    const keyless = () => t.queue.send(t.topic, "no key", { delayMs: 1 })
    await Promise.all([t.delay("a"), keyless(), keyless(), keyless(), t.delay("b")])
    await t.work()
    await t.untilConfirmed("accept a#1", "accept b#1")
    await expect.poll(async () => (await admin.jobs({ group: t.topic })).waiting.count).toBe(3)
    expect(t.errors.join()).toContain("due jobs stay")
  })
})

it("aborts no second transaction for a refused job, which would repeat others for readers of uncommitted records", async () => {
  const t = await start(true, { "cleanup.policy": "compact" })
  await t.configure("share.isolation.level", "read_uncommitted")
  await t.work()
  await t.delay("a", 900_000)
  await t.queue.send(t.topic, "no key", { delayMs: 1 })
  await expect.poll(() => t.errors.join()).toContain("1 due jobs stay")
  await clock.advance(1)
  const aborts = faults
    .on("EndTxn", { where: ({ request }) => request.transactionalId === t.name && !request.committed })
    .delay(1)
  await clock.advance(900_000)
  await t.untilConfirmed("accept a#1")
  expect(aborts.hits).toBe(0)
})

it("counts a repeat as an attempt if the mover cannot search, and runs it even beyond the last attempt", async () => {
  const t = await start(false)
  faults.on("Fetch", { topic: t.topic }).error("TOPIC_AUTHORIZATION_FAILED")
  t.recording().times(2).error("UNKNOWN_SERVER_ERROR")
  const { id } = await t.delay("a")
  await t.work(() => {}, { retry: { delaysMs: [0], attempts: 2 } })
  await t.untilConfirmed("accept a#1", "accept a#2", "accept a#3")
  expect(t.started.map((job) => [job.id, job.headers])).toEqual(Array(3).fill([id, {}]))
})

it("carries on silently after its producer was fenced", async () => {
  const t = await start(true)
  await t.delay("a")
  await t.work()
  await t.untilConfirmed("accept a#1")
  await t.withClient((client) => openTransactions(client, { transactionalId: t.name, timeoutMs: 5_000 }))
  await t.delay("b")
  await t.untilConfirmed("accept a#1", "accept b#1")
  expect(t.errors).toEqual([])
})

it("gives its transactions more time after a round has outlasted one", async () => {
  const t = await start(true)
  const gate = t.recording().hold()
  const described = () => t.withClient((client) => describeTransaction(client, t.name))
  await t.delay("a")
  await t.work()
  await gate.waitUntilHeld()
  await expect.poll(described).toMatchObject({ transactionState: "CompleteAbort" })
  gate.open()
  await t.untilConfirmed("accept a#1")
  expect((await described()).transactionTimeoutMs).toBeGreaterThan(10_000)
})

it("moves a round without a transaction if its transactions keep failing", async () => {
  const t = await start(true)
  faults.on("TxnOffsetCommit").error("UNKNOWN_SERVER_ERROR")
  await t.delay("a")
  await t.work()
  await t.untilConfirmed("accept a#1")
  expect(t.errors.join()).toContain("UNKNOWN_SERVER_ERROR")
})

it("runs a job with the longest delay once, and not before its time", async () => {
  const t = await start(true)
  await t.work()
  await t.delay("a", 366 * 86_400_000)
  await clock.advance(365 * 86_400_000)
  expect((await admin.jobs({ group: t.topic })).waiting.count).toBe(1)
  await clock.advance(86_400_000)
  await t.untilConfirmed("accept a#1")
})

it("counts neither markers nor aborted copies as jobs", async () => {
  const t = await start(true)
  await t.delay("a")
  const worker = await t.work()
  await t.untilConfirmed("accept a#1")
  await worker.stop()
  await t.delay("b", 6_000_000)
  const abort = faults.on("EndTxn").times(1).error("UNKNOWN_SERVER_ERROR")
  await clock.advance(4_100_000)
  expect([abort.hits, (await admin.jobs({ group: t.topic })).waiting.count]).toEqual([1, 1])
  await clock.advance(2_000_000)
  expect([await broker.group(t.topic).lag(), (await admin.jobs({ group: t.topic })).waiting.count]).toEqual([1, 0])
})

it("watches the wait topics of an idle queue with one long poll", async () => {
  const t = await start(true)
  for (const topic of [t.topic, `${t.topic}b`]) await t.queue.send(topic, "a", { delayMs: 3_600_000 })
  const latest = () => broker.requests({ api: "Fetch", idle: true, partial: true }).slice(-4)
  await expect
    .poll(() => latest().map(({ request }) => [request.topics.length, request.maxWaitMs]))
    .toEqual(Array(4).fill([2, 2_000]))
})
