/** Redrives and discards under faults, with the largest jobs, and in a copy of their cluster. */

import { redriveLogOf, retryTopicOf } from "@chronik-effect/client/jobs/JobTopics.ts"
import { rangesOf, scan } from "@chronik-effect/client/jobs/Pages.ts"
import { loadMarks } from "@chronik-effect/client/letters/RedriveLog.ts"
import { Prng } from "@chronik-effect/core/base/Prng.ts"
import { MAX_MESSAGE_BYTES_LIMIT } from "@chronik-effect/core/config/TopicConfig.ts"
import { Codec } from "@chronik-effect/core/record/RecordBatch.ts"
import { startBroker } from "@chronik-effect/testkit/index.ts"
import * as Effect from "effect/Effect"
import { afterAll, beforeEach, expect, it, onTestFinished } from "vitest"
import { makeProducer } from "../../../../test/support/Producer.ts"
import { mirrorOnce } from "../../../transfer/test/mirror/Commands.ts"
import { startPair } from "../../../transfer/test/mirror/Pair.ts"
import { connectQueue, RejectJob } from "../../src/index.ts"
import { range, setUp } from "./Fixture.ts"

const pair = await startPair()
const broker = pair.source
const admin = broker.adminClient
afterAll(() => pair.close())
beforeEach(() => broker.reset())
const reject = () => Promise.reject(new RejectJob("down"))
const deadOf = async (group: string) => (await admin.jobs({ group })).dead
const isTransactional = ({ request }: { request?: Record<string, unknown> | undefined }) =>
  typeof request?.transactionalId === "string"
const denyTransactions = () =>
  broker.faults.on("InitProducerId", { where: isTransactional }).error("TRANSACTIONAL_ID_AUTHORIZATION_FAILED")

async function withDeadJobs(values: Array<unknown>, configs?: Record<string, string>) {
  const t = await setUp(broker)
  await t.create(1, configs)
  const worker = await t.work(reject, { format: "bytes", onAcknowledged: undefined })
  await t.send(...values)
  await expect.poll(async () => (await deadOf(t.topic)).count).toBe(values.length)
  await worker.stop()
  const countCopies = () =>
    t.withClient(
      Effect.fnUntraced(function* (client) {
        let count = 0
        yield* scan(client, yield* rangesOf(client, retryTopicOf(t.topic, t.topic)), () => count++)
        return count
      })
    )
  return { ...t, untilCopies: (count: number) => expect.poll(countCopies).toBe(count) }
}

it("repeats no job of a redrive that could not store its marks, or whose commit got no response", async () => {
  const t = await withDeadJobs(range(3))
  broker.faults
    .on("Produce", { topic: redriveLogOf(t.topic), where: isTransactional })
    .times(1)
    .error("TOPIC_AUTHORIZATION_FAILED")
  await expect(t.queue.redrive(t.topic)).rejects.toThrow("TOPIC_AUTHORIZATION_FAILED")
  broker.faults.on("EndTxn").times(1).after().disconnect()
  expect((await t.queue.redrive(t.topic)).redriven).toBe(3)
  await t.untilCopies(3)
})

it("names a remedy that needs no space if a discard finds the disk full", async () => {
  const t = await withDeadJobs(range(1))
  const impatient = await connectQueue({ brokers: broker.brokers, requestTimeoutMs: 1_000 })
  onTestFinished(() => impatient.close({ timeoutMs: 0 }))
  const fault = broker.faults.fillDisk()
  await expect(impatient.discard!(t.topic, { all: true })).rejects.toThrow("If a disk is full, first delete a topic")
  fault.remove()
  expect((await deadOf(t.topic)).count).toBe(1)
})

it("takes over from a redrive that pauses before its commit", async () => {
  const t = await withDeadJobs(range(3))
  await using paused = await connectQueue({ brokers: broker.brokers, clientId: "paused" })
  const gate = broker.faults.on("EndTxn", { clientId: "paused" }).hold()
  const first = paused.redrive(t.topic)
  await gate.waitUntilHeld()
  expect((await admin.redrive({ group: t.topic })).redriven).toBe(3)
  gate.open()
  expect(await first).toEqual({ redriven: 0, failed: 0, failures: [] })
  await t.untilCopies(3)
})

it("redrives and discards without transactions", async () => {
  const t = await withDeadJobs(range(3))
  denyTransactions()
  broker.faults.on("EndTxn").error("UNKNOWN_SERVER_ERROR")
  broker.faults
    .on("Produce", { topic: retryTopicOf(t.topic, t.topic) })
    .times(1)
    .error("TOPIC_AUTHORIZATION_FAILED")
  await expect(t.queue.redrive(t.topic)).rejects.toThrow("TOPIC_AUTHORIZATION_FAILED")
  await expect(admin.discard({ group: t.topic, id: undefined })).rejects.toThrow('Specify either "id"')
  expect(await admin.discard({ group: t.topic, id: "0:1" })).toEqual({ discarded: 1 })
  expect((await t.queue.redrive(t.topic)).redriven).toBe(2)
  expect((await deadOf(t.topic)).count).toBe(0)
  await t.untilCopies(2)
})

it.each(["slow", "stuck"])("lets no discard succeed beside a %s redrive without transactions", async (kind) => {
  const t = await withDeadJobs(range(3))
  denyTransactions()
  const gate = broker.faults.on("Produce", { topic: retryTopicOf(t.topic, t.topic) }).hold()
  await using patient = await connectQueue({ brokers: broker.brokers, requestTimeoutMs: 100_000 })
  const redriven = patient.redrive(t.topic)
  await gate.waitUntilHeld()
  const discarded = t.queue.discard(t.topic, { all: true })
  const claims = async () => (await t.withClient((client) => loadMarks(client, t.topic, `dlq.${t.topic}`))).claims.size
  await expect.poll(claims).toBe(2)
  if (kind === "stuck") await expect(discarded).rejects.toThrow("a redrive may have sent some of them")
  gate.open()
  if (kind === "slow") expect(await discarded).toEqual({ discarded: 0 })
  expect((await redriven).redriven).toBe(3)
  await expect.poll(claims).toBe(0)
  await t.untilCopies(3)
})

it("reports that a failed redrive without transactions may have sent a discarded job", async () => {
  const t = await withDeadJobs(range(2))
  denyTransactions()
  broker.faults
    .on("Produce", { topic: retryTopicOf(t.topic, t.topic) })
    .after()
    .error("UNKNOWN_SERVER_ERROR")
  await expect(t.queue.redrive(t.topic, { id: "0:0" })).rejects.toThrow("UNKNOWN_SERVER_ERROR")
  await t.untilCopies(1)
  expect(await t.queue.discard(t.topic, { id: "0:1" })).toEqual({ discarded: 1 })
  await expect(t.queue.discard(t.topic, { id: "0:0" })).rejects.toThrow("a redrive may have sent some of them")
})

it("redrives and retries the largest job", { timeout: 180_000 }, async () => {
  const value = new Prng(1).bytes(MAX_MESSAGE_BYTES_LIMIT - 124)
  const t = await withDeadJobs([value], { "max.message.bytes": `${MAX_MESSAGE_BYTES_LIMIT}` })
  expect(await t.queue.redrive(t.topic)).toEqual({ redriven: 1, failed: 0, failures: [] })
  await t.work(({ attempt }) => attempt === 1 && Promise.reject(new Error("down")), {
    format: "bytes",
    retry: { delaysMs: [300] },
    onAcknowledged: undefined
  })
  await t.untilStarted(3)
  expect(new Set(t.started.map(({ id, topic }) => `${id} ${topic}`)).size).toBe(1)
  expect(
    t.started.map((job) => [job.attempt, job.value instanceof Uint8Array && Buffer.compare(job.value, value)])
  ).toEqual([
    [1, 0],
    [1, 0],
    [2, 0]
  ])
})

it("follows a limit for decompressed records that is raised after the queue's topics exist", async () => {
  const name = "max.decompressed.message.bytes"
  const strict = await startBroker({ config: { [name]: "1000" } })
  onTestFinished(() => strict.close())
  const t = await setUp(strict)
  await t.work(() => Promise.reject(new Error("down")), { retry: { delaysMs: [300] } })
  await t.send("a")
  await t.untilConfirmed("release a#1", "release a#2")
  await strict.adminClient.alterConfigs({ kind: "topic", name: t.topic, set: { [name]: "2000020" } })
  const job = { value: Buffer.from(`"${"x".repeat(2_000_000)}"`), timestamp: Date.now() }
  await t.withClient((client) =>
    Effect.flatMap(makeProducer(client, { codec: Codec.GZIP }), ({ send }) => send(t.topic, 0, [job]))
  )
  expect((await t.deadLetters(2)).map(({ value }) => value.length)).toEqual([3, job.value.length])
  expect(t.errors.map(({ code }) => code)).toEqual(Array(4).fill("HANDLER_FAILED"))
  expect((await t.queue.redrive(t.topic)).redriven).toBe(2)
})

it("recognizes the marks in a copy that had no cutover, but not in another topic", async () => {
  const t = await withDeadJobs(range(3))
  await t.queue.redrive(t.topic, { id: "0:0" })
  await admin.discard({ group: t.topic, id: "0:2" })
  await mirrorOnce(pair)
  const target = await pair.connect(pair.target)
  const remaining = async (topic: string) =>
    (await Effect.runPromise(loadMarks(target, t.topic, topic))).remaining({ partition: 0, from: 0, end: 3 })
  expect(await remaining(`dlq.${t.topic}`)).toMatchObject([{ from: 1, end: 2 }])
  expect(await remaining(t.topic)).toMatchObject([{ from: 0, end: 3 }])
})
