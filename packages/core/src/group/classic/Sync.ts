/**
 * SyncGroup under the classic protocol: the leader sends the assignment, and each member receives its part.
 *
 * The assignment takes effect only when its record is committed and replayed; until then, all members wait. If a new
 * rebalance starts in the meantime, the waiting members get REBALANCE_IN_PROGRESS and the committed record is ignored.
 */
import { NO_TICKET, type Ticket } from "../../coordinator/Decision.ts"
import { ErrorCode } from "../../model/ErrorCode.ts"
import { NO_BYTES, type SyncCommand, type SyncResult, syncError } from "../model/Commands.ts"
import type { GroupMetadata } from "../model/GroupRecord.ts"
import type { ClassicGroup } from "./ClassicGroup.ts"
import type { Member } from "./Member.ts"
import { validateMember } from "./Membership.ts"
import {
  type ClassicContext,
  cancelSyncPhase,
  dropAssignments,
  type GroupDecisionBuilder,
  groupRecord,
  prepareRebalance,
  renewSession,
  respondToSync
} from "./Rebalance.ts"

export const sync = (
  context: ClassicContext,
  builder: GroupDecisionBuilder,
  group: ClassicGroup,
  ticket: Ticket,
  command: SyncCommand,
  memory: { readonly admitsAssignments: (group: ClassicGroup, assignments: SyncCommand["assignments"]) => boolean }
): void => {
  const error = validate(group, command)
  if (error !== ErrorCode.NONE) {
    builder.respond(ticket, syncError(error))
    return
  }
  const member = group.members.get(command.memberId)!
  if (group.state === "Stable") {
    markSynced(context, group, member)
    renewSession(context, builder, group, member.memberId, member.sessionTimeoutMs)
    builder.respond(ticket, syncResult(group, member))
    return
  }
  const assigns = group.isLeader(member.memberId) && group.writingGeneration !== group.generation
  if (assigns && !memory.admitsAssignments(group, command.assignments)) {
    // Clients back off after this error, whereas REBALANCE_IN_PROGRESS would make the group spin.
    builder.respond(ticket, syncError(ErrorCode.COORDINATOR_NOT_AVAILABLE))
    return
  }
  // Fail any earlier sync of this member that is still waiting. The client has abandoned it, or it would not have sent
  // another one.
  respondToSync(builder, member, syncError(ErrorCode.REBALANCE_IN_PROGRESS))
  member.syncTicket = ticket
  markSynced(context, group, member)
  if (!assigns) return
  const assignments = new Map<string, Uint8Array>()
  for (const { memberId, assignment } of command.assignments) {
    if (group.members.has(memberId)) assignments.set(memberId, new Uint8Array(assignment))
  }
  group.note("Assigned", member.memberId)
  group.writingGeneration = group.generation
  builder.append(groupRecord(group, assignments))
}

/** Applies an assignment whose record was committed, unless the group has started another rebalance. */
export const onAssignmentCommitted = (
  context: ClassicContext,
  builder: GroupDecisionBuilder,
  group: ClassicGroup,
  value: GroupMetadata
): void => {
  if (group.state !== "CompletingRebalance" || group.writingGeneration !== value.generation) return
  group.writingGeneration = -1
  group.enter("Stable", builder.now.stampMs)
  for (const { memberId, assignment } of value.members) {
    const member = group.members.get(memberId)
    if (member !== undefined) member.assignment = assignment
  }
  for (const member of group.members.values()) {
    if (member.syncTicket === NO_TICKET) continue
    respondToSync(builder, member, syncResult(group, member))
    renewSession(context, builder, group, member.memberId, member.sessionTimeoutMs)
  }
}

/** Handles an assignment whose record was not committed: the members get the error and rejoin. */
export const onAssignmentLost = (
  context: ClassicContext,
  builder: GroupDecisionBuilder,
  group: ClassicGroup,
  value: GroupMetadata,
  errorCode: ErrorCode
): void => {
  if (group.state !== "CompletingRebalance" || group.writingGeneration !== value.generation) return
  dropAssignments(context, builder, group, errorCode)
  prepareRebalance(context, builder, group)
}

const validate = (group: ClassicGroup, command: SyncCommand): ErrorCode => {
  const error = validateMember(group, command.memberId, command.groupInstanceId)
  if (error !== ErrorCode.NONE) return error
  if (command.generationId !== group.generation) return ErrorCode.ILLEGAL_GENERATION
  if (differs(command.protocolType, group.protocolType) || differs(command.protocolName, group.protocolName)) {
    return ErrorCode.INCONSISTENT_GROUP_PROTOCOL
  }
  if (group.state === "Empty") return ErrorCode.UNKNOWN_MEMBER_ID
  return group.state === "PreparingRebalance" ? ErrorCode.REBALANCE_IN_PROGRESS : ErrorCode.NONE
}

const differs = (asked: string | null, ours: string | null): boolean =>
  asked !== null && ours !== null && asked !== ours

const markSynced = (context: ClassicContext, group: ClassicGroup, member: Member): void => {
  group.pendingSyncs.delete(member.memberId)
  if (group.pendingSyncs.size === 0) cancelSyncPhase(context, group)
}

const syncResult = (group: ClassicGroup, member: Member): SyncResult => ({
  _tag: "Sync",
  errorCode: ErrorCode.NONE,
  protocolType: group.protocolType,
  protocolName: group.protocolName,
  assignment: member.assignment ?? NO_BYTES
})
