/**
 * Membership in a classic group: heartbeats, leaving and session expiration.
 *
 * A member that loses its connection stays in the group until its session expires, because clients reconnect. During a
 * rebalance, a heartbeat gets REBALANCE_IN_PROGRESS, which makes the member rejoin. Such a heartbeat still renews the
 * session.
 */

import { NO_TICKET } from "../../coordinator/Decision.ts"
import { ErrorCode } from "../../model/ErrorCode.ts"
import type { HeartbeatCommand, LeaveCommand, LeaveResult, LeavingMember } from "../model/Commands.ts"
import type { Trigger } from "../model/Rebalances.ts"
import type { ClassicGroup } from "./ClassicGroup.ts"
import {
  type ClassicContext,
  type GroupDecisionBuilder,
  maybeCompleteJoinPhase,
  rebalanceOrComplete,
  removeMember,
  renewSession,
  triggered
} from "./Rebalance.ts"

/**
 * Checks that the request comes from a member. For a static member, the member id must be the one that currently holds
 * the instance id.
 */
export const validateMember = (group: ClassicGroup, memberId: string, instanceId: string | null): ErrorCode => {
  if (instanceId !== null) {
    const current = group.staticMembers.get(instanceId)
    if (current === undefined) return ErrorCode.UNKNOWN_MEMBER_ID
    if (current !== memberId) return ErrorCode.FENCED_INSTANCE_ID
  }
  return group.members.has(memberId) ? ErrorCode.NONE : ErrorCode.UNKNOWN_MEMBER_ID
}

export const heartbeat = (
  context: ClassicContext,
  builder: GroupDecisionBuilder,
  group: ClassicGroup,
  command: HeartbeatCommand
): ErrorCode => {
  const error = validateMember(group, command.memberId, command.groupInstanceId)
  if (error !== ErrorCode.NONE) return error
  if (command.generationId !== group.generation) return ErrorCode.ILLEGAL_GENERATION
  recordHeartbeat(context, builder, group, command.memberId)
  return group.state === "PreparingRebalance" ? ErrorCode.REBALANCE_IN_PROGRESS : ErrorCode.NONE
}

export const recordHeartbeat = (
  context: ClassicContext,
  builder: GroupDecisionBuilder,
  group: ClassicGroup,
  memberId: string
): void => {
  const member = group.members.get(memberId)
  if (member !== undefined) renewSession(context, builder, group, memberId, member.sessionTimeoutMs)
}

export const leave = (
  context: ClassicContext,
  builder: GroupDecisionBuilder,
  group: ClassicGroup,
  command: LeaveCommand
): LeaveResult => {
  const before = group.members.size
  const members = command.members.map((identity) => {
    const errorCode = leaveOne(context, builder, group, { ...identity, sender: command.clientId })
    return { memberId: identity.memberId, groupInstanceId: identity.groupInstanceId, errorCode }
  })
  afterRemoval(context, builder, group, group.members.size < before)
  return { _tag: "Leave", errorCode: ErrorCode.NONE, members }
}

type Leaving = LeavingMember & { readonly sender: string | undefined }

/** A member leaves with its own member id and client id. Anyone else is an operator. */
export const leaveTrigger = (
  { memberId, sender, reason }: Leaving,
  member: NonNullable<Trigger["member"]>
): Trigger => ({
  kind: memberId === "" || (sender ?? member.clientId) !== member.clientId ? "removed" : "left",
  member,
  reason
})

const leaveOne = (
  context: ClassicContext,
  builder: GroupDecisionBuilder,
  group: ClassicGroup,
  leaving: Leaving
): ErrorCode => {
  const { memberId, groupInstanceId } = leaving
  if (memberId === "") {
    // An operator can remove a static member by its instance id alone.
    const current = groupInstanceId === null ? undefined : group.staticMembers.get(groupInstanceId)
    if (current === undefined) return ErrorCode.UNKNOWN_MEMBER_ID
    group.note("Left", current)
    triggered(context, group, leaveTrigger(leaving, group.members.get(current)!))
    removeMember(context, builder, group, current)
    return ErrorCode.NONE
  }
  if (!group.pendingJoins.has(memberId)) {
    const error = validateMember(group, memberId, groupInstanceId)
    if (error !== ErrorCode.NONE) return error
  }
  group.note("Left", memberId)
  const member = group.members.get(memberId)
  if (member !== undefined) triggered(context, group, leaveTrigger(leaving, member))
  removeMember(context, builder, group, memberId)
  return ErrorCode.NONE
}

/**
 * Handles an expired session. A member that is waiting for a join or sync response cannot send heartbeats, so it is
 * kept unless it is new.
 */
export const sessionExpired = (
  context: ClassicContext,
  builder: GroupDecisionBuilder,
  group: ClassicGroup,
  memberId: string
): void => {
  group.sessions.delete(memberId)
  const member = group.members.get(memberId)
  if (member !== undefined && !member.isNew) {
    if (member.joinTicket !== NO_TICKET || member.syncTicket !== NO_TICKET) return
  }
  group.note("SessionExpired", memberId)
  if (member !== undefined) triggered(context, group, { kind: "session-expired", member })
  removeMember(context, builder, group, memberId)
  afterRemoval(context, builder, group, member !== undefined)
}

/**
 * Starts or completes a rebalance after a removal. A pending member id (handed out, but not yet used to join) owned no
 * partitions, so removing it never starts a rebalance and can only complete the join phase.
 */
const afterRemoval = (
  context: ClassicContext,
  builder: GroupDecisionBuilder,
  group: ClassicGroup,
  memberRemoved: boolean
): void => {
  if (memberRemoved && group.state !== "Empty") rebalanceOrComplete(context, builder, group)
  else maybeCompleteJoinPhase(context, builder, group)
}
