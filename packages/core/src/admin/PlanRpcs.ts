/** Admin calls that show the effects of a destructive call, and then make exactly that change. */

import { Rpc } from "effect/rpc"
import * as Schema from "effect/Schema"
import { CreateAcls, DeleteAcls, DeleteUser, SetPassword } from "./AccessRpcs.ts"
import { ResourceError } from "./AdminErrors.ts"
import { ForgetNode, Reassign, RemoveNode, ResetPartition, SetReplicationFactor, UpdateFeature } from "./ClusterRpcs.ts"
import { AlterConfigs } from "./ConfigRpcs.ts"
import { DeleteGroup, DeleteOffsets, ResetGroup, ResetTo } from "./GroupRpcs.ts"
import { acceptsWhole } from "./Inputs.ts"
import { Discard } from "./JobRpcs.ts"
import { openLiterals } from "./Literals.ts"
import { AlterQuotas } from "./QuotaRpcs.ts"
import { Finding } from "./Reasons.ts"
import { DeleteSchemaVersion, DeleteSubject, SetCompatibility } from "./SchemaRpcs.ts"
import { ExpireDelegationToken } from "./TokenRpcs.ts"
import { AddPartitions, DeleteTopic } from "./TopicRpcs.ts"
import { AbortTransaction, TerminateTransaction } from "./TransactionRpcs.ts"

const change = <const Call extends string, const Fields extends Schema.Struct.Fields>(call: Call, fields: Fields) =>
  Schema.Struct({ call: Schema.Literal(call), ...fields })

const moves = Schema.optional(
  Schema.Array(Schema.Struct({ topic: Schema.String, partition: Schema.Int, replicas: Schema.Array(Schema.Int) }))
)
const Move = Schema.Struct({ topic: Schema.String, partition: Schema.Int, offset: Schema.Int })

/**
 * The name of a destructive call, with the request of that call. Some changes have further fields, with which a plan
 * fixes their scope. `deleteRecords` takes either one `partition` or a list of `offsets`. For `setCompatibility`, a
 * null `subject` means the registry's default level.
 */
export const Change = Schema.Union([
  change("deleteTopic", { ...DeleteTopic.payloadSchema.fields, topicId: Schema.optional(Schema.String) }),
  change("deleteRecords", {
    topic: Schema.String,
    partition: Schema.optional(Schema.Int),
    offset: Schema.optional(Schema.Int),
    offsets: Schema.optional(Schema.Array(Schema.Struct({ partition: Schema.Int, offset: Schema.Int })))
  }),
  change("addPartitions", AddPartitions.payloadSchema.fields),
  change("alterConfigs", AlterConfigs.payloadSchema.fields),
  change("resetGroup", {
    group: Schema.String,
    to: Schema.Union([ResetTo, Schema.Struct({ offsets: Schema.Array(Move) })]),
    topics: ResetGroup.payloadSchema.fields.topics,
    share: Schema.optional(Schema.Boolean)
  }),
  change("deleteOffsets", DeleteOffsets.payloadSchema.fields),
  change("deleteGroup", DeleteGroup.payloadSchema.fields),
  change("discard", { ...Discard.payloadSchema.fields, endOffsets: Schema.optional(Schema.Array(Schema.Int)) }),
  change("deleteSubject", DeleteSubject.payloadSchema.fields),
  change("deleteSchemaVersion", DeleteSchemaVersion.payloadSchema.fields),
  change("setCompatibility", { ...SetCompatibility.payloadSchema.fields, subject: Schema.NullOr(Schema.String) }),

  change("deleteUser", DeleteUser.payloadSchema.fields),
  change("setPassword", {
    ...SetPassword.payloadSchema.fields,
    /** A plan omits the password, so add it to the plan's change before you apply the plan. */
    password: Schema.optional(Schema.String)
  }),
  change("createAcls", CreateAcls.payloadSchema.fields),
  change("deleteAcls", DeleteAcls.payloadSchema.fields),
  change("alterQuotas", AlterQuotas.payloadSchema.fields),
  change("expireDelegationToken", ExpireDelegationToken.payloadSchema.fields),
  change("reassign", Reassign.payloadSchema.fields),
  change("setReplicationFactor", { ...SetReplicationFactor.payloadSchema.fields, moves }),
  change("spreadReplicas", { moves }),
  change("removeNode", RemoveNode.payloadSchema.fields),
  change("forgetNode", ForgetNode.payloadSchema.fields),
  change("resetPartition", {
    ...ResetPartition.payloadSchema.fields,
    groups: Schema.optional(Schema.Array(Schema.String))
  }),
  change("updateFeature", UpdateFeature.payloadSchema.fields),
  change("finishUpgrade", {}),
  change("abortTransaction", AbortTransaction.payloadSchema.fields),
  change("terminateTransaction", TerminateTransaction.payloadSchema.fields)
])
export type Change = typeof Change.Type

const Figure = Schema.optional(Schema.NullOr(Schema.Union([Schema.Finite, Schema.String])))

/** What a part of an effect waits for. */
const When = Schema.Struct({
  event: openLiterals([
    "change",
    "undo-delay",
    "segment-expiry",
    "clock-trusted",
    "compaction",
    "segment-end",
    "retention-check",
    "replica-copy",
    "token-expiry"
  ]),
  /** The part of the effect's `count`. */
  count: Schema.optional(Schema.Number),
  /** How many of those records are in the last segment of their partition, which a new record can keep. */
  ifIdle: Schema.optional(Schema.Number),
  /** The longest time from the change to the event, if that is known and no record is written meanwhile. */
  afterMs: Schema.optional(Schema.Number)
})

/** One consequence of a change. */
export const PlanEffect = Schema.Struct({
  kind: openLiterals(["records", "offsets", "partitions", "replicas", "access", "value", "jobs", "schemas"]),
  /** The whole effect, in words. */
  text: Schema.String,
  topic: Schema.optional(Schema.String),
  partition: Schema.optional(Schema.Int),
  group: Schema.optional(Schema.String),
  /** The config, quota, principal or subject. */
  name: Schema.optional(Schema.String),
  /** How many items are affected, if that is known. Records are counted by their offsets, which is an upper bound. */
  count: Schema.optional(Schema.Number),
  /** How many records the topic has now, if a config will delete records and that number is known. */
  total: Schema.optional(Schema.Number),
  /** Set if `count` is only a bound or an estimate, for example because the broker does not report its segments. */
  isBound: Schema.optional(Schema.Boolean),
  /** When the effect happens, if that is not at once. */
  when: Schema.optional(Schema.Array(When)),
  /** The present value, or null if there is none. */
  from: Figure,
  /** The value after the change, or null if there is none. */
  to: Figure
})
export type PlanEffect = typeof PlanEffect.Type

const applied = {
  /** Lets a node recognize a plan that it has applied already. */
  id: Schema.String,
  /** The change, with exact values in place of relative ones such as "latest". */
  change: Change,
  /** The facts that must still be true when the plan is applied. */
  basis: Schema.Record(Schema.String, Schema.String)
}

/** What a change would do. */
export const ChangePlan = Schema.Struct({
  ...applied,
  /** Empty if the change would leave everything as it is. */
  effects: Schema.Array(PlanEffect),
  /** The reasons why the change is likely to be a mistake. If there are any, applying the plan needs `yes`. */
  warnings: Schema.Array(Schema.String),
  /** What the plan could not find out, and why. */
  unknowns: Schema.Array(Schema.String),
  /** The warnings, the notices and the unknowns, each with its reason. */
  findings: Schema.Array(Finding)
})
export type ChangePlan = typeof ChangePlan.Type

/** Returns the effects of a destructive call without changing anything. It needs no more permissions than that call. */
export const Plan = Rpc.make("Plan", { payload: Change, success: ChangePlan, error: ResourceError })

/**
 * Makes the change of a plan. If the plan's basis has changed, the call changes nothing, and fails with `InvalidInput`
 * and the code `STALE_PLAN`. A plan with warnings fails in the same way without `yes`, with the reason `confirmation-needed`.
 */
export const ApplyPlan = Rpc.make("ApplyPlan", {
  payload: Schema.Struct({
    ...applied,
    /** Confirms the plan's warnings. */
    yes: Schema.optional(Schema.Boolean)
  }).annotate(acceptsWhole(ChangePlan, "basis")),
  success: Schema.Struct({
    /** True if an earlier call has applied this plan, so that this call changed nothing. */
    repeated: Schema.Boolean,
    /** What the change returned, such as the partitions that a reassignment refused, or null. */
    result: Schema.Unknown
  }),
  error: ResourceError
})
