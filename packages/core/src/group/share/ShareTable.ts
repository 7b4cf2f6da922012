/**
 * The share groups of one coordinator partition. They have no committed offsets and never change their protocol, so they
 * are kept apart from the other groups, with which they share only the ids.
 *
 * As in a consumer group, a record takes effect when it is written, and the journal undoes it if the write fails.
 */

import { assert } from "../../base/Assert.ts"
import { DeadlineHeap } from "../../base/DeadlineHeap.ts"
import { asRetriable, type Room } from "../../memory/MemoryAccount.ts"
import { ErrorCode } from "../../model/ErrorCode.ts"
import type { GroupDecisionBuilder } from "../classic/Rebalance.ts"
import { emptyGroupBytes, ORDINARY_MEMBER_BYTES, SHARE_GROUP_ID_LENGTH_MAX } from "../model/GroupConfig.ts"
import type { GroupObserver } from "../model/GroupObserver.ts"
import type { Trigger } from "../model/Rebalances.ts"
import type { Problem } from "../model/ShareCommands.ts"
import type { ShareRecord } from "../model/ShareRecord.ts"
import type { ConsumerEnvironment } from "../state/ConsumerEnvironment.ts"
import type { Journal } from "../state/Journal.ts"
import { type MemberTimerEvent, MemberTimers } from "../state/MemberTimers.ts"
import { ShareGroup } from "./ShareGroup.ts"

/** A partition's delivery state and its moves, without the bytes of the state. */
const PARTITION_BYTES = 500

const partitionBytes = (value: ShareRecord["value"]): number =>
  value !== null && "state" in value && value.state instanceof Uint8Array ? PARTITION_BYTES + value.state.length : 0

export class ShareTable {
  /** A group exists for as long as it has a record. */
  readonly groups = new Map<string, ShareGroup>()
  readonly deadlines = new DeadlineHeap<MemberTimerEvent>()
  readonly timers = new MemberTimers(this.deadlines)
  readonly environment: ConsumerEnvironment
  readonly #journal: Journal
  readonly #isOtherGroup: (groupId: string) => boolean
  readonly #room: Room
  readonly #observer: GroupObserver
  #partitionBytes = 0

  constructor(
    environment: ConsumerEnvironment,
    journal: Journal,
    isOtherGroup: (groupId: string) => boolean,
    { room, observer }: { readonly room: Room; readonly observer: GroupObserver }
  ) {
    this.#observer = observer
    this.#room = room
    this.environment = environment
    this.#journal = journal
    this.#isOtherGroup = isOtherGroup
  }

  /** The estimated heap of all delivery states. */
  get partitionBytes(): number {
    return this.#partitionBytes
  }

  /** Reports a reason for the group's next epoch. Call it before a member is removed. */
  triggered({ groupId, epoch, members }: ShareGroup, trigger: Trigger): void {
    const isLast = members.size === 1 && (trigger.kind === "left" || trigger.kind === "session-expired")
    this.#observer.triggered(groupId, epoch, { ...trigger, isLast })
  }

  /** Applies a record, and returns the value that it replaces. */
  apply(record: ShareRecord): ShareRecord["value"] {
    const { groupId } = record
    const group = this.groups.get(groupId) ?? new ShareGroup(groupId)
    const before = group.apply(record)
    if (record._tag === "SharePartition") this.#partitionBytes += partitionBytes(record.value) - partitionBytes(before)
    assert(this.#partitionBytes >= 0, "the size of the delivery states must not be negative")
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
    if (groupId.length <= SHARE_GROUP_ID_LENGTH_MAX) return undefined
    return [ErrorCode.INVALID_GROUP_ID, `A share group's id can have up to ${SHARE_GROUP_ID_LENGTH_MAX} characters.`]
  }

  /** Admits a member's growth: the member if it `joins` beside others, and the state of `count` more partitions. */
  admitMember(groupId: string, count: number, joins: boolean): Problem | undefined {
    const group = this.groups.get(groupId)
    if (group === undefined) return this.admit(groupId, count)
    const bytes = count * PARTITION_BYTES + (joins && group.members.size > 0 ? ORDINARY_MEMBER_BYTES : 0)
    return asRetriable(this.#room.admit("share_partitions", bytes, "growth"))
  }

  /** Admits the state of `count` more partitions, and the group if it is new. */
  admit(groupId: string, count: number): Problem | undefined {
    const bytes = count * PARTITION_BYTES
    if (this.groups.has(groupId)) return this.#room.admit("share_partitions", bytes, "growth")
    const groupBytes = emptyGroupBytes(groupId)
    return this.#room.admit(bytes > groupBytes ? "share_partitions" : "share_groups", groupBytes + bytes, "entry")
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
