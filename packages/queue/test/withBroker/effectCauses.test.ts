/** What the log, the hooks, the spans and the dead letter say about a job that fails in an Effect worker. */

import { startBroker } from "@chronik-effect/testkit/index.ts"
import { expect, it } from "@effect/vitest"
import { Cause, Data, Deferred, Effect, Exit, Latch, Logger, References, Schema, Stream, Tracer } from "effect"
import { TestClock } from "effect/testing"
import { afterAll, afterEach } from "vitest"
import { failJob, JobQueue, type QueueError, RejectJob, RetryJob, type WorkerOptions } from "../../src/effect.ts"

const broker = await startBroker({ waitTimeout: 60_000 })
afterAll(() => broker.close())

const logs: Array<{ readonly text: string; readonly annotations: object }> = []
afterEach(() => void logs.splice(0))
const logger = Logger.make(({ message, cause, fiber, logLevel }) => {
  const annotations = fiber.getRef(References.CurrentLogAnnotations)
  logs.push({ text: `${logLevel} ${message}\n${Cause.pretty(cause)}`, annotations })
})
const provided = Effect.provide([JobQueue.layer({ brokers: broker.brokers }), Logger.layer([logger])])
const logged = (): string => logs.map(({ text }) => text).join("\n")

let topics = 0
const newTopic = JobQueue.useSync((queue) => {
  const name = `causes-${topics++}`
  return { name, jobs: queue.topic(name, Schema.Number) }
})

const letterOf = (group: string) =>
  Effect.promise(async () => {
    const [letter] = await broker.topic(`dlq.${group}`).waitForRecords(1)
    return { error: String(letter!.headers["__queue.error"]), stack: String(letter!.headers["__queue.stack"]) }
  })

class InsertFailed extends Data.TaggedError("InsertFailed")<{ readonly table: string }> {}
const insert = Effect.fn("insertInvoice")(function* () {
  return yield* new InsertFailed({ table: "invoices" })
})
const begin = Effect.acquireRelease(Effect.void, () => Effect.die(new Error("no ROLLBACK")))

/** Runs one job once, and returns its dead letter after the worker has stopped. */
const bury = Effect.fnUntraced(function* <R>(
  handler: Effect.Effect<unknown, unknown, R>,
  options: WorkerOptions<number> = {},
  meanwhile: Effect.Effect<unknown> = Effect.void
) {
  const { name, jobs } = yield* newTopic
  const worker = yield* jobs.work(() => handler, { retry: { attempts: 1 }, ...options })
  yield* jobs.send(1)
  yield* meanwhile
  return yield* Effect.tap(letterOf(name), worker.stop())
})

it.live("the log, the dead letter and the hooks have a failure and its failed rollback", () =>
  Effect.gen(function* () {
    const dead = yield* Deferred.make<QueueError>()
    const letter = yield* bury(Effect.andThen(begin, insert()), { onDead: (_, error) => Deferred.succeed(dead, error) })
    expect(letter.error).toBe("InsertFailed { table: 'invoices' }; no ROLLBACK")
    const whole = /InsertFailed.*at insertInvoice \(\S*effectCauses.*Error: no ROLLBACK.*at process causes-/s
    expect(letter.stack).toMatch(whole)
    expect(logs).toHaveLength(1)
    expect(logged()).toMatch(whole)
    expect(logged()).toContain(letter.stack.slice(letter.stack.indexOf("\n")))
    const { cause, jobCause } = yield* Deferred.await(dead)
    expect(cause).toBeInstanceOf(InsertFailed)
    expect(Cause.pretty(jobCause!)).toMatch(whole)
  }).pipe(provided)
)

it.live("a rejected job keeps its failed rollback", () =>
  Effect.gen(function* () {
    const letter = yield* bury(Effect.andThen(begin, Effect.fail(new RejectJob("gone"))), { retry: { attempts: 5 } })
    expect(letter.error).toBe("gone; no ROLLBACK")
    expect(logged()).toMatch(/\(attempt 1\) was rejected: gone.*no ROLLBACK/s)
  }).pipe(provided)
)

it.live("a job that times out keeps its failed rollback, which is logged once", () =>
  Effect.gen(function* () {
    const letter = yield* bury(Effect.andThen(begin, Effect.never), { timeout: "300 millis" })
    expect(letter.error).toMatch(/exceeded the timeoutMs of 300\.; no ROLLBACK$/)
    expect(letter.stack).toContain("Error: no ROLLBACK")
    expect(logs.filter(({ text }) => text.includes("Error: no ROLLBACK"))).toHaveLength(1)
  }).pipe(provided)
)

const charge = Effect.withSpan(Effect.never, "Payments.charge")

it.live.each<readonly [string, Effect.Effect<unknown, unknown>]>([
  ["its own fiber", charge],
  ["a child fiber", Effect.withSpan(Effect.all([Effect.void, charge], { concurrency: 2 }), "Orders.pay")],
  ["a span that is not traced", Effect.withTracerEnabled(charge, false)],
  ["a step with a timeout of its own", Effect.timeout(charge, 1)]
])("the log and the dead letter name the span of a job that hangs in %s", ([, hang]) =>
  Effect.gen(function* () {
    const loads = Effect.replicateEffect(Effect.withSpan(Effect.void, "Orders.load"), 200)
    const letter = yield* bury(Effect.andThen(loads, hang), { timeout: "500 millis" })
    expect(letter.error.split("; ").slice(1)).toEqual(["Interrupted in: Payments.charge"])
    for (const text of [letter.stack, logs[0]!.text]) expect(text).toContain("at Payments.charge")
  }).pipe(provided)
)

it.live("a death is an error in the log, unless onDead takes it", () =>
  Effect.gen(function* () {
    yield* bury(Effect.fail("down"), { onDead: () => Effect.void })
    expect(logged()).not.toMatch(/^Error Job/m)
    yield* bury(Effect.fail("down"))
    expect(logged()).toMatch(
      /^Error Job (\S+) is dead after attempt 1, .*: down\. .* "chronik-effect group jobs causes-\d+ --id \1"/m
    )
  }).pipe(provided)
)

it.effect("a job that times out keeps its failed rollback, also on the TestClock", () =>
  Effect.gen(function* () {
    const running = yield* Latch.make()
    const handler = Effect.all([begin, running.open, Effect.never])
    const letter = yield* bury(
      handler,
      { timeout: "1 hour" },
      Effect.andThen(running.await, TestClock.adjust("1 hour"))
    )
    expect(letter.stack).toContain("Error: no ROLLBACK")
    expect(logs.filter(({ text }) => text.includes("Error: no ROLLBACK"))).toHaveLength(1)
  }).pipe(provided)
)

it.live("long failures share the headers of a dead letter", () =>
  Effect.gen(function* () {
    const long = (name: string) =>
      Object.assign(new Error(name.repeat(5_000)), { stack: `\n${`    at ${name}\n`.repeat(900)}` })
    const letter = yield* bury(Effect.failCause(Cause.combine(Cause.fail(long("a")), Cause.die(long("b")))))
    expect(letter.error).toMatch(/^a{1999}; b{1999}$/)
    expect(letter.stack).toMatch(/at a.*at b/s)
  }).pipe(provided)
)

const response = { status: 401, request: { options: { headers: { authorization: "Bearer TOKEN" } } } }

it.live.each<readonly [string, Effect.Effect<unknown, unknown>]>([
  ["the cause of an error", Effect.fail(new Error("declined", { cause: response }))],
  ["a deeper cause", Effect.die(new Error("a", { cause: new Error("b", { cause: "Bearer TOKEN" }) }))],
  ["the rejection of a promise", Effect.tryPromise(() => Promise.reject(response))],
  ["a failure that is no error", Effect.fail(response)]
])("a dead letter has the span, but not the nested data, of %s", ([, handler]) =>
  Effect.gen(function* () {
    const letter = yield* bury(Effect.withSpan(handler, "charge"))
    expect(letter.error + letter.stack).not.toContain("TOKEN")
    expect(letter.stack).toContain("at charge")
  }).pipe(provided)
)

it.live.each(["node_modules/pg", "src"])("a long Cause loses frames in %s before spans and causes", (folder) =>
  Effect.gen(function* () {
    const frames = `\n    at query (/app/${folder}/${"long/".repeat(30)}client.js:1:1)`.repeat(10)
    const error = (name: string, cause?: Error) =>
      Object.assign(new Error(name, { cause }), { stack: `Error: ${name}${frames}\n    at own (/app/main.js:1:1)` })
    const step = (name: string) => Effect.withSpan(Effect.die(error(name, error(`driver of ${name}`))), `span-${name}`)
    const { stack } = yield* bury(step("a").pipe(Effect.ensuring(step("b")), Effect.ensuring(step("c"))))
    for (const name of "abc")
      expect(stack).toMatch(new RegExp(`at span-${name}.*Caused by: Error: driver of ${name}`, "s"))
    expect(stack.match(folder === "src" ? /: [\w ]+\n +at query/g : /at own/g)).toHaveLength(6)
  }).pipe(provided)
)

it.live("an error that cannot be printed still makes a dead letter", () =>
  Effect.gen(function* () {
    const hostile = Object.defineProperty(new Error(), "message", { get: () => JSON.parse("{") })
    const letter = yield* bury(Effect.fail(hostile), { onError: () => Effect.void })
    expect(letter.error).toBe("a value that cannot be printed")
  }).pipe(provided)
)

it.live("failJob takes a whole Cause", () =>
  Effect.gen(function* () {
    const { name, jobs } = yield* newTopic
    yield* jobs.send(1)
    yield* Stream.runForEach(Stream.take(jobs.stream({ retry: { attempts: 1 } }), 1), (job) =>
      Effect.catchCause(Effect.scoped(Effect.andThen(begin, insert())), (cause) => failJob(job, cause))
    )
    expect((yield* letterOf(name)).stack).toMatch(/at insertInvoice.*no ROLLBACK/s)
  }).pipe(provided)
)

it.live.each([
  [new RejectJob("gone"), "REJECTED"],
  [new RetryJob("busy"), "HANDLER_FAILED"]
] as const)("a returned %s fails the job's scope, so its transaction rolls back", ([choice, code]) =>
  Effect.gen(function* () {
    const seen: Array<unknown> = []
    const transaction = Effect.addFinalizer((exit) =>
      Effect.succeed(seen.push(Exit.isSuccess(exit) ? "COMMIT" : "ROLLBACK"))
    )
    const letter = yield* bury(Effect.as(transaction, choice), {
      onError: (error) => Effect.succeed(seen.push(error.code))
    })
    expect(letter.error).toBe(choice.message)
    expect(seen).toEqual(["ROLLBACK", code])
  }).pipe(provided)
)

it.live("the spans and logs of a handler and its hooks name the job, its group and its attempt", () =>
  Effect.gen(function* () {
    const spans: Array<Tracer.Span> = []
    const tracer = Tracer.make({ span: (options) => spans[spans.push(new Tracer.NativeSpan(options)) - 1]! })
    const { name, jobs } = yield* newTopic
    const options = { group: "audit", retry: { attempts: 2, delays: [0] } }
    const worker = yield* jobs
      .work(() => Effect.andThen(Effect.log("begun"), insert()), options)
      .pipe(Effect.annotateLogs("service", "billing"), Effect.withTracer(tracer))
    const { id } = yield* jobs.send(1)
    yield* Effect.andThen(letterOf("audit"), worker.stop())
    const [first, second] = [1, 2].map((attempt) => ({ "job.id": id, "job.group": "audit", "job.attempt": attempt }))
    expect(logs.map(({ annotations }) => annotations)).toEqual(
      [first, first, second, second, second].map((job) => ({ service: "billing", ...job }))
    )
    const process = { "messaging.message.id": id, "messaging.consumer.group.name": "audit" }
    expect(spans.map((span) => [span.name, Object.fromEntries(span.attributes)])).toMatchObject(
      [first, second].flatMap((job) => [
        [`process ${name}`, { ...job, ...process }],
        ["insertInvoice", job]
      ])
    )
  }).pipe(provided)
)
