/** What `connectQueue` returns. Each type is a subtype of one in `Types.ts`, with the members that a fake may leave out. */
import type { QueueError } from "./QueueError.ts"
import type {
  DiscardOptions,
  DiscardResult,
  Format,
  InFormat,
  Job,
  JobTopic,
  Outcome,
  Queue,
  SendOptions,
  SentJob,
  StandardSchema,
  Unparsed,
  Worker,
  WorkOptions
} from "./Types.ts"

/** The result of `send`. */
export interface StoredJob extends SentJob {
  readonly id: string
}

/** The job that a handler or a hook gets. */
export interface ReceivedJob<T = unknown> extends Job<T> {
  readonly id: string
}

export type JobHandler<T> = (job: ReceivedJob<T>) => unknown

export interface ConnectedWorkOptions<T = unknown>
  extends Omit<WorkOptions<T>, "onAcknowledged" | "onDead" | "onError"> {
  /** Called when the broker has confirmed an outcome. The value is undefined if the payload is invalid. */
  readonly onAcknowledged?: ((job: ReceivedJob<T | undefined>, outcome: Outcome) => unknown) | undefined
  /** Called when the broker has confirmed that a job is rejected, or has no attempt left. Default: print to stderr. */
  readonly onDead?: ((job: ReceivedJob<T | undefined>, error: QueueError) => unknown) | undefined
  /** Called for each failed attempt, and for errors that the worker retries. Default: print to stderr. */
  readonly onError?: ((error: QueueError, job?: ReceivedJob<T | undefined>) => unknown) | undefined
}

/** Has the overloads of `Work`. */
export interface ConnectedWork {
  <T = string, _F extends Format = Format>(
    topic: string,
    handler: JobHandler<T>,
    options: ConnectedWorkOptions<T> & Unparsed<T, "text">
  ): Promise<Worker>
  <T = Uint8Array, _F extends Format = Format>(
    topic: string,
    handler: JobHandler<T>,
    options: ConnectedWorkOptions<T> & Unparsed<T, "bytes">
  ): Promise<Worker>
  <T = unknown, F extends Format = Format>(
    topic: string,
    handler: JobHandler<T>,
    options?: ConnectedWorkOptions<T> & InFormat<T, F>
  ): Promise<Worker>
}

export interface ConnectedTopic<T, Input = T> extends JobTopic<T, Input> {
  readonly send: (value: Input, options?: SendOptions) => Promise<StoredJob>
  readonly work: (
    handler: JobHandler<T>,
    options?: Omit<ConnectedWorkOptions<T>, "format" | "parse">
  ) => Promise<Worker>
}

export interface ConnectedQueue extends Queue {
  readonly send: (topic: string, value: unknown, options?: SendOptions) => Promise<StoredJob>
  readonly work: ConnectedWork
  readonly topic: <T = unknown, Input = T>(name: string, schema?: StandardSchema<Input, T>) => ConnectedTopic<T, Input>
  readonly discard: (group: string, options: DiscardOptions) => Promise<DiscardResult>
}
