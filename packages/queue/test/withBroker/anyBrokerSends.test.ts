/** What a job keeps from `send` on: its id and its value. */
import { randomBytes, randomUUID } from "node:crypto"
import { withWait } from "@chronik-effect/client/jobs/JobHeaders.ts"
import { listJobs } from "@chronik-effect/client/letters/JobList.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { Effect, Schema } from "effect"
import { expect, it } from "vitest"
import { JobQueue } from "../../src/effect.ts"
import { anyBroker, setUp } from "./Fixture.ts"

const broker = await anyBroker()
const down = () => Promise.reject(new Error("down"))
const UUID = /^[\da-f]{8}-[\da-f]{4}-[1-8][\da-f]{3}-[89ab][\da-f]{3}-[\da-f]{12}$/

it.each([0, 1])("a job with a delay of %i has one id in its attempts, its letter and its redrive", async (delayMs) => {
  const t = await setUp(broker)
  const { id } = await t.queue.send(t.topic, "a", { delayMs })
  expect(id).toMatch(UUID)
  await t.work(() => t.started.length <= 2 && down(), { retry: { delaysMs: [250] } })
  expect(await t.deadLetters(1)).toMatchObject([{ id }])
  await t.queue.redrive(t.topic)
  await t.untilStarted(3)
  expect(t.started.map((job) => [job.id, job.headers])).toEqual(Array(3).fill([id, {}]))
})

it("equal jobs have different ids, also with forwarded headers", async () => {
  const t = await setUp(broker)
  const sent = await t.send("a", "a")
  sent.push(await t.queue.send(t.topic, "a", { headers: { "__queue.id": sent[0]!.id } }))
  await t.work()
  await t.untilStarted(3)
  expect([...new Set(t.started.map(({ id }) => id))].sort()).toEqual(sent.map(({ id }) => id).sort())
})

it("a due time in the past means now", async () => {
  const t = await setUp(broker)
  expect(await t.queue.send(t.topic, "a", { delayMs: -5_000 })).toMatchObject({ offset: 0 })
  await expect(t.queue.send(t.topic, "a", { delayMs: Number.NaN })).rejects.toThrow("delayMs")
})

it.each(["CreateTime", "LogAppendTime"])("a job without room for its id still has one, with %s", async (type) => {
  const t = await setUp(broker)
  const value = randomBytes(2_000)
  await t.create(1, { "max.message.bytes": `${buildBatch([{ value }]).length}`, "message.timestamp.type": type })
  const { id } = await t.queue.send(t.topic, value)
  await expect(t.queue.send(t.topic, randomBytes(2_001))).rejects.toThrow("MESSAGE_TOO_LARGE")
  await t.work(down, { format: "bytes", retry: { delaysMs: [250] } })
  await t.untilStarted(2)
  expect(id).toMatch(UUID)
  expect(t.started).toMatchObject([{ id }, { id }])
})

it("a job without room for its defaults, or a delayed one without room for its id, is rejected", async () => {
  const t = await setUp(broker)
  const value = randomBytes(2_000)
  const waiting = withWait({ key: null, value, headers: [] }, { delayMs: 1, sinceMs: 0 })
  await t.create(1, { "max.message.bytes": `${buildBatch([waiting]).length}` })
  await expect(t.queue.send(t.topic, value, { delayMs: 1 })).rejects.toThrow("MESSAGE_TOO_LARGE")
  const validate = (input: unknown) => ({ value: { key: randomUUID(), ...Object(input) } })
  const topic = t.queue.topic(t.topic, { "~standard": { validate } })
  await expect(topic.send({ text: "x".repeat(1_990) })).rejects.toThrow("MESSAGE_TOO_LARGE")
})

it("a random default is the same in each attempt", async () => {
  const t = await setUp(broker)
  const validate = (input: unknown) => ({ value: { key: randomUUID(), ...Object(input) } })
  const topic = t.queue.topic(t.topic, { "~standard": { validate } })
  const { id } = await topic.send({})
  await topic.work((job) => t.started.push(job) && down(), { retry: { delaysMs: [0] }, onError: () => {} })
  await t.untilStarted(2)
  expect(t.started[1]).toMatchObject({ id, value: t.started[0]!.value })
})

it("a random default that an Effect schema omits is stored", async () => {
  const t = await setUp(broker)
  const key = Schema.String.pipe(Schema.withDecodingDefaultKey(Effect.sync(randomUUID), { encodingStrategy: "omit" }))
  await JobQueue.use((queue) => queue.topic(t.topic, Schema.Struct({ key })).send({ key: "" })).pipe(
    Effect.provide(JobQueue.layer(broker)),
    Effect.runPromise
  )
  await t.work()
  await t.untilStarted(1)
  expect(t.started[0]!.value).toEqual({ key: expect.stringMatching(UUID) })
})

it("rejects a valid name that collides with that of another topic", async () => {
  const { queue, topic } = await setUp(broker)
  await queue.send(`${topic}.created`, 1)
  // Apache Kafka creates a topic in the background, and names the collision only to an explicit creation.
  const advice = process.env.QUEUE_TEST_BROKERS ? "Create the topic first" : 'whose name differs only in "." and "_"'
  await expect(queue.send(`${topic}_created`, 1)).rejects.toThrow(advice)
})

it.each([0, 250])("a job with a delay of %i ms keeps the id that its sender has chosen", async (delayMs) => {
  const t = await setUp(broker)
  const id = "order 42: Zoë"
  expect(await t.queue.send(t.topic, "a", { id, delayMs })).toMatchObject({ id })
  await t.work(() => t.started.length <= 2 && down(), { retry: { delaysMs: [250] } })
  expect(await t.deadLetters(1)).toMatchObject([{ id }])
  const { dead } = await t.withClient((client) => listJobs(client, t.topic, { id }))
  expect(dead.jobs).toMatchObject([{ jobId: id }])
  expect(await t.withClient((client) => listJobs(client, t.topic, { id: "down" }))).toMatchObject({
    dead: { jobs: [] }
  })
  expect(await t.queue.redrive(t.topic, { id })).toMatchObject({ redriven: 1 })
  await t.untilStarted(3)
  expect(t.started.map((job) => [job.id, job.headers])).toEqual(Array(3).fill([id, {}]))
})

it("each run of a send effect stores a job, and keeps its id only if the caller gave one", async () => {
  const t = await setUp(broker)
  await JobQueue.use((queue) => {
    const jobs = queue.topic(t.topic, Schema.String)
    const [chosen, other] = [jobs.send("a", { id: "same" }), jobs.send("b")]
    return Effect.all([chosen, chosen, other, other])
  }).pipe(Effect.provide(JobQueue.layer(broker)), Effect.runPromise)
  await t.work()
  await t.untilStarted(4)
  const idsOf = (value: string) => [...new Set(t.started.filter((job) => job.value === value).map(({ id }) => id))]
  expect([idsOf("a"), idsOf("b").length]).toEqual([["same"], 2])
})

it("rejects an id that a redrive could not name, and a job that has no room for its id", async () => {
  const t = await setUp(broker)
  const value = randomBytes(2_000)
  await t.create(1, { "max.message.bytes": `${buildBatch([{ value }]).length}` })
  for (const id of ["", "a,b", "0:12", "a\n", "\ud800", "a".repeat(201), 42 as never])
    await expect(t.queue.send(t.topic, "a", { id })).rejects.toThrow("id must be a string of 1 to 200 characters")
  await expect(t.queue.send(t.topic, value, { id: "a" })).rejects.toThrow("MESSAGE_TOO_LARGE")
})
