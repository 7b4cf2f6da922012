/** The public types of `chronik-effect/queue/effect`. Each time has two options: a `Duration`, and one that ends in `Ms`. */
import type * as Config from "effect/Config"
import type * as Duration from "effect/Duration"
import type * as Effect from "effect/Effect"
import type * as Redacted from "effect/Redacted"
import type * as Schema from "effect/Schema"
import type * as Scope from "effect/Scope"
import type * as Stream from "effect/Stream"
import type * as Tracer from "effect/Tracer"
import type * as Plain from "../api/Types.ts"
import type { QueueError } from "./Errors.ts"

type Secret<A = string> = A | Redacted.Redacted<A>
type Token = Secret | { readonly token: Secret; readonly extensions?: Readonly<Record<string, string>> | undefined }

type Tls = Omit<Plain.TlsSettings, "key" | "passphrase"> & {
  readonly key?: Secret<string | Uint8Array> | undefined
  readonly passphrase?: Secret | undefined
}

type PasswordLogin<Mechanism> = {
  /** Default: SCRAM-SHA-256, or SCRAM-SHA-512 if the broker offers only that. */
  readonly mechanism?: Plain.SaslOptions["mechanism"] | Mechanism
  readonly username: string
  readonly password: Secret
}

type TokenLogin<Mechanism> = {
  readonly mechanism: "OAUTHBEARER" | Mechanism
  /** Called for each new connection, and again before its session expires. */
  readonly token: () => Token | PromiseLike<Token>
  readonly username?: undefined
  readonly password?: undefined
}

/** The options of `JobQueue.layer`. With `string` as the `Mechanism`, the mechanism is checked only at run time. */
export interface JobQueueOptions<Mechanism = never>
  extends Omit<Plain.ConnectOptions, "brokers" | "tls" | "sasl" | "signal"> {
  /** One or more brokers, as `host:port`. Default: the embedded broker of the program. */
  readonly brokers?: ReadonlyArray<string>
  /** How long to wait for a response, and how long to retry a call. Default: 30 seconds. */
  readonly requestTimeout?: Duration.Input | undefined
  /** `true` trusts Node's built-in certificate authorities. */
  readonly tls?: boolean | Tls | undefined
  readonly sasl?: PasswordLogin<Mechanism> | TokenLogin<Mechanism> | undefined
}

type Configs<Options> = { readonly [Key in keyof Options]: Config.Config<Options[Key]> }

/** The options of `JobQueue.layerConfig`: one `Config` for all of them, or one for each. */
export type JobQueueConfig =
  | Config.Config<JobQueueOptions<string>>
  | (Configs<Omit<JobQueueOptions, "tls" | "sasl">> & {
      readonly tls?: Config.Config<JobQueueOptions["tls"]> | Configs<Tls>
      readonly sasl?: Config.Config<JobQueueOptions<string>["sasl"]> | Configs<PasswordLogin<string>>
    })

export interface SendOptions extends Omit<Plain.SendOptions, "signal"> {
  /** How long the job waits before any worker gets it. At most 366 days. A negative delay means now. */
  readonly delay?: Duration.Input | undefined
}

export interface RedriveOptions extends Omit<Plain.RedriveOptions, "signal"> {}

export type DiscardOptions = ({ readonly id: string } | { readonly all: true }) & Omit<RedriveOptions, "id">

export interface RetryOptions extends Plain.RetryOptions {
  /** The waits after the first, the second and each later failure. The last one repeats. */
  readonly delays?: ReadonlyArray<Duration.Input> | undefined
}

export interface StopOptions extends Plain.StopOptions {
  /** How long to wait for running handlers and hooks before they are interrupted. Default: the worker's `stopTimeout`. */
  readonly timeout?: Duration.Input | undefined
}

export type Hook<Arguments extends ReadonlyArray<unknown>, R> = (...all: Arguments) => Effect.Effect<unknown, never, R>

/** The parameters after `A` are the services of `onAcknowledged`, `onDead` and `onError`. */
export interface WorkerOptions<A, R1 = never, R2 = R1, R3 = R1>
  extends Omit<Plain.WorkOptions, "format" | "parse" | "signal" | "onAcknowledged" | "onDead" | "onError"> {
  /** How long a handler may run before it is interrupted. Default: 5 minutes. */
  readonly timeout?: Duration.Input | undefined
  /** How long a stop waits for running handlers and hooks before it interrupts them. Default: until they end or time out. */
  readonly stopTimeout?: Duration.Input | undefined
  readonly retry?: RetryOptions | undefined
  readonly onAcknowledged?: Hook<[job: Plain.Job<A | undefined>, outcome: Plain.Outcome], R1> | undefined
  /** Default: log an error. */
  readonly onDead?: Hook<[job: Plain.Job<A | undefined>, error: QueueError], R2> | undefined
  /** Default: log a warning. */
  readonly onError?: Hook<[error: QueueError, job?: Plain.Job<A | undefined>], R3> | undefined
}

export interface Worker {
  /** Takes no more jobs, and waits for the handlers, the hooks and their finalizers. In a hook, it waits for no hooks. */
  readonly stop: (options?: StopOptions) => Effect.Effect<void>
}

/** A job that needs an outcome. Each of the three completes when the broker has confirmed it. Only the first counts. */
export interface StreamedJob<A> extends Plain.Job<A> {
  readonly accept: Effect.Effect<void, QueueError>
  readonly release: Effect.Effect<void, QueueError>
  readonly reject: Effect.Effect<void, QueueError>
  /** The sender's span, for the `parent` option of `Effect.withSpan`. */
  readonly parentSpan: Tracer.ExternalSpan | undefined
}

export interface JobTopic<A> {
  readonly send: (value: A, options?: SendOptions) => Effect.Effect<Plain.SentJob, QueueError>
  /**
   * Starts a worker, which stops gracefully when the scope closes. Success accepts a job, `RejectJob` rejects it, and
   * any other failure releases it. A handler is interrupted if its job loses its lock or times out.
   */
  work<E, R, R1 = never, R2 = never, R3 = never>(
    handler: (job: Plain.Job<A>) => Effect.Effect<unknown, E, R>,
    options?: WorkerOptions<A, R1, R2, R3>
  ): Effect.Effect<Worker, QueueError, R | R1 | R2 | R3 | Scope.Scope>
  /** Emits jobs, at most `concurrency` of them without an outcome. Those fail if the stream fails, and are released if it ends. */
  stream<R1 = never, R2 = never, R3 = never>(
    options?: WorkerOptions<A, R1, R2, R3>
  ): Stream.Stream<StreamedJob<A>, QueueError, Exclude<R1 | R2 | R3, Scope.Scope>>
}

/**
 * The members of `JobQueue`. If that interface declared `topic` itself, TypeScript would infer no parameter types for a
 * fake in `Layer.succeed`, because the interface has a base type and shares its name with a value.
 */
export interface JobQueueMethods {
  /** Names a topic whose payloads are the JSON form of `schema`. */
  readonly topic: <A, I>(name: string, schema: Schema.Codec<A, I>) => JobTopic<A>
  /** Gives a group's dead jobs fresh attempts. No other group repeats them. */
  readonly redrive: (group: string, options?: RedriveOptions) => Effect.Effect<Plain.RedriveResult, QueueError>
  /** Removes one or all dead jobs of a group from listings and redrives. */
  readonly discard: (group: string, options: DiscardOptions) => Effect.Effect<Plain.DiscardResult, QueueError>
}
