/** The job queue with the test kit's clock, waits, faults and snapshots. */

import { mkdtempDisposableSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { CLOCK_PARTITION, retryTopicOf, STAY_MS, waitTopicOf } from "@chronik-effect/client/jobs/JobTopics.ts"
import { JoinGroupApi } from "@chronik-effect/core/protocol/messages/11_JoinGroup.ts"
import { startBroker } from "@chronik-effect/testkit/index.ts"
import { copyTopics } from "@chronik-effect/transfer/backup/BackupCopy.ts"
import { planBackup } from "@chronik-effect/transfer/backup/BackupPlan.ts"
import { Data, Effect } from "effect"
import { afterAll, beforeEach, describe, expect, it, onTestFinished } from "vitest"
import { holdSleeps } from "../../../../test/support/HeldSleeps.ts"
import { TerminalProgress } from "../../../cli/src/render/TerminalProgress.ts"
import { connectTo } from "../../../testkit/test/FaultWire.ts"
import { shareMember } from "../../../testkit/test/ShareWire.ts"
import { connectQueue, type Handler, RejectJob } from "../../src/index.ts"
import { PROTOCOL_TYPE } from "../../src/mover/Election.ts"
import { range, setUp } from "./Fixture.ts"

const broker = await startBroker({ topics: ["jobs"], waitTimeout: 60_000 })
afterAll(() => broker.close())
beforeEach(() => broker.reset())
const { clock, adminClient: admin } = broker
const group = broker.group("jobs")
const JOBS = { group: "jobs" }
const RETRIES = retryTopicOf("jobs", "jobs")
const down = () => Promise.reject(new Error("down"))
const reject = () => Promise.reject(new RejectJob("invalid"))

async function deploy(handler: Handler<number>, { brokers } = broker, concurrency = 1) {
  const queue = await connectQueue({ brokers, clientId: "app" })
  onTestFinished(() => queue.close({ timeoutMs: 0 }))
  await queue.work("jobs", handler, { concurrency, onError: () => {} })
  return queue
}

describe("the clock", () => {
  it("skips an outage of 10 minutes, in which three deploys lose no job", async () => {
    const calls = range(20).map(() => 0)
    const done: Array<number> = []
    const handler: Handler<number> = ({ value }) => {
      calls[value]!++
      return clock.elapsed <= 600_000 ? down() : done.push(value)
    }
    let queue = await deploy(handler, broker, 20)
    await Promise.all(range(20).map((value) => queue.send("jobs", value)))
    // An advance expires the locks of a worker that is still busy, which repeats their jobs.
    const allWait = () => expect.poll(async () => (await admin.jobs(JOBS)).waiting.count, { timeout: 30_000 }).toBe(20)
    for (const step of range(10)) {
      await allWait()
      await clock.advance("1 minute")
      if (![0, 2, 6].includes(step)) continue
      await queue.close()
      queue = await deploy(handler, broker, 20)
    }
    await allWait()
    // A job counts twice from when its retry is stored until it is accepted.
    await expect.poll(() => group.lag(), { timeout: 30_000 }).toBe(20)
    await expect(group.waitUntilCaughtUp({ topic: "jobs", timeout: 0 })).rejects.toThrow(
      /20 jobs waiting for a retry.*advance the clock/
    )
    await clock.advance("2 hours")
    await group.waitUntilCaughtUp()
    expect(done.sort((a, b) => a - b)).toEqual(range(20))
    expect(Math.max(...calls)).toBeLessThanOrEqual(10)
    expect(await group.deliveries()).toMatchObject({ deadLettered: 0, discarded: 0 })
  })

  it("lets a worker store a failed job before its lock expires", async () => {
    let calls = 0
    const queue = await deploy(() => ++calls && reject())
    const storing = broker.faults.on("Produce", { topic: "dlq.jobs" }).hold()
    await queue.send("jobs", 1)
    await storing.waitUntilHeld()
    // An advance polls every 10 ms. It gives an idle worker 20 polls, and a busy one two seconds.
    let polls = 0
    using limits = holdSleeps((ms) => {
      if (ms === 10 && ++polls === 60) storing.open()
      return ms === 2_000
    })
    await clock.advance("1 minute")
    expect([storing.held, limits.count > 0]).toEqual([0, true])
    await group.waitUntilCaughtUp()
    expect(calls).toBe(1)
  })

  it("ends a delay of days on time, also in a fork and without a worker", async () => {
    const queue = await deploy(() => {})
    await queue.send("jobs", 1, { delayMs: 60_000 })
    await queue.send("jobs", 2, { delayMs: 10 * 86_400_000 })
    await clock.advance("1 minute")
    expect(await broker.topic("jobs").records()).toHaveLength(1)
    await clock.advance("239 hours")
    await queue.send("jobs", 3, { delayMs: 86_400_000 })
    expect(await broker.topic("jobs").records()).toEqual([])
    expect(await broker.report()).toContain("2 delayed or retrying jobs: advance the clock")
    await using fork = await broker.fork()
    await clock.advance("1 hour")
    expect(await broker.topic("jobs").records()).toMatchObject([{ offset: 2 }])

    await fork.clock.advance("1 hour")
    // Like a killed worker, this member blocks the movers' group until its session ends.
    const joined = await (await connectTo(fork.bootstrap)).ask(JoinGroupApi, 3, {
      groupId: waitTopicOf("jobs"),
      sessionTimeoutMs: 600_000,
      rebalanceTimeoutMs: 600_000,
      protocolType: PROTOCOL_TYPE,
      protocols: [{ name: "leader" }]
    })
    expect(joined.errorCode).toBe(0)
    const values: Array<number> = []
    const forked = await deploy(({ value }) => values.push(value), fork)
    await fork.clock.advance(0)
    await fork.group("jobs").waitUntilCaughtUp()
    expect(values).toEqual([2])
    await forked.close()
  })
})

it("skips backoff in a wait, but no delay, until the test advances the clock", async () => {
  const attempts: Array<number> = []
  const queue = await deploy(({ attempt, value }) => attempts.push(attempt) && attempt < value && down())
  await queue.send("jobs", 0, { delayMs: 600_000 })
  await queue.send("jobs", 99)
  await group.waitForDeliveries({ redelivered: 6 })
  expect(attempts).toEqual([1, 2, 3, 4, 5, 6])
  await broker.topic("dlq.jobs").waitForRecords(1)
  await queue.send("jobs", 6)
  await group.waitUntilCaughtUp()
  expect([attempts.length, clock.elapsed]).toEqual([16, 0])
})

it("keeps a due job for the next mover if a mover stops while it can store the job nowhere", async () => {
  const values: Array<number> = []
  const handler: Handler<number> = ({ value }) => values.push(value)
  const queue = await deploy(handler)
  const topic = waitTopicOf("jobs")
  const reading = broker.faults.on("Fetch", { topic }).hold()
  await queue.send("jobs", 1, { delayMs: 1 })
  broker.faults.on("Produce", { topic: "jobs" }).error("INVALID_RECORD")
  const waitsAgain = range(STAY_MS.length)
    .filter((partition) => partition !== CLOCK_PARTITION)
    .map((partition) => broker.faults.on("Produce", { topic, partition }).error("INVALID_RECORD"))
  reading.open()
  await expect.poll(() => waitsAgain.some(({ hits }) => hits > 0)).toBe(true)
  await queue.close()
  expect((await admin.jobs(JOBS)).waiting.count).toBe(1)
  broker.faults.clear()
  await deploy(handler)
  await expect.poll(() => values).toEqual([1])
})

it("configures the group again for a worker that outlives a reset", async () => {
  const values: Array<number> = []
  const queue = await deploy(({ value }) => values.push(value))
  await queue.send("jobs", 1)
  await group.waitUntilCaughtUp()
  await broker.reset()
  await broker.produce("jobs", { value: "2" })
  await group.waitUntilCaughtUp({ timeout: 20_000 })
  expect(values).toEqual([1, 2])
  expect(await broker.topic("dlq.jobs").records()).toEqual([])
})

it("keeps the reason of an error without a message", async () => {
  const refused = new AggregateError([new Error("ECONNREFUSED ::1"), new Error("ECONNREFUSED 127.0.0.1")])
  class Down extends Data.TaggedError("Down")<{ status: number }> {}
  const causes = [refused, new Down({ status: 503 }), new RangeError()]
  const queue = await deploy(({ value }) => Promise.reject(new RejectJob("failed", { cause: causes[value] })))
  for (const value of causes.keys()) await queue.send("jobs", value)
  await group.waitUntilCaughtUp()
  expect((await admin.jobs(JOBS)).dead.jobs.map(({ error }) => error)).toEqual([
    "failed: ECONNREFUSED ::1; ECONNREFUSED 127.0.0.1",
    "failed: Down { status: 503 }",
    "failed: RangeError"
  ])
})

it("rejects bytes that the workers of a typed topic could not read", async () => {
  const jobs = (await deploy(() => {})).topic<Uint8Array>("jobs")
  await expect(jobs.send(Uint8Array.of(1))).rejects.toThrow("the job's JSON is invalid")
})

it("backs up a job topic with its waiting jobs, unless their topics are skipped", async () => {
  const topicsOf = async (...skipped: Array<string>) => {
    const progress = new TerminalProgress({ isTerminal: false, print: () => true }, true)
    const client = makeKafkaClient({ bootstrap: broker.bootstrap })
    const selection = { topics: ["jobs"], skipped, withGroups: true }
    const plan = await Effect.runPromise(
      Effect.scoped(Effect.flatMap(client, (one) => planBackup(one, selection, progress)))
    )
    return plan.topics.map(({ name }) => name)
  }
  const queue = await deploy(({ attempt }) => attempt === 1 && down())
  await queue.send("jobs", 1)
  await queue.send("jobs", 2, { delayMs: 600_000 })
  await group.waitUntilCaughtUp()
  const topics = await topicsOf()
  expect(topics.slice(0, 2)).toEqual([waitTopicOf("jobs"), waitTopicOf(RETRIES)])
  expect(topics).toEqual(expect.arrayContaining(["jobs", RETRIES]))
  expect(await topicsOf(waitTopicOf("jobs"))).toEqual(topics.slice(1))
})

it("fails a backup that has missed a waiting job, but not one that began after the move", async () => {
  using directory = mkdtempDisposableSync(join(tmpdir(), "chronik-queue-"))
  const progress = new TerminalProgress({ isTerminal: false, print: () => true }, true)
  const { withClient } = await setUp(broker)
  const plan = () => withClient((client) => planBackup(client, { topics: [], withGroups: true }, progress))
  const queue = await deploy(() => {})
  await queue.send("jobs", 1, { delayMs: 600_000 })
  const before = await plan()
  await clock.advance("1 hour")
  const after = await plan()
  await queue.close()
  await expect(withClient((client) => copyTopics(client, directory.path, before, progress))).rejects.toThrow(
    "would lack waiting jobs"
  )
  expect(await withClient((client) => copyTopics(client, directory.path, after, progress))).toMatchObject({
    complete: true
  })
})

describe("a redrive", () => {
  it("loses nothing if it fails, and is remembered for weeks, but not for a new dead-letter topic", async () => {
    await admin.alterConfigs({ kind: "topic", name: "jobs", set: { "retention.ms": "-1" } })
    let isDown = true
    const queue = await deploy(() => isDown && reject())
    await queue.send("jobs", 1)
    await group.waitUntilCaughtUp()
    isDown = false
    broker.faults.on("Produce", { topic: RETRIES }).times(1).error("TOPIC_AUTHORIZATION_FAILED")
    await expect(queue.redrive("jobs")).rejects.toThrow("TOPIC_AUTHORIZATION_FAILED")
    expect((await queue.redrive("jobs")).redriven).toBe(1)
    await group.waitUntilCaughtUp()
    await queue.close()
    await clock.advance("60 days")
    expect(await broker.topic("dlq.jobs").records()).toHaveLength(1)
    expect((await admin.redrive(JOBS)).redriven).toBe(0)

    await admin.deleteTopic({ topic: "dlq.jobs" })
    await (await deploy(reject)).send("jobs", 2)
    await group.waitUntilCaughtUp()
    expect((await admin.jobs(JOBS)).dead.jobs).toMatchObject([{ id: "0:0", value: "2" }])
    await expect(admin.redrive({ ...JOBS, ...{ offset: 0 } })).rejects.toThrow('no input field "offset"')
  })

  it("ends although its jobs die again, and covers more than a list reads", async () => {
    const queue = await deploy(reject)
    await Promise.all(range(12).map(() => queue.send("jobs", "x".repeat(800_000))))
    await group.waitUntilCaughtUp()
    const { dead } = await admin.jobs(JOBS)
    expect([dead.isComplete, dead.count < 12, dead.jobs[0]!.value!.length]).toEqual([false, true, 1_001])
    expect((await queue.redrive("jobs")).redriven).toBe(12)
    await group.waitUntilCaughtUp()
    expect((await admin.jobs({ ...JOBS, limit: 200 })).dead).toMatchObject({ count: 12, isComplete: true })
  })

  it("is rejected if the group's consumers would never get the jobs", async () => {
    const queue = await deploy(reject)
    await queue.send("jobs", 1)
    await group.waitUntilCaughtUp()
    await queue.close()
    await shareMember(broker.bootstrap, "jobs", "jobs")
    await using hurried = await connectQueue({ brokers: broker.brokers, requestTimeoutMs: 3_000 })
    await expect(hurried.redrive("jobs")).rejects.toThrow(`no member of group jobs reads ${RETRIES}`)
    expect((await admin.jobs(JOBS)).dead.count).toBe(1)
  })
})
