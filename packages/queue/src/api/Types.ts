/** The public types of `chronik-effect/queue`. */
import type { QueueError } from "./QueueError.ts"

export interface Abortable {
  /** Cancels the call, which then rejects with the signal's reason. It has no effect once the call has ended. */
  readonly signal?: AbortSignal | undefined
}

export interface ConnectOptions extends Abortable {
  /** One or more brokers, as `host:port`. */
  readonly brokers: ReadonlyArray<string>
  readonly clientId?: string | undefined
  /** How long to wait for a response, and how long to retry a call. Default: 30,000. */
  readonly requestTimeoutMs?: number | undefined
  /** `true` trusts Node's built-in certificate authorities. */
  readonly tls?: boolean | TlsSettings | undefined
  readonly sasl?: Login | WithMechanism<string> | undefined
}

type Login = SaslOptions | OAuthOptions

type WithMechanism<Mechanism, Each = Login> = Each extends unknown
  ? Omit<Each, "mechanism"> & { readonly mechanism: Mechanism }
  : never

/** Keeps a type such as `string` or `Uppercase<string>`, but no literal. */
type Inexact<Text> = Record<never, never> extends Record<Text & string, true> ? Text : never

/** Rejects a misspelled mechanism. One whose value TypeScript does not know is checked at run time. */
export interface KnownMechanism<Mechanism> {
  readonly sasl?:
    | {
        readonly mechanism?: Login["mechanism"] | Inexact<Mechanism>
        readonly username?: string | undefined
      }
    | undefined
}

/** The certificates and the key are PEM, as text or bytes. */
export interface TlsSettings {
  readonly ca?: string | Uint8Array | ReadonlyArray<string | Uint8Array> | undefined
  readonly cert?: string | Uint8Array | undefined
  readonly key?: string | Uint8Array | undefined
  readonly passphrase?: string | undefined
  /** The host name that every broker's certificate must have. Default: the broker's own. */
  readonly servername?: string | undefined
}

export interface SaslOptions {
  /** Default: SCRAM-SHA-256, or SCRAM-SHA-512 if the broker offers only that. */
  readonly mechanism?: "PLAIN" | "SCRAM-SHA-256" | "SCRAM-SHA-512" | undefined
  readonly username: string
  readonly password: string
}

type Token = string | { readonly token: string; readonly extensions?: Readonly<Record<string, string>> | undefined }

export interface OAuthOptions {
  readonly mechanism: "OAUTHBEARER"
  /** Called for each new connection, and again before its session expires. */
  readonly token: () => Token | PromiseLike<Token>
  readonly username?: undefined
  readonly password?: undefined
}

export interface SendOptions extends Abortable {
  /** The job's `id`. The broker does not deduplicate: each send stores a job. Default: a new UUID for each send. */
  readonly id?: string | undefined
  /** How long the job waits before any worker gets it. At most 366 days. A negative delay means now. */
  readonly delayMs?: number | undefined
  /** Chooses the partition. Jobs with the same key can still run concurrently. */
  readonly key?: string | undefined
  /** Inside a handler, `traceparent` and `tracestate` default to those of the running job. */
  readonly headers?: Readonly<Record<string, string>> | undefined
}

/** `send` returns the partition and offset -1 for a delayed job, which enters its topic later. */
export interface SentJob {
  /** The id that `send` got, or else a UUID. The job keeps it in every attempt and in its dead letter. */
  readonly id: string
  readonly topic: string
  readonly partition: number
  readonly offset: number
}

export interface Job<T = unknown> extends SentJob {
  readonly value: T
  readonly key: string | undefined
  readonly headers: Readonly<Record<string, string>>
  /** The record's timestamp, in milliseconds since 1970. */
  readonly timestamp: number
  /** Counts the deliveries of the job to its group, from 1. */
  readonly attempt: number
  /** Aborted when the job loses its lock or times out. The handler's result is then ignored. */
  readonly signal: AbortSignal
}

export type Outcome = "accept" | "release" | "reject"

/** Returning accepts the job, throwing releases it for another attempt, and throwing `RejectJob` rejects it. */
export type Handler<T> = (job: Job<T>) => unknown

export interface RetryOptions {
  /**
   * The waits after the first, the second and each later failure. The last one repeats, and each gets up to 20% of jitter.
   * Default: 1 s, 4 s, 16 s, 1 min, 4 min, 15 min and then 1 h.
   */
  readonly delaysMs?: ReadonlyArray<number> | undefined
  /** Default: one more than the given `delaysMs`, or else the delivery limit that an operator has set, or else 10. */
  readonly attempts?: number | undefined
}

export interface WorkOptions<T = unknown> extends Abortable {
  /** The share group. Each group gets every job. Default: the topic's name. */
  readonly group?: string | undefined
  /** How many jobs run at once. Default: 1. */
  readonly concurrency?: number | undefined
  /** How long a handler may run before its job is released. Default: 300,000. */
  readonly timeoutMs?: number | undefined
  readonly retry?: RetryOptions | undefined
  /**
   * The topic for rejected and exhausted jobs. The default, `true`, is the group's current one, or else `dlq.<group>`.
   * `work` rejects if it cannot be set up. With `false`, the worker keeps no dead letters.
   */
  readonly deadLetter?: boolean | string | undefined
  /** With `false`, an operator must set the group's configs. By default, `work` rejects if it cannot set them. */
  readonly configureGroup?: boolean | undefined
  /** How to read a payload: as JSON (the default), a string or a `Uint8Array`. */
  readonly format?: "json" | "text" | "bytes" | undefined
  /** Validates the payload. If it throws anything but `RetryJob`, the job is rejected. */
  readonly parse?: ((payload: unknown) => T | PromiseLike<T>) | undefined
  /** Called when the broker has confirmed an outcome. The value is undefined if the payload is invalid. */
  readonly onAcknowledged?: ((job: Job<T | undefined>, outcome: Outcome) => unknown) | undefined
  /** Called when the broker has confirmed that a job is rejected, or has no attempt left. Default: print to stderr. */
  readonly onDead?: ((job: Job<T | undefined>, error: QueueError) => unknown) | undefined
  /** Called for each failed attempt, and for errors that the worker retries. Default: print to stderr. */
  readonly onError?: ((error: QueueError, job?: Job<T | undefined>) => unknown) | undefined
}

export interface StopOptions {
  /** How long to wait for running handlers before their jobs are released. Default: until they end or time out. */
  readonly timeoutMs?: number | undefined
}

export interface Worker extends AsyncDisposable {
  /** Takes no more jobs, waits for the running ones and leaves the group. */
  readonly stop: (options?: StopOptions) => Promise<void>
}

/** The part of https://standardschema.dev that the queue uses. */
export interface StandardSchema<Input, Output> {
  readonly "~standard": {
    readonly validate: (value: unknown) => Validated<Output> | Promise<Validated<Output>>
    readonly types?: { readonly input: Input; readonly output: Output } | undefined
  }
}

type Path = ReadonlyArray<PropertyKey | { readonly key: PropertyKey }>
type Validated<T> =
  | { readonly value: T; readonly issues?: undefined }
  | { readonly issues: ReadonlyArray<{ readonly message: string; readonly path?: Path | undefined }> }

export interface JobTopic<T, Input = T> {
  readonly send: (value: Input, options?: SendOptions) => Promise<SentJob>
  readonly work: (handler: Handler<T>, options?: Omit<WorkOptions<T>, "format" | "parse">) => Promise<Worker>
}

export type Format = WorkOptions["format"]
/** The options of a worker whose handler gets its payloads as they are in the format `F`. */
export type Unparsed<T, F extends Format> = { readonly format: F; readonly parse?: undefined } & Fits<T, F>
/** The options of any other worker. The union infers `F`, and accepts any format. */
export type InFormat<T, F extends Format> = ({ readonly format?: F } | { readonly format?: Format }) & Fits<T, F>
type Verdict<T, Value> = T extends Value ? "fits" : Value extends T ? "fits" : "differs"

type Takes<T, Value> = { fits: unknown; differs: { readonly parse: unknown } }[Verdict<T & {}, Value>]

/** Requires `parse` if a handler's type is not that of the format. The lookups also let a generic `T` or `F` pass. */
type Fits<T, F extends Format> = { json: unknown; text: Takes<T, string>; bytes: Takes<T, Uint8Array> }[F extends string
  ? F
  : "json"]

/**
 * The format chooses the default of `T`. The overloads' type parameters must differ in nothing but their defaults, or
 * TypeScript infers no parameter types for a function that wraps `work`. Callers may name the format as a second one.
 */
export interface Work {
  <T = string, _F extends Format = Format>(
    topic: string,
    handler: Handler<T>,
    options: WorkOptions<T> & Unparsed<T, "text">
  ): Promise<Worker>
  <T = Uint8Array, _F extends Format = Format>(
    topic: string,
    handler: Handler<T>,
    options: WorkOptions<T> & Unparsed<T, "bytes">
  ): Promise<Worker>
  <T = unknown, F extends Format = Format>(
    topic: string,
    handler: Handler<T>,
    options?: WorkOptions<T> & InFormat<T, F>
  ): Promise<Worker>
}

export interface RedriveOptions extends Abortable {
  /** A job's id, or the partition and the offset of its dead letter, such as `"0:12"`. Default: all dead jobs. */
  readonly id?: string | undefined
  /** The topic to read. Default: the group's dead-letter topic. */
  readonly deadLetter?: string | undefined
}

export type DiscardOptions = ({ readonly id: string } | { readonly all: true }) & Omit<RedriveOptions, "id">

export interface DiscardResult {
  readonly discarded: number
}

export interface RedriveResult {
  readonly redriven: number
  /** The number of jobs that could not be redriven. They remain dead jobs. */
  readonly failed: number
  /** The first 100 of those jobs. */
  readonly failures: ReadonlyArray<{ readonly id: string; readonly reason: string }>
}

export interface Queue extends AsyncDisposable {
  /** Sends a value as JSON, or a `Uint8Array` as it is. Resolves when the job is committed. */
  readonly send: (topic: string, value: unknown, options?: SendOptions) => Promise<SentJob>
  /** Starts a worker. Resolves when it has joined its group. Rejects if `close` stops it before that. */
  readonly work: Work
  /** Names a topic whose jobs are JSON of one type. A schema validates them when they are sent, and before they run. */
  readonly topic: <T = unknown, Input = T>(name: string, schema?: StandardSchema<Input, T>) => JobTopic<T, Input>
  /** Gives a group's dead jobs fresh attempts. No other group repeats them. */
  readonly redrive: (group: string, options?: RedriveOptions) => Promise<RedriveResult>
  /** Removes one or all dead jobs of a group from listings and redrives. */
  readonly discard: (group: string, options: DiscardOptions) => Promise<DiscardResult>
  /** Stops all workers, waits for pending sends and disconnects. */
  readonly close: (options?: StopOptions) => Promise<void>
}
