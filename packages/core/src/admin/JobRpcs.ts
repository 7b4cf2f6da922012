/** Admin calls for the waiting jobs and the dead jobs of a share group. */
import { Rpc } from "effect/rpc"
import * as Schema from "effect/Schema"
import { ResourceError } from "./AdminErrors.ts"

const job = {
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
 * Lists a share group's delayed and retrying jobs, and its dead jobs that are not redriven, earliest first. It reads a
 * bounded part of each topic, which grows with `limit`.
 */
export const Jobs = Rpc.make("Jobs", {
  payload: {
    group: Schema.String,
    /** The length of each list, up to 10,000. Default: 100. */
    limit: Schema.optional(Schema.Int),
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
      /** Whether all dead letters were read. Otherwise `count` is a lower bound. */
      isComplete: Schema.Boolean,
      jobs: Schema.Array(Schema.Struct({ id: Schema.String, ...job, failedAtMs: Schema.Number }))
    })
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
    /** The `id` of one dead job. Default: all dead jobs. */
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
