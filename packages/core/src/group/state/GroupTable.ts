/**
 * The table of groups in one coordinator partition, by id. Each entry holds a classic or consumer group and its
 * committed offsets.
 *
 * `apply` turns membership records into state. It runs while the log is loaded, and whenever the consumer protocol
 * writes a record. If a record belongs to the protocol that the group does not use, the group is converted to that
 * protocol. `apply` returns an undo function, which restores the previous group object itself rather than a copy.
 */
import { NO_TICKET, type Ticket } from "../../coordinator/Decision.ts"
import type { Room } from "../../memory/MemoryAccount.ts"
import { ClassicGroup } from "../classic/ClassicGroup.ts"
import { makeMember } from "../classic/Member.ts"
import { type ClassicContext, cancelSyncPhase, endSession } from "../classic/Rebalance.ts"
import type { ConsumerRecord } from "../model/ConsumerRecord.ts"
import type { GroupMetadata, GroupMetadataRecord } from "../model/GroupRecord.ts"
import { ConsumerGroup } from "./ConsumerGroup.ts"
import type { MemberTimers } from "./MemberTimers.ts"
import { type OffsetMemory, OffsetTable } from "./OffsetTable.ts"

export type Group = ClassicGroup | ConsumerGroup

/** A group and its offsets, as stored by the state machine. Readers must not modify it. */
export interface GroupEntry {
  group: Group
  readonly offsets: OffsetTable
}

/**
 * A JoinGroup or SyncGroup request that was still waiting when its group object was replaced, for example by a protocol
 * conversion.
 */
export interface Orphan {
  readonly ticket: Ticket
  readonly request: "Join" | "Sync"
  readonly memberId: string
}

const NOTHING = (): void => {}

export class GroupTable {
  /** The entries, in creation order. */
  readonly entries = new Map<string, GroupEntry>()
  readonly offsetMemory: OffsetMemory
  readonly #classic: ClassicContext
  readonly #timers: MemberTimers
  #orphans: Array<Orphan> = []

  constructor(classic: ClassicContext, timers: MemberTimers, room: Room) {
    this.offsetMemory = { bytes: 0, room }
    this.#classic = classic
    this.#timers = timers
  }

  get(groupId: string): GroupEntry | undefined {
    return this.entries.get(groupId)
  }

  create(groupId: string): GroupEntry {
    const entry = { group: new ClassicGroup(groupId), offsets: new OffsetTable(this.offsetMemory) }
    this.entries.set(groupId, entry)
    return entry
  }

  apply(record: ConsumerRecord | GroupMetadataRecord): () => void {
    const entry = this.get(record.groupId)
    if (record._tag === "GroupMetadata") {
      if (entry === undefined && record.value === null) return NOTHING
      const group = record.value === null ? new ClassicGroup(record.groupId) : fromRecord(record.groupId, record.value)
      return this.swap(entry ?? this.create(record.groupId), group)
    }
    // A consumer record tombstone changes nothing if the group has already become classic.
    if (record.value === null && entry?.group.type !== "consumer") return NOTHING
    const groupEntry = entry ?? this.create(record.groupId)
    const undoSwap =
      groupEntry.group.type === "consumer" ? NOTHING : this.swap(groupEntry, new ConsumerGroup(record.groupId))
    const group = groupEntry.group as ConsumerGroup
    const inverse = group.apply(record)
    return () => {
      group.apply(inverse)
      undoSwap()
    }
  }

  /** Replaces the entry's group and stops the old group's timers. Returns an undo function. */
  swap(entry: GroupEntry, next: Group): () => void {
    const before = entry.group
    this.#retire(before)
    entry.group = next
    return () => {
      this.#retire(entry.group)
      entry.group = before
    }
  }

  /** Returns and clears the requests that were waiting in replaced groups. */
  takeOrphans(): ReadonlyArray<Orphan> {
    const orphans = this.#orphans
    this.#orphans = []
    return orphans
  }

  #retire(group: Group): void {
    if (group.type === "consumer") {
      this.#timers.stopGroup(group.groupId)
      return
    }
    for (const memberId of [...group.sessions.keys()]) endSession(this.#classic, group, memberId)
    if (group.joinTimer !== undefined) this.#classic.timers.remove(group.joinTimer)
    group.joinTimer = undefined
    cancelSyncPhase(this.#classic, group)
    for (const member of group.members.values()) {
      const { memberId } = member
      if (member.joinTicket !== NO_TICKET) {
        this.#orphans.push({ ticket: group.setJoinTicket(member, NO_TICKET), request: "Join", memberId })
      }
      if (member.syncTicket !== NO_TICKET) this.#orphans.push({ ticket: member.syncTicket, request: "Sync", memberId })
      member.syncTicket = NO_TICKET
    }
  }
}

const fromRecord = (groupId: string, value: GroupMetadata): ClassicGroup => {
  const group = new ClassicGroup(groupId)
  group.persisted = true
  group.downgradeWatch = { topicsSeen: -1, metadataHash: undefined }
  group.generation = value.generation
  group.protocolType = value.protocolType === "" ? null : value.protocolType
  group.enter(value.members.length === 0 ? "Empty" : "Stable", value.currentStateTimestamp)
  group.protocolName = value.members.length === 0 ? null : value.protocol
  for (const saved of value.members) {
    const member = makeMember({
      memberId: saved.memberId,
      groupInstanceId: saved.groupInstanceId,
      clientId: saved.clientId,
      clientHost: saved.clientHost,
      rebalanceTimeoutMs: saved.rebalanceTimeoutMs < 0 ? saved.sessionTimeoutMs : saved.rebalanceTimeoutMs,
      sessionTimeoutMs: saved.sessionTimeoutMs,
      protocols: [{ name: value.protocol ?? "", metadata: saved.subscription }]
    })
    member.assignment = saved.assignment
    group.add(member)
  }
  if (value.leader !== null && group.members.has(value.leader)) group.leader = value.leader
  return group
}
