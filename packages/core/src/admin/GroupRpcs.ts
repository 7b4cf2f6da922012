/** Admin calls for consumer groups and share groups: members, lag and offset resets. */
import { Rpc } from "effect/rpc"
import * as Schema from "effect/Schema"
import type { GroupState as ClassicGroupState } from "../group/classic/ClassicGroup.ts"
import type { ConsumerGroupState } from "../group/state/ConsumerGroup.ts"
import { RequestError, ResourceError } from "./AdminErrors.ts"
import { keysOf, openLiterals } from "./Literals.ts"
import { Finding, Reason } from "./Reasons.ts"

/** The group's protocol. `consumer` is the protocol of KIP-848, and `share` is a share group. */
export const GroupType = openLiterals(["classic", "consumer", "share"])

/** The table's type makes the compiler check it against the states of both protocols. */
const STATES: Readonly<Record<ClassicGroupState | ConsumerGroupState, true>> = {
  Empty: true,
  PreparingRebalance: true,
  CompletingRebalance: true,
  Assigning: true,
  Reconciling: true,
  Stable: true
}

export const GroupState = openLiterals(keysOf(STATES))

/** A share group's counts. The totals count from the group's creation, or from the last reset of its offsets. */
export const Deliveries = Schema.Struct({
  /** Records that a member holds now. A partition whose leader does not respond counts as 0. */
  inFlight: Schema.Number,
  /** The total of deliveries after a record's first. */
  redelivered: Schema.Number,
  /** The total of records that were written to the dead-letter topic. */
  deadLettered: Schema.Number,
  /** Records that are waiting to be written to the dead-letter topic. */
  deadLettersPending: Schema.Number,
  /** The total of records that were rejected or reached the delivery limit while the group had no dead-letter topic. */
  discarded: Schema.Number,
  /** The total of records that retention or DeleteRecords removed before they were finished. Absent if there are none. */
  deleted: Schema.optionalKey(Schema.Number)
})

/** Why a group is where it is in a partition. */
export const Diagnosis = Schema.Struct({
  /**
   * Its `_tag` is `caught-up`, `advancing`, `not-advancing`, `blocked`, `no-member`, `rebalancing`, `no-commit` or
   * `unknown`. Its other fields, such as `sinceMs`, `catchUpMs` and `transactionalId`, depend on the tag.
   */
  reason: Reason,
  /** The state in a word or two. */
  label: Schema.String,
  message: Schema.String,
  /** Absent if there is nothing to do. */
  remedy: Schema.optional(Schema.String)
})

const lagTotal = {
  /** The total lag across all partitions, in offsets. Without a commit, it counts the whole log. A list has it only on request. */
  lag: Schema.optional(Schema.Number),
  /** Present if `lag` is not exact, for example because a partition has no leader or no commit. */
  isLagPartial: Schema.optional(Schema.Boolean),
  /** The part of `lag` that is certain. Present if `lag` counts a partition without a commit. */
  lagMin: Schema.optional(Schema.Number),
  /** The upper bound of the lag, if missing commits are the only reason why `lag` is not exact. */
  lagMax: Schema.optional(Schema.Number),
  /**
   * The state of the partition that most needs attention. Absent if there is no partition, or if
   * the known partitions are caught up but `isLagPartial` is true.
   */
  diagnosis: Schema.optional(Diagnosis),
  /** The total of the partitions' `deleted`. Absent if it is 0. */
  deleted: Schema.optional(Schema.Number),
  /** What the lag leaves out, and what else to know about it. Absent if there is nothing. */
  findings: Schema.optional(Schema.Array(Finding))
}

export const GroupSummary = Schema.Struct({
  group: Schema.String,
  type: GroupType,
  state: GroupState,
  ...lagTotal,
  /** Present for a share group, if the lag was requested. */
  deliveries: Schema.optional(Deliveries)
})

/**
 * Lists groups of all types, sorted by name. With `lag`, each group includes its total lag. With `topic`, only that topic's
 * consumers are listed, and the lag covers only that topic.
 */
export const Groups = Rpc.make("Groups", {
  payload: {
    /** A substring of the name. */
    search: Schema.optional(Schema.String),
    /** Default: 100. The result's `leftOut` counts the matches beyond the limit. */
    limit: Schema.optional(Schema.Int),
    /** Adds each group's lag and diagnosis, and limits the page to 5,000 groups. */
    lag: Schema.optional(Schema.Boolean),
    /** Lists only the groups that have committed an offset or are assigned a partition in this topic. */
    topic: Schema.optional(Schema.String)
  },
  success: Schema.Struct({
    groups: Schema.Array(GroupSummary),
    leftOut: Schema.Int,
    /** Present if the list may lack groups, because a coordinator is unavailable. */
    findings: Schema.optional(Schema.Array(Finding))
  }),
  error: RequestError
})

export const GroupPosition = Schema.Struct({
  topic: Schema.String,
  partition: Schema.Int,
  /** Null if the group has not committed an offset. For a share group, this is the start offset. */
  committed: Schema.NullOr(Schema.Number),
  /** It is -1 if it is unknown. */
  end: Schema.Number,
  /** The unread offsets that the log still has. Without a commit, it is the upper bound. Null if it is unknown. */
  lag: Schema.NullOr(Schema.Number),
  /** Present if `lag` is only the upper bound, for lack of a commit. It then has the same value. */
  lagMax: Schema.optional(Schema.Number),
  /** The group's state in this partition, if it is known. */
  diagnosis: Schema.optional(Diagnosis),
  /** The total of the offsets that were deleted before the group read or finished them. They are not in `lag`. Absent if it is 0. */
  deleted: Schema.optional(Schema.Number),
  /** The part of `deleted` that a consumer group's commits have passed, and how long ago the last one did. */
  passed: Schema.optional(Schema.Struct({ records: Schema.Number, ageMs: Schema.Number })),
  /**
   * The age of the first unread record, by its timestamp, or 0 if there is none. Null or absent if it is unknown, for example
   * without the Read permission on the topic.
   */
  lagMs: Schema.optional(Schema.NullOr(Schema.Number)),
  /** The member that the partition is assigned to. In a share group, it is one of `members`. */
  member: Schema.NullOr(Schema.String),
  /** For a share group: all members that the partition is assigned to. */
  members: Schema.optional(Schema.Array(Schema.String)),
  /** Present for a share group. */
  deliveries: Schema.optional(Deliveries)
})

const GroupDetails = Schema.Struct({
  group: Schema.String,
  type: GroupType,
  state: GroupState,
  assignor: Schema.String,
  members: Schema.Array(
    Schema.Struct({
      member: Schema.String,
      clientId: Schema.String,
      host: Schema.String,
      partitions: Schema.Int,
      /** The topics that it subscribes to by name. A node of 0.2.0 omits this field and `throttled`. */
      subscribed: Schema.optional(Schema.Array(Schema.String)),
      /** The regular expression with which a member of the consumer protocol subscribes. */
      pattern: Schema.optional(Schema.String),
      /** The quota that has throttled its client in the last 30 seconds, false if none has, or null if that is unknown. */
      throttled: Schema.optional(Schema.NullOr(Schema.Union([Schema.String, Schema.Literal(false)])))
    })
  ),
  /** The topics that any member subscribes to by name. */
  subscribed: Schema.optional(Schema.Array(Schema.String)),
  /** The subscribed topics that are not in `positions`. Absent if there is none. */
  unreadTopics: Schema.optional(
    Schema.Array(Schema.Struct({ topic: Schema.String, state: openLiterals(["unassigned", "empty", "missing"]) }))
  ),
  /** Sentences about the members and their topics, such as that some have no partition. Absent if there is none. */
  notes: Schema.optional(Schema.Array(Schema.String)),
  /** The last five rebalances and one in progress, the newest first. Absent if the coordinator remembers none, as after a failover. */
  rebalances: Schema.optional(
    Schema.Array(
      Schema.Struct({
        /** The generation or group epoch that it has produced. Null while it is in progress. */
        epoch: Schema.NullOr(Schema.Int),
        ageMs: Schema.Number,
        /** The kind of its first trigger, such as `joined`, `left` or `session-expired`. */
        trigger: Schema.String,
        message: Schema.String
      })
    )
  ),
  /** Up to five clients that the group has refused to admit in the last 15 minutes. Absent if its coordinator remembers none, as after a failover. */
  rejectedMembers: Schema.optional(
    Schema.Array(
      Schema.Struct({
        clientId: Schema.String,
        host: Schema.String,
        /** The name of Kafka's error code, such as `INCONSISTENT_GROUP_PROTOCOL`. */
        error: Schema.String,
        attempts: Schema.Number,
        /** The time since the last attempt. */
        ageMs: Schema.Number,
        /** Why the last attempt failed, and what to do. */
        message: Schema.String
      })
    )
  ),
  positions: Schema.Array(GroupPosition),
  ...lagTotal,
  /** For a share group: the sums over all partitions. */
  deliveries: Schema.optional(Deliveries)
})

const GroupName = Schema.Struct({ group: Schema.String })

/**
 * Describes a group: its members, and its offset and lag in each partition. A share group also has `deliveries`: its
 * records in flight, redeliveries and dead letters.
 */
export const Group = Rpc.make("Group", {
  payload: GroupName,
  success: GroupDetails,
  error: ResourceError
})

export const ResetTo = Schema.Union([
  Schema.Literals(["earliest", "latest"]),
  Schema.Struct({ offset: Schema.Int }),
  /** Moves the committed offset forward or, if negative, backward. */
  Schema.Struct({ shift: Schema.Int }),
  /** Selects the first record at or after this time, in milliseconds since the Unix epoch. */
  Schema.Struct({ timeMs: Schema.Number }),
  /** Skips this many records in each partition. Unlike `shift`, it does not count transaction markers and gaps. */
  Schema.Struct({ skip: Schema.Int.check(Schema.isGreaterThanOrEqualTo(0)) }),
  /** Takes the offsets of this group. `topics` then defaults to the topics of this group. */
  Schema.Struct({ copyFrom: Schema.String })
])

/**
 * Resets the committed offsets of a consumer group or the start offsets of a share group, and returns the old and new
 * offsets. The group must have no members. `topics` defaults to all partitions with an offset. `dryRun` returns the
 * result without changing anything.
 */
export const ResetGroup = Rpc.make("ResetGroup", {
  payload: {
    group: Schema.String,
    to: ResetTo,
    /** Default: all partitions with a committed offset. */
    topics: Schema.optional(
      Schema.Array(Schema.Struct({ topic: Schema.String, partitions: Schema.optional(Schema.Array(Schema.Int)) }))
    ),
    /** Whether to return the result without changing anything. */
    dryRun: Schema.optional(Schema.Boolean),
    /** Whether a group that does not exist yet is created as a share group. */
    share: Schema.optional(Schema.Boolean)
  },
  success: Schema.Array(
    Schema.Struct({
      topic: Schema.String,
      partition: Schema.Int,
      from: Schema.NullOr(Schema.Number),
      to: Schema.Number,
      /** What you should know about the reset, such as that it creates the group. Only the first row has it. */
      findings: Schema.optional(Schema.Array(Finding))
    })
  ),
  error: ResourceError
})

/** Deletes a group and its offsets. */
export const DeleteGroup = Rpc.make("DeleteGroup", {
  payload: GroupName,
  error: ResourceError
})

/**
 * Deletes a group's offsets for a topic. Fails if a member of the group subscribes to the topic. A share group must have
 * no members, and takes no `partitions`.
 */
export const DeleteOffsets = Rpc.make("DeleteOffsets", {
  payload: {
    group: Schema.String,
    topic: Schema.String,
    /** Default: all partitions. */
    partitions: Schema.optional(Schema.Array(Schema.Int))
  },
  error: ResourceError
})
