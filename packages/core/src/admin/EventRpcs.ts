/** What happens in a cluster and is worth a line: as it happens, with the last of before. */
import { Rpc } from "effect/rpc"
import * as Schema from "effect/Schema"
import { AdminError } from "./AdminErrors.ts"

/**
 * What there is to tell today. Newer nodes may tell of more: whoever does not know a kind has its `text`.
 *
 * - `leader-changed`: `topic`, `partition`, `subject` (the new leader, -1: nobody)
 * - `rebalanced`: `group`
 * - `slow-request`: `api`, `durationMs`; at most one a second
 * - `fiber-restarted`, `fiber-gave-up`: `fiber`
 * - `node-started`, `node-lost`, `node-back`, `node-removed`: `subject`
 * - `problem`, `problem-cleared`: `subject`, and `topic` and `partition` for a problem of one replica
 * - `missed`: the reader was too slow for what came here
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
  /** Grows by one with each event of this process. */
  id: Schema.Int,
  /** Milliseconds since 1970, by the clock of the node that tells. */
  atMs: Schema.Number,
  /** Who tells. */
  node: Schema.Int,
  /** One of `EVENT_KINDS`, or one that only newer nodes know. */
  kind: Schema.String,
  text: Schema.String,
  topic: Schema.optional(Schema.String),
  partition: Schema.optional(Schema.Int),
  group: Schema.optional(Schema.String),
  /** The node that it is about. */
  subject: Schema.optional(Schema.Int),
  fiber: Schema.optional(Schema.String),
  api: Schema.optional(Schema.String),
  durationMs: Schema.optional(Schema.Number)
})
export type ClusterEvent = typeof ClusterEvent.Type

export const Events = Rpc.make("Events", {
  payload: {
    kinds: Schema.optional(Schema.Array(Schema.String)),
    /** How many of before come first, at most 1,000. Default 0. */
    last: Schema.optional(Schema.Int),
    /** False: ends with those of before. Default true. */
    follow: Schema.optional(Schema.Boolean)
  },
  success: ClusterEvent,
  error: AdminError,
  stream: true
})
