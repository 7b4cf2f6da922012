/**
 * The consumer protocol's part of the group state machine: dispatch, timers, and rollback after a failed write.
 *
 * Each `ConsumerGroup` holds its own durable state. A decision (the records and responses that result from one request
 * or timer) takes effect immediately, and the journal keeps an undo function for each of its records. The state machine
 * confirms a record once it is committed, or rolls it back if the write fails.
 *
 * The target assignment of a large group does not fit in one batch, so a decision may be split across batches. It is
 * safe if only the first batches are committed, for three reasons. The target epoch is written after the member
 * targets, so a partial target is recomputed. No target lets a member own a partition that another member holds. A
 * member whose records were lost rejoins.
 */

import { assert } from "../../base/Assert.ts"
import { DeadlineHeap } from "../../base/DeadlineHeap.ts"
import type { Ticket } from "../../coordinator/Decision.ts"
import type { ErrorCode } from "../../model/ErrorCode.ts"
import {
  type ClassicContext,
  type GroupDecisionBuilder,
  prepareRebalance,
  renewSession as renewClassicSession
} from "../classic/Rebalance.ts"
import {
  type ConsumerHeartbeatCommand,
  type HeartbeatCommand,
  type JoinCommand,
  joinError,
  type LeaveCommand,
  type SyncCommand,
  syncError
} from "../model/Commands.ts"
import { isConsumerRecord, MemberState } from "../model/ConsumerRecord.ts"
import type { GroupConfig } from "../model/GroupConfig.ts"
import type { GroupRecord } from "../model/GroupRecord.ts"
import { isShareRecord } from "../model/ShareRecord.ts"
import type { ConsumerEnvironment } from "../state/ConsumerEnvironment.ts"
import type { ConsumerGroup } from "../state/ConsumerGroup.ts"
import { GroupTable } from "../state/GroupTable.ts"
import { Journal } from "../state/Journal.ts"
import { type MemberTimerEvent, MemberTimers } from "../state/MemberTimers.ts"
import type { OffsetTable } from "../state/OffsetTable.ts"
import {
  heartbeatInConsumerGroup,
  joinConsumerGroup,
  leaveConsumerGroup,
  syncWithConsumerGroup
} from "./ClassicMembers.ts"
import {
  type ConsumerContext,
  type ConsumerMemory,
  currentAssignmentOf,
  renewSession,
  triggered
} from "./ConsumerContext.ts"
import { planConsumerExpiry } from "./ConsumerOffsets.ts"
import { remove } from "./Departure.ts"
import { consumerHeartbeat } from "./Heartbeat.ts"
import { deleteGroupRecords } from "./Migration.ts"

export class ConsumerGroups {
  readonly context: ConsumerContext
  readonly table: GroupTable
  readonly #heap = new DeadlineHeap<MemberTimerEvent>()
  /** The decisions without records that were rolled back. Each is identified by its own empty `records` array. */
  readonly #rolledBack = new WeakSet<ReadonlyArray<GroupRecord>>()
  readonly #journal = new Journal()

  constructor(environment: ConsumerEnvironment, classic: ClassicContext, memory: ConsumerMemory) {
    const timers = new MemberTimers(this.#heap)
    this.table = new GroupTable(classic, timers, memory.room)
    this.context = { environment, classic, table: this.table, journal: this.#journal, timers, memory, topicChanges: 0 }
  }

  heartbeat(builder: GroupDecisionBuilder, ticket: Ticket, command: ConsumerHeartbeatCommand): void {
    builder.divisible = true
    consumerHeartbeat(this.context, builder, ticket, command)
  }

  /** Handles a classic protocol request for a consumer group. */
  member(
    builder: GroupDecisionBuilder,
    ticket: Ticket,
    group: ConsumerGroup,
    command: JoinCommand | SyncCommand | HeartbeatCommand | LeaveCommand
  ): void {
    builder.divisible = true
    switch (command._tag) {
      case "Join":
        joinConsumerGroup(this.context, builder, group, ticket, command)
        return
      case "Sync":
        builder.respond(ticket, syncWithConsumerGroup(this.context, builder, group, command))
        return
      case "Heartbeat": {
        const errorCode = heartbeatInConsumerGroup(this.context, builder, group, command)
        builder.respond(ticket, { _tag: "Heartbeat", errorCode })
        return
      }
      case "Leave":
        builder.respond(ticket, leaveConsumerGroup(this.context, builder, group, command))
        return
    }
  }

  topicsChanged(): void {
    this.context.topicChanges++
  }

  /** Writes the group's tombstones. The caller must first write the tombstones for its offsets. */
  delete(builder: GroupDecisionBuilder, group: ConsumerGroup): void {
    assert(group.members.size === 0, "a group must be empty to be deleted")
    deleteGroupRecords(this.context, builder, group)
  }

  expire(builder: GroupDecisionBuilder, group: ConsumerGroup, offsets: OffsetTable, config: GroupConfig): void {
    const { records, isLeft } = planConsumerExpiry(group, offsets, builder.now.expiry, config)
    for (const record of records) builder.append(record)
    if (!isLeft && group.isPersisted) this.delete(builder, group)
  }

  isInFlight(groupId: string): boolean {
    return this.#journal.isInFlight(groupId)
  }

  /** Confirms a committed record. Returns true if it has already taken effect. */
  confirm(record: GroupRecord): boolean {
    return this.#journal.confirm(record)
  }

  /**
   * Makes a decision without records depend on the group's uncommitted records. Its response can still expose their
   * effect to a member, so it must be rolled back together with them.
   */
  dependOnInFlight(records: ReadonlyArray<GroupRecord>, groupId: string): void {
    if (records.length > 0 || !this.#journal.isInFlight(groupId)) return
    this.#journal.stageWithLast(groupId, () => this.#rolledBack.add(records))
  }

  /**
   * Whether a decision is still in effect. Returns false if it was rolled back along with an earlier decision that it
   * depends on.
   */
  isStillValid(records: ReadonlyArray<GroupRecord>): boolean {
    if (this.#rolledBack.has(records)) return false
    return records.every((record) => !(isShareRecord(record) || isConsumerRecord(record)) || this.#journal.has(record))
  }

  /**
   * Rolls back records that were not committed. Everything except the timers returns to its state before the decision.
   */
  rollBack(builder: GroupDecisionBuilder, records: ReadonlyArray<GroupRecord>, errorCode: ErrorCode): void {
    for (const groupId of this.#journal.rollBack(records)) {
      const group = this.table.get(groupId)?.group
      if (group?.type === "consumer") {
        this.#resetTimers(builder, group)
        // Force a subscription refresh, because the lost records may include the result of the last one.
        group.topicsSeen = -1
      } else if (group !== undefined && group.members.size > 0) {
        for (const member of group.members.values()) {
          renewClassicSession(this.context.classic, builder, group, member.memberId, member.sessionTimeoutMs)
        }
        prepareRebalance(this.context.classic, builder, group)
      }
    }
    for (const { ticket, request, memberId } of this.table.takeOrphans()) {
      builder.respond(ticket, request === "Join" ? joinError(errorCode, memberId) : syncError(errorCode))
    }
  }

  /** Starts the timers after loading. Members found in the log count as alive for one session timeout. */
  loaded(builder: GroupDecisionBuilder): void {
    for (const { group } of this.table.entries.values())
      if (group.type === "consumer") this.#resetTimers(builder, group)
  }

  nextDeadline(): number {
    return this.#heap.nextDeadline()
  }

  postpone(stalledMs: number): void {
    this.#heap.postpone(stalledMs)
  }

  /** Handles one expired timer. Returns the id of the affected group, or undefined if no timer has expired. */
  tick(builder: GroupDecisionBuilder): string | undefined {
    const event = this.#heap.popExpired(builder.now.timerMs)
    if (event === undefined) return undefined
    const { groupId, memberId } = event
    this.context.timers.clearExpired(event)
    const group = this.table.get(groupId)?.group
    assert(
      group?.type === "consumer" && group.members.has(memberId),
      `a timer outlived member ${memberId} of ${groupId}`
    )
    const kind = event.kind === "Session" ? "session-expired" : "poll-interval-exceeded"
    triggered(this.context, group, { kind, member: group.members.get(memberId) })
    remove(this.context, builder, group, new Set([memberId]))
    return groupId
  }

  /**
   * Resets the group's timers: a session timer for each member, a rebalance timer for each member with partitions to
   * revoke, and no others.
   */
  #resetTimers(builder: GroupDecisionBuilder, group: ConsumerGroup): void {
    const { timers } = this.context
    const { groupId } = group
    for (const memberId of timers.membersWithTimers(groupId)) {
      if (!group.members.has(memberId)) timers.stopMember(groupId, memberId)
    }
    for (const [memberId, member] of group.members) {
      renewSession(this.context, builder, groupId, memberId, member)
      const mustRevoke =
        currentAssignmentOf(group, memberId).state === MemberState.UNREVOKED_PARTITIONS && member.classic === null
      if (mustRevoke) timers.start("Rebalance", groupId, memberId, builder.now.timerMs + member.rebalanceTimeoutMs)
      else timers.stop("Rebalance", groupId, memberId)
    }
  }
}
