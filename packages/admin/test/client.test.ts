/** The clients of the admin port, against real nodes in this process. */
import type { RequestListener } from "node:http"
import { inspect } from "node:util"
import { type EmbeddedBroker, startEmbedded } from "@chronik-effect/embedded/index.ts"
import { OVERLOADED } from "@chronik-effect/server/admin/http/RequestPlaces.ts"
import { Effect, Fiber, Latch, Layer, Schema, Stream } from "effect"
import { FetchHttpClient, HttpClient } from "effect/http"
import { RpcClient, RpcSerialization } from "effect/rpc"
import { TestClock } from "effect/testing"
import { CompressionTypes, Kafka, logLevel } from "kafkajs"
import { afterAll, beforeAll, describe, expect, expectTypeOf, it } from "vitest"
import type { AdminApi } from "../src/api/AdminApi.ts"
import { queuedCall } from "../src/client/CallQueue.ts"
import { AdminClient, AdminRpcs, AdminSchemas, NotFound, Unavailable } from "../src/index.ts"
import { AdminError, CALLS, connectAdmin, isAdminError } from "../src/promises.ts"
import { serve, serveExit } from "./Servers.ts"

let broker: EmbeddedBroker
let admin: AdminApi
beforeAll(async () => {
  broker = await startEmbedded({ adminPort: 0 })
  admin = connectAdmin({ address: broker.admin })
})
afterAll(() => broker.close())

const hangingUp = async () => connectAdmin({ address: await serve((request) => request.socket.destroy()) })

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
        .events({ kinds: ["node-removed"], last: 10, follow: false })
        [Symbol.asyncIterator]()
        .next()
    ).toEqual({ done: true })
  })

  it.each([
    ["NotFound", () => admin.topic({ topic: "nobody" })],
    ["NotFound", () => admin.records({ topic: "nobody" })[Symbol.asyncIterator]().next()],
    ["InvalidInput", () => admin.createTopic({ topic: "a b" })],
    ["Unreachable", async () => (await hangingUp()).status()],
    ["Unreachable", async () => (await hangingUp()).events()[Symbol.asyncIterator]().next()]
  ])("reports %s with a message (%#)", async (tag, ask) => {
    const error = await ask().then(
      () => undefined,
      (cause: unknown) => cause
    )
    expect(error).toMatchObject({ _tag: tag, message: expect.stringMatching(/\.$|UNKNOWN|INVALID/) })
  })

  it("has a method for every call of the group", () => {
    expect(Object.keys(admin).map((name) => name.toLowerCase())).toEqual(
      [...AdminRpcs.requests.keys()].map((tag) => tag.toLowerCase())
    )
    expect(CALLS).toMatchObject({ topics: false, records: true })
  })

  it("accepts an API name or an event kind from a string, but no misspelled literal", async () => {
    const text: string = "node-removed"
    expect(
      await admin
        .events({ kinds: [text], follow: false })
        [Symbol.asyncIterator]()
        .next()
    ).toMatchObject({ done: true })
    // @ts-expect-error: the kind is misspelled
    admin.events({ kinds: ["node-remove"] })
  })
})

describe("a program that was written for the last release", () => {
  const recordsOf = (topic: string, limit?: number) =>
    Effect.runPromise(Stream.runCollect(Stream.fromAsyncIterable(admin.records({ topic, limit }), (error) => error)))

  it("copies a record with the current time, and with or without its partition", async () => {
    await admin.createTopic({ topic: "copies" })
    await admin.produce({ topic: "copies", records: [{ value: "a" }] })
    const record = { ...(await recordsOf("copies"))[0]!, timestampMs: 1 }
    await admin.produce({ topic: "copies", records: [record] })
    expect((await recordsOf("copies"))[1]!.timestampMs).not.toBe(1)
    const { partition: _, ...anywhere } = record
    await admin.produce({ topic: "copies", records: [anywhere, { ...record, partition: undefined }] })
    expect(await recordsOf("copies")).toHaveLength(4)
  })

  it("rejects a row that is spread into another call, and changes nothing", async () => {
    await admin.createTopic({ topic: "spread" })
    const row = (await admin.topics({ search: "spread" })).topics[0]!
    const request = { ...row, partitions: 3 }
    const error = { _tag: "InvalidInput", message: expect.stringContaining("The known fields are topic, partitions.") }
    await expect(admin.addPartitions(request)).rejects.toMatchObject(error)
    const withEffect = AdminClient.make({ address: broker.admin }).addPartitions(request)
    expect(await Effect.runPromise(Effect.flip(withEffect))).toMatchObject(error)
    expect((await admin.topic({ topic: "spread" })).partitions).toHaveLength(1)
  })

  it("passes Infinity as a limit", async () => {
    await admin.createTopic({ topic: "unlimited" })
    await admin.produce({ topic: "unlimited", records: [{ value: "a" }] })
    expect(await recordsOf("unlimited", Number.POSITIVE_INFINITY)).toHaveLength(1)
    expect(await admin.topics({ limit: Number.POSITIVE_INFINITY })).toMatchObject({ leftOut: 0 })
    expect(await admin.traces({ limit: Number.POSITIVE_INFINITY })).not.toEqual([])
  })

  it("reads a batch that is larger than the 16 MiB that effect/rpc accepts by default", async () => {
    await admin.createTopic({ topic: "large" })
    const producer = new Kafka({ brokers: [broker.bootstrap], logLevel: logLevel.NOTHING }).producer()
    await producer.connect()
    // JSON needs six characters for each of these bytes.
    const messages = Array.from({ length: 50 }, () => ({ value: "\0".repeat(60_000) }))
    await producer.send({ topic: "large", compression: CompressionTypes.GZIP, messages })
    await producer.disconnect()
    expect((await recordsOf("large")).length).toBe(50)
  })
})

it("does not take an undefined user for the default user of a quota", async () => {
  // `never` stands for a program without `exactOptionalPropertyTypes`.
  const request = { entity: { user: undefined as never }, set: { producer_byte_rate: 1 } }
  await expect(admin.alterQuotas(request)).rejects.toMatchObject({ _tag: "InvalidInput" })
  expect(await admin.quotas()).toEqual([])
})

describe("errors", () => {
  const caught = (call: Promise<unknown>) => call.catch((error: unknown) => error)
  const died = (defect: unknown) => ({ _tag: "Failure", cause: [{ _tag: "Die", defect }] })

  it("are recognized by the guards, and have Kafka's error code", async () => {
    await admin.createTopic({ topic: "twice" })
    const error = await caught(admin.createTopic({ topic: "twice" }))
    expect(error).toBeInstanceOf(Error)
    expect(error instanceof AdminError && error.name).toBe("AdminError(InvalidInput)")
    expect(isAdminError(error, "InvalidInput") && error.code).toBe("TOPIC_ALREADY_EXISTS")
    expect(isAdminError(error, "NotFound")).toBe(false)
    for (const other of [new Error("x"), { _tag: "NotFound" }, undefined]) expect(isAdminError(other)).toBe(false)
  })

  it.each([
    ["createTopic", { topic: "typo", partitons: 3 }, '"partitons"'],
    ["produce", { topic: "typo", records: [{ value: "a", kye: "b" }] }, '"records[0].kye"'],
    ["spreadReplicas", { dryRun: true }, '"dryRun"'],
    ["createTopic", { topic: "typo", partitions: "3" }, "partitions"],
    ["createTopic", undefined, "topic"]
  ] as const)("%s rejects the request %j without sending it", async (name, request, field) => {
    const address = await serve((_, response) => response.writeHead(500).end())
    const rejected = { _tag: "InvalidInput", message: expect.stringContaining(field) }
    // `never` stands for a caller without types.
    await expect(connectAdmin({ address })[name](request as never)).rejects.toMatchObject(rejected)
    const effect: Effect.Effect<unknown, unknown> = AdminClient.make({ address })[name](request as never)
    expect(await Effect.runPromise(Effect.flip(effect))).toMatchObject(rejected)
  })

  it.each([
    ["Unsupported", died("Unknown request tag: Fibers"), "older than this client"],
    ["Defect", died({ name: "Error", message: "broken" }), "broken"],
    ["Defect", { _tag: "Success", value: 7 }, "is not valid"],
    ["Unavailable", { _tag: "Failure", cause: [{ _tag: "Interrupt", fiberId: 1 }] }, "canceled the call"]
  ])("reports %s for the exit %j", async (_tag, exit, text) => {
    const error = await caught(connectAdmin({ address: await serveExit(exit) }).fibers())
    expect(error).toMatchObject({ _tag, message: expect.stringContaining(text) })
  })

  it.each([
    [401, '{"_tag":"Unauthorized","message":"No key."}', "Unauthorized", "No key."],
    [404, "<html>", "Unreachable", "is not an admin port"],
    [200, "<html>\n", "Unreachable", "Cannot connect"]
  ])("reports HTTP status %d with the body %j as %s", async (status, body, _tag, text) => {
    const address = await serve((_, response) => response.writeHead(status).end(body))
    const error = await caught(connectAdmin({ address }).fibers())
    expect(error).toMatchObject({ _tag, message: expect.stringContaining(text) })
  })

  it.each<RequestListener>([(request) => request.socket.destroy(), (_, response) => response.end()])(
    "contain neither the admin key nor a password (%#)",
    async (listener) => {
      const client = connectAdmin({ address: await serve(listener), key: "secret-key" })
      const printed = inspect(await caught(client.setPassword({ user: "alice", password: "secret-password" })), {
        depth: 20,
        customInspect: false
      })
      expect(printed).toContain("Cannot connect")
      expect(printed).not.toContain("secret-")
    }
  )

  it.each([
    ["key", () => ({ address: broker.admin, key: "secret-key\nsecond line" })],
    ["address", () => ({ address: `http://alice:secret-password@${broker.admin}` })]
  ])("do not repeat an invalid %s", async (name, options) => {
    const error = await caught(connectAdmin(options()).status())
    expect(inspect(error, { depth: 20, customInspect: false })).not.toContain("secret-")
    expect(error).toMatchObject({ _tag: "InvalidInput", message: expect.stringContaining(name) })
  })

  it("differ by call in the Effect client", () => {
    expectTypeOf<NotFound>().toExtend<Effect.Error<ReturnType<AdminClient["topic"]>>>()
    expectTypeOf<NotFound>().not.toExtend<Effect.Error<ReturnType<AdminClient["status"]>>>()
    expect(Schema.is(AdminSchemas.Topic.errorSchema)(new NotFound({ message: "" }))).toBe(true)
  })
})

it("serves a plain RpcClient over the exported group", async () => {
  const program = Effect.gen(function* () {
    const client = yield* RpcClient.make(AdminRpcs)
    yield* client.CreateTopic({ topic: "plain" })
    yield* client.Produce({ topic: "plain", records: [{ value: "a" }] })
    const [record] = yield* Stream.runCollect(client.Records({ topic: "plain" }))
    return [record?.value, yield* Effect.flip(client.Topic({ topic: "nobody" }))]
  })
  const protocol = RpcClient.layerProtocolHttp({ url: `http://${broker.admin}/rpc` }).pipe(
    Layer.provide([FetchHttpClient.layer, RpcSerialization.layerNdjson])
  )
  const [value, error] = await Effect.runPromise(program.pipe(Effect.scoped, Effect.provide(protocol)))
  expect(value).toBe("a")
  expect(error instanceof NotFound && isAdminError(error, "NotFound")).toBe(true)
})

it("sends its requests with the given HttpClient", async () => {
  const urls: Array<string> = []
  const program = HttpClient.HttpClient.use((http) => {
    const httpClient = HttpClient.tap(http, ({ request }) => Effect.sync(() => urls.push(request.url)))
    return AdminClient.make({ address: broker.admin, httpClient }).status()
  })
  await Effect.runPromise(Effect.provide(program, FetchHttpClient.layer))
  expect(urls).toEqual([`http://${broker.admin}/rpc`])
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

const all = async <A>(items: AsyncIterable<A>): Promise<Array<A>> =>
  Effect.runPromise(Stream.runCollect(Stream.fromAsyncIterable(items, (error) => error)))

it.each([
  ["text", "\ufeffé€😀 and more"],
  ["binary", Uint8Array.of(255, 1, 2, 3, 4, 5, 6, 7, 8, 9)]
])("copies a truncated %s record exactly, or not at all", async (topic, value) => {
  const headers = [
    { name: "a", value: null },
    { name: "a", value },
    { name: "\ufeffb", value: "" },
    { name: "", nameBase64: "/w==", value: "" }
  ]
  await admin.createTopic({ topic })
  await admin.produce({ topic, records: [{ key: value, value, headers }] })
  const row = (await all(admin.records({ topic, valueBytesMax: 7, bytes: true })))[0]!
  expect(row.headers.map(({ nameBase64 }) => nameBase64)).toEqual([undefined, undefined, "77u/Yg==", "/w=="])
  const copyAsJson = async (bytes: boolean) => {
    const line = await (
      await fetch(`http://${broker.admin}/api/Records?topic=${topic}&limit=1&valueBytesMax=7&bytes=${bytes}`)
    ).text()
    const request = {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: `{"topic":"${topic}","records":[${line}]}`
    }
    return (await fetch(`http://${broker.admin}/api/Produce`, request)).text()
  }
  await expect(admin.produce({ topic, records: [{ ...row, bytes: undefined }] })).rejects.toThrow("is truncated")
  await expect(admin.produce({ topic, records: [row, { ...row, partition: 1 }] })).rejects.toThrow("no partition 1")
  expect(await copyAsJson(false)).toContain("is truncated")
  await copyAsJson(true)
  const edited = { ...row, value: "new", base64: [] }
  await expect(admin.produce({ topic, records: [edited] })).rejects.toThrow('remove "truncatedAt"')
  await admin.produce({ topic, records: [row, { ...edited, truncatedAt: undefined }] })
  const same = { bytes: row.bytes, headers: row.headers }
  expect(await all(admin.records({ topic, bytes: true }))).toMatchObject([same, same, same, { value: "new" }])
})

it.each([
  [{ timeout: 5 }, 'Did you mean "timeoutMs"?'],
  [{ timeoutMs: Number.NaN }, "must be a positive number"],
  [{ user: "alice", password: undefined }, 'set both "user" and "password"'],
  [{ user: "alice" }, 'set both "user" and "password"'],
  [{ username: "alice", password: "secret" }, 'set both "user" and "password"'],
  [{ key: 7 }, '"key" must be a string']
])("rejects the options %j", async (options, reason) => {
  await expect(connectAdmin({ address: broker.admin, ...(options as object) }).status()).rejects.toThrow(reason)
})

it("queues the calls and streams of several clients while open streams take most of the node's limit", async () => {
  await admin.createTopic({ topic: "many" })
  await admin.produce({ topic: "many", records: [{ value: "a" }] })
  const open = await Promise.all(Array.from({ length: 56 }, () => fetch(`http://${broker.admin}/api/Events`)))
  const calls = Array.from({ length: 120 }, (_, i) => {
    const client = connectAdmin({ address: broker.admin })
    return i % 10 === 0 ? all(client.records({ topic: "many" })) : client.topic({ topic: "many" })
  })
  expect(await Promise.all(calls)).toHaveLength(120)
  await Promise.all(open.map(({ body }) => body?.cancel()))
})

describe("the queue", () => {
  const outcomes = (calls: ReadonlyArray<Effect.Effect<unknown, AdminError>>) =>
    Effect.gen(function* () {
      const running = yield* Effect.forkChild(
        Effect.forEach(calls, Effect.match({ onSuccess: () => "done", onFailure: ({ message }) => message }), {
          concurrency: "unbounded"
        })
      )
      while (running.pollUnsafe() === undefined) yield* TestClock.adjust(100)
      return [...new Set(yield* Fiber.join(running))]
    }).pipe(Effect.provide(TestClock.layer()), Effect.runPromise)
  const many = (kind: "call" | "wait", call: Effect.Effect<unknown, AdminError>) =>
    Array.from({ length: 100 }, () => queuedCall("n", kind, 1_000, call))

  it("does not count toward the timeout", async () => {
    expect(await outcomes(many("call", Effect.sleep(700)))).toEqual(["done"])
  })

  it("lets a call pass the waits that depend on it", async () => {
    const latch = Latch.makeUnsafe()
    expect(await outcomes([...many("wait", latch.await), ...many("call", latch.open)])).toEqual(["done"])
  })

  it.each([
    ["did not respond in time.", Effect.never],
    ["has reached its limit", Effect.fail(new Unavailable({ message: OVERLOADED.message, reason: OVERLOADED.reason! }))]
  ])("fails as a whole if the node %s", async (reason, call) => {
    expect(await outcomes(many("call", call))).toEqual([
      expect.stringContaining(reason),
      expect.stringContaining("was not sent")
    ])
  })
})
