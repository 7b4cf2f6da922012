/** Admin calls for diagnosis that cover all nodes. The node that gets one asks the others over the peer port. */
import { Rpc } from "effect/rpc"
import * as Schema from "effect/Schema"
import { InvalidInput } from "./AdminErrors.ts"
import { ClusterEvent, Events } from "./EventRpcs.ts"
import { Fibers, Metrics } from "./NodeRpcs.ts"

const scope = {
  /** Whether to ask only the node that gets the call. Default: false. */
  oneNode: Schema.optional(Schema.Boolean)
}

const ofNodes = <Fields extends Schema.Struct.Fields>(fields: Fields) =>
  Schema.Struct({
    /** The node that got the call comes first. */
    nodes: Schema.Array(Schema.Struct({ node: Schema.Int, ...fields })),
    /** The nodes that did not respond, or run 0.2.0. Each `problem` is a sentence that names its node. */
    missing: Schema.Array(Schema.Struct({ node: Schema.Int, problem: Schema.String }))
  })

/** Differs for each start of a node. Counters and event ids are comparable only within one run. */
const run = Schema.Finite

const counts = { requests: Schema.Finite, bytesIn: Schema.Finite, bytesOut: Schema.Finite }

export const loadFields = {
  run,
  /** The time on a monotonic clock of that node, for computing rates between two results. */
  clockMs: Schema.Finite,
  /** The counts of all clients since the node's start, including those without an entry. */
  totals: Schema.Struct(counts),
  /** At most 512 entries, which include the busiest. Each counts from when it was added. */
  entries: Schema.Array(
    Schema.Struct({
      /** An entry that was dropped and added again has another id. */
      id: Schema.Finite,
      clientId: Schema.String,
      /** Null without a login. */
      user: Schema.NullOr(Schema.String),
      /** Null for requests that read and write no topic. */
      topic: Schema.NullOr(Schema.String),
      ...counts,
      throttledMs: Schema.Finite
    })
  )
}

/** Returns each node's counters by client and topic. */
export const ClusterLoad = Rpc.make("ClusterLoad", { payload: scope, success: ofNodes(loadFields) })

export const metricsFilter = {
  ...Metrics.payloadSchema.fields,
  /** Exact names. Default: all. */
  names: Schema.optional(Schema.Array(Schema.String))
}

/** Like `metrics`, but for all nodes of the cluster. */
export const ClusterMetrics = Rpc.make("ClusterMetrics", {
  payload: { ...metricsFilter, ...scope },
  success: ofNodes({ run, ...Metrics.successSchema.fields })
})

/** Like `fibers`, but for all nodes of the cluster. The limit applies to each node. */
export const ClusterFibers = Rpc.make("ClusterFibers", {
  payload: { ...Fibers.payloadSchema.fields, ...scope },
  success: ofNodes(Fibers.successSchema.fields)
})

export const eventPosition = {
  run,
  /** The id of the node's next event. */
  next: Schema.Int
}

export const eventsFields = {
  ...eventPosition,
  /** Oldest first. Every node reports a change of the cluster, such as a leader change, with the same `change` and `text`. */
  events: Schema.Array(ClusterEvent),
  /** Each says which matching events the node no longer has. `untilMs` is when the last of them can have occurred. */
  gaps: Schema.Array(Schema.Struct({ untilMs: Schema.Finite, text: Schema.String }))
}

/** Returns the recent events of each node. To follow them, repeat the call with `after`. */
export const ClusterEvents = Rpc.make("ClusterEvents", {
  payload: {
    kinds: Events.payloadSchema.fields.kinds,
    /** The number of matching events of each node that is not in `after`. Default: 0, at most 1,000. */
    last: Schema.optional(Schema.Int),
    /** The positions of an earlier result. These nodes return all later events. */
    after: Schema.optional(Schema.Array(Schema.Struct({ node: Schema.Int, ...eventPosition }))),
    ...scope
  },
  success: ofNodes(eventsFields),
  error: InvalidInput
})
