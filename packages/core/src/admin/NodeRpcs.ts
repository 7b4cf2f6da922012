/** Admin calls for the internals of one node: its fibers, its metrics and its clock. */
import { Rpc } from "effect/rpc"
import * as Schema from "effect/Schema"
import { InvalidInput } from "./AdminErrors.ts"
import { lenientLiterals, openLiterals } from "./Literals.ts"

/** The current state of a long-lived fiber. Times are ages in milliseconds. */
export const FiberView = Schema.Struct({
  id: Schema.Int,
  name: Schema.String,
  /** The component of the node that the fiber belongs to. */
  part: Schema.String,
  /** The fiber that started this one, if that fiber is also long-lived. */
  parent: Schema.NullOr(Schema.String),
  /** The id of that fiber. */
  parentId: Schema.optional(Schema.NullOr(Schema.Int)),
  status: lenientLiterals(["running", "waiting", "restarting", "given up"]),
  /** An idle fiber has no work. A fiber is stuck if its work has waited for 2 seconds, or if it has failed. */
  activity: openLiterals(["idle", "busy", "stuck"]),
  /** What the fiber or its unfinished work is waiting for. Null unless the status is `waiting`. */
  waitsFor: Schema.NullOr(Schema.String),
  /**
   * How long the fiber has been idle or failed, or how long its oldest unfinished work has waited. If a busy fiber does
   * not track that, the time since it last ran.
   */
  sinceMs: Schema.Number,
  /** The number of messages in the fiber's mailbox, or null if it has no mailbox. */
  mailbox: Schema.NullOr(Schema.Int),
  /** The maximum number of messages in the mailbox. Null unless the fiber is an actor. */
  mailboxCapacity: Schema.optional(Schema.NullOr(Schema.Int)),
  /** The age of the oldest message in an actor's mailbox, or null if there is none. */
  oldestMessageMs: Schema.optional(Schema.NullOr(Schema.Number)),
  /** The total time that an actor has spent handling messages, including other actors that it called inline. */
  busyMs: Schema.optional(Schema.NullOr(Schema.Number)),
  /** The total number of messages that an actor has handled. */
  handled: Schema.optional(Schema.NullOr(Schema.Int)),
  restarts: Schema.Int,
  lastFailure: Schema.NullOr(Schema.Struct({ cause: Schema.String, agoMs: Schema.Number }))
})

/** Lists the node's long-lived fibers and what each is waiting for. */
export const Fibers = Rpc.make("Fibers", {
  payload: {
    /** A substring of the name. */
    search: Schema.optional(Schema.String),
    /** Default: 100. */
    limit: Schema.optional(Schema.Int)
  },
  success: Schema.Struct({
    /** Totals per component, across all of its fibers. */
    parts: Schema.Array(
      Schema.Struct({ part: Schema.String, fibers: Schema.Int, mailbox: Schema.Int, restarts: Schema.Int })
    ),
    /** Failed, stuck and busy fibers come first. */
    fibers: Schema.Array(FiberView),
    /** The number of matching fibers beyond the limit. */
    leftOut: Schema.Int,
    /** How many of those are idle. */
    leftOutIdle: Schema.optional(Schema.Int)
  }),
  error: InvalidInput
})

export const MetricSample = Schema.Struct({
  labels: Schema.Record(Schema.String, Schema.String),
  /** For a histogram, the number of observations. */
  value: Schema.Number,
  /**
   * For a histogram, the sum of all observations and the cumulative buckets. The last bucket has no upper bound (null).
   */
  sum: Schema.optional(Schema.Number),
  buckets: Schema.optional(Schema.Array(Schema.Struct({ atMost: Schema.NullOr(Schema.Number), count: Schema.Number })))
})

/** One metric of `/metrics`, as data. */
export const Metric = Schema.Struct({
  name: Schema.String,
  kind: lenientLiterals(["counter", "gauge", "histogram"]),
  help: Schema.String,
  samples: Schema.Array(MetricSample)
})
export type Metric = typeof Metric.Type

/** Returns the node's Prometheus metrics as data. */
export const Metrics = Rpc.make("Metrics", {
  payload: {
    /** A substring of the name. */
    search: Schema.optional(Schema.String)
  },
  success: Schema.Struct({
    /** The time on the node's clock, for computing rates between two snapshots. */
    atMs: Schema.Number,
    metrics: Schema.Array(Metric)
  }),
  error: InvalidInput
})

/**
 * Accepts the clock of this node as right, so that a jump or a long downtime counts toward the age of data. The node
 * then deletes what has expired. Fails if its clock is a day or more ahead of all other nodes.
 */
export const AcceptClock = Rpc.make("AcceptClock", {
  payload: {
    /** Only returns what the node keeps because it doubts its clock. */
    dryRun: Schema.optional(Schema.Boolean)
  },
  success: Schema.Struct({
    node: Schema.Int,
    /** The time on the node's clock. */
    nowMs: Schema.Number,
    wasInDoubt: Schema.Boolean,
    /** The size of the expired records that the node has kept because of its doubt, on its disk and in tiers. */
    bytes: Schema.Number,
    /** Present if the last sweep has kept the restore points before `beforeMs`. They take up to about `bytesMax`. */
    points: Schema.optional(Schema.Struct({ beforeMs: Schema.Number, bytesMax: Schema.Number })),
    /** How many expired offsets the node's coordinators have kept. Absent if one of them could not be asked. */
    offsets: Schema.optional(Schema.Int),
    /** False in a dry run, and if the node had no doubt. */
    changed: Schema.Boolean
  }),
  error: InvalidInput
})
