/** The clients of the admin port, against real nodes in this process. */
import * as http from "node:http"
import type { AddressInfo } from "node:net"
import { Effect, Stream } from "effect"
import { Kafka, logLevel } from "kafkajs"
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest"
import type { AdminApi } from "../../src/admin/AdminApi.ts"
import { AdminClient } from "../../src/admin/index.ts"
import { connectAdmin } from "../../src/admin/promises.ts"
import { type Broker, startBroker } from "../../src/testing.ts"

let broker: Broker
let admin: AdminApi
beforeAll(async () => {
  broker = await startBroker({ adminPort: 0 })
  admin = connectAdmin({ address: broker.admin })
})
afterAll(() => broker.close())

describe("with promises", () => {
  it("creates a topic, produces, consumes and disconnects", async () => {
    expect(await admin.createTopic({ topic: "orders", partitions: 2 })).toEqual({ partitions: 2, replicationFactor: 1 })
    await admin.produce({ topic: "orders", records: [{ key: "a", value: "0" }] })
    const seen: Array<string | null> = []
    for await (const { value } of admin.records({ topic: "orders", from: "earliest", follow: true })) {
      seen.push(value)
      if (seen.length === 3) break
      await admin.produce({ topic: "orders", records: [{ key: "a", value: String(seen.length) }] })
    }
    expect(seen).toEqual(["0", "1", "2"])
    expect(await admin.deleteTopic({ topic: "orders" })).toBeUndefined()
  })

  it("deletes records, and does not unregister a running node", async () => {
    await admin.createTopic({ topic: "short" })
    await admin.produce({ topic: "short", records: [{ value: "a" }, { value: "b" }, { value: "c" }] })
    expect(await admin.deleteRecords({ topic: "short", partition: 0, offset: 1 })).toEqual({ startOffset: 1 })
    expect(await admin.deleteRecords({ topic: "short", partition: 0 })).toEqual({ startOffset: 3 })
    await expect(admin.forgetNode({ node: 1 })).rejects.toMatchObject({
      message: expect.stringContaining("is up. Stop it first")
    })
  })

  it("reports when a group rebalances", async () => {
    await admin.createTopic({ topic: "shared" })
    const kafka = new Kafka({ brokers: [broker.bootstrap], logLevel: logLevel.NOTHING })
    const consumer = kafka.consumer({ groupId: "billing" })
    await consumer.subscribe({ topic: "shared" })
    await consumer.run({ eachMessage: async () => {} })
    for await (const event of admin.events({ kinds: ["rebalanced"], last: 10 })) {
      expect(event).toMatchObject({ group: "billing", text: expect.stringContaining("1 member") })
      break
    }
    await consumer.disconnect()
  })

  it("receives an empty NDJSON body for a stream without items", async () => {
    const response = await fetch(`http://${broker.admin}/api/Events?follow=false`)
    expect(await response.text()).toMatch(/^\n*$/)
    expect(response.headers.get("content-type")).toMatch(/^application\/x-ndjson/)
    expect(
      await admin
        .events({ kinds: ["no-such-kind"], last: 10, follow: false })
        [Symbol.asyncIterator]()
        .next()
    ).toEqual({ done: true })
  })

  it("skips the line null, with which older nodes end a stream without items", async () => {
    const old = http.createServer((_, response) => response.end("null\n"))
    onTestFinished(() => void old.close())
    await new Promise<void>((listening) => old.listen(0, "127.0.0.1", listening))
    const client = connectAdmin({ address: `127.0.0.1:${(old.address() as AddressInfo).port}` })
    expect(await client.events({ follow: false })[Symbol.asyncIterator]().next()).toEqual({ done: true })
  })

  it.each([
    ["NotFound", () => admin.topic({ topic: "nobody" })],
    ["NotFound", () => admin.records({ topic: "nobody" })[Symbol.asyncIterator]().next()],
    ["InvalidInput", () => admin.createTopic({ topic: "a b" })],
    ["Unreachable", () => connectAdmin({ address: "127.0.0.1:1" }).status()],
    ["Unreachable", () => connectAdmin({ address: "127.0.0.1:1" }).events()[Symbol.asyncIterator]().next()]
  ])("reports %s with a message (%#)", async (tag, ask) => {
    const error = await ask().then(
      () => undefined,
      (cause: unknown) => cause
    )
    expect(error).toMatchObject({ _tag: tag, message: expect.stringMatching(/\.$|UNKNOWN|INVALID/) })
  })

  it("reports a call that an older node lacks, and a port that is not an admin port", async () => {
    const responses = ['{"_tag":"UnknownCall","message":"There is no call."}', "<html>"]
    const old = http.createServer((_, response) => response.writeHead(404).end(responses.shift()))
    await new Promise<void>((listening) => old.listen(0, "127.0.0.1", listening))
    const client = connectAdmin({ address: `127.0.0.1:${(old.address() as AddressInfo).port}` })
    await expect(client.fibers()).rejects.toMatchObject({ _tag: "Unsupported" })
    await expect(client.fibers()).rejects.toMatchObject({
      _tag: "Unreachable",
      message: expect.stringContaining("is not an admin port")
    })
    old.close()
  })
})

it("is a service with a layer and typed errors", async () => {
  const program = Effect.gen(function* () {
    const client = yield* AdminClient
    const { version } = yield* client.status()
    const missing = yield* client.topic({ topic: "nobody" }).pipe(
      Effect.as("there"),
      Effect.catchTag("NotFound", () => Effect.succeed("not there"))
    )
    yield* client.createTopic({ topic: "effects" })
    yield* client.produce({ topic: "effects", records: [{ value: "a" }, { value: "b" }] })
    const records = yield* Stream.runCollect(client.records({ topic: "effects" }))
    return { version, missing, values: records.map(({ value }) => value) }
  })
  const found = await Effect.runPromise(Effect.provide(program, AdminClient.layer({ address: broker.admin })))
  expect(found).toEqual({ version: expect.any(String), missing: "not there", values: ["a", "b"] })
})
