/** The requests of a read do not grow with its partitions or topics. */
import { rmSync } from "node:fs"
import { makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import type { InternalClient } from "@chronik-effect/server/admin/caller/InternalClient.ts"
import { recordHandlers } from "@chronik-effect/server/admin/handlers/RecordHandlers.ts"
import { startBroker } from "@chronik-effect/testkit/index.ts"
import { Effect, Stream } from "effect"
import { Kafka, logLevel } from "kafkajs"
import { afterAll, beforeAll, expect, it, onTestFinished } from "vitest"
import { temporaryDirectory } from "../../../../../test/support/BrokerProcess.ts"
import { commandLine } from "../../../../../test/support/CommandLine.ts"

const WIDTHS = { narrow: 2, wide: 60 }
const MANY = Array.from({ length: 30 }, (_, at) => `many${at}`)
const topics = [...Object.entries(WIDTHS).map(([name, partitions]) => ({ name, partitions })), ...MANY]
const broker = await startBroker({ topics })
afterAll(() => broker.close())

/** Each partition gets three records, and a marker after each of them. */
beforeAll(async () => {
  const kafka = new Kafka({ brokers: [broker.bootstrap], logLevel: logLevel.NOTHING })
  const producer = kafka.producer({ transactionalId: "fill" })
  await producer.connect()
  for (const value of ["a", "b", "c"]) {
    const transaction = await producer.transaction()
    for (const [topic, length] of Object.entries(WIDTHS))
      await transaction.send({ topic, messages: Array.from({ length }, (_, partition) => ({ partition, value })) })
    await transaction.commit()
  }
  await producer.disconnect()
  for (const topic of MANY) await broker.produce(topic, { value: "a" })
  // It waits for the markers.
  await broker.topic("wide").records()
}, 60_000)

/** Returns the number of requests by API. */
async function requestsOf(work: () => Promise<void>): Promise<Record<string, number>> {
  const before = broker.requests().length
  await work()
  const counts: Record<string, number> = {}
  for (const { api } of broker.requests().slice(before)) counts[api] = (counts[api] ?? 0) + 1
  expect(counts.Fetch).toBeGreaterThan(0)
  return counts
}

it.each([
  ["--from earliest", "a\nb\nc\n"],
  ["--from -1h", "a\nb\nc\n"],
  ["--from 2", "b\nc\n"],
  ["--from -2", "b\nc\n"],
  ["--group preview --dry-run", "a\nb\nc\n"]
])("consume %s", async (flags, lines) => {
  const consume = (topic: keyof typeof WIDTHS) =>
    requestsOf(async () => {
      const printed = await commandLine("consume", topic, ...flags.split(" "), "-b", broker.bootstrap)
      expect(printed).toMatchObject({ code: 0, stdout: lines.repeat(WIDTHS[topic]) })
    })
  // The first use of a group makes the broker create the offsets topic.
  await consume("narrow")
  expect(await consume("wide")).toEqual(await consume("narrow"))
})

it.each([{}, { from: { last: 2 } }, { from: { timeMs: 1 } }, { search: "B" }])("admin.records(%j)", async (more) => {
  // The kit does not list a node's requests to itself. A read uses no other member of the internal client.
  const kafka = { dedicated: Effect.orDie(makeKafkaClient({ bootstrap: broker.bootstrap })) } as InternalClient
  const { Records } = recordHandlers(kafka, undefined, Effect.succeed(0))
  const read = (topic: keyof typeof WIDTHS) =>
    requestsOf(async () => {
      const records = await Effect.runPromise(Stream.runCollect(Records({ topic, ...more })))
      expect(records.filter(({ value }) => value === "b")).toHaveLength(WIDTHS[topic])
    })
  expect(await read("wide")).toEqual(await read("narrow"))
})

it("backup", async () => {
  const backUp = (...names: ReadonlyArray<string>) =>
    requestsOf(async () => {
      const flags = names.flatMap((name) => ["--topic", name])
      const directory = temporaryDirectory()
      onTestFinished(() => rmSync(directory, { recursive: true }))
      const printed = await commandLine("backup", directory, ...flags, "-b", broker.bootstrap)
      expect(printed).toMatchObject({ code: 0 })
    })
  expect(await backUp("wide", ...MANY)).toEqual(await backUp("narrow"))
})
