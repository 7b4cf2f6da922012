import { setImmediate } from "node:timers/promises"
import { inspect } from "node:util"
import { ProduceApi } from "@chronik-effect/core/protocol/messages/00_Produce.ts"
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { SaslHandshakeApi } from "@chronik-effect/core/protocol/messages/17_SaslHandshake.ts"
import { SaslAuthenticateApi } from "@chronik-effect/core/protocol/messages/36_SaslAuthenticate.ts"
import { Clock, Effect, Exit, Fiber, Scope } from "effect"
import { TestClock } from "effect/testing"
import { expect, it, onTestFinished, vi } from "vitest"
import { makeKafkaClient } from "../../src/connection/KafkaClient.ts"
import { BatchingProducer } from "../../src/produce/BatchingProducer.ts"
import { WITHDRAWN } from "../../src/produce/Withdrawals.ts"
import { startFakeBroker } from "../FakeBroker.ts"

const OFFERED = [SaslHandshakeApi, SaslAuthenticateApi, MetadataApi, ProduceApi].map((api) => {
  const version = api === ProduceApi || api === MetadataApi ? 4 : 1
  return { api, minVersion: version, maxVersion: version }
})

/** Sessions last 100 s, and requests time out after 30 s. `log` has the SASL messages, and the names of the requests. */
async function setUp(fetchToken: () => unknown, verdict: object = {}) {
  const log: Array<string> = []
  const onHandshake = vi.fn()
  const broker = await startFakeBroker(OFFERED, ({ apiKey, value, reply }) => {
    const { authBytes, topics } = value as { authBytes?: Uint8Array; topics?: Array<{ name: string }> }
    if (apiKey === SaslHandshakeApi.key) onHandshake()
    else log.push(topics?.[0]?.name ?? Buffer.from(authBytes!).toString().replaceAll("\x01", "|"))
    const metadata = {
      brokers: [{ nodeId: 1, host: "127.0.0.1", port: broker.port }],
      controllerId: 1,
      topics: [{ name: "jobs", partitions: [{ leaderId: 1 }] }]
    }
    reply(authBytes === undefined ? metadata : { sessionLifetimeMs: 100_000, ...verdict })
  })
  const scope = Scope.makeUnsafe()
  onTestFinished(() => Effect.runPromise(Scope.close(scope, Exit.void)).then(broker[Symbol.asyncDispose]))
  const clock = await Effect.runPromise(Scope.provide(TestClock.make(), scope))
  const run = <A, E>(effect: Effect.Effect<A, E, Scope.Scope>) =>
    Effect.runPromise(effect.pipe(Scope.provide(scope), Effect.provideService(Clock.Clock, clock)))
  const address = `127.0.0.1:${broker.port}`
  const client = await run(makeKafkaClient({ bootstrap: `${address},${address}`, login: { fetchToken } }))
  const ask = (name: string) =>
    run(Effect.flatMap(client.any, (one) => one.request(MetadataApi, { topics: [{ name }] })))
  const skip = (ms: number) => setImmediate().then(() => run(clock.adjust(ms)))
  return { broker, client, log, onHandshake, run, ask, skip }
}

const login = (token: string) => `n,,|auth=Bearer ${token}||`

it("renews an expired session before its next requests, and sends the extensions", async () => {
  const t = await setUp(
    vi
      .fn()
      .mockReturnValueOnce("1\n")
      .mockResolvedValue({ token: "2", extensions: { pool: "p" } })
  )
  await t.ask("a")
  await t.skip(500_000)
  await Promise.all([t.ask("b"), t.ask("c")])
  expect(t.log).toEqual([login("1"), "a", login("2|pool=p"), "b", "c"])
  expect(t.broker.connections()).toBe(1)
})

it("sends requests while it waits for a token, but not during the exchange", async () => {
  const next = Promise.withResolvers()
  const t = await setUp(vi.fn().mockReturnValueOnce("1").mockReturnValue(next.promise))
  await t.ask("a")
  await t.skip(80_000)
  await t.ask("b")
  await t.ask("c")
  next.resolve("2")
  await new Promise((resolve) => t.onHandshake.mockImplementation(() => resolve(t.ask("d"))))
  expect(t.log).toEqual([login("1"), "a", "b", "c", login("2"), "d"])
})

it("does not send a held request whose caller was interrupted", async () => {
  const next = Promise.withResolvers()
  const token = vi.fn().mockReturnValueOnce("1").mockReturnValue(next.promise)
  const t = await setUp(token)
  await t.ask("a")
  await t.skip(500_000)
  const asking = Effect.flatMap(t.client.any, (one) => one.request(MetadataApi, { topics: [{ name: "b" }] }))
  const fiber = await t.run(Effect.forkScoped(asking))
  await expect.poll(() => token.mock.calls.length, { interval: 1 }).toBe(2)
  await t.run(Fiber.interrupt(fiber))
  next.resolve("2")
  await t.ask("c")
  expect(t.log).toEqual([login("1"), "a", login("2"), "c"])
})

it("does not write a batch that was withdrawn while it was held", async () => {
  const next = Promise.withResolvers()
  const token = vi.fn().mockReturnValueOnce("1").mockReturnValue(next.promise)
  const t = await setUp(token)
  await t.run(t.client.placement("jobs"))
  await t.skip(500_000)
  const { promise: sent, resolve: settle } = Promise.withResolvers()
  const pending = { record: { value: null }, key: null, bytes: 1, isWithdrawn: false, settle }
  const producer = new BatchingProducer(t.client, t.client.scope, { idempotent: false, reusesMetadata: true })
  await t.run(Effect.map(Effect.context(), (context) => producer.enqueue("jobs", pending, context)))
  await expect.poll(() => token.mock.calls.length, { interval: 1 }).toBe(2)
  pending.isWithdrawn = true
  next.resolve("2")
  expect(await sent).toEqual(Exit.fail(WITHDRAWN))
  expect(t.log).toEqual([login("1"), "jobs", login("2")])
})

it("calls a failing callback again, until a request has waited too long", async () => {
  const token = vi.fn().mockReturnValueOnce("1").mockRejectedValueOnce("down").mockReturnValueOnce("2")
  const t = await setUp(token.mockRejectedValue("down"))
  await t.ask("a")
  await t.skip(100_000)
  const asked = t.ask("b")
  await expect.poll(() => t.skip(500).then(() => token.mock.calls.length), { interval: 1 }).toBe(3)
  await asked
  await t.skip(100_000)
  const failed = vi.fn()
  t.ask("c").catch(failed)
  await expect
    .poll(() => t.skip(10_000).then(() => failed.mock.lastCall), { interval: 1 })
    .toMatchObject([{ message: "The sasl.token callback failed: down", retriable: true }])
  expect(t.log).toEqual([login("1"), "a", login("2"), "b"])
})

it("waits for a callback that hangs once, not once per broker", async () => {
  const t = await setUp(() => new Promise((): unknown => t.skip(30_000)))
  await expect(t.ask("a")).rejects.toThrow("took longer than 30000 ms")
  expect(t.broker.connections()).toBe(1)
})

it.each([
  ["failed: bad [token]", () => Promise.reject(new Error("bad eyJ.s3cret.x", { cause: "s3cret" })), {}],
  ["a string or { token, extensions }", () => ({ value: "s3cret" }), {}],
  ['without "Bearer"', () => "Bearer s3cret", {}],
  ["invalid extensions", () => ({ token: "s3cret", extensions: { auth: "s3cret" } }), {}],
  ["invalid extensions", () => ({ token: "s3cret", extensions: { a: "\x01" } }), {}],
  ["[token] has expired", () => "s3cret", { errorCode: 58, errorMessage: "s3cret has expired" }],
  ["invalid_token", () => "s3cret", { authBytes: Buffer.from('{"status":"invalid_token"}') }]
])("reports %s without the token", async (reason, token, verdict) => {
  const t = await setUp(token, verdict)
  const shown = await t.ask("a").catch(inspect)
  expect(shown).toContain(reason)
  expect(shown).not.toContain("s3cret")
  await expect.poll(() => t.broker.asked.every(({ socket }) => socket.destroyed), { interval: 1 }).toBe(true)
})
