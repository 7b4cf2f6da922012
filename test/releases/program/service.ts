/** A shipping service with exported inferred types, abort signals, caught reasons and a failed job's `Cause`. */
import { AdminClient } from "chronik-effect/admin"
import { connectQueue, type Queue, QueueError, type SentJob } from "chronik-effect/queue"
import { type Job, JobQueue, RejectJob, type WorkerOptions } from "chronik-effect/queue/effect"
import { Cause, Context, Duration, Effect, Layer, Schema } from "effect"

export class Reports extends Context.Service<Reports, { add(id: string, text: string): Effect.Effect<void> }>()(
  "Reports"
) {}

export const Parcel = Schema.Struct({ grams: Schema.Int })
export type Parcel = typeof Parcel.Type

export const OPTIONS: WorkerOptions<Parcel, Reports> = {
  timeout: Duration.infinity,
  onDead: (job, { jobCause, message }) =>
    Reports.use((reports) => reports.add(job.id, jobCause === undefined ? message : Cause.pretty(jobCause)))
}

export const ship = ({ id, value }: Job<Parcel>) =>
  Effect.succeed(value.grams > 30_000 ? new RejectJob("The parcel is too heavy") : id)

export const parcels = Effect.map(JobQueue, (queue) => queue.topic("parcels", Parcel))

export const Shipping = Layer.effectDiscard(Effect.flatMap(parcels, (topic) => topic.work(ship, OPTIONS)))

export const post = Effect.fn("post")(
  function* (grams: number) {
    return yield* (yield* parcels).send({ grams })
  },
  Effect.timeout("5 seconds"),
  Effect.catchReason("QueueError", "password-rejected", () => Effect.succeed(undefined))
)

export const prepare = AdminClient.use((admin) =>
  admin
    .createTopic({ topic: "parcels", configs: { "retention.ms": Duration.days(7) } })
    .pipe(Effect.catchReason("Unavailable", "not-sent", (_, { message }) => Effect.succeed(message)))
)

export const open = (signal: AbortSignal) => connectQueue({ brokers: ["kafka:9092"], signal })

export const notify = (queue: Queue, to: string): Promise<SentJob> =>
  queue.send("notices", { to }, { signal: AbortSignal.timeout(5_000) })

export const explain = (error: QueueError | RangeError): string =>
  error instanceof QueueError ? error.reason._tag : error.message
