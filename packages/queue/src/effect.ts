/**
 * `chronik-effect/queue/effect`: the job queue as a service, with a `Schema` for each topic's payloads.
 *
 * Handlers, hooks, schemas and spans belong to the caller's copy of `effect` (`scoped/`). The engine is that of the promise
 * API. It runs on its own copy and in real time, so a `TestClock` does not stop heartbeats or renewals.
 */

import { checkArgument, fields } from "@chronik-effect/core/base/Arguments.ts"
import { configOf } from "@chronik-effect/platform/input/EffectOptions.ts"
import type * as Config from "effect/Config"
import * as Context from "effect/Context"
import * as Effect from "effect/Effect"
import * as Layer from "effect/Layer"
import type * as Scope from "effect/Scope"
import { DISCARD_CHECKS, REDRIVE_CHECKS } from "./api/OptionChecks.ts"
import type { KnownMechanism, Queue } from "./api/Types.ts"
import { connectQueue } from "./index.ts"
import { connectLayer } from "./scoped/Connection.ts"
import { attempt, QueueError, untilCanceled } from "./scoped/Errors.ts"
import { topicOf } from "./scoped/JobTopic.ts"
import { connectOptionsOf } from "./scoped/Options.ts"
import type { JobQueueConfig, JobQueueMethods, JobQueueOptions } from "./scoped/Types.ts"
import { WorkerFibers } from "./scoped/WorkerFibers.ts"

export type { QueueErrorCode } from "./api/QueueError.ts"
export type {
  ConnectOptions,
  DiscardResult,
  Job,
  KnownMechanism,
  OAuthOptions,
  Outcome,
  RedriveResult,
  SaslOptions,
  SentJob,
  TlsSettings
} from "./api/Types.ts"
export { QueueError, RejectJob, RetryJob } from "./scoped/Errors.ts"
export { failJob } from "./scoped/JobStream.ts"
export type {
  DiscardOptions,
  Hook,
  JobQueueConfig,
  JobQueueOptions,
  JobTopic,
  RedriveOptions,
  RetryOptions,
  SendOptions,
  StopOptions,
  StreamedJob,
  Worker,
  WorkerOptions
} from "./scoped/Types.ts"

/** What a layer or a fake provides. */
export interface JobQueue extends JobQueueMethods {}

const make = Effect.fnUntraced(function* (
  options: JobQueueOptions<string>
): Effect.fn.Return<JobQueue, QueueError, Scope.Scope> {
  const queueScope = yield* Effect.scope
  const queue = yield* connectLayer<Queue, QueueError>(connectOptionsOf(options), {
    service: "JobQueue",
    open: connectQueue,
    attempt,
    errorOf: (code, message) => new QueueError(code, message),
    beforeClose: WorkerFibers.closeAllOf(queueScope)
  })
  const call = <A>(use: (engine: Queue, signal: AbortSignal) => Promise<A>): Effect.Effect<A, QueueError> =>
    Effect.flatMap(queue, (engine) => untilCanceled((signal) => use(engine, signal)))
  return {
    topic: (name, schema) => topicOf({ queue, queueScope }, name, schema),
    discard: (group, how) =>
      call((engine, signal) => {
        checkArgument("discard()", "options", how, fields(DISCARD_CHECKS))
        return engine.discard(group, { ...how, signal })
      }),
    redrive: (group, how = {}) =>
      call((engine, signal) => {
        checkArgument("redrive()", "options", how, fields(REDRIVE_CHECKS))
        return engine.redrive(group, { ...how, signal })
      })
  }
})

export const JobQueue: Context.Service<JobQueue, JobQueue> & {
  /** Connects to a cluster until the layer's scope closes. Without `brokers`, it uses the program's embedded broker. */
  readonly layer: <Mechanism extends string = never>(
    options?: JobQueueOptions<string> & KnownMechanism<Mechanism>
  ) => Layer.Layer<JobQueue, QueueError>
  /** Like `layer`, but reads the options from the program's `ConfigProvider`. */
  readonly layerConfig: (options: JobQueueConfig) => Layer.Layer<JobQueue, QueueError | Config.ConfigError>
} = Object.assign(Context.Service<JobQueue>("chronik-effect/JobQueue"), {
  layer: (options: JobQueueOptions<string> = {}) => Layer.effect(JobQueue, make(options)),
  layerConfig: (options: JobQueueConfig) =>
    Layer.effect(JobQueue, Effect.flatMap(configOf<JobQueueOptions<string>>(options), make))
})
