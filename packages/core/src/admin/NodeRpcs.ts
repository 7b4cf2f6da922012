/** Admin calls for the internals of one node: its fibers and its metrics. */
import { Rpc } from "effect/rpc"
import * as Schema from "effect/Schema"
import { InvalidInput } from "./AdminErrors.ts"
import { lenientLiterals } from "./Literals.ts"

/** The current state of a long-lived fiber. Times are ages in milliseconds. */
export const FiberView = Schema.Struct({
  id: Schema.Int,
  name: Schema.String,
  /** The component of the node that the fiber belongs to. */
  part: Schema.String,
  /** The fiber that started this one, if that fiber is also long-lived. */
  parent: Schema.NullOr(Schema.String),
  status: Schema.Literals(["running", "waiting", "restarting", "given up"]),
  waitsFor: Schema.NullOr(Schema.String),
  sinceMs: Schema.Number,
  /** The number of messages in the fiber's mailbox, or null if it has no mailbox. */
  mailbox: Schema.NullOr(Schema.Int),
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
    /** Failed and busy fibers come first. */
    fibers: Schema.Array(FiberView),
    leftOut: Schema.Int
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
