/**
 * Admin calls for request traces, which break a request's latency down by stage, fiber and node.
 *
 * A node builds traces on demand from its flight recorder. It has traces of the requests that it served, and fetches
 * the followers' spans from those nodes. A trace never changes once it has been read.
 */
import { Rpc } from "effect/rpc"
import * as Schema from "effect/Schema"
import { InvalidInput, NotFound } from "./AdminErrors.ts"
import { ApiName, ApiNameAsked, ErrorName } from "./KafkaNames.ts"
import { lenientLiterals, openLiterals } from "./Literals.ts"

export const TraceSpan = Schema.Struct({
  /**
   * A stage name such as `append`, `write`, `sync` or `replicate`. A pause is `event-loop`, `garbage-collection` or
   * `disk`.
   */
  name: Schema.String,
  /** A short, human-readable label. */
  text: Schema.String,
  node: Schema.Int,
  /** The component that did the work: a fiber, a disk, another node or the client. */
  by: Schema.String,
  /** The start of the span, in milliseconds since the trace's `atMs`. Every span ends within `durationMs`. */
  fromMs: Schema.Number,
  toMs: Schema.Number,
  /**
   * `stage`: one of the request's consecutive stages. `replica`: concurrent work on another node. `pause`: a stall that
   * overlapped the request.
   */
  kind: lenientLiterals(["stage", "replica", "pause"])
})
export type TraceSpan = typeof TraceSpan.Type

/** Work for another client that a request waited behind. It covers that client's requests that overlapped the wait. */
export const TraceNeighbor = Schema.Struct({
  /** The node that did the work. */
  node: Schema.Int,
  /** Null if the node stored the batches as a follower, and their leader cannot name the client. "" if it has no id. */
  clientId: Schema.NullOr(Schema.String),
  /** The topic of the greater part of the work, if there is one. */
  topic: Schema.NullOr(Schema.String),
  requests: Schema.Number,
  storedBytes: Schema.Number,
  readBytes: Schema.Number
})
export type TraceNeighbor = typeof TraceNeighbor.Type

export const Trace = Schema.Struct({
  /** Identifies the trace. A node does not reuse an id, even after a restart. */
  id: Schema.String,
  node: Schema.Int,
  /** Kafka's name for the API, such as `Produce`, `Fetch` or `JoinGroup`. */
  api: ApiName,
  /**
   * The arrival time of the request on the node's clock, in milliseconds since the Unix epoch. If the event loop was
   * stalled before the node read the request, this is the start of the stall.
   */
  atMs: Schema.Number,
  /**
   * The time from arrival until the response was ready. If the client then reads slowly or is throttled, the request
   * gets a second trace, which lasts until the end of that wait.
   */
  durationMs: Schema.Number,
  /** `durationMs` without the intended wait: a long poll, or a rebalance's wait for other members. */
  latencyMs: Schema.Number,
  /** Kafka's name for the error code, or null if the request succeeded. */
  error: Schema.NullOr(ErrorName),
  /** An error code that only answers the request, as when a client asks whether a topic exists. It is no failure. */
  answer: Schema.optional(ErrorName),
  clientId: Schema.NullOr(Schema.String),
  correlationId: Schema.Int,
  /** The request's topic, if any. If there are several, the last one. */
  topic: Schema.NullOr(Schema.String),
  partition: Schema.NullOr(Schema.Int),
  /** The offset after the last record that the request wrote. */
  endOffset: Schema.NullOr(Schema.Number),
  requestBytes: Schema.Int,
  /**
   * For Produce, how old the first record of the oldest batch was on arrival. The record's timestamp comes from the
   * client's clock, or from its application.
   */
  recordAgeMs: Schema.optional(Schema.Number),
  /** The first `traceparent` header among the records. It links the request to its producer's trace. */
  traceparent: Schema.NullOr(Schema.String),
  /** A human-readable summary of what took the most time. */
  cause: Schema.String,
  /** The span that `cause` describes. Absent in a trace without measurable latency. */
  causeSpan: Schema.optional(Schema.Struct({ name: Schema.String, node: Schema.Int })),
  /** The client whose work the request waited behind, if the node's records show one. `cause` names it too. */
  behind: Schema.optional(TraceNeighbor),
  /** Sorted by start time. */
  spans: Schema.Array(TraceSpan)
})
export type Trace = typeof Trace.Type

const filter = {
  api: Schema.optional(ApiNameAsked),
  topic: Schema.optional(Schema.String),
  /** The exact client id. Null or "" selects clients without one. */
  clientId: Schema.optional(Schema.NullOr(Schema.String))
}

const recent = {
  /** `slowest` (the default) and `failed` cover the last hour. `last` covers the newest 2,048 requests. */
  order: Schema.optional(Schema.Literals(["slowest", "last", "failed"])),
  ...filter,
  /** The maximum age of a request, in milliseconds. */
  sinceMs: Schema.optional(Schema.Number),
  /** The minimum latency of a request. */
  slowerThanMs: Schema.optional(Schema.Number)
}

const followed = {
  ...filter,
  /** The minimum latency of a request. */
  slowerThanMs: Schema.optional(Schema.Number)
}

/** Returns the traces of recent requests, slowest first by default. */
export const Traces = Rpc.make("Traces", {
  payload: {
    ...recent,
    /** Default: 10, at most 200. */
    limit: Schema.optional(Schema.Int),
    /** Whether to include the traces of all other nodes that this node can reach. */
    everywhere: Schema.optional(Schema.Boolean)
  },
  success: Schema.Array(Trace),
  error: InvalidInput
})

/** Streams a trace of each request as it completes. A reader that falls behind skips to the newest requests. */
export const FollowTraces = Rpc.make("FollowTraces", {
  payload: followed,
  success: Trace,
  error: InvalidInput,
  stream: true
})

/** Requests that a search of one node cannot see, and that could have been in its result. */
export const TraceGap = Schema.Struct({
  node: Schema.Int,
  /**
   * `dropped`: the node has made room for other requests. `restarted`: it has lost its traces. `expired`: they are over
   * an hour old. `unknown`: the node's release does not say what it lacks.
   */
  reason: lenientLiterals(["dropped", "restarted", "expired", "unknown"]),
  /** The gap has only requests from before this time, in milliseconds since the Unix epoch. */
  beforeMs: Schema.Number,
  /** The gap has no request that was slower than this. Null if there is no such bound. */
  latencyMsMax: Schema.NullOr(Schema.Number),
  /** A sentence that describes the gap, with its time in UTC. */
  problem: Schema.String
})
export type TraceGap = typeof TraceGap.Type

export const TracesOfNodes = Schema.Struct({
  traces: Schema.Array(Trace),
  /** What the nodes that responded can no longer see. Absent in a stream, and if the queried node runs 0.2.0. */
  gaps: Schema.optional(Schema.Array(TraceGap)),
  /** The nodes that did not respond. Each `problem` is a sentence that names its node. */
  missing: Schema.Array(Schema.Struct({ node: Schema.Int, problem: Schema.String }))
})
export type TracesOfNodes = typeof TracesOfNodes.Type

/** Like `traces`, but for all nodes of the cluster. It also says what the search could not see. */
export const ClusterTraces = Rpc.make("ClusterTraces", {
  payload: {
    ...recent,
    /** Default: 10. Each node returns at most 200. */
    limit: Schema.optional(Schema.Int),
    /** Whether to search only this node. */
    oneNode: Schema.optional(Schema.Boolean)
  },
  success: TracesOfNodes,
  error: InvalidInput
})

/**
 * Like `followTraces`, but for all nodes of the cluster. Each item has the new traces of one node, and all nodes that do
 * not respond at that time.
 */
export const FollowClusterTraces = Rpc.make("FollowClusterTraces", {
  payload: followed,
  success: TracesOfNodes,
  error: InvalidInput,
  stream: true
})

export const InFlightRequest = Schema.Struct({
  node: Schema.Int,
  /** Kafka's name for the API, such as `Produce`, `Fetch` or `JoinGroup`. */
  api: ApiName,
  clientId: Schema.NullOr(Schema.String),
  correlationId: Schema.Int,
  /** The topic that the request waits for, if any. If there are several, the first one. */
  topic: Schema.NullOr(Schema.String),
  partition: Schema.NullOr(Schema.Int),
  /** The time since the node read the request. */
  ageMs: Schema.Number,
  /** The current stage, such as `sync`, `replicate`, `coordinate`, `throttle` or `send`. */
  stage: Schema.String,
  /** The actor or connection that holds the request, such as `partition orders-0`. */
  heldBy: Schema.String,
  /** What the holder waits for, such as "node 3 has not acknowledged offset 41". */
  waitsFor: Schema.String,
  /** The other nodes that the holder waits for. The result's `nodes` has their state. */
  nodes: Schema.Array(Schema.Int),
  /** Whether the client asked for this wait, as in a long poll. */
  intended: Schema.Boolean
})
export type InFlightRequest = typeof InFlightRequest.Type

export const InFlightNode = Schema.Struct({
  node: Schema.Int,
  /**
   * `silent`: no response within the timeout. `unreachable`: the connection failed. `unsupported`: the node rejected
   * the call.
   */
  state: openLiterals(["responding", "silent", "unreachable", "unsupported"]),
  /** How long the node's oldest running fsync has taken so far, or null if the node did not respond. */
  fsyncMs: Schema.NullOr(Schema.Number),
  /** A sentence that describes a missing response or a slow fsync, or null if there is neither. */
  problem: Schema.NullOr(Schema.String)
})
export type InFlightNode = typeof InFlightNode.Type

/** Lists the requests that are waiting right now, and what each one waits for. */
export const InFlight = Rpc.make("InFlight", {
  payload: {
    ...filter,
    /** Default: 20, at most 1,000. */
    limit: Schema.optional(Schema.Int),
    /** Whether to include the requests of all other nodes. */
    everywhere: Schema.optional(Schema.Boolean),
    /** How long another node has to respond, in milliseconds. Default: 1,000, at most 20,000. */
    timeoutMs: Schema.optional(Schema.Number)
  },
  success: Schema.Struct({
    /** Oldest first. Intended waits come after all other requests. */
    requests: Schema.Array(InFlightRequest),
    /** The number of matching requests beyond the limit. */
    omitted: Schema.Int,
    /** This node, the nodes that its requests wait for and, with `everywhere`, all other nodes. */
    nodes: Schema.Array(InFlightNode)
  }),
  error: InvalidInput
})

/**
 * Returns the timing of writes that this node replicated as a follower. The result has one entry per requested write.
 * An entry is null if the node has no timing for that write.
 */
export const ReplicaWrites = Rpc.make("ReplicaWrites", {
  payload: {
    /** The id of the node that the caller means to ask. It is sent because an address may lead to a different node. */
    node: Schema.Int,
    /**
     * Each write is identified by the partition's log id (`stream`) and the offset after its last record. `ageMs` is the
     * time since its acknowledgment; it excludes later writes of the same offsets.
     */
    writes: Schema.Array(
      Schema.Struct({ stream: Schema.Int, endOffset: Schema.Number, ageMs: Schema.optional(Schema.Number) })
    )
  },
  success: Schema.Array(
    Schema.NullOr(
      Schema.Struct({
        /** Milliseconds from receiving the records until they were written, and until they were durable. */
        writtenMs: Schema.Number,
        durableMs: Schema.Number,
        /** The stalls on the follower during that time. */
        pauses: Schema.Array(Schema.Struct({ name: Schema.String, fromMs: Schema.Number, toMs: Schema.Number }))
      })
    )
  ),
  error: Schema.Union([InvalidInput, NotFound])
})
