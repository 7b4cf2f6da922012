/**
 * The context that all consumer group operations share, and `write`, the only way for them to write a record.
 */

import { assert } from "../../base/Assert.ts"
import type { Room } from "../../memory/MemoryAccount.ts"
import type { ClassicContext, GroupDecisionBuilder } from "../classic/Rebalance.ts"
import {
  type ConsumerRecord,
  type CurrentAssignment,
  type MemberMetadata,
  MemberState,
  NO_EPOCH_PARTITIONS
} from "../model/ConsumerRecord.ts"
import type { GroupMetadataRecord } from "../model/GroupRecord.ts"
import type { Trigger } from "../model/Rebalances.ts"
import type { ConsumerEnvironment, TopicsView } from "../state/ConsumerEnvironment.ts"
import type { ConsumerGroup } from "../state/ConsumerGroup.ts"
import type { GroupTable } from "../state/GroupTable.ts"
import type { Journal } from "../state/Journal.ts"
import type { MemberTimers } from "../state/MemberTimers.ts"

/** Judges the growth that topics cause in a group. */
export interface ConsumerMemory {
  readonly room: Room
  /** Whether all subscribed partitions may be assigned. */
  readonly admitsTarget: (group: ConsumerGroup, topics: TopicsView) => boolean
  /** Whether a regular expression may match these topics. */
  readonly admitsMatches: (group: ConsumerGroup, regex: string, names: ReadonlyArray<string>) => boolean
}

export interface ConsumerContext {
  readonly environment: ConsumerEnvironment
  readonly classic: ClassicContext
  readonly table: GroupTable
  readonly journal: Journal
  readonly timers: MemberTimers
  readonly memory: ConsumerMemory
  /**
   * The number of topic changes so far. A group refreshes its subscriptions if its `topicsSeen` differs from this
   * number.
   */
  topicChanges: number
}

/** Appends the record and applies it immediately, before it is committed, so that later requests see its effect. */
export const write = (
  context: ConsumerContext,
  builder: GroupDecisionBuilder,
  record: ConsumerRecord | GroupMetadataRecord
): void => {
  context.journal.stage(record, context.table.apply(record))
  builder.append(record)
}

export const consumerGroup = (context: ConsumerContext, groupId: string): ConsumerGroup => {
  const group = context.table.get(groupId)?.group
  assert(group?.type === "consumer", `${groupId} must be a consumer group`)
  return group
}

/** The initial assignment of a member: nothing assigned and nothing to revoke. */
const NO_ASSIGNMENT: CurrentAssignment = {
  memberEpoch: 0,
  previousMemberEpoch: 0,
  state: MemberState.STABLE,
  assigned: NO_EPOCH_PARTITIONS,
  pendingRevocation: NO_EPOCH_PARTITIONS
}

export const currentAssignmentOf = (group: ConsumerGroup, memberId: string): CurrentAssignment =>
  group.currents.get(memberId) ?? NO_ASSIGNMENT

/** Restarts the member's session timer. */
export const renewSession = (
  context: ConsumerContext,
  builder: GroupDecisionBuilder,
  groupId: string,
  memberId: string,
  member: MemberMetadata
): void => {
  const timeoutMs = member.classic?.sessionTimeoutMs ?? context.environment.settingsOf(groupId).sessionTimeoutMs
  context.timers.start("Session", groupId, memberId, builder.now.timerMs + timeoutMs)
}

/** Reports a reason for the group's next epoch. */
export const triggered = ({ classic }: ConsumerContext, group: ConsumerGroup, trigger: Trigger): void =>
  classic.observer.triggered(group.groupId, group.epoch, trigger)
