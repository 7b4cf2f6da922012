/** Admin calls for the waiting jobs and the dead jobs of a share group. */
import { Rpc } from "effect/rpc"
import * as Schema from "effect/Schema"
import { ResourceError } from "./AdminErrors.ts"
import { Finding } from "./Reasons.ts"

const job = {
  /** The id that the handler gets. Null if it is unknown. */
  jobId: Schema.NullOr(Schema.String),
  topic: Schema.String,
  /** The first 1,000 bytes, as text. */
  key: Schema.NullOr(Schema.String),
  /** The first 1,000 bytes, as text. */
  value: Schema.NullOr(Schema.String),
  /** The number of failed attempts. */
  attempts: Schema.Number,
  /** The last error. Null for a delayed job. */
  error: Schema.NullOr(Schema.String)
}

/**
 * Lists a share group's delayed and retrying jobs, and its dead jobs that are not redriven or discarded, earliest first.
 * It reads a bounded part of each topic, which grows with `limit`.
 */
export const Jobs = Rpc.make("Jobs", {
  payload: {
    group: Schema.String,
    /** The length of each list, up to 10,000. Default: 100. */
    limit: Schema.optional(Schema.Int),
    /**
     * Lists only the dead jobs whose key, value or error contains this text, ignoring case, or whose `id`, `jobId` or
     * topic is this text.
     */
    search: Schema.optional(Schema.String),
    /** Default: the group's dead-letter topic. */
    deadLetter: Schema.optional(Schema.String)
  },
  success: Schema.Struct({
    waiting: Schema.Struct({
      count: Schema.Number,
      jobs: Schema.Array(Schema.Struct({ ...job, dueAtMs: Schema.Number }))
    }),
    dead: Schema.Struct({
      /** Null if the group has no dead-letter topic. */
      topic: Schema.NullOr(Schema.String),
      count: Schema.Number,
      /** With `search`: how many of the `count` jobs match. */
      matches: Schema.optional(Schema.Number),
      /** Whether all dead letters were read and searched. Otherwise `count` and `matches` are lower bounds. */
      isComplete: Schema.Boolean,
      jobs: Schema.Array(
        Schema.Struct({
          id: Schema.String,
          ...job,
          failedAtMs: Schema.Number,
          /** The stack trace of the last error, if a worker has stored one. */
          stack: Schema.optional(Schema.NullOr(Schema.String))
        })
      )
    }),
    /** What the lists leave out, apart from the limit on their length. Absent if there is nothing. */
    findings: Schema.optional(Schema.Array(Finding))
  }),
  error: ResourceError
})

/**
 * Gives a share group's dead jobs fresh attempts, in that group only. Jobs that cannot be redriven count as `failed`, and
 * stay listed. After a timeout, another call continues with the remaining jobs.
 */
export const Redrive = Rpc.make("Redrive", {
  payload: {
    group: Schema.String,
    /** The `id` or the `jobId` of one dead job, or of several, separated by commas. Default: all dead jobs. */
    id: Schema.optional(Schema.String),
    /** Default: the group's dead-letter topic. */
    deadLetter: Schema.optional(Schema.String)
  },
  success: Schema.Struct({
    redriven: Schema.Number,
    failed: Schema.Number,
    /** The first 100 jobs that were not redriven. */
    failures: Schema.Array(Schema.Struct({ id: Schema.String, reason: Schema.String }))
  }),
  error: ResourceError
})

/**
 * Discards a share group's dead jobs, so that they are neither listed nor redriven. Their dead letters stay in the topic.
 * The call needs either `id` or `all`.
 */
export const Discard = Rpc.make("Discard", {
  payload: {
    group: Schema.String,
    /** The `id` or the `jobId` of one dead job, or of several, separated by commas. */
    id: Schema.optional(Schema.String),
    /** With true, discards all dead jobs. */
    all: Schema.optional(Schema.Boolean),
    /** Default: the group's dead-letter topic. */
    deadLetter: Schema.optional(Schema.String)
  },
  success: Schema.Struct({ discarded: Schema.Number }),
  error: ResourceError
})
