/** The fibers of an Effect worker: what they can use, and in which order they end. */

import { startBroker } from "@chronik-effect/testkit/index.ts"
import { expect, it } from "@effect/vitest"
import { Context, Deferred, Effect, Exit, Fiber, Latch, Layer, Logger, Option, Schema, Scope, Stream } from "effect"
import { TestClock } from "effect/testing"
import { afterAll, afterEach } from "vitest"
import { JobQueue, RejectJob, type WorkerOptions } from "../../src/effect.ts"
import { range } from "./Fixture.ts"

const broker = await startBroker()
afterAll(() => broker.close())
const layer = JobQueue.layer({ brokers: broker.brokers })
const provided = Effect.provide(layer)

let topics = 0
const newTopic = JobQueue.useSync((queue) => queue.topic(`effects-${topics++}`, Schema.Number))

const events: Array<string> = []
afterEach(() => void events.splice(0))
const note = (event: string) => Effect.sync(() => events.push(event))
/** Takes as many round trips as a worker's stop could, and more. */
const slowly = Effect.promise(async () => {
  for (const _ of range(30)) await broker.produce("elsewhere", [{ value: "a" }])
})
const QUIET = { onError: () => Effect.void }

class Pool extends Context.Service<Pool, { readonly query: typeof note }>()("Pool") {
  static readonly layer = Layer.effect(
    Pool,
    Effect.acquireRelease(Effect.succeed({ query: note }), () => note("pool closed"))
  )
}

const query = (sql: string) => Pool.use((pool) => Effect.andThen(slowly, pool.query(sql)))

/** Starts a worker, and waits until its handler hangs in a transaction. */
const hang = Effect.fnUntraced(function* (options: WorkerOptions<number>) {
  const jobs = yield* newTopic
  const running = yield* Latch.make()
  const handler = () => Effect.ensuring(Effect.andThen(running.open, Effect.never), query("rolled back"))
  const worker = yield* jobs.work(handler, { ...QUIET, retry: { attempts: 1 }, ...options })
  yield* jobs.send(1)
  yield* running.await
  return worker
})

it.live.each<readonly [string, WorkerOptions<number>, boolean]>([
  ["the worker's stopTimeout", { stopTimeout: "1 millis" }, false],
  ["the job's timeout", { timeout: "100 millis" }, false],
  ["the timeout of a stop", {}, true]
])("a handler rolls back before its pool closes, after %s", ([_, options, stops]) =>
  Effect.gen(function* () {
    yield* hang(options).pipe(
      Effect.flatMap((worker) => (stops ? worker.stop({ timeoutMs: 0 }) : Effect.void)),
      Effect.scoped,
      Effect.provide(Pool.layer)
    )
    expect(events).toEqual(["rolled back", "pool closed"])
  }).pipe(provided)
)

it.live("a layer that closes before its worker's scope waits for the handler's finalizers", () =>
  Effect.gen(function* () {
    yield* provided(hang({ stopTimeout: 0 }))
    expect(events).toEqual(["rolled back"])
  }).pipe(Effect.provide(Pool.layer))
)

it.effect("a job's timeout follows the TestClock, and its next attempt waits for the finalizers", () =>
  Effect.gen(function* () {
    const jobs = yield* newTopic
    const running = yield* Latch.make()
    const repeated = yield* Latch.make()
    const first = Effect.ensuring(Effect.andThen(running.open, Effect.never), query("rolled back"))
    yield* jobs.work(({ attempt }) => (attempt === 1 ? first : repeated.open), {
      concurrency: 2,
      timeout: "1 hour",
      retry: { delays: [0] },
      onError: ({ code }) => note(code)
    })
    yield* jobs.send(1)
    yield* running.await
    yield* TestClock.adjust("1 hour")
    yield* repeated.await
    expect(events).toEqual(["rolled back", "TIMED_OUT"])
  }).pipe(Effect.scoped, Effect.provide([layer, Pool.layer]))
)

it.live("a job that has timed out keeps its lock until its finalizers have ended", () =>
  Effect.gen(function* () {
    const dead = yield* Latch.make()
    yield* hang({ timeout: "10 millis", onDead: () => Effect.andThen(note("dead"), dead.open) })
    yield* dead.await
    expect(events).toEqual(["rolled back", "dead"])
  }).pipe(Effect.scoped, Effect.provide([layer, Pool.layer]))
)

it.effect("handlers and hooks sleep on the TestClock, and one that still sleeps does not hang the test", () =>
  Effect.gen(function* () {
    const jobs = yield* newTopic
    const asleep = yield* Latch.make()
    const sleep = Effect.gen(function* () {
      const timer = yield* Effect.forkChild(Effect.sleep("1 day"), { startImmediately: true })
      yield* asleep.open
      yield* Fiber.join(timer)
    })
    yield* Effect.gen(function* () {
      yield* jobs.work(() => Effect.andThen(sleep, note("handled")), {
        onAcknowledged: () => Effect.onInterrupt(sleep, () => note("hook interrupted"))
      })
      yield* jobs.send(1)
      yield* Effect.andThen(asleep.await, asleep.close)
      yield* TestClock.adjust("1 day")
      yield* asleep.await
    }).pipe(Effect.scoped)
    expect(events).toEqual(["handled", "hook interrupted"])
  }).pipe(provided)
)

it.live("hooks use services and the job's trace, and end before their scope", () =>
  Effect.gen(function* () {
    const jobs = yield* newTopic
    const handled = yield* Deferred.make<string>()
    const spanId = Effect.map(Effect.orDie(Effect.currentSpan), (span) => span.spanId)
    const hook = (name: string) =>
      Effect.gen(function* () {
        const { parent } = yield* Effect.orDie(Effect.currentSpan)
        expect(Option.getOrThrow(parent).spanId).toBe(yield* Deferred.await(handled))
        yield* Effect.addFinalizer(() => query(name))
      }).pipe(Effect.withSpan(name))
    yield* Effect.gen(function* () {
      yield* jobs.work(() => Effect.andThen(Deferred.into(spanId, handled), new RejectJob()), {
        onError: () => hook("onError"),
        onAcknowledged: () => hook("onAcknowledged"),
        onDead: () => hook("onDead")
      })
      yield* jobs.send(1)
      yield* Deferred.await(handled)
    }).pipe(Effect.scoped, Effect.provide(Pool.layer))
    expect([events.pop(), ...events.sort()]).toEqual(["pool closed", "onAcknowledged", "onDead", "onError"])
  }).pipe(provided)
)

it.live("a handler that interrupts itself has not finished its job", () =>
  Effect.gen(function* () {
    const jobs = yield* newTopic
    const outcome = yield* Deferred.make<string>()
    yield* jobs.work(() => Effect.interrupt, {
      ...QUIET,
      retry: { attempts: 2, delays: [0] },
      onAcknowledged: (_, given) => Deferred.succeed(outcome, given)
    })
    yield* jobs.send(1)
    expect(yield* Deferred.await(outcome)).toBe("release")
  }).pipe(Effect.scoped, provided)
)

it.live("a layer that closes leaves the workers of another layer running", () =>
  Effect.gen(function* () {
    const jobs = yield* newTopic
    const handled = yield* Deferred.make<number>()
    yield* jobs.work(({ value }) => Deferred.succeed(handled, value))
    broker.clearRequests()
    yield* Effect.provide(Effect.void, JobQueue.layer({ brokers: broker.brokers }))
    const leaves = broker.requests({ api: "ShareGroupHeartbeat", where: ({ request }) => request?.memberEpoch === -1 })
    expect(leaves).toEqual([])
    yield* jobs.send(1)
    expect(yield* Deferred.await(handled)).toBe(1)
  }).pipe(Effect.scoped, provided)
)

it.live("a stream's hook ends before the stream", () =>
  Effect.gen(function* () {
    const jobs = yield* newTopic
    yield* jobs.send(1)
    yield* Stream.runForEach(Stream.take(jobs.stream({ onDead: () => query("dead") }), 1), (job) => job.reject)
    expect(events).toEqual(["dead"])
  }).pipe(Effect.provide([layer, Pool.layer]))
)

it.live("a hook can close the scope of its own worker", () =>
  Effect.gen(function* () {
    const jobs = yield* newTopic
    const scope = yield* Scope.make()
    const closed = yield* Latch.make()
    const onAcknowledged = () => Effect.andThen(Scope.close(scope, Exit.void), closed.open)
    yield* Scope.provide(
      jobs.work(() => Effect.void, { onAcknowledged }),
      scope
    )
    yield* jobs.send(1)
    yield* closed.await
    expect(yield* closed.close).toBe(true)
  }).pipe(provided)
)

it.live("a finalizer or a hook that fails is logged", () =>
  Effect.gen(function* () {
    const logger = Logger.make(({ message }) => void events.push(String(message)))
    yield* hang({ stopTimeout: 0, onError: () => Effect.die("bug") }).pipe(
      Effect.scoped,
      Effect.provideService(Pool, { query: () => Effect.die("no connection") }),
      Effect.provide(Logger.layer([logger]))
    )
    expect(events).toEqual([expect.stringContaining("onError failed"), expect.stringContaining("was interrupted")])
  }).pipe(provided)
)

it.live("twelve idle workers all end their fetches before the first one leaves its group", () =>
  Effect.gen(function* () {
    const scope = yield* Scope.make()
    const groups = range(12).map((index) => `idle-${index}`)
    const jobs = yield* newTopic
    for (const group of groups)
      yield* Scope.provide(
        jobs.work(() => Effect.void, { group }),
        scope
      )
    const fetching = groups.map((group) => broker.waitForRequest({ api: "ShareFetch", group }))
    yield* Effect.promise(() => Promise.all(fetching))
    broker.clearRequests()
    yield* Scope.close(scope, Exit.void)
    const leaves = broker.requests({ api: "ShareGroupHeartbeat", where: ({ request }) => request?.memberEpoch === -1 })
    const earlier = broker.requests({ api: "ShareAcknowledge", where: ({ id }) => id < leaves[0]!.id })
    expect([new Set(earlier.map(({ group }) => group)), leaves.length]).toEqual([new Set(groups), groups.length])
  }).pipe(provided)
)

it.live("no worker of a closing scope starts a job, while another one still finishes its own", () =>
  Effect.gen(function* () {
    const scope = yield* Scope.make()
    const [first, last] = [yield* newTopic, yield* newTopic]
    const [firstRuns, lastRuns, firstMayEnd] = [yield* Latch.make(), yield* Latch.make(), yield* Latch.make()]
    const firstWorker = first.work(({ value }) => Effect.all([note(`job ${value}`), firstRuns.open, firstMayEnd.await]))
    yield* Scope.provide(firstWorker, yield* Scope.fork(scope))
    yield* Scope.provide(
      last.work(() => Effect.all([lastRuns.open, firstMayEnd.await, slowly])),
      scope
    )
    yield* Effect.all([first.send(1), first.send(2), last.send(3), firstRuns.await, lastRuns.await])
    const closing = yield* Effect.forkChild(Scope.close(scope, Exit.void), { startImmediately: true })
    yield* firstMayEnd.open
    yield* Fiber.join(closing)
    expect(events).toEqual(["job 1"])
  }).pipe(provided)
)
