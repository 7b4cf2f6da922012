/** The queue's behavior on any broker. `npm run test:queue:kafka` runs this file against Apache Kafka. */

import { describeConfigs } from "@chronik-effect/client/admin/ConfigAdmin.ts"
import { addPartitions, deleteTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { makeShareConsumer } from "@chronik-effect/client/share/ShareConsumer.ts"
import { Deferred, Effect, Schema, type Scope, Stream, type Tracer } from "effect"
import { Kafka, logLevel, Partitioners } from "kafkajs"
import { describe, expect, it } from "vitest"
import { makeProducer } from "../../../../test/support/Producer.ts"
import { JobQueue } from "../../src/effect.ts"
import { connectQueue, type Job, RejectJob } from "../../src/index.ts"
import { anyBroker, forever, range, setUp } from "./Fixture.ts"

const broker = await anyBroker()

const LOCK = "share.record.lock.duration.ms"

describe("work", () => {
  it("runs a job that was sent before the topic and the group existed", async () => {
    const t = await setUp(broker)
    const sent = await t.queue.send(t.topic, { to: "zoë" }, { key: "k", headers: { tenant: "7" } })
    await t.work()
    await t.untilStarted(1)
    expect(t.started[0]).toMatchObject({
      ...sent,
      value: { to: "zoë" },
      key: "k",
      headers: { tenant: "7" },
      attempt: 1
    })
  })

  it("accepts, retries and rejects, and gives up at the delivery limit", async () => {
    const t = await setUp(broker)
    await t.configure("share.delivery.count.limit", "2")
    await t.send("poison", "flaky", "bad", "good")
    await t.work(
      ({ value, attempt }) => {
        if (value === "bad") throw new RejectJob("no such user")
        if (value === "poison" || (value === "flaky" && attempt === 1)) throw new Error("down")
      },
      { retry: undefined }
    )
    await t.untilConfirmed(
      "release poison#1",
      "release poison#2",
      "release flaky#1",
      "accept flaky#2",
      "reject bad#1",
      "accept good#1"
    )
    expect(t.codes().sort()).toEqual(["HANDLER_FAILED", "HANDLER_FAILED", "HANDLER_FAILED", "REJECTED"])
  })

  it("rejects invalid payloads without calling the handler", async () => {
    const t = await setUp(broker)
    await t.send(Buffer.from("{"), Uint8Array.of(0x22, 0xff, 0x22), 7, "a")
    await t.work(undefined, { parse: Schema.decodeUnknownSync(Schema.String) })
    await t.untilConfirmed(...range(3).map(() => "reject undefined#1"), "accept a#1")
    expect(t.codes()).toEqual(range(3).map(() => "INVALID_PAYLOAD"))
    expect(t.started).toHaveLength(1)
  })

  it("gives every job to each group, in the group's format", async () => {
    const t = await setUp(broker)
    await t.send(Buffer.from("hi"))
    for (const format of ["text", "bytes"] as const) await t.work(undefined, { group: t.topic + format, format })
    await t.untilConfirmed("accept hi#1", "accept 104,105#1")
  })

  it("holds no more jobs than it can run", async () => {
    const t = await setUp(broker)
    await t.create(6)
    await t.send(...range(60))
    const gate = Promise.withResolvers<void>()
    const stuck = await t.work(() => gate.promise, { concurrency: 4 })
    await t.untilStarted(4)
    const stopped = stuck.stop()
    gate.resolve()
    await stopped
    expect(t.confirmed).toHaveLength(4)
    await Promise.all([t.work(undefined, { concurrency: 7 }), t.work()])
    await t.untilConfirmed(...range(60).map((value) => `accept ${value}#1`))
  })

  it("takes over the jobs in a hung worker's partitions, and notices added partitions", async () => {
    const t = await setUp(broker)
    await t.create(2)
    await t.send("hung")
    await t.work(forever)
    await t.untilStarted(1)
    await t.work()
    await t.send(...range(4))
    await t.untilConfirmed(...range(4).map((value) => `accept ${value}#1`))
    await t.withClient((client) => addPartitions(client, t.topic, 4))
    await t.withClient(
      Effect.fnUntraced(function* (client) {
        const producer = yield* makeProducer(client)
        for (const partition of [2, 3])
          yield* producer.send(t.topic, partition, [{ value: Buffer.from(`${partition + 2}`) }])
      })
    )
    await t.untilConfirmed(...range(6).map((value) => `accept ${value}#1`))
  })

  it("renews a lock until the handler times out, and then releases the job", async () => {
    const t = await setUp(broker)
    await t.configure(LOCK, "3000")
    await t.send("a")
    await t.work(({ attempt }) => attempt === 1 && forever(), { timeoutMs: 3_500, concurrency: 2 })
    await t.untilConfirmed("release a#1", "accept a#2")
    expect(t.started[0]!.signal.reason.code).toBe("TIMED_OUT")
  })

  it("keeps a job until its lock expires if the group forbids renewals", async () => {
    const t = await setUp(broker)
    await t.configure(LOCK, "1000")
    await t.configure("share.renew.acknowledge.enable", "false")
    await t.send("a")
    await t.work(forever)
    await expect.poll(() => t.started[0]?.signal.reason?.message).toContain("The lock expired")
  })

  it("releases the jobs that outlast the timeout of a stop", async () => {
    const t = await setUp(broker)
    await t.send("a")
    const worker = await t.work(forever)
    await t.untilStarted(1)
    await worker.stop({ timeoutMs: 0 })
    expect([t.confirmed, t.started[0]!.signal.reason.code]).toEqual([["release a#1"], "CLOSED"])
    await t.work()
    await t.untilConfirmed("release a#1", "accept a#2")
  })

  it("leaves an operator's offset reset alone", async () => {
    const t = await setUp(broker)
    await t.configure("share.auto.offset.reset", "latest")
    await t.work()
    const configs = await t.withClient((client) => describeConfigs(client, { kind: "group", name: t.topic }))
    expect(configs.find(({ name }) => name === "share.auto.offset.reset")?.value).toBe("latest")
  })

  it("runs only the jobs of committed transactions", async () => {
    const t = await setUp(broker)
    await t.work()
    const producer = new Kafka({ ...broker, logLevel: logLevel.NOTHING }).producer({
      transactionalId: t.topic,
      createPartitioner: Partitioners.DefaultPartitioner
    })
    await producer.connect()
    for (const value of ["1", "0", "2"]) {
      const transaction = await producer.transaction()
      await transaction.send({ topic: t.topic, messages: [{ value, partition: 0 }] })
      await (value === "0" ? transaction.abort() : transaction.commit())
    }
    await producer.disconnect()
    await t.untilConfirmed("accept 1#1", "accept 2#1")
  })

  it("follows a topic that is deleted and created again", async () => {
    const t = await setUp(broker)
    await t.create(1)
    await t.work()
    await t.send("old")
    await t.untilConfirmed("accept old#1")
    await t.withClient((client) => deleteTopic(client, t.topic))
    await t.create(1)
    await t.send("new")
    await t.untilConfirmed("accept old#1", "accept new#1")
  })

  it("passes a job's trace to the jobs that its handler sends", async () => {
    const t = await setUp(broker)
    const trace = { traceparent: `00-${"1".repeat(32)}-${"2".repeat(16)}-01`, tracestate: "a=b" }
    await t.queue.send(t.topic, "parent", { headers: { ...trace, tenant: "7" } })
    await t.work(({ value }) => value === "parent" && t.send("child"))
    await t.untilStarted(2)
    await t.send("unrelated")
    await t.untilStarted(3)
    expect(t.started.slice(1).map(({ headers }) => headers)).toEqual([trace, {}])
  })
})

describe("types", () => {
  it("validates a typed job as its worker will read it, and transforms it once", async () => {
    const t = await setUp(broker)
    const schema = Schema.Struct({ count: Schema.FiniteFromString, at: Schema.optional(Schema.Date) })
    const jobs = t.queue.topic(t.topic, Schema.toStandardSchemaV1(schema))
    // @ts-expect-error: the input is a string
    await expect(jobs.send({ count: 1 })).rejects.toThrow("count: Expected string")
    await expect(jobs.send({ count: "1", at: new Date() })).rejects.toMatchObject({ code: "INVALID_PAYLOAD" })
    await jobs.send({ count: "2" })
    await t.send({ count: null })
    const counts: Array<number> = []
    await jobs.work(({ value }) => counts.push(value.count), { onError: () => {} })
    expect((await t.deadLetters(1))[0]!.headers["__queue.error"]).toContain("count: Expected string")
    await expect.poll(() => counts).toEqual([2])
  })

  it("follow the format", async () => {
    const { queue, topic, send } = await setUp(broker)
    await send(Buffer.from("12"))
    const seen: Array<number> = []
    await queue.work(topic, ({ value }) => seen.push(value.byteLength), {
      format: "bytes",
      onError: (error) => error.code
    })
    await queue.work(topic, ({ value }) => seen.push(value), {
      format: "text",
      parse: Number,
      group: `${topic}b`
    })
    void (() => queue.work(topic, (job: Job<Uint8Array<ArrayBuffer>>) => job, { format: "bytes" }))
    // @ts-expect-error: bytes are not a string
    void (() => queue.work(topic, ({ value }) => value.trim(), { format: "bytes" }))
    await expect.poll(() => seen.sort()).toEqual([12, 2])
  })
})

describe("send", () => {
  it("fails only the job that is too large, and keeps the order of the others", async () => {
    const t = await setUp(broker)
    await t.create(1, { "max.message.bytes": "1000" })
    const sends = [600, 2_000, 600, 600].map((size) => t.queue.send(t.topic, new Uint8Array(size)))
    const results = await Promise.all(sends.map((sent) => sent.then(({ offset }) => offset, String)))
    expect(results).toEqual([0, expect.stringContaining("MESSAGE_TOO_LARGE"), 1, 2])
    await expect(t.send(new Uint8Array(64 * 2 ** 20))).rejects.toThrow("more than 64 MiB")
  })

  it("stores a burst of more than 64 MiB", async () => {
    const t = await setUp(broker)
    await t.create(1)
    const sent = await t.send(...range(70).map(() => new Uint8Array(1_000_000)))
    expect(sent.map(({ offset }) => offset)).toEqual(range(70))
  })

  it("creates a deleted topic again, also with fewer partitions", async () => {
    const t = await setUp(broker)
    await t.create(2)
    await t.send("a", "b")
    await t.withClient((client) => deleteTopic(client, t.topic))
    await expect.poll(() => t.withClient((client) => Effect.isFailure(client.placement(t.topic)))).toBe(true)
    await t.send("c", "d")
    await t.work()
    await t.untilConfirmed("accept c#1", "accept d#1")
  })

  it("finishes before the queue closes, and fails afterwards", async () => {
    const t = await setUp(broker)
    const sent = t.send("a")
    await t.queue.close()
    expect(await sent).toMatchObject([{ offset: 0 }])
    await expect(t.send("b")).rejects.toMatchObject({ code: "CLOSED" })
    await expect(t.work()).rejects.toMatchObject({ code: "CLOSED" })
  })
})

it("rejects a job that JSON or UTF-8 would change", async () => {
  const t = await setUp(broker)
  const topic = t.queue.topic(t.topic, { "~standard": { validate: (value) => ({ value }) } })
  const value = { prices: [1, Number.NaN] }
  for (const send of [() => t.send(value), () => topic.send(value), () => topic.send(value, { delayMs: 1 })])
    await expect(send()).rejects.toThrow(new TypeError("send(): value.prices[1] must be a JSON value, not NaN."))
  for (const options of [{ key: "\ud83d" }, { headers: { a: "\ud83d" } }, { headers: { "\ud83d": "a" } }])
    await expect(t.queue.send(t.topic, 1, options)).rejects.toThrow("unpaired surrogate")
})

it("rejects invalid arguments", async () => {
  const t = await setUp(broker)
  await expect(t.work(undefined, { concurency: 2 } as never)).rejects.toThrow('Did you mean "concurrency"?')
  await expect(t.work(undefined, { concurrency: 0 })).rejects.toThrow("concurrency must be an integer from 1")
  await expect(t.work(undefined, { retry: { attempts: 0 } })).rejects.toThrow("retry.attempts must be an integer")
  for (const delayMs of [Number.NaN, Date.now()])
    await expect(t.queue.send(t.topic, 1, { delayMs })).rejects.toThrow("delayMs must be a number of milliseconds")
  expect(() => t.queue.topic(t.topic, Schema.Struct({}) as never)).toThrow("toStandardSchemaV1")
  await expect(t.queue.send(t.topic, 1, { delay: 5 } as never)).rejects.toThrow('there is no option "delay"')
  await expect(t.send(undefined)).rejects.toThrow("value must be a JSON value")
  for (const value of [new ArrayBuffer(1), Promise.resolve(1), { nested: new Map() }]) {
    await expect(t.send(value)).rejects.toThrow("must be a JSON value")
  }
  await expect(t.queue.send("no spaces", 1)).rejects.toThrow("249 ASCII letters")
  await expect(connectQueue({ ...broker, tls: { key: "k" } })).rejects.toThrow("must be set together")
  const long = "ä".repeat(16_384)
  const tooLong = { name: "QueueError", message: expect.stringContaining("at most 32767") }
  await expect(t.queue.send(long, 1)).rejects.toMatchObject(tooLong)
  await expect(t.work(undefined, { group: long })).rejects.toMatchObject(tooLong)
  await expect(connectQueue({ ...broker, clientId: long })).rejects.toMatchObject(tooLong)
  await expect(connectQueue({ ...broker, sasl: { username: "a", password: "b" } })).rejects.toThrow("does not use SASL")
})

it("the share consumer reports that it has caught up, and releases its records when it closes", async () => {
  const t = await setUp(broker)
  await t.configure("share.auto.offset.reset", "earliest")
  await t.send("a")
  const counts = await t.withClient(
    Effect.fnUntraced(function* (client) {
      const consumer = yield* makeShareConsumer(client, { group: t.topic, topic: t.topic, onError: () => {} })
      consumer.request(5)
      return [(yield* consumer.take).length, (yield* consumer.take).length]
    })
  )
  expect(counts).toEqual([1, 0])
  await t.work()
  await t.untilConfirmed("accept a#2")
})

describe("the Effect API", () => {
  const run = <A, E>(use: (queue: JobQueue) => Effect.Effect<A, E, Scope.Scope>) =>
    Effect.runPromise(JobQueue.use(use).pipe(Effect.scoped, Effect.provide(JobQueue.layer(broker))))

  it("decodes payloads with the schema, and continues the sender's trace", async () => {
    const { topic } = await setUp(broker)
    await run(
      Effect.fnUntraced(function* (queue) {
        const jobs = queue.topic(topic, Schema.Struct({ at: Schema.Date, count: Schema.Int }))
        const value = { at: new Date(5), count: 1 }
        expect((yield* Effect.flip(jobs.send({ ...value, count: 0.5 }))).code).toBe("INVALID_PAYLOAD")
        const { traceId } = yield* jobs.send(value).pipe(Effect.andThen(Effect.currentSpan), Effect.withSpan("request"))
        const seen = yield* Deferred.make<[unknown, Tracer.Span]>()
        yield* jobs.work((job) =>
          Effect.flatMap(Effect.currentSpan, (span) => Deferred.succeed(seen, [job.value, span]))
        )
        expect(yield* Deferred.await(seen)).toMatchObject([value, { traceId, kind: "consumer" }])
      })
    )
  })

  it("maps failures to outcomes, and interrupts a handler whose job is taken away", async () => {
    const t = await setUp(broker)
    await t.create(1)
    await t.send(7, "bad", "hung")
    await run(
      Effect.fnUntraced(function* (queue) {
        const [hanging, interrupted] = [yield* Deferred.make<void>(), yield* Deferred.make<void>()]
        const hang = Effect.onInterrupt(Effect.andThen(Deferred.succeed(hanging, undefined), Effect.never), () =>
          Deferred.succeed(interrupted, undefined)
        )
        const worker = yield* queue
          .topic(t.topic, Schema.String)
          .work(
            ({ value, attempt }) =>
              value === "hung" ? hang : attempt === 1 ? Effect.die("bug") : Effect.fail(new RejectJob()),
            {
              retry: { delaysMs: [0] },
              onError: (error) => Effect.sync(() => t.errors.push(error)),
              onAcknowledged: (_, outcome) => Effect.sync(() => t.confirmed.push(outcome))
            }
          )
        yield* Deferred.await(hanging)
        yield* worker.stop({ timeoutMs: 0 })
        yield* Deferred.await(interrupted)
      })
    )
    expect(t.codes()).toEqual(["INVALID_PAYLOAD", "HANDLER_FAILED", "REJECTED", "CLOSED"])
    expect(t.confirmed).toEqual(["reject", "release", "reject", "release"])
  })

  it("acquires only the jobs that a stream pulls", async () => {
    const t = await setUp(broker)
    await t.create(1)
    await t.send(7, "a", "b")
    await run((queue) =>
      queue
        .topic(t.topic, Schema.String)
        .stream({ concurrency: 10, onError: () => Effect.void })
        .pipe(
          Stream.take(1),
          Stream.runForEach((job) => job.accept)
        )
    )
    await t.work()
    await t.untilConfirmed("accept b#1")
  })

  it("streams jobs, and releases those without an outcome when the stream ends", async () => {
    const t = await setUp(broker)
    await t.create(1)
    await t.send("a", "b", "c")
    const steps = ["release", "accept", "reject"] as const
    const jobs = await run((queue) =>
      queue
        .topic(t.topic, Schema.String)
        .stream({ retry: { delaysMs: [0] } })
        .pipe(
          Stream.take(4),
          Stream.mapEffect((job, index) => Effect.as(index < 3 ? job[steps[index]!] : Effect.void, job)),
          Stream.runCollect
        )
    )
    expect(jobs.map(({ value }) => value)).toEqual(["a", "a", "b", "c"])
    await expect(Effect.runPromise(jobs[3]!.accept)).rejects.toMatchObject({ code: "CLOSED" })
    await t.work()
    await t.untilConfirmed("accept c#2")
  })
})
