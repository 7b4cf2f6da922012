/**
 * The share groups of one coordinator partition. They have no committed offsets and never change their protocol, so they
 * are kept apart from the other groups, with which they share only the ids.
 *
 * As in a consumer group, a record takes effect when it is written, and the journal undoes it if the write fails.
 */

import { assert } from "../../base/Assert.ts"
import { DeadlineHeap } from "../../base/DeadlineHeap.ts"
import { ErrorCode } from "../../model/ErrorCode.ts"
import type { GroupDecisionBuilder } from "../classic/Rebalance.ts"
import { GROUPS_ADVICE, GROUPS_MAX, SHARE_GROUP_ID_LENGTH_MAX, SHARE_PARTITIONS_MAX } from "../model/GroupConfig.ts"
import type { Problem } from "../model/ShareCommands.ts"
import type { ShareRecord } from "../model/ShareRecord.ts"
import type { ConsumerEnvironment } from "../state/ConsumerEnvironment.ts"
import type { Journal } from "../state/Journal.ts"
import { type MemberTimerEvent, MemberTimers } from "../state/MemberTimers.ts"
import { ShareGroup } from "./ShareGroup.ts"

export class ShareTable {
  /** A group exists for as long as it has a record. */
  readonly groups = new Map<string, ShareGroup>()
  readonly deadlines = new DeadlineHeap<MemberTimerEvent>()
  readonly timers = new MemberTimers(this.deadlines)
  readonly environment: ConsumerEnvironment
  readonly #journal: Journal
  readonly #isOtherGroup: (groupId: string) => boolean
  #partitions = 0

  constructor(environment: ConsumerEnvironment, journal: Journal, isOtherGroup: (groupId: string) => boolean) {
    this.environment = environment
    this.#journal = journal
    this.#isOtherGroup = isOtherGroup
  }

  /** The number of partitions with delivery state, summed over the groups. */
  get partitions(): number {
    return this.#partitions
  }

  /** Applies a record, and returns the value that it replaces. */
  apply(record: ShareRecord): ShareRecord["value"] {
    const { groupId } = record
    const group = this.groups.get(groupId) ?? new ShareGroup(groupId)
    const before = group.apply(record)
    if (record._tag === "SharePartition") this.#partitions += Number(before === null) - Number(record.value === null)
    assert(this.#partitions >= 0, "the count of stored partitions must not be negative")
    if (group.hasRecords) this.groups.set(groupId, group)
    else this.groups.delete(groupId)
    return before
  }

  write(builder: GroupDecisionBuilder, record: ShareRecord): void {
    const value = this.apply(record)
    this.#journal.stage(record, () => void this.apply({ ...record, value } as ShareRecord))
    builder.append(record)
  }

  /** Returns why the id names no share group or, if `creates` is set, why it cannot name a new one. */
  groupProblem(groupId: string, creates: boolean, noun = "Group"): Problem | undefined {
    if (this.groups.has(groupId)) return undefined
    if (groupId === "") return [ErrorCode.INVALID_GROUP_ID, "The group id is invalid."]
    if (this.#isOtherGroup(groupId)) return [ErrorCode.GROUP_ID_NOT_FOUND, `Group ${groupId} is not a share group.`]
    if (!creates) return [ErrorCode.GROUP_ID_NOT_FOUND, `${noun} ${groupId} not found.`]
    if (groupId.length > SHARE_GROUP_ID_LENGTH_MAX) {
      return [ErrorCode.INVALID_GROUP_ID, `A share group's id can have up to ${SHARE_GROUP_ID_LENGTH_MAX} characters.`]
    }
    if (this.groups.size < GROUPS_MAX) return undefined
    return [ErrorCode.COORDINATOR_NOT_AVAILABLE, `The coordinator has ${GROUPS_MAX} share groups. ${GROUPS_ADVICE}`]
  }

  /** Returns a problem if there is no room for the state of `count` more partitions. */
  capacityProblem(count: number): Problem | undefined {
    if (count === 0 || this.#partitions + count <= SHARE_PARTITIONS_MAX) return undefined
    return [
      ErrorCode.GROUP_MAX_SIZE_REACHED,
      `The share groups of one coordinator can use up to ${SHARE_PARTITIONS_MAX} partitions, and never expire. ` +
        `${GROUPS_ADVICE} Or subscribe to fewer topics.`
    ]
  }

  renewSession(groupId: string, memberId: string, timerMs: number): void {
    this.timers.start(
      "Session",
      groupId,
      memberId,
      timerMs + this.environment.shareSettingsOf(groupId).sessionTimeoutMs
    )
  }

  /** Rebuilds what a group does not store, after a load or a rollback. */
  restore(groupId: string, timerMs: number): void {
    const group = this.groups.get(groupId)
    for (const memberId of this.timers.membersWithTimers(groupId)) {
      if (group?.members.has(memberId) !== true) this.timers.stopMember(groupId, memberId)
    }
    if (group === undefined) return
    group.topicsSeen = -1
    for (const memberId of group.members.keys()) {
      if (!this.timers.isRunning("Session", groupId, memberId)) this.renewSession(groupId, memberId, timerMs)
    }
  }
}
