/** What `yield* JobQueue` returns. Each type is a subtype of one in `Types.ts`, with the members that a fake may leave out. */
import type * as Effect from "effect/Effect"
import type * as Schema from "effect/Schema"
import type * as Scope from "effect/Scope"
import type * as Stream from "effect/Stream"
import type { ReceivedJob, StoredJob } from "../api/Connected.ts"
import type { DiscardResult, Outcome } from "../api/Types.ts"
import type { QueueError } from "./Errors.ts"
import type {
  DiscardOptions,
  Hook,
  JobQueueMethods,
  JobTopic,
  SendOptions,
  StreamedJob,
  Worker,
  WorkerOptions
} from "./Types.ts"

/** The job that `stream` emits. */
export interface EmittedJob<A> extends StreamedJob<A> {
  readonly id: string
}

export interface ConnectedWorkerOptions<A, R1 = never, R2 = R1, R3 = R1>
  extends Omit<WorkerOptions<A>, "onAcknowledged" | "onDead" | "onError"> {
  readonly onAcknowledged?: Hook<[job: ReceivedJob<A | undefined>, outcome: Outcome], R1> | undefined
  /** Default: log an error. */
  readonly onDead?: Hook<[job: ReceivedJob<A | undefined>, error: QueueError], R2> | undefined
  /** Default: log a warning. */
  readonly onError?: Hook<[error: QueueError, job?: ReceivedJob<A | undefined>], R3> | undefined
}

export interface ConnectedTopic<A> extends JobTopic<A> {
  readonly send: (value: A, options?: SendOptions) => Effect.Effect<StoredJob, QueueError>
  work<E, R, R1 = never, R2 = never, R3 = never>(
    handler: (job: ReceivedJob<A>) => Effect.Effect<unknown, E, R>,
    options?: ConnectedWorkerOptions<A, R1, R2, R3>
  ): Effect.Effect<Worker, QueueError, R | R1 | R2 | R3 | Scope.Scope>
  stream<R1 = never, R2 = never, R3 = never>(
    options?: ConnectedWorkerOptions<A, R1, R2, R3>
  ): Stream.Stream<EmittedJob<A>, QueueError, Exclude<R1 | R2 | R3, Scope.Scope>>
}

export interface ConnectedJobQueue extends JobQueueMethods {
  readonly topic: <A, I>(name: string, schema: Schema.Codec<A, I>) => ConnectedTopic<A>
  readonly discard: (group: string, options: DiscardOptions) => Effect.Effect<DiscardResult, QueueError>
}
