/** Admin calls for consumer groups: members, lag and offset resets. */
import { Rpc } from "effect/rpc"
import * as Schema from "effect/Schema"
import { AdminError } from "./AdminErrors.ts"

export const GroupSummary = Schema.Struct({
  group: Schema.String,
  /** `classic` or `consumer` (KIP-848). */
  type: Schema.String,
  state: Schema.String,
  /** The total lag across all partitions, in records. Present only if requested. */
  lag: Schema.optional(Schema.Number)
})

export const Groups = Rpc.make("Groups", {
  payload: {
    /** A substring of the name. */
    search: Schema.optional(Schema.String),
    /** Default: 100. */
    limit: Schema.optional(Schema.Int),
    lag: Schema.optional(Schema.Boolean)
  },
  success: Schema.Struct({ groups: Schema.Array(GroupSummary), leftOut: Schema.Int }),
  error: AdminError
})

export const GroupPosition = Schema.Struct({
  topic: Schema.String,
  partition: Schema.Int,
  /** Null if the group has not committed an offset. */
  committed: Schema.NullOr(Schema.Number),
  end: Schema.Number,
  lag: Schema.NullOr(Schema.Number),
  /** The member that the partition is assigned to. */
  member: Schema.NullOr(Schema.String)
})

export const Group = Rpc.make("Group", {
  payload: { group: Schema.String },
  success: Schema.Struct({
    group: Schema.String,
    type: Schema.String,
    state: Schema.String,
    assignor: Schema.String,
    members: Schema.Array(
      Schema.Struct({
        member: Schema.String,
        clientId: Schema.String,
        host: Schema.String,
        partitions: Schema.Int
      })
    ),
    positions: Schema.Array(GroupPosition)
  }),
  error: AdminError
})

export const ResetTo = Schema.Union([
  Schema.Literals(["earliest", "latest"]),
  Schema.Struct({ offset: Schema.Int }),
  /** Moves the committed offset forward or, if negative, backward. */
  Schema.Struct({ shift: Schema.Int }),
  /** Selects the first record at or after this time, in milliseconds since the Unix epoch. */
  Schema.Struct({ timeMs: Schema.Number })
])

/** Resets a group's committed offsets. The group must have no members. */
export const ResetGroup = Rpc.make("ResetGroup", {
  payload: {
    group: Schema.String,
    to: ResetTo,
    /** Default: all partitions with a committed offset. */
    topics: Schema.optional(
      Schema.Array(Schema.Struct({ topic: Schema.String, partitions: Schema.optional(Schema.Array(Schema.Int)) }))
    ),
    /** Whether to return the result without changing anything. */
    dryRun: Schema.optional(Schema.Boolean)
  },
  success: Schema.Array(
    Schema.Struct({
      topic: Schema.String,
      partition: Schema.Int,
      from: Schema.NullOr(Schema.Number),
      to: Schema.Number
    })
  ),
  error: AdminError
})

export const DeleteGroup = Rpc.make("DeleteGroup", { payload: { group: Schema.String }, error: AdminError })
