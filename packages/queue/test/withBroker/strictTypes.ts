/** What the queue's types say, and which mistakes they reject. Nothing here runs: `npm run typecheck` is the test. */
import {
  type ConnectOptions,
  connectQueue,
  type DiscardResult,
  type Handler,
  type Job,
  type QueueError as PromisedError,
  type Queue,
  type SentJob
} from "chronik-effect/queue"
import { JobQueue, type JobTopic, QueueError, RejectJob, RetryJob, type Worker } from "chronik-effect/queue/effect"
import { Config, Context, Duration, Effect, Layer, Redacted, Schema, type Scope, type Stream } from "effect"
import { expectTypeOf } from "vitest"

declare const queue: Queue
declare const service: JobQueue
declare const jobs: JobTopic<number>
declare const brokers: Array<string>

class Pool extends Context.Service<Pool, object>()("Pool") {}
class Alerts extends Context.Service<Alerts, object>()("Alerts") {}

void queue.work("t", ({ id }) => expectTypeOf(id).toEqualTypeOf<string>())
void queue.send("t", 1).then(({ id }) => expectTypeOf(id).toEqualTypeOf<string>())
expectTypeOf(queue.discard("mailer", { id: "0:12" })).toEqualTypeOf<Promise<DiscardResult>>()
expectTypeOf(service.discard("mailer", { all: true })).toEqualTypeOf<Effect.Effect<DiscardResult, QueueError>>()

// The format decides the value's type, also through a wrapper or a type parameter.
void queue.work("t", ({ value }) => expectTypeOf(value).toBeUnknown())
void queue.work("t", ({ value }) => expectTypeOf(value).toBeString(), { format: "text" })
void queue.work("t", ({ value }) => expectTypeOf(value).toEqualTypeOf<Uint8Array>(), { format: "bytes" })
void queue.work("t", ({ value }) => expectTypeOf(value).toBeNumber(), { format: "text", parse: Number })
void ({ ...queue, work: (topic, handler, options) => queue.work(topic, handler, options) } satisfies Queue)
void (<T>(run: Handler<T>) => queue.work("t", run, { format: "text" }))
void (<T, F extends "json" | "text">(run: Handler<T>, format: F) => queue.work("t", run, { format }))

// The library returns the same types that a fake implements.
expectTypeOf(connectQueue({ brokers })).toEqualTypeOf<Promise<Queue>>()
expectTypeOf(Effect.map(JobQueue, (provided) => provided)).toEqualTypeOf<Effect.Effect<JobQueue, never, JobQueue>>()
expectTypeOf(service.topic("t", Schema.Int)).toEqualTypeOf<JobTopic<number>>()
void Layer.succeed(JobQueue, { ...service, discard: (group) => Effect.succeed({ discarded: group.length }) })

// A mechanism that TypeScript does not know is checked at run time.
const widened = { mechanism: "PLAIN", username: "a", password: "b" }
void [connectQueue({ brokers, sasl: widened }), JobQueue.layer({ brokers, sasl: widened })]
void ((options: ConnectOptions) => [connectQueue(options), JobQueue.layer(options)])

// An error of the Effect API is also one of the promise API.
void ((error: QueueError): PromisedError => error)

// A caught error can be yielded again, and `instanceof` takes it out of a union.
void Effect.catch(jobs.send(1), (error) => error)
void ((error: QueueError | RejectJob): RejectJob | undefined => (error instanceof QueueError ? undefined : error))

const hooks = { onDead: () => Effect.service(Pool), onError: () => Effect.service(Alerts) }
expectTypeOf(jobs.work(() => Effect.void)).toEqualTypeOf<Effect.Effect<Worker, QueueError, Scope.Scope>>()
const working = jobs.work(() => Effect.void, hooks)
expectTypeOf<Effect.Services<typeof working>>().toEqualTypeOf<Pool | Alerts | Scope.Scope>()
const streaming = jobs.stream(hooks)
expectTypeOf<Stream.Services<typeof streaming>>().toEqualTypeOf<Pool | Alerts>()

const failing = Effect.gen(function* () {
  if (brokers.length === 0) return yield* new RejectJob()
  if (brokers.length === 1) return yield* new RetryJob("busy", { delay: "1 minute" })
  yield* jobs.send(1, { delay: Duration.hours(1) })
  return yield* new QueueError("CONFIG", "none")
})
expectTypeOf<Extract<Effect.Error<typeof failing>, Error>["_tag"]>().toEqualTypeOf<
  "RejectJob" | "RetryJob" | "QueueError"
>()

void JobQueue.layer({ brokers, requestTimeout: "5 seconds", sasl: { username: "a", password: Redacted.make("b") } })
void JobQueue.layerConfig({
  brokers: Config.Array(Schema.String, "BROKERS"),
  requestTimeout: Config.Duration("TIMEOUT"),
  tls: { key: Config.Redacted("KEY"), cert: Config.String("CERT") },
  sasl: { mechanism: Config.String("MECHANISM"), username: Config.String("USER"), password: Config.Redacted("SECRET") }
})
void JobQueue.layerConfig({ tls: Config.Boolean("TLS") })
void JobQueue.layerConfig(Config.all({ brokers: Config.Array(Schema.String, "BROKERS") }))

// @ts-expect-error: every job has an id
void ({ topic: "t", partition: 0, offset: 0 } satisfies SentJob)
// @ts-expect-error: every queue has `discard`
void ((fake: Omit<Queue, "discard">): Queue => fake)
// @ts-expect-error: every service has `discard`
void ((fake: Omit<JobQueue, "discard">) => Layer.succeed(JobQueue, fake))
// @ts-expect-error: an id is a string
void ((job: Job): number => job.id)
// @ts-expect-error: an id belongs in the options
void queue.discard("mailer", "0:12")
// @ts-expect-error: the options name no job
void service.discard("mailer", {})
// @ts-expect-error: mechanisms are uppercase
void connectQueue({ brokers, sasl: { mechanism: "scram-sha-256", username: "a", password: "b" } })
// @ts-expect-error: mechanisms are uppercase
void JobQueue.layer({ brokers, sasl: { mechanism: "plain", username: "a", password: "b" } })
// @ts-expect-error: the field is `username`
void ({ brokers, sasl: { user: "a", password: "b" } } satisfies ConnectOptions)
// @ts-expect-error: the field is `mechanism`
void connectQueue({ brokers, sasl: { mechanisms: "PLAIN", username: "a", password: "b" } })
// @ts-expect-error: the password is missing
void ({ brokers, sasl: { username: "a" } } satisfies ConnectOptions)
// @ts-expect-error: a number is no PEM data
void connectQueue({ brokers, tls: { ca: 1 } })
// @ts-expect-error: a number is no PEM data
void ({ brokers, tls: { key: 1 } } satisfies ConnectOptions)
// @ts-expect-error: only the Effect API can read a Redacted value
void connectQueue({ brokers, sasl: { username: "a", password: Redacted.make("b") } })
// @ts-expect-error: text is no object
void queue.work("t", (job: Job<{ to: string }>) => job, { format: "text" })
// @ts-expect-error: bytes are no text
void queue.work("t", (job: Job<string>) => job, { format: "bytes" })
// @ts-expect-error: a duration needs a unit
void jobs.work(() => Effect.void, { stopTimeout: "5" })
// @ts-expect-error: the hook's service is missing
void Effect.runPromise(Effect.scoped(working))
// @ts-expect-error: each option is a Config
void JobQueue.layerConfig({ brokers })
