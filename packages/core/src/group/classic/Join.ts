/**
 * JoinGroup under the classic protocol.
 *
 * Since KIP-394, a dynamic member joins twice: first to get a member id, then with that id. A static member (KIP-345)
 * is identified by its instance id. If it rejoins without a member id, it replaces the existing member with that
 * instance id. The replacement causes no rebalance if the group is stable and would select the same protocol again.
 */

import { NO_TICKET, type Ticket } from "../../coordinator/Decision.ts"
import { ErrorCode } from "../../model/ErrorCode.ts"
import { type JoinCommand, joinError, syncError } from "../model/Commands.ts"
import { MEMBERS_MAX, NEW_MEMBER_JOIN_TIMEOUT_MS, PENDING_MEMBERS_MAX, PROTOCOLS_MAX } from "../model/GroupConfig.ts"
import type { Trigger } from "../model/Rebalances.ts"
import type { ClassicGroup } from "./ClassicGroup.ts"
import { CONSUMER_PROTOCOL_TYPE, haveSameTopics } from "./ConsumerSubscription.ts"
import { copyProtocols, hasSameProtocols, type Member, makeMember } from "./Member.ts"
import { validateMember } from "./Membership.ts"
import {
  type ClassicContext,
  endSession,
  type GroupDecisionBuilder,
  groupRecord,
  joinedResult,
  maybeCompleteJoinPhase,
  prepareRebalance,
  rebalanceOrComplete,
  removeMember,
  renewSession,
  respondToJoin,
  respondToSync,
  triggered
} from "./Rebalance.ts"

/** Runs the checks that do not depend on the group's state. */
export const validateJoin = (context: ClassicContext, command: JoinCommand): ErrorCode => {
  const { sessionTimeoutMsMin, sessionTimeoutMsMax } = context.config
  if (command.groupId === "") return ErrorCode.INVALID_GROUP_ID
  if (command.sessionTimeoutMs < sessionTimeoutMsMin || command.sessionTimeoutMs > sessionTimeoutMsMax) {
    return ErrorCode.INVALID_SESSION_TIMEOUT
  }
  if (command.protocols.length > PROTOCOLS_MAX) return ErrorCode.INCONSISTENT_GROUP_PROTOCOL
  return ErrorCode.NONE
}

export const join = (
  context: ClassicContext,
  builder: GroupDecisionBuilder,
  group: ClassicGroup,
  ticket: Ticket,
  command: JoinCommand
): void => {
  if (!hasSpaceFor(context, group, command.memberId)) {
    if (group.members.has(command.memberId) || group.pendingJoins.has(command.memberId)) {
      removeMember(context, builder, group, command.memberId)
      maybeCompleteJoinPhase(context, builder, group)
    }
    builder.respond(ticket, joinError(ErrorCode.GROUP_MAX_SIZE_REACHED, ""))
  } else if (!group.supportsProtocols(command.protocolType, command.protocols)) {
    builder.respond(ticket, joinError(ErrorCode.INCONSISTENT_GROUP_PROTOCOL, command.memberId))
  } else if (command.memberId === "") {
    if (command.groupInstanceId !== null) joinStatic(context, builder, group, ticket, command, command.groupInstanceId)
    else joinDynamic(context, builder, group, ticket, command)
  } else if (group.pendingJoins.has(command.memberId) && command.groupInstanceId === null) {
    addMember(context, builder, group, ticket, command, command.memberId)
  } else {
    const error = validateMember(group, command.memberId, command.groupInstanceId)
    if (error !== ErrorCode.NONE) builder.respond(ticket, joinError(error, command.memberId))
    else rejoin(context, builder, group, ticket, command, group.members.get(command.memberId)!)
  }
}

/**
 * Enforces `group.max.size`. During the join phase, members are admitted first come, first served, regardless of
 * previous membership.
 */
const hasSpaceFor = (context: ClassicContext, group: ClassicGroup, memberId: string): boolean => {
  const membersMax = Math.min(context.config.membersMax, MEMBERS_MAX)
  switch (group.state) {
    case "Empty":
      return true
    case "PreparingRebalance": {
      const joined = (group.members.get(memberId)?.joinTicket ?? NO_TICKET) !== NO_TICKET
      return joined || group.awaitingJoin < membersMax
    }
    case "CompletingRebalance":
    case "Stable":
      return group.members.has(memberId) || group.members.size < membersMax
  }
}

const joinDynamic = (
  context: ClassicContext,
  builder: GroupDecisionBuilder,
  group: ClassicGroup,
  ticket: Ticket,
  command: JoinCommand
): void => {
  const memberId = `${command.clientId}-${command.uuid}`
  if (!command.requireKnownMemberId) {
    addMember(context, builder, group, ticket, command, memberId)
    return
  }
  if (group.pendingJoins.size >= PENDING_MEMBERS_MAX) {
    builder.respond(ticket, joinError(ErrorCode.GROUP_MAX_SIZE_REACHED, ""))
    return
  }
  group.pendingJoins.add(memberId)
  renewSession(context, builder, group, memberId, command.sessionTimeoutMs)
  builder.respond(ticket, joinError(ErrorCode.MEMBER_ID_REQUIRED, memberId))
}

const joinStatic = (
  context: ClassicContext,
  builder: GroupDecisionBuilder,
  group: ClassicGroup,
  ticket: Ticket,
  command: JoinCommand,
  instanceId: string
): void => {
  const memberId = `${instanceId}-${command.uuid}`
  const oldMemberId = group.staticMembers.get(instanceId)
  if (oldMemberId === undefined) addMember(context, builder, group, ticket, command, memberId)
  else replaceMember(context, builder, group, ticket, command, group.members.get(oldMemberId)!, memberId)
}

const addMember = (
  context: ClassicContext,
  builder: GroupDecisionBuilder,
  group: ClassicGroup,
  ticket: Ticket,
  command: JoinCommand,
  memberId: string
): void => {
  const member = makeMember({
    memberId,
    groupInstanceId: command.groupInstanceId,
    clientId: command.clientId,
    clientHost: command.clientHost,
    rebalanceTimeoutMs: command.rebalanceTimeoutMs,
    sessionTimeoutMs: command.sessionTimeoutMs,
    protocols: copyProtocols(command.protocols)
  })
  member.isNew = true
  if (group.initialDelay !== undefined) group.initialDelay.newMemberAdded = true
  if (group.members.size === 0) group.protocolType = command.protocolType
  group.add(member)
  group.setJoinTicket(member, ticket)
  triggered(context, group, { kind: "joined", member, reason: command.reason })
  renewSession(context, builder, group, memberId, NEW_MEMBER_JOIN_TIMEOUT_MS)
  rebalanceOrComplete(context, builder, group)
}

const rejoin = (
  context: ClassicContext,
  builder: GroupDecisionBuilder,
  group: ClassicGroup,
  ticket: Ticket,
  command: JoinCommand,
  member: Member
): void => {
  const unchanged = hasSameProtocols(member, command.protocols)
  switch (group.state) {
    case "Empty":
      builder.respond(ticket, joinError(ErrorCode.UNKNOWN_MEMBER_ID, command.memberId))
      return
    case "CompletingRebalance":
      // The previous join response may have been lost. Send it again and keep this generation.
      if (unchanged) {
        builder.respond(ticket, joinedResult(group, member))
        return
      }
      break
    case "Stable":
      // A rejoin by the leader always starts a rebalance, even with unchanged metadata, because the leader wants a new
      // assignment.
      if (unchanged && !group.isLeader(member.memberId)) {
        builder.respond(ticket, joinedResult(group, member))
        return
      }
      break
    case "PreparingRebalance":
      break
  }
  const trigger = rejoinTrigger(context, group, command, member)
  if (trigger !== undefined) triggered(context, group, trigger)
  updateMember(builder, group, ticket, command, member)
  rebalanceOrComplete(context, builder, group)
}

/** Returns undefined if the member only follows a rebalance that has another trigger. */
const rejoinTrigger = (
  context: ClassicContext,
  group: ClassicGroup,
  { protocols, reason }: JoinCommand,
  member: Member
): Trigger | undefined => {
  const [asked, known] = [protocols[0], member.protocols[0]]
  if (
    group.protocolType === CONSUMER_PROTOCOL_TYPE &&
    asked &&
    known &&
    !haveSameTopics(asked.metadata, known.metadata)
  )
    return { kind: "resubscribed", member, reason }
  if (group.state === "PreparingRebalance") return undefined
  const hasNewTopics =
    group.state === "Stable" && group.topicsHash !== 0 && group.topicsHash !== context.hashOfTopics(group)
  return hasNewTopics ? { kind: "topics-changed" } : { kind: "rejoined", member, reason }
}

/** Updates the member's protocols and timeouts, and makes its join wait for the rebalance. */
const updateMember = (
  builder: GroupDecisionBuilder,
  group: ClassicGroup,
  ticket: Ticket,
  command: JoinCommand,
  member: Member
): void => {
  // Fail any earlier join of this member that is still waiting. The client has abandoned it, or it would not have sent
  // another one.
  respondToJoin(builder, group, member, joinError(ErrorCode.REBALANCE_IN_PROGRESS, member.memberId))
  group.setProtocols(member, copyProtocols(command.protocols))
  member.rebalanceTimeoutMs = command.rebalanceTimeoutMs
  member.sessionTimeoutMs = command.sessionTimeoutMs
  group.setJoinTicket(member, ticket)
}

const replaceMember = (
  context: ClassicContext,
  builder: GroupDecisionBuilder,
  group: ClassicGroup,
  ticket: Ticket,
  command: JoinCommand,
  old: Member,
  memberId: string
): void => {
  const leaderBefore = group.leader
  // Two processes use the same instance id: the newer one stays, and the older one is fenced.
  respondToJoin(builder, group, old, joinError(ErrorCode.FENCED_INSTANCE_ID, old.memberId))
  respondToSync(builder, old, syncError(ErrorCode.FENCED_INSTANCE_ID))
  endSession(context, group, old.memberId)
  const member: Member = {
    ...old,
    memberId,
    clientId: command.clientId,
    clientHost: command.clientHost,
    rebalanceTimeoutMs: command.rebalanceTimeoutMs,
    sessionTimeoutMs: command.sessionTimeoutMs,
    protocols: copyProtocols(command.protocols),
    isNew: false
  }
  group.replace(old.memberId, member)
  renewSession(context, builder, group, memberId, member.sessionTimeoutMs)
  if (group.state !== "Stable" || group.selectProtocol() !== group.protocolName) {
    triggered(context, group, { kind: "restarted", member })
    group.setJoinTicket(member, ticket)
    if (group.state === "PreparingRebalance") maybeCompleteJoinPhase(context, builder, group)
    // Rebalance again. If the generation is still awaiting its assignment, the leader knows only the old member id and
    // would assign nothing to the new id.
    else prepareRebalance(context, builder, group)
    return
  }
  // The record repeats the generation.
  context.observer.triggered(group.groupId, group.generation - 1, { kind: "restarted", member })
  builder.append(groupRecord(group, group.currentAssignments()))
  const leads = group.isLeader(memberId)
  if (command.supportsSkippingAssignment) {
    builder.respond(ticket, { ...joinedResult(group, member), skipAssignment: leads })
    return
  }
  // Report the previous member id as the leader. An older client that sees itself as the leader would compute an
  // assignment that is never used.
  builder.respond(ticket, { ...joinedResult(group, member), leader: leaderBefore ?? "", members: [] })
}
