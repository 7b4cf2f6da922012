/** The admin call for cluster events: it streams new events, optionally preceded by recent ones. */
import { Rpc } from "effect/rpc"
import * as Schema from "effect/Schema"
import { InvalidInput } from "./AdminErrors.ts"
import { ApiName } from "./KafkaNames.ts"
import { lenientLiterals, openLiterals } from "./Literals.ts"

/**
 * Each event has one of these kinds. The parentheses list the extra fields of each kind. Newer nodes may send other
 * kinds; a client can still show their `text`.
 *
 * - `leader-changed`: a partition has a new leader (`topic`, `partition`, and `subject`, which is the new leader or -1
 *   for none). If many partitions change at once, one event without `topic` and `partition` summarizes them.
 * - `rebalanced`: a group has rebalanced (`group`). The text names the trigger.
 * - `records-lost`: a consumer group has committed past records that were deleted unread (`group`, `topic`).
 * - `member-rejected`: a group has refused to admit a client (`group`). If the client retries, it is reported once a minute.
 * - `slow-request`: a request was slow (`api`, `durationMs`). At most one is reported per second.
 * - `fiber-restarted`, `fiber-gave-up`: a fiber failed and was restarted, or is no longer restarted (`fiber`).
 * - `node-started`, `node-lost`, `node-back`, `node-removed`: a node started, went down, is up again, or was removed
 *   from the cluster (`subject`).
 * - `problem`, `problem-cleared`: a node reported or cleared a problem (`subject`; also `topic` and `partition` if the
 *   problem affects one replica).
 * - `missed`: the reader was too slow, and events were dropped at this point.
 */
export const EVENT_KINDS = [
  "leader-changed",
  "rebalanced",
  "records-lost",
  "member-rejected",
  "slow-request",
  "fiber-restarted",
  "fiber-gave-up",
  "node-started",
  "node-lost",
  "node-back",
  "node-removed",
  "problem",
  "problem-cleared",
  "missed"
] as const
export type EventKind = (typeof EVENT_KINDS)[number]

export const ClusterEvent = Schema.Struct({
  /** Increases by one with each event of this process. */
  id: Schema.Int,
  /** Milliseconds since the Unix epoch, on the clock of the reporting node. */
  atMs: Schema.Number,
  /** The reporting node. */
  node: Schema.Int,
  kind: openLiterals(EVENT_KINDS),
  text: Schema.String,
  topic: Schema.optional(Schema.String),
  partition: Schema.optional(Schema.Int),
  group: Schema.optional(Schema.String),
  /** The node that the event is about. */
  subject: Schema.optional(Schema.Int),
  fiber: Schema.optional(Schema.String),
  api: Schema.optional(ApiName),
  durationMs: Schema.optional(Schema.Number),
  /** Present if every node reports this event: the end offset of its change in the metadata log. */
  change: Schema.optional(Schema.Number)
})
export type ClusterEvent = typeof ClusterEvent.Type

/**
 * Streams one node's events, such as leader changes and rebalances. `last` is the number of past events to send first
 * (default: 0, at most 1,000). If `follow` is false, the stream ends after those.
 */
export const Events = Rpc.make("Events", {
  payload: {
    /** Default: all kinds. */
    kinds: Schema.optional(Schema.Array(lenientLiterals(EVENT_KINDS))),
    /** The number of recent events of these kinds to send first. Default: 0, at most 1,000. */
    last: Schema.optional(Schema.Int),
    /** Whether to keep streaming after the recent events. Default: true. */
    follow: Schema.optional(Schema.Boolean)
  },
  success: ClusterEvent,
  error: InvalidInput,
  stream: true
})
