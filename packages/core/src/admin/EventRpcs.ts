/** The admin call for cluster events: it streams new events, optionally preceded by recent ones. */
import { Rpc } from "effect/rpc"
import * as Schema from "effect/Schema"
import { AdminError } from "./AdminErrors.ts"

/**
 * The event kinds of this release, each with its fields. Newer nodes may send other kinds; a client can still show
 * their `text`.
 *
 * - `leader-changed`: `topic`, `partition`, `subject` (the new leader, or -1 for none)
 * - `rebalanced`: `group`
 * - `slow-request`: `api`, `durationMs`; at most one per second
 * - `fiber-restarted`, `fiber-gave-up`: `fiber`
 * - `node-started`, `node-lost`, `node-back`, `node-removed`: `subject`
 * - `problem`, `problem-cleared`: `subject`, and `topic` and `partition` for a problem of one replica
 * - `missed`: the reader was too slow, and events were dropped at this point
 */
export const EVENT_KINDS = [
  "leader-changed",
  "rebalanced",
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
  /** A value of `EVENT_KINDS`, or a kind added by a newer release. */
  kind: Schema.String,
  text: Schema.String,
  topic: Schema.optional(Schema.String),
  partition: Schema.optional(Schema.Int),
  group: Schema.optional(Schema.String),
  /** The node that the event is about. */
  subject: Schema.optional(Schema.Int),
  fiber: Schema.optional(Schema.String),
  api: Schema.optional(Schema.String),
  durationMs: Schema.optional(Schema.Number)
})
export type ClusterEvent = typeof ClusterEvent.Type

export const Events = Rpc.make("Events", {
  payload: {
    kinds: Schema.optional(Schema.Array(Schema.String)),
    /** The number of recent events to send first. Default: 0, at most 1,000. */
    last: Schema.optional(Schema.Int),
    /** Whether to keep streaming after the recent events. Default: true. */
    follow: Schema.optional(Schema.Boolean)
  },
  success: ClusterEvent,
  error: AdminError,
  stream: true
})
