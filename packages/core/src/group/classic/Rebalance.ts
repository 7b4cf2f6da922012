/**
 * The rebalance of a classic group: collecting the members (join phase), starting a generation, and waiting for the
 * assignment (sync phase).
 *
 * A rebalance starts in `prepareRebalance` and ends when the leader's assignment is committed (`Sync.ts`). Both phases
 * have a timeout, so no member waits forever: the join phase removes dynamic members that did not rejoin, and the sync
 * phase removes members that did not sync. The first rebalance of an empty group stays open for
 * `initialRebalanceDelayMs` and is extended while new members keep joining.
 */

import type { DeadlineHeap } from "../../base/DeadlineHeap.ts"
import { type DecisionBuilder, NO_TICKET } from "../../coordinator/Decision.ts"
import { ErrorCode } from "../../model/ErrorCode.ts"
import {
  type GroupResult,
  type JoinResult,
  joinError,
  NO_BYTES,
  type SyncResult,
  syncError
} from "../model/Commands.ts"
import type { GroupConfig } from "../model/GroupConfig.ts"
import type { GroupObserver } from "../model/GroupObserver.ts"
import type { GroupRecord } from "../model/GroupRecord.ts"
import type { Trigger } from "../model/Rebalances.ts"
import type { ClassicGroup, GroupTimerEvent } from "./ClassicGroup.ts"
import type { Member } from "./Member.ts"

export type GroupDecisionBuilder = DecisionBuilder<GroupRecord, GroupResult>

export interface ClassicContext {
  readonly config: GroupConfig
  readonly timers: DeadlineHeap<GroupTimerEvent>
  readonly observer: GroupObserver
  readonly hashOfTopics: (group: ClassicGroup) => number
}

/** Reports a reason for the group's next generation. */
export const triggered = ({ observer }: ClassicContext, group: ClassicGroup, trigger: Trigger): void =>
  observer.triggered(group.groupId, group.generation, trigger)

const NO_ASSIGNMENTS: ReadonlyMap<string, Uint8Array> = new Map()

/** Restarts the member's session timer. */
export const renewSession = (
  context: ClassicContext,
  builder: GroupDecisionBuilder,
  group: ClassicGroup,
  memberId: string,
  timeoutMs: number
): void => {
  const running = group.sessions.get(memberId)
  if (running !== undefined && context.timers.move(running, builder.now.timerMs + timeoutMs)) return
  const event = { _tag: "Session", groupId: group.groupId, memberId } as const
  group.sessions.set(memberId, context.timers.add(builder.now.timerMs + timeoutMs, event))
}

export const endSession = (context: ClassicContext, group: ClassicGroup, memberId: string): void => {
  const session = group.sessions.get(memberId)
  if (session === undefined) return
  context.timers.remove(session)
  group.sessions.delete(memberId)
}

export const respondToJoin = (
  builder: GroupDecisionBuilder,
  group: ClassicGroup,
  member: Member,
  result: JoinResult
): void => builder.respond(group.setJoinTicket(member, NO_TICKET), result)

export const respondToSync = (builder: GroupDecisionBuilder, member: Member, result: SyncResult): void => {
  builder.respond(member.syncTicket, result)
  member.syncTicket = NO_TICKET
}

/** Returns the member's JoinGroup result for the current generation. */
export const joinedResult = (group: ClassicGroup, member: Member): JoinResult => ({
  _tag: "Join",
  errorCode: ErrorCode.NONE,
  generationId: group.generation,
  protocolType: group.protocolType,
  protocolName: group.protocolName,
  leader: group.leader ?? "",
  skipAssignment: false,
  memberId: member.memberId,
  members: group.isLeader(member.memberId) ? group.membersForLeader() : []
})

/** Removes a member and fails its waiting requests. The caller starts any rebalance that is needed. */
export const removeMember = (
  context: ClassicContext,
  builder: GroupDecisionBuilder,
  group: ClassicGroup,
  memberId: string
): void => {
  endSession(context, group, memberId)
  const member = group.members.get(memberId)
  if (member !== undefined) {
    // If the client is still alive and waiting, this error makes it rejoin as a new member.
    respondToJoin(builder, group, member, joinError(ErrorCode.UNKNOWN_MEMBER_ID, ""))
    respondToSync(builder, member, syncError(ErrorCode.UNKNOWN_MEMBER_ID))
  }
  group.remove(memberId)
}

/** Starts a rebalance, or completes the current one if possible. Called after the members or their protocols change. */
export const rebalanceOrComplete = (
  context: ClassicContext,
  builder: GroupDecisionBuilder,
  group: ClassicGroup
): void => {
  if (group.state === "PreparingRebalance") maybeCompleteJoinPhase(context, builder, group)
  else prepareRebalance(context, builder, group)
}

export const prepareRebalance = (context: ClassicContext, builder: GroupDecisionBuilder, group: ClassicGroup): void => {
  dropAssignments(context, builder, group, ErrorCode.REBALANCE_IN_PROGRESS)
  cancelSyncPhase(context, group)
  group.pendingSyncs.clear()
  const first = group.state === "Empty"
  group.enter("PreparingRebalance", builder.now.stampMs)
  if (!first) {
    if (group.allJoined()) completeJoinPhase(context, builder, group)
    else scheduleJoinPhase(context, builder, group, group.rebalanceTimeoutMs())
    return
  }
  const delayMs = context.config.initialRebalanceDelayMs
  if (delayMs === 0) {
    completeJoinPhase(context, builder, group)
    return
  }
  const remainingMs = Math.max(group.rebalanceTimeoutMs() - delayMs, 0)
  group.initialDelay = { delayMs, remainingMs, newMemberAdded: false }
  scheduleJoinPhase(context, builder, group, delayMs)
}

/**
 * Completes the join phase if all members have joined. The first rebalance of an empty group always waits for its
 * delay.
 */
export const maybeCompleteJoinPhase = (
  context: ClassicContext,
  builder: GroupDecisionBuilder,
  group: ClassicGroup
): void => {
  if (group.state !== "PreparingRebalance" || group.initialDelay !== undefined || !group.allJoined()) return
  completeJoinPhase(context, builder, group)
}

/**
 * Handles the join timeout. The first rebalance is extended if members joined during the delay; otherwise the join
 * phase ends.
 */
export const joinPhaseExpired = (context: ClassicContext, builder: GroupDecisionBuilder, group: ClassicGroup): void => {
  group.joinTimer = undefined
  if (group.state !== "PreparingRebalance") return
  const initial = group.initialDelay
  if (initial === undefined || !initial.newMemberAdded || initial.remainingMs === 0) {
    const [missing] = group.missingJoins()
    if (initial !== undefined) group.lastEvent = { _tag: "InitialDelayEnded" }
    else if (missing !== undefined) group.note("JoinTimedOut", missing)
    completeJoinPhase(context, builder, group)
    return
  }
  const delayMs = Math.min(context.config.initialRebalanceDelayMs, initial.remainingMs)
  const remainingMs = Math.max(initial.remainingMs - delayMs, 0)
  group.initialDelay = { delayMs, remainingMs, newMemberAdded: false }
  scheduleJoinPhase(context, builder, group, delayMs)
}

/**
 * Handles the sync timeout: removes the members that did not send SyncGroup within the rebalance timeout, and
 * rebalances the rest.
 */
export const syncPhaseExpired = (context: ClassicContext, builder: GroupDecisionBuilder, group: ClassicGroup): void => {
  group.syncTimer = undefined
  if (group.pendingSyncs.size === 0) return
  for (const memberId of [...group.pendingSyncs]) {
    group.note("SyncTimedOut", memberId)
    triggered(context, group, { kind: "poll-interval-exceeded", member: group.members.get(memberId) })
    removeMember(context, builder, group, memberId)
  }
  prepareRebalance(context, builder, group)
}

export const cancelSyncPhase = (context: ClassicContext, group: ClassicGroup): void => {
  if (group.syncTimer !== undefined) context.timers.remove(group.syncTimer)
  group.syncTimer = undefined
}

/**
 * Fails the waiting SyncGroup requests. The members' assignments normally stay visible until the next generation
 * replaces them. But if the current generation ends before it gets its assignment, they are cleared, because its
 * members then own nothing.
 */
export const dropAssignments = (
  context: ClassicContext,
  builder: GroupDecisionBuilder,
  group: ClassicGroup,
  errorCode: ErrorCode
): void => {
  group.writingGeneration = -1
  for (const member of group.members.values()) {
    if (group.state === "CompletingRebalance") member.assignment = NO_BYTES
    if (member.syncTicket === NO_TICKET) continue
    respondToSync(builder, member, syncError(errorCode))
    renewSession(context, builder, group, member.memberId, member.sessionTimeoutMs)
  }
}

const scheduleJoinPhase = (
  context: ClassicContext,
  builder: GroupDecisionBuilder,
  group: ClassicGroup,
  afterMs: number
): void => {
  if (group.joinTimer !== undefined) context.timers.remove(group.joinTimer)
  group.joinTimer = context.timers.add(builder.now.timerMs + afterMs, { _tag: "JoinPhase", groupId: group.groupId })
}

const completeJoinPhase = (context: ClassicContext, builder: GroupDecisionBuilder, group: ClassicGroup): void => {
  if (group.joinTimer !== undefined) context.timers.remove(group.joinTimer)
  group.joinTimer = undefined
  group.initialDelay = undefined
  for (const member of [...group.members.values()]) {
    if (member.joinTicket === NO_TICKET && member.groupInstanceId === null) {
      triggered(context, group, { kind: "poll-interval-exceeded", member })
      removeMember(context, builder, group, member.memberId)
    }
  }
  if (group.members.size > 0 && !group.electJoinedLeader()) {
    // Only static members remain, and none has rejoined. Extend the join phase, because each stays in the group until
    // its session expires.
    scheduleJoinPhase(context, builder, group, group.rebalanceTimeoutMs())
    return
  }
  group.startGeneration(builder.now.stampMs)
  if (group.state === "Empty") {
    if (group.persisted) builder.append(groupRecord(group, NO_ASSIGNMENTS))
    return
  }
  for (const member of group.members.values()) {
    respondToJoin(builder, group, member, joinedResult(group, member))
    member.isNew = false
    group.pendingSyncs.add(member.memberId)
    renewSession(context, builder, group, member.memberId, member.sessionTimeoutMs)
  }
  const event = { _tag: "SyncPhase", groupId: group.groupId } as const
  group.syncTimer = context.timers.add(builder.now.timerMs + group.rebalanceTimeoutMs(), event)
}

export const groupRecord = (group: ClassicGroup, assignments: ReadonlyMap<string, Uint8Array>): GroupRecord => ({
  _tag: "GroupMetadata",
  groupId: group.groupId,
  value: group.toRecordValue(assignments)
})
