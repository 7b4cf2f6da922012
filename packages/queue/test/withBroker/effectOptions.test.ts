/** The Effect API's layers, durations, secrets and errors. */
import { once } from "node:events"
import { type AddressInfo, createServer } from "node:net"
import { layerMemory } from "@chronik-effect/embedded/effect.ts"
import { startBroker } from "@chronik-effect/testkit/index.ts"
import { expect, it } from "@effect/vitest"
import { Config, ConfigProvider, Data, Deferred, Duration, Effect, Fiber, Layer, Redacted, Schema } from "effect"
import { onTestFinished } from "vitest"
import { JobQueue, QueueError, RejectJob, RetryJob } from "../../src/effect.ts"
import * as Promises from "../../src/index.ts"
import { connectOptionsOf, sendOptionsOf, stopTimeoutOf, workOptionsOf } from "../../src/scoped/Options.ts"

const jobs = JobQueue.useSync((queue) => queue.topic("jobs", Schema.String))

it.live("layerConfig reads the brokers and a redacted password, and its errors can be yielded", () =>
  Effect.gen(function* () {
    const broker = yield* Effect.promise(() => startBroker({ users: { alice: "secret" } }))
    onTestFinished(broker.close)
    const layer = JobQueue.layerConfig({
      brokers: Config.Array(Schema.String, "BROKERS"),
      requestTimeout: Config.Duration("TIMEOUT"),
      sasl: { username: Config.succeed("alice"), password: Config.Redacted("PASSWORD") }
    })
    const sendWith = (more: Record<string, string>) =>
      Effect.flatMap(jobs, ({ send }) => send("a")).pipe(
        Effect.provide(layer),
        Effect.provideService(
          ConfigProvider.ConfigProvider,
          ConfigProvider.fromEnv({ env: { BROKERS: broker.bootstrap, TIMEOUT: "1 minute", ...more } })
        )
      )
    expect(yield* sendWith({ PASSWORD: "secret" })).toMatchObject({ offset: 0 })
    expect((yield* Effect.flip(sendWith({}))).message).toContain("PASSWORD")
    const yielded = Effect.catchTag(
      sendWith({ PASSWORD: "wrong" }),
      "QueueError",
      (error) => new QueueError(error.code, error.message, error.cause)
    )
    expect(yield* Effect.flip(yielded)).toMatchObject({ code: "BROKER", reason: { _tag: "password-rejected" } })
  })
)

it("a layer that is interrupted while it connects closes its socket, and does not wait for its timeout", async () => {
  const silent = createServer((socket) => socket.resume()).listen(0, "127.0.0.1")
  onTestFinished(() => void silent.close())
  await once(silent, "listening")
  const brokers = [`127.0.0.1:${(silent.address() as AddressInfo).port}`]
  const fiber = Effect.runFork(Effect.provide(jobs, JobQueue.layer({ brokers, requestTimeout: "1 hour" })))
  const [socket] = await once(silent, "connection")
  const closed = new Promise((resolve) => socket.on("error", resolve).on("close", resolve))
  await Effect.runPromise(Fiber.interrupt(fiber))
  await closed
  expect(socket.destroyed).toBe(true)
})

it.live("a layer that is merged with a broker's uses that broker, and obeys errors by their tag", () =>
  Effect.gen(function* () {
    class Foreign extends Data.TaggedError("RejectJob")<{ readonly message: string }> {}
    const { send, work } = yield* jobs
    const dead = yield* Deferred.make<string>()
    const handler = Effect.fnUntraced(function* ({ attempt }: Promises.Job) {
      if (attempt === 1) return yield* new RetryJob("busy", { delay: Duration.zero })
      return yield* new Foreign({ message: "gone" })
    })
    yield* work(handler, {
      retry: { delays: ["1 day", "1 day"] },
      onError: () => Effect.void,
      onDead: (_, { message }) => Deferred.succeed(dead, message)
    })
    yield* send("a")
    expect(yield* Deferred.await(dead)).toContain("(attempt 2) was rejected: gone")
  }).pipe(Effect.scoped, Effect.provide(Layer.merge(JobQueue.layer(), layerMemory())))
)

it("the errors of the two APIs are instances of each other, but not of a subclass", () => {
  class Gone extends RejectJob {}
  expect(new RejectJob("a")).toBeInstanceOf(Promises.RejectJob)
  expect(new Promises.RetryJob("a")).toBeInstanceOf(RetryJob)
  expect(new Promises.QueueError("CLOSED", "a")).toBeInstanceOf(QueueError)
  expect(new Gone("a", { cause: 1 })).toMatchObject({ _tag: "RejectJob", name: "RejectJob", message: "a", cause: 1 })
  expect([new Gone(), new RejectJob(), null].map((error) => error instanceof Gone)).toEqual([true, false, false])
  expect([new RetryJob(), { _tag: "RejectJob" }].map((error) => error instanceof RejectJob)).toEqual([false, false])
})

it("passes the options that need no conversion on to the engine", () => {
  const send = { key: "a", headers: { tenant: "7" }, delayMs: 5 }
  expect(sendOptionsOf(send)).toEqual(send)
  const retry = { attempts: 2, delaysMs: [5] }
  const work = { group: "g", concurrency: 3, deadLetter: "dlq.all", configureGroup: false, timeoutMs: 7, retry }
  expect(workOptionsOf(work)).toEqual(work)
})

it("converts durations and secrets", async () => {
  expect(sendOptionsOf({ delay: "1 minute" }).delayMs).toBe(60_000)
  expect(new RetryJob("busy", { delay: "2 seconds" }).delayMs).toBe(2_000)
  expect([stopTimeoutOf({ timeout: Duration.infinity }), stopTimeoutOf({ timeoutMs: 5 })]).toEqual([Infinity, 5])
  expect(workOptionsOf({ timeout: "1 second", retry: { attempts: 4, delays: [5, "1 hour"] } })).toMatchObject({
    timeoutMs: 1_000,
    retry: { attempts: 4, delaysMs: [5, 3_600_000] }
  })
  const secret = Redacted.make("secret")
  const { sasl, ...others } = connectOptionsOf({
    requestTimeout: "1 second",
    tls: { cert: "public", key: secret, passphrase: secret },
    sasl: { mechanism: "OAUTHBEARER", token: () => ({ token: secret }) }
  })
  expect(others).toEqual({ requestTimeoutMs: 1_000, tls: { cert: "public", key: "secret", passphrase: "secret" } })
  expect(await (sasl as Promises.OAuthOptions).token()).toEqual({ token: "secret" })
})

it.each<[string, () => unknown]>([
  ["stopTimeout must be a duration", () => workOptionsOf({ stopTimeout: "soon" as never })],
  ["stopTimeout, in milliseconds, must be an integer from 0", () => workOptionsOf({ stopTimeout: -1 })],
  ["timeout and timeoutMs are both set", () => workOptionsOf({ timeout: 1, timeoutMs: 1 })],
  ["retry.delays and retry.delaysMs are both set", () => workOptionsOf({ retry: { delays: [], delaysMs: [] } })],
  ["delay, in milliseconds, must be", () => sendOptionsOf({ delay: "367 days" })],
  ['Did you mean "requestTimeout"?', () => connectOptionsOf({ requestTimout: 1 } as never)],
  ["brokers is required", () => connectOptionsOf({ brokers: undefined } as never)]
])("rejects options: %s", (message, convert) => expect(convert).toThrow(message))

it.each([
  ["NaN", Number.NaN],
  ["an Error", new Error("no")],
  ["a Map", new Map([[1, 2]])]
])("a schema that allows anything does not let JSON change %s", async (_, part) => {
  await using broker = await startBroker()
  const send = JobQueue.use((queue) => queue.topic("jobs", Schema.Struct({ part: Schema.Unknown })).send({ part }))
  const sent = Effect.runPromise(Effect.provide(send, JobQueue.layer({ brokers: broker.brokers })))
  await expect(sent).rejects.toThrow("part")
})
