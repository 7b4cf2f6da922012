/** Admin calls that follow one record from its producer to the commit of each group. */
import { Rpc } from "effect/rpc"
import * as Schema from "effect/Schema"
import { ResourceError } from "./AdminErrors.ts"
import { openLiterals } from "./Literals.ts"

/** When a record passed one step. */
export const WayTime = Schema.Struct({
  /** `pending`: it has not happened yet. `never`: it will not happen. `unknown`: no node can tell whether or when. */
  state: openLiterals(["passed", "pending", "never", "unknown"]),
  /** The bounds, in milliseconds since the Unix epoch. They are equal for an exact time, and null if unknown. */
  earliestMs: Schema.NullOr(Schema.Number),
  latestMs: Schema.NullOr(Schema.Number),
  /** The node whose clock gave the time. Null if there is no time, or if it is from a client's clock. */
  node: Schema.NullOr(Schema.Int),
  /** Who did it, or why the time is missing. */
  note: Schema.String
})
export type WayTime = typeof WayTime.Type

/** Something that a record waited for. */
export const WayWait = Schema.Struct({
  cause: openLiterals([
    "producer",
    "quota",
    "leader",
    "disk",
    "replica",
    "transaction",
    "no-member",
    "rebalance",
    "backlog",
    "consumer",
    "unknown"
  ]),
  /** Null if the start of the wait is unknown. */
  durationMs: Schema.NullOr(Schema.Number),
  /** Whether the wait may have been longer, because its start or end is only a bound. */
  isLowerBound: Schema.Boolean,
  isOngoing: Schema.Boolean,
  /** The nodes that it waited for. */
  nodes: Schema.Array(Schema.Int),
  /** Null unless it waited for a transaction whose id is known. */
  transactionalId: Schema.NullOr(Schema.String),
  /** A phrase that completes "waited for". */
  text: Schema.String
})
export type WayWait = typeof WayWait.Type

export const GroupWay = Schema.Struct({
  group: Schema.String,
  /** The first fetch. It counts for a consumer group if a member has the fetch's client id and host. */
  fetched: WayTime,
  /** The first commit beyond the record. In a share group, the record's acknowledgment. */
  committed: WayTime,
  waits: Schema.Array(WayWait)
})
export type GroupWay = typeof GroupWay.Type

export const Way = Schema.Struct({
  topic: Schema.String,
  partition: Schema.Int,
  offset: Schema.Int,
  /** `held`: a transaction is open at or before it. `removed`: compaction or an import has left no record there. */
  state: openLiterals(["readable", "uncommitted", "held", "aborted", "deleted", "removed", "marker", "unknown"]),
  traceparent: Schema.NullOr(Schema.String),
  /** The record's timestamp, which is from its producer's clock. */
  created: WayTime,
  /** When the leader appended it to its log. */
  stored: WayTime,
  /** When a quorum had it on disk. From then on, `read_uncommitted` consumers get it. */
  durable: WayTime,
  /** From then on, `read_committed` consumers get it. */
  readable: WayTime,
  /** The waits until it was readable, in order. */
  waits: Schema.Array(WayWait),
  /** The groups with an offset or a member in the partition. */
  groups: Schema.Array(GroupWay),
  /** The fetches of clients that match no member of these groups. */
  otherFetches: Schema.Array(WayTime),
  /** Sentences that say what the result lacks. */
  gaps: Schema.Array(Schema.String)
})
export type Way = typeof Way.Type

const group = Schema.optional(Schema.String)

/** Returns when a record was created, stored, readable, fetched and committed, and what it waited for. */
export const RecordWay = Rpc.make("RecordWay", {
  payload: {
    topic: Schema.String,
    partition: Schema.Int,
    offset: Schema.Int,
    /** Shows only this group. */
    group
  },
  success: Way,
  error: ResourceError
})

/** Finds the records whose `traceparent` header has a trace id, and returns their ways, oldest first. */
export const TraceWays = Rpc.make("TraceWays", {
  payload: {
    /** 32 hexadecimal digits, or a whole `traceparent`. */
    traceId: Schema.String,
    /** Default: all topics that the caller may read, except internal ones. */
    topic: Schema.optional(Schema.String),
    /** The maximum age of a record's timestamp, in milliseconds. Default: one hour. */
    sinceMs: Schema.optional(Schema.Number),
    /** Shows only this group. */
    group,
    /** Default: 10, at most 50. */
    limit: Schema.optional(Schema.Int)
  },
  success: Schema.Struct({
    traceId: Schema.String,
    ways: Schema.Array(Way),
    /** The search covered the timestamps from `fromMs` on, in this many topics. */
    searched: Schema.Struct({ fromMs: Schema.Number, topics: Schema.Int, bytes: Schema.Number }),
    /** Sentences that say what the search has left out of that. */
    gaps: Schema.Array(Schema.String)
  }),
  error: ResourceError
})
