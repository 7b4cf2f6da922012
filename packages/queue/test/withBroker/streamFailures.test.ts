/** A job that fails its stream uses an attempt, like one that fails its handler. */

import { startBroker } from "@chronik-effect/testkit/index.ts"
import { expect, it } from "@effect/vitest"
import { Effect, Fiber, Latch, Schema, Stream } from "effect"
import { afterAll } from "vitest"
import { JobQueue, type QueueError, RejectJob, type StreamedJob, type WorkerOptions } from "../../src/effect.ts"

const broker = await startBroker({ waitTimeout: 60_000 })
afterAll(() => broker.close())
const provided = Effect.provide(JobQueue.layer({ brokers: broker.brokers }))

type Jobs = Stream.Stream<StreamedJob<string>, QueueError>
type Step = (job: StreamedJob<string>) => Effect.Effect<void, Error>

let topics = 0
const setUp = Effect.fnUntraced(function* (...values: Array<string>) {
  const name = `streamed-${topics++}`
  const topic = (yield* JobQueue).topic(name, Schema.String)
  for (const value of values) yield* topic.send(value)
  const reported: Array<string> = []
  const note = (text: string) => Effect.sync(() => reported.push(text))
  const stream = (options: WorkerOptions<string> = {}): Jobs =>
    topic.stream({
      retry: { attempts: 2, delays: [0] },
      onError: ({ code }, job) => note(`${code} ${job?.value}#${job?.attempt}`),
      onDead: ({ value }) => note(`dead ${value}`),
      ...options
    })
  return { name, topic, stream, reported, list: Effect.promise(() => broker.adminClient.jobs({ group: name })) }
})

const book: Step = () => Effect.withSpan(Effect.die(new TypeError("no customer")), "book")

it.live.each<readonly [string, (jobs: Jobs) => Effect.Effect<unknown, unknown>]>([
  ["runForEach", (jobs) => Stream.runForEach(jobs, book)],
  ["a concurrent mapEffect", (jobs) => Stream.runDrain(Stream.mapEffect(jobs, book, { concurrency: 3 }))],
  [
    "a concurrent flatMap",
    (jobs) => Stream.runDrain(Stream.flatMap(jobs, (job) => Stream.fromEffect(book(job)), { concurrency: 3 }))
  ],
  ["merge", (jobs) => Stream.runForEach(Stream.merge(jobs, Stream.never), book)],
  ["mergeAll", (jobs) => Stream.runForEach(Stream.mergeAll([jobs, Stream.never], { concurrency: 2 }), book)],
  ["buffer", (jobs) => Stream.runForEach(Stream.buffer(jobs, { capacity: 4 }), book)],
  ["groupedWithin", (jobs) => Stream.runForEach(Stream.groupedWithin(jobs, 1, "1 hour"), ([job]) => book(job!))],
  ["take", (jobs) => Stream.runForEach(Stream.take(jobs, 1), book)],
  ["catchCause", (jobs) => Stream.runDrain(Stream.catchCause(Stream.mapEffect(jobs, book), () => Stream.empty))],
  ["toPull", (jobs) => Effect.scoped(Effect.flatMap(Effect.flatten(Stream.toPull(jobs)), ([job]) => book(job)))]
])("a job that fails in %s becomes a dead letter after its attempts", ([, run]) =>
  Effect.gen(function* () {
    const { stream, reported, list } = yield* setUp("a")
    for (const _ of [1, 2]) yield* Effect.exit(run(stream()))
    expect(reported).toEqual(["HANDLER_FAILED a#1", "HANDLER_FAILED a#2", "dead a"])
    expect((yield* list).dead.jobs).toMatchObject([
      { attempts: 2, error: "no customer", stack: expect.stringContaining("at book") }
    ])
  }).pipe(provided)
)

const NUMBERS = Array.from({ length: 40 }, (_, number) => String(number))
const countOf = (jobs: Jobs, count: number) =>
  Stream.runCollect(Stream.mapEffect(Stream.take(jobs, count), (job) => Effect.as(job.accept, job)))

it.live("a stream that ends gives back the jobs that it has read ahead, with all their attempts", () =>
  Effect.gen(function* () {
    const { stream, reported } = yield* setUp(...NUMBERS)
    const jobs: Array<StreamedJob<string>> = []
    for (const _ of [1, 2, 3, 4]) jobs.push(...(yield* countOf(stream({ concurrency: 20 }), 10)))
    expect(jobs.map(({ value, attempt }) => `${value}#${attempt}`).sort()).toEqual(
      NUMBERS.map((one) => `${one}#1`).sort()
    )
    expect(reported).toEqual([])
  }).pipe(provided)
)

it.live("a stream that stalls leaves the jobs that it has read ahead to another worker", () =>
  Effect.gen(function* () {
    const { stream } = yield* setUp(...NUMBERS)
    const pull = yield* Stream.toPull(stream({ concurrency: 20 }))
    for (let count = 0; count < 10; count++) yield* (yield* pull)[0].accept
    const rest = yield* countOf(stream(), 30)
    expect(rest.map(({ attempt }) => attempt)).toEqual(rest.map(() => 1))
  }).pipe(Effect.scoped, provided)
)

it.live("a stream takes many jobs with each fetch", () =>
  Effect.gen(function* () {
    const { stream } = yield* setUp(...NUMBERS)
    const fetches = Effect.map(
      Effect.promise(() => broker.adminClient.metrics({ search: "chronik_request_duration" })),
      ({ metrics }) => metrics[0]!.samples.find(({ labels }) => labels.api === "ShareFetch")?.value ?? 0
    )
    const before = yield* fetches
    yield* countOf(stream({ concurrency: 20 }), NUMBERS.length)
    expect((yield* fetches) - before).toSatisfy((count) => count > 0 && count < NUMBERS.length / 2)
  }).pipe(provided)
)

it.live("the job waits for its retry, and a RejectJob ends it at once", () =>
  Effect.gen(function* () {
    const { stream, list } = yield* setUp("a", "b")
    const jobs = stream({ retry: { delays: ["1 hour"] } })
    yield* Effect.flip(Stream.runForEach(jobs, () => Effect.fail("down")))
    yield* Effect.flip(Stream.runForEach(jobs, () => new RejectJob("gone")))
    expect(yield* list).toMatchObject({ waiting: { jobs: [{ error: "down" }] }, dead: { jobs: [{ error: "gone" }] } })
  }).pipe(provided)
)

it.live("the jobs of two merged streams both fail", () =>
  Effect.gen(function* () {
    const both = [yield* setUp("a"), yield* setUp("a")] as const
    const merged = Stream.merge(both[0].stream(), both[1].stream())
    yield* Effect.exit(Stream.runForEach(Stream.grouped(merged, 2), ([job]) => book(job)))
    expect(both.flatMap(({ reported }) => reported)).toEqual(["HANDLER_FAILED a#1", "HANDLER_FAILED a#1"])
  }).pipe(provided)
)

it.live("a job keeps the outcome that it got before the failure", () =>
  Effect.gen(function* () {
    const { stream, reported, list } = yield* setUp("a")
    yield* Effect.exit(
      Stream.runForEach(stream({ retry: { attempts: 1 } }), (job) => Effect.andThen(job.accept, book(job)))
    )
    expect([reported, (yield* list).dead.count]).toEqual([[], 0])
  }).pipe(provided)
)

it.live("a job that has arrived, but that the stream has not emitted, does not fail with it", () =>
  Effect.gen(function* () {
    const { name, topic, stream, reported, list } = yield* setUp("a")
    const pipeline = Effect.gen(function* () {
      const pull = yield* Stream.toPull(stream({ concurrency: 2, retry: { attempts: 1 } }))
      const [job] = yield* pull
      yield* Effect.flatMap(Effect.forkChild(pull, { startImmediately: true }), Fiber.interrupt)
      yield* topic.send("b")
      yield* Effect.promise(() => broker.group(name).waitForDeliveries({ inFlight: 2 }))
      // The response that has the job arrives during this call.
      yield* list
      yield* book(job)
    })
    yield* Effect.exit(Effect.scoped(pipeline))
    expect(reported).toEqual(["HANDLER_FAILED a#1", "dead a"])
  }).pipe(provided)
)

it.live("a stream that ends or is interrupted returns its job, even at its last attempt", () =>
  Effect.gen(function* () {
    const { stream, reported } = yield* setUp("a")
    const jobs = stream({ retry: { attempts: 1 } })
    const running = yield* Latch.make()
    yield* Stream.runDrain(Stream.take(jobs, 1))
    yield* Stream.runDrain(Stream.take(Stream.merge(jobs, Stream.never), 1))
    yield* Effect.raceFirst(
      Stream.runForEach(jobs, () => Effect.andThen(running.open, Effect.never)),
      running.await
    )
    yield* Stream.runForEach(Stream.take(jobs, 1), (job) => job.accept)
    expect(reported).toEqual([])
  }).pipe(provided)
)
