/** The public types of `chronik-effect/topics`. */
import type { JobQueueConfig, JobQueueOptions } from "@chronik-effect/queue/scoped/Types.ts"
import type * as DateTime from "effect/DateTime"
import type * as Duration from "effect/Duration"
import type * as Schedule from "effect/Schedule"
import type { RecordError } from "./Errors.ts"

/** The options of `Topics.layer`, which are those of `JobQueue.layer`. */
export type TopicsOptions<Mechanism = never> = JobQueueOptions<Mechanism>
export type TopicsConfig = JobQueueConfig

export interface ConsumeOptions<E = unknown, R = never> {
  /** The consumers of one group share the partitions, and continue where the group has stopped. */
  readonly group: string
  /** When to try a failed record again. Its partition waits meanwhile. Default: 8 times, from 100 ms, doubling. */
  readonly retry?: Schedule.Schedule<unknown, RecordError<E>, never, R> | undefined
  /** Where a record goes after its retries. `true` means `dlq.GROUP`. Default: nowhere, and the consumer fails. */
  readonly deadLetter?: boolean | string | undefined
  /** How long a partition that must stop or move waits for its handler, before it interrupts it. Default: 5 minutes. */
  readonly stopTimeout?: Duration.Input | undefined
}

export interface BatchOptions<E = unknown, R = never> extends ConsumeOptions<E, R> {
  /** The most records in one batch. A batch never waits to fill. Default: 500. */
  readonly size?: number | undefined
}

/** An end of the log, a time, or offsets by partition. */
export type Position = "earliest" | "latest" | Date | DateTime.DateTime | Readonly<Record<number, number>>

export interface StreamOptions {
  /** Inclusive. Default: `"earliest"`, also for a partition without an offset here. */
  readonly from?: Position | undefined
  /** Exclusive. Default: `"latest"`, the end when the stream starts. With `"never"`, the stream follows the topic. */
  readonly to?: Position | "never" | undefined
  /** Default: all. */
  readonly partitions?: ReadonlyArray<number> | undefined
}
