/** The public types of `chronik-effect/queue`. */
import type { QueueError } from "./Errors.ts"

export interface QueueOptions {
  /** One or more brokers, as `host:port`. */
  readonly brokers: ReadonlyArray<string>
  readonly clientId?: string | undefined
  /** How long to wait for a response, and how long to retry a call. Default: 30,000. */
  readonly requestTimeoutMs?: number | undefined
  /** `true` trusts Node's built-in certificate authorities. */
  readonly tls?: boolean | TlsOptions | undefined
  readonly sasl?: SaslOptions | undefined
}

/** The certificates and the key are PEM, as text or bytes. */
export interface TlsOptions {
  readonly ca?: string | Uint8Array | ReadonlyArray<string | Uint8Array> | undefined
  readonly cert?: string | Uint8Array | undefined
  readonly key?: string | Uint8Array | undefined
  readonly passphrase?: string | undefined
  /** The host name that every broker's certificate must have. Default: the broker's own. */
  readonly servername?: string | undefined
}

export interface SaslOptions {
  /** Default: SCRAM-SHA-256. */
  readonly mechanism?: "PLAIN" | "SCRAM-SHA-256" | "SCRAM-SHA-512" | undefined
  readonly username: string
  readonly password: string
}

export interface SendOptions {
  /** Chooses the partition. Jobs with the same key can still run concurrently. */
  readonly key?: string | undefined
  /** Inside a handler, `traceparent` and `tracestate` default to those of the running job. */
  readonly headers?: Readonly<Record<string, string>> | undefined
}

export interface SentJob {
  readonly topic: string
  readonly partition: number
  readonly offset: number
}

/** `AbortSignal`, in a form that also compiles without the types of Node or the DOM. */
export type Signal = typeof globalThis extends { AbortSignal: { prototype: infer S } }
  ? S
  : { readonly aborted: boolean }

export interface Job<T = unknown> extends SentJob {
  readonly value: T
  readonly key: string | undefined
  readonly headers: Readonly<Record<string, string>>
  /** The record's timestamp, in milliseconds since 1970. */
  readonly timestamp: number
  /** Kafka's delivery count, which starts at 1. */
  readonly attempt: number
  /** Aborted when the job loses its lock or times out. The handler's result is then ignored. */
  readonly signal: Signal
}

export type Outcome = "accept" | "release" | "reject"

/** Returning accepts the job, throwing releases it for another attempt, and throwing `RejectJob` rejects it. */
export type Handler<T> = (job: Job<T>) => unknown

export interface WorkOptions<T = unknown> {
  /** The share group. Each group gets every job. Default: the topic's name. */
  readonly group?: string | undefined
  /** How many jobs run at once. Default: 1. */
  readonly concurrency?: number | undefined
  /** How long a handler may run before its job is released. Default: 300,000. */
  readonly timeoutMs?: number | undefined
  /** Keeps rejected and exhausted jobs in this topic. `true` means the group's current one, or else `dlq.<group>`. */
  readonly deadLetter?: boolean | string | undefined
  /** With `false`, the worker neither reads nor sets the group's configs. */
  readonly configureGroup?: boolean | undefined
  /** How to read a payload: as JSON (the default), a string or a `Uint8Array`. */
  readonly format?: "json" | "text" | "bytes" | undefined
  /** Validates the payload. If it throws, the job is rejected. */
  readonly parse?: ((payload: unknown) => T | PromiseLike<T>) | undefined
  /** Called when the broker has confirmed an outcome. The value is undefined if the payload is invalid. */
  readonly onAcknowledged?: ((job: Job<T | undefined>, outcome: Outcome) => unknown) | undefined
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

export interface Queue extends AsyncDisposable {
  /** Sends a value as JSON, or a `Uint8Array` as it is. Resolves when the job is committed. */
  readonly send: (topic: string, value: unknown, options?: SendOptions) => Promise<SentJob>
  /** Starts a worker. Resolves when it has joined its group. */
  readonly work: <T = unknown>(topic: string, handler: Handler<T>, options?: WorkOptions<T>) => Promise<Worker>
  /** Stops all workers, waits for pending sends and disconnects. */
  readonly close: (options?: StopOptions) => Promise<void>
}
