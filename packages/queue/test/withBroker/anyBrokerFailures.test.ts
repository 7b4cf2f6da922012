/** How a worker schedules and reports failed jobs. `npm run test:queue:kafka` runs this file against Apache Kafka. */

import { Effect, Schema, Stream } from "effect"
import { describe, expect, it } from "vitest"
import { failJob, JobQueue } from "../../src/effect.ts"
import { RejectJob, RetryJob, type WorkOptions } from "../../src/index.ts"
import { anyBroker, range, setUp } from "./Fixture.ts"

const broker = await anyBroker()
const HOUR = { delaysMs: [3_600_000], attempts: 3 }
const READ_ONLY = { configureGroup: false, deadLetter: false, retry: undefined }
const down = () => Promise.reject(new Error("down"))

describe("scheduling", () => {
  it("reports a failed assertion, and releases its job", async () => {
    const t = await setUp(broker)
    await t.send("a")
    await t.work(({ attempt }) => attempt === 1 && Promise.reject(Object.assign(new RetryJob(), { delayMs: -1 })))
    await t.untilConfirmed("accept a#2")
    await expect.poll(() => t.errors.join()).toContain("a delay must not be negative")
  })

  it("gives the retry topic as many turns as a backlog in 24 partitions, and keeps the locks of running jobs", async () => {
    const t = await setUp(broker)
    await t.create(24)
    await t.send(...range(40).map(() => "again"))
    const first = await t.work(() => Promise.reject(new RejectJob()), { concurrency: 40 })
    await t.untilStarted(40)
    await first.stop()
    await t.queue.redrive(t.topic)
    await Promise.all(range(480).map((key) => t.queue.send(t.topic, key, { key: `${key}` })))
    t.started.length = 0
    const all = Promise.withResolvers<void>()
    const values = () => t.started.map(({ value }) => value)
    const worker = await t.work(
      () => {
        if (values().filter((value) => value === "again").length === 40) all.resolve()
        return t.started.length === 1 && all.promise
      },
      { concurrency: 2 }
    )
    await all.promise
    await worker.stop()
    const between = t.started.slice(values().indexOf("again")).filter(({ value }) => value !== "again")
    expect(between.length).toBeLessThan(200)
    expect(new Set(between.map(({ partition }) => partition)).size).toBeGreaterThan(4)
    expect(t.codes().filter((code) => code !== "REJECTED")).toEqual([])
    expect(t.started.filter(({ attempt }) => attempt > 1)).toEqual([])
  })

  it("runs a healthy job behind 200 that wait in a worker with Read alone", async () => {
    const t = await setUp(broker)
    await t.create(1)
    await t.configure("share.auto.offset.reset", "earliest")
    await t.send(...range(200), "ok")
    await t.work(({ value }) => value !== "ok" && Promise.reject(new RetryJob("", { delayMs: 2 ** 32 })), READ_ONLY)
    await t.untilConfirmed("accept ok#1")
  })
})

describe("RetryJob", () => {
  it("chooses the next delay, and counts as an attempt", async () => {
    const t = await setUp(broker)
    const times: Array<number> = []
    await t.send("a")
    await t.work(
      ({ attempt }) => {
        times.push(Date.now())
        throw new RetryJob("busy", { delayMs: [-5, 100, 400, 0][attempt - 1], cause: new Error("429") })
      },
      { retry: { ...HOUR, attempts: 4 } }
    )
    expect(await t.deadLetters(1)).toMatchObject([{ headers: { "__queue.error": "busy: 429" } }])
    expect(t.started.map(({ attempt }) => attempt)).toEqual([1, 2, 3, 4])
    expect(times[2]! - times[1]!).toBeGreaterThanOrEqual(100)
    expect(times[3]! - times[2]!).toBeGreaterThanOrEqual(400)
  })

  it("rejects invalid arguments", () => {
    for (const delayMs of [Number.NaN, Date.now()])
      expect(() => new RetryJob("busy", { delayMs })).toThrow("delayMs must be a number of milliseconds")
    expect(() => new RetryJob({ delayMs: 5 } as never)).toThrow("message must be")
  })

  it("works in a stream, which also retries a schema's defect and reports the death", async () => {
    const t = await setUp(broker)
    const dead = Promise.withResolvers<string>()
    let checks = 0
    const schema = Schema.String.check(Schema.makeFilter(() => checks++ > 0 || expect.unreachable()))
    await t.send("a")
    await JobQueue.use((queue) =>
      queue
        .topic(t.topic, schema)
        .stream({
          retry: { delaysMs: [0, 3_600_000] },
          onError: (error) => Effect.sync(() => t.errors.push(error)),
          onDead: (_, { message }) => Effect.sync(() => dead.resolve(message))
        })
        .pipe(
          Stream.take(2),
          Stream.runForEach((job) => failJob({ ...job }, new RetryJob("busy", { delayMs: 0 })))
        )
    ).pipe(Effect.provide(JobQueue.layer(broker)), Effect.runPromise)
    expect(await dead.promise).toContain("(attempt 3) failed: busy")
    expect(t.errors.join()).toContain("(attempt 1) could not be validated")
  })
})

it("retries a job whose validator throws", async () => {
  const t = await setUp(broker)
  let checks = 0
  const validate = async (value: unknown) => (checks++ === 0 ? down() : { value })
  await t.send("a")
  await t.queue.topic(t.topic, { "~standard": { validate } }).work((job) => t.started.push(job), {
    retry: { delaysMs: [0] },
    onError: (error) => t.errors.push(error)
  })
  await t.untilStarted(1)
  expect([t.started[0]!.attempt, t.codes()]).toEqual([2, ["HANDLER_FAILED"]])
})

describe("a dead job", () => {
  it.each([true, false])("is reported once, with deadLetter: %s", async (deadLetter) => {
    const t = await setUp(broker)
    const dead: Array<string> = []
    const onDead: WorkOptions["onDead"] = ({ value, attempt }, { code }) => dead.push(`${value}#${attempt} ${code}`)
    await t.send("a", "b", Buffer.from("{"))
    const options = { deadLetter, onDead, retry: { delaysMs: [0] } }
    await t.work(({ value }) => (value === "a" ? down() : Promise.reject(new RejectJob())), options)
    await t.untilConfirmed("release a#1", "release a#2", "reject b#1", "reject undefined#1")
    expect(dead.sort()).toEqual(["a#2 HANDLER_FAILED", "b#1 REJECTED", "undefined#1 INVALID_PAYLOAD"])
  })

  it("may go unnoticed with an unknown delivery limit, so the worker warns", async () => {
    const t = await setUp(broker)
    await t.work(down, { ...READ_ONLY, onDead: () => {} })
    expect(t.errors.join()).toContain("onDead misses the jobs")
  })

  it("has a stack trace despite a long message, and loses it in a redrive", async () => {
    const t = await setUp(broker)
    await t.send("a")
    await t.work(function deliver() {
      throw new RejectJob("x".repeat(9_000), { cause: new TypeError("inner") })
    })
    const [letter] = await t.deadLetters(1)
    expect(letter!.headers["__queue.stack"]).toMatch(/at deliver .*Caused by: TypeError: inner/s)
    await t.queue.redrive(t.topic)
    await t.untilStarted(2)
    expect(t.started[1]!.headers).toEqual({})
  })
})
