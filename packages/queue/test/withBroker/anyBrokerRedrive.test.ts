/** Listing and redriving jobs on any broker. `npm run test:queue:kafka` runs this file against Apache Kafka. */

import { isChronik } from "@chronik-effect/client/admin/FeatureAdmin.ts"
import { retryTopicOf } from "@chronik-effect/client/jobs/JobTopics.ts"
import { rangesOf, scan } from "@chronik-effect/client/jobs/Pages.ts"
import { configsOf } from "@chronik-effect/client/jobs/TopicSetup.ts"
import { listJobs } from "@chronik-effect/client/letters/JobList.ts"
import * as Effect from "effect/Effect"
import { describe, expect, it } from "vitest"
import { commandLine, rowsOf } from "../../../../test/support/CommandLine.ts"
import { deleteRecords } from "../../../../test/support/DeleteRecords.ts"
import { makeProducer } from "../../../../test/support/Producer.ts"
import { JobQueue } from "../../src/effect.ts"
import { RejectJob } from "../../src/index.ts"
import { anyBroker, range, setUp } from "./Fixture.ts"

const broker = await anyBroker()
const HOUR_MS = 3_600_000
const reject = () => Promise.reject(new RejectJob("no such user"))
const cli = (...words: Array<string>) => commandLine("group", ...words, "-b", broker.brokers.join())

async function start() {
  const t = await setUp(broker)
  await t.create(1)
  const list = (group = t.topic, limit?: number) => t.withClient((client) => listJobs(client, group, { limit }))
  return {
    ...t,
    list,
    dlq: `dlq.${t.topic}`,
    countOf: (topic: string) =>
      t.withClient(
        Effect.fnUntraced(function* (client) {
          let count = 0
          yield* scan(client, yield* rangesOf(client, topic), () => count++)
          return count
        })
      ),
    untilDead: (count: number, group?: string) =>
      expect.poll(async () => (await list(group)).dead.count, { interval: 100 }).toBe(count)
  }
}

it("a new dead-letter topic keeps its letters with the configs that the broker has", async () => {
  const t = await start()
  await t.work()
  const configs = await t.withClient((client) => configsOf(client, t.dlq))
  const expected = (await t.withClient(isChronik)) ? ["keep", "604800000"] : [undefined, "-1"]
  expect([configs.get("retention.unfinished"), configs.get("retention.ms"), t.errors]).toEqual([...expected, []])
})

describe("a redrive", () => {
  it("runs one or all jobs once, with fresh attempts, and leaves other groups and a shared topic alone", async () => {
    const t = await start()
    const other = `${t.topic}b`
    let isDown = true
    await t.work(() => isDown && Promise.reject(new Error("down")), { retry: { delaysMs: [0] } })
    await t.queue.work(t.topic, reject, { group: other, deadLetter: t.dlq, onError: () => {} })
    for (const value of "abc") await t.queue.send(t.topic, value, { key: "k", headers: { type: value } })
    await t.untilDead(3)
    await t.untilDead(3, other)
    const job = (await t.list()).dead.jobs.find(({ value }) => value === '"b"')!
    expect(job).toMatchObject({ topic: t.topic, key: "k", attempts: 2, error: "down" })
    expect((await t.list(t.topic, 1)).dead).toMatchObject({ count: 3, isComplete: true, jobs: [{}] })
    await expect(t.queue.redrive(other, { id: job.id })).rejects.toThrow(`has no dead job "${job.id}"`)

    isDown = false
    expect((await cli("redrive", t.topic, "--dry-run")).stdout).toMatch(/^3 dead jobs will be redriven/)
    expect(await t.queue.redrive(t.topic, { id: job.id })).toEqual({ redriven: 1, failed: 0, failures: [] })
    await t.untilStarted(7)
    expect(t.started[6]).toMatchObject({ topic: t.topic, offset: 1, key: "k", value: "b", attempt: 1 })
    expect(t.started[6]!.headers).toEqual({ type: "b" })
    expect((await cli("redrive", t.topic, "--id", job.id)).stdout).toContain("is already redriven")
    expect((await cli("redrive", `${t.topic}x`)).stderr).toMatch(/Did you mean ".*"\?$/m)
    expect((await t.list()).dead.jobs.map(({ value }) => value).sort()).toEqual(['"a"', '"c"'])
    const both = await Promise.all([t.queue.redrive(t.topic), t.queue.redrive(t.topic)])
    expect(both.map(({ redriven }) => redriven)).toEqual([2, 0])
    await t.untilStarted(9)
    expect([(await t.list()).dead.count, (await t.list(other)).dead.count]).toEqual([0, 3])
    expect(await Promise.all([t.topic, t.dlq, retryTopicOf(t.topic, t.topic)].map(t.countOf))).toEqual([3, 6, 3])
  })

  it("sends each job once if several clients redrive at the same time", async () => {
    const t = await start()
    const worker = await t.work(reject, { concurrency: 20 })
    await t.send(...range(60).map((index) => `${index}`.padEnd(30_000)))
    await t.untilDead(60)
    await worker.stop()
    const clients = await Promise.all(range(4).map(() => setUp(broker)))
    const results = await Promise.all(clients.map(({ queue }) => queue.redrive(t.topic)))
    expect(results.reduce((sum, { redriven }) => sum + redriven, 0)).toBe(60)
    await expect.poll(() => t.countOf(retryTopicOf(t.topic, t.topic))).toBe(60)
  })

  it.each(["true", "false"])("restores the broker's letters, also of a retry, with copies: %s", async (copies) => {
    const t = await start()
    await (await t.work()).stop()
    await t.configure("errors.deadletterqueue.copy.record.enable", copies)
    await t.work(reject, { deadLetter: false })
    await t.queue.send(t.topic, "a", { headers: { type: "mail" } })
    for (const runs of [2, 3]) {
      await t.untilDead(1)
      expect((await t.queue.redrive(t.topic)).redriven).toBe(1)
      await t.untilStarted(runs)
    }
    expect(t.started.map(({ value, headers, attempt, offset }) => [value, headers, attempt, offset])).toEqual(
      Array(3).fill(["a", { type: "mail" }, 1, 0])
    )
  })

  it("reports the letters that it cannot restore, and keeps them listed", async () => {
    const t = await start()
    await (await t.work()).stop()
    await t.configure("errors.deadletterqueue.copy.record.enable", "false")
    const isFirstRun = (value: unknown) => t.started.filter((job) => job.value === value).length === 1
    await t.work(({ value }) => isFirstRun(value) && reject(), { deadLetter: false })
    await t.send("a", "b")
    await t.untilDead(2)
    await t.withClient((client) => deleteRecords(client, t.topic, 0, 1))
    await t.queue.send(t.dlq, "foreign", { headers: { "__dlq.errors.group": t.topic, "__dlq.errors.topic": t.dlq } })
    const { code, stdout, stderr } = await cli("redrive", t.topic)
    expect([code, stderr]).toEqual([1, expect.stringContaining("2 jobs could not be redriven")])
    expect(stdout).toMatch(/^1 job redriven.*\n.*lacks the job's payload.*-0@0 is deleted.*\n.*does not read the job's/)
    expect((await t.list()).dead.count).toBe(2)
  })
})

it("discards one or all dead jobs, but none by a missing id", async () => {
  const t = await start()
  await t.work(() => t.started.length <= 5 && reject())
  const ids = (await t.send(..."abcde")).map(({ id }) => id)
  await t.untilDead(5)
  const stack = expect.stringContaining("anyBrokerRedrive.test.ts")
  expect((await t.list()).dead.jobs).toMatchObject(ids.map((jobId) => ({ jobId, stack })))
  for (const options of [{}, { id: undefined }, { all: false }, { id: ids[0], all: true }])
    await expect(t.queue.discard(t.topic, options as never)).rejects.toThrow("pass either the id")
  expect(await cli("discard", t.topic)).toMatchObject({ code: 2, stderr: expect.stringContaining("either --id") })

  expect(await t.queue.discard(t.topic, { id: ids[0]! })).toEqual({ discarded: 1 })
  expect((await t.queue.redrive(t.topic, { id: ids[0] })).redriven).toBe(0)
  const withEffect = Effect.provide(
    JobQueue.use((queue) => queue.discard(t.topic, { id: ids[1]! })),
    JobQueue.layer(broker)
  )
  expect(await Effect.runPromise(withEffect)).toEqual({ discarded: 1 })
  expect((await t.queue.redrive(t.topic, { id: ids[2] })).redriven).toBe(1)
  expect((await cli("discard", t.topic, "--all")).stdout).toContain("2 dead jobs")
  expect((await t.queue.redrive(t.topic)).redriven).toBe(0)
  await t.untilStarted(6)
  expect([t.started[5]!.id, t.started[5]!.headers]).toEqual([ids[2], {}])
})

it("takes a list of ids, and changes nothing if one of them is unknown", async () => {
  const t = await start()
  await t.work(() => t.started.length <= 5 && reject())
  await t.send(..."abcde")
  await t.untilDead(5)
  const { jobs } = (await t.list()).dead
  const [a, b, c, d, e] = jobs
  for (const id of [`${a!.id},0:5`, `${a!.id},`, ","])
    await expect(t.queue.discard(t.topic, { id })).rejects.toThrow("has no dead job")
  expect((await t.queue.redrive(t.topic, { id: [d!.jobId, b!.id, a!.id, a!.jobId].join() })).redriven).toBe(3)
  expect((await t.list()).dead.jobs.map(({ id }) => id).sort()).toEqual([c!.id, e!.id].sort())
})

it("keeps the id of another producer's job through a letter of the broker", async () => {
  const t = await start()
  await (await t.work()).stop()
  await t.work(() => t.started.length === 1 && reject(), { deadLetter: false })
  const value = Buffer.from("1")
  const record = { value, timestamp: Date.now() - HOUR_MS, headers: [{ key: "version", value }] }
  await t.withClient((client) => Effect.flatMap(makeProducer(client), ({ send }) => send(t.topic, 0, [record])))
  await t.untilDead(1)
  const { id } = t.started[0]!
  expect((await t.list()).dead.jobs).toMatchObject([{ jobId: id, stack: null }])
  const found = await t.withClient((client) => listJobs(client, t.topic, { search: id }))
  expect(found.dead).toMatchObject({ matches: 1, isComplete: true, jobs: [{ jobId: id }] })
  await t.queue.redrive(t.topic, { id })
  await t.untilStarted(2)
  expect(t.started[1]).toMatchObject({ id, headers: { version: "1" } })
})

it("lists waiting jobs, names them in the other group commands, and rejects wrong names", async () => {
  const t = await start()
  const worker = await t.work(() => Promise.reject(new Error("down")), { retry: { delaysMs: [300, HOUR_MS] } })
  const beforeMs = Date.now()
  await t.queue.send(t.topic, "later", { delayMs: 48 * HOUR_MS })
  await t.send("a")
  await t.untilConfirmed("release a#1", "release a#2")
  await worker.stop()
  await expect.poll(async () => (await t.list()).waiting.count).toBe(2)
  expect((await t.list()).waiting.jobs.map(({ dueAtMs }) => Math.round((dueAtMs - beforeMs) / HOUR_MS))).toEqual([
    1, 48
  ])
  expect(
    rowsOf((await cli("jobs", t.topic)).stdout)
      .slice(2, 4)
      .map((row) => row.slice(1))
  ).toEqual([
    [t.topic, "2", '"a"', "down"],
    [t.topic, "0", '"later"', "-"]
  ])
  await expect(t.queue.redrive(`${t.topic}x`)).rejects.toThrow(/does not exist. Did you mean/)
  await expect(t.queue.redrive(t.topic, { deadLetter: "dlq.no" })).rejects.toThrow("dlq.no does not exist")
  expect(await cli("jobs", "unknown")).toMatchObject({ code: 1, stderr: expect.stringContaining("does not exist") })
  expect((await cli("describe", t.topic)).stdout).toContain("does not include 2 delayed or retrying jobs")
  const reset = await cli("reset", t.topic, "--to-earliest")
  expect(rowsOf(reset.stdout).slice(1, -1)).toEqual([[t.topic, "0", expect.any(String), "0"]])
  expect(reset.stderr).toContain("a reset does not cancel")
  expect((await cli("delete", t.topic)).stderr).toContain("has 2 delayed or retrying jobs")
})

it("says that it has read only a part of the waiting jobs", async () => {
  const t = await start()
  await t.work()
  await t.send("a")
  await t.untilStarted(1)
  for (const _ of range(16)) await t.queue.send(t.topic, "x".repeat(500_000), { delayMs: HOUR_MS })
  expect(await t.list()).toMatchObject({
    waiting: { count: 16 },
    findings: [{ reason: { _tag: "waiting-jobs-unread" } }]
  })
  expect(await t.list(t.topic, 1_000)).not.toHaveProperty("findings")
})
