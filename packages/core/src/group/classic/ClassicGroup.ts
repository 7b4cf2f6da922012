/**
 * The state of one classic group, and its individual state changes.
 *
 * ```
 * Empty ──join──▶ PreparingRebalance ──all joined, or timeout──▶ CompletingRebalance ──assignment committed──▶ Stable
 *   ▲                  │      ▲                                         │                                      │
 *   └──none joined─────┘      └──────────── join, leave, expiry ────────┴──────────────────────────────────────┘
 * ```
 * A group that is not in the group table is Dead; no object represents that state.
 *
 * This class only keeps its tables consistent. It sends no responses and sets no timers; the neighboring modules decide
 * what happens in each state. Members are kept in join order, which makes the order in every response deterministic.
 */
import { assert } from "../../base/Assert.ts"
import type { DeadlineHandle } from "../../base/DeadlineHeap.ts"
import { NO_TICKET, type Ticket } from "../../coordinator/Decision.ts"
import { type JoinedMember, NO_BYTES } from "../model/Commands.ts"
import type { JoinProtocol } from "../model/ConsumerRecord.ts"
import type { GroupMetadata } from "../model/GroupRecord.ts"
import { type Member, metadataFor } from "./Member.ts"

export type GroupState = "Empty" | "PreparingRebalance" | "CompletingRebalance" | "Stable"

/** A timer event for a classic group. */
export type GroupTimerEvent =
  /** The session of a member or a pending member id has expired. */
  | { readonly _tag: "Session"; readonly groupId: string; readonly memberId: string }
  /** The time for members to join the rebalance is up. */
  | { readonly _tag: "JoinPhase"; readonly groupId: string }
  /** The time for members to send SyncGroup is up. */
  | { readonly _tag: "SyncPhase"; readonly groupId: string }

export type GroupTimer = DeadlineHandle<GroupTimerEvent>

/** An event that can end the wait of other members. It is kept only to explain that wait in a trace. */
export type RebalanceEvent =
  | { readonly _tag: "InitialDelayEnded" }
  | {
      readonly _tag: "Joined" | "Assigned" | "Left" | "SessionExpired" | "JoinTimedOut" | "SyncTimedOut"
      readonly memberId: string
      /** Undefined for a pending member id. */
      readonly client: Pick<Member, "clientId" | "clientHost"> | undefined
    }

/** What the coordinator knows of a group's topics while it watches them for the leader (`consumer/DowngradeWatch.ts`). */
export interface DowngradeWatch {
  /** The number of topic changes at the last check, or -1 if a check is due. */
  topicsSeen: number
  /** The hash of the topics that the assignment is for. It is unknown after a load. */
  readonly metadataHash: number | undefined
}

export class ClassicGroup {
  readonly type = "classic"
  readonly groupId: string
  state: GroupState = "Empty"
  /** When the group entered `state`, or -1 if unknown. The offset retention of an empty group starts at this time. */
  stateTimestamp = -1
  generation = 0
  protocolType: string | null = null
  protocolName: string | null = null
  leader: string | null = null
  readonly members = new Map<string, Member>()
  /** The static members: groupInstanceId → memberId. Invariant: each value is a key of `members`. */
  readonly staticMembers = new Map<string, string>()
  /** Member ids assigned under KIP-394 whose client has not joined yet. Invariant: disjoint from `members`. */
  readonly pendingJoins = new Set<string>()
  /** Members that have not yet sent SyncGroup in this generation. Invariant: a subset of `members`. */
  readonly pendingSyncs = new Set<string>()
  /** Set only during the first rebalance of an empty group. Tracks how much longer the rebalance can be extended. */
  initialDelay: { delayMs: number; remainingMs: number; newMemberAdded: boolean } | undefined
  /** The generation whose assignment is being written to the log, or -1 if there is none. */
  writingGeneration = -1
  /** Whether the log has a record for this group. If so, dropping the group requires a tombstone. */
  persisted = false
  /** Set after a downgrade or a load, until the next generation tells a member that it leads. */
  downgradeWatch: DowngradeWatch | undefined
  lastEvent: RebalanceEvent | undefined
  /** The hash of the subscribed topics at the last assignment, or 0. It only names the trigger of a rebalance. */
  topicsHash = 0
  joinTimer: GroupTimer | undefined
  syncTimer: GroupTimer | undefined
  /** memberId → session timer, including pending member ids. */
  readonly sessions = new Map<string, GroupTimer>()
  /** The number of members with a waiting JoinGroup. Kept as a counter because every join needs it. */
  #awaitingJoin = 0
  /** Protocol name → how many members offer it. */
  readonly #offers = new Map<string, number>()

  constructor(groupId: string) {
    this.groupId = groupId
  }

  enter(state: GroupState, stampMs: number): void {
    this.state = state
    this.stateTimestamp = stampMs
  }

  /** Records what a member or a pending member id did. Must be called before the member is removed. */
  note(_tag: Exclude<RebalanceEvent["_tag"], "InitialDelayEnded">, memberId: string): void {
    const member = this.members.get(memberId)
    const client = member && { clientId: member.clientId, clientHost: member.clientHost }
    this.lastEvent = { _tag, memberId, client }
  }

  isLeader(memberId: string): boolean {
    return this.leader === memberId
  }

  add(member: Member): void {
    assert(!this.members.has(member.memberId), `${member.memberId} is already a member of ${this.groupId}`)
    assert(member.joinTicket === NO_TICKET, "a member must be added before its join ticket is set")
    this.pendingJoins.delete(member.memberId)
    this.members.set(member.memberId, member)
    this.#count(member.protocols, 1)
    if (member.groupInstanceId !== null) {
      assert(
        !this.staticMembers.has(member.groupInstanceId),
        `instance ${member.groupInstanceId} is already in ${this.groupId}`
      )
      this.staticMembers.set(member.groupInstanceId, member.memberId)
    }
    this.leader ??= member.memberId
  }

  /** Removes a member or a pending member id. The caller must respond to its waiting requests first. */
  remove(memberId: string): void {
    this.pendingJoins.delete(memberId)
    this.pendingSyncs.delete(memberId)
    const member = this.members.get(memberId)
    if (member === undefined) return
    assert(
      member.joinTicket === NO_TICKET && member.syncTicket === NO_TICKET,
      "a member must have no waiting requests when it is removed"
    )
    this.members.delete(memberId)
    this.#count(member.protocols, -1)
    if (member.groupInstanceId !== null && this.staticMembers.get(member.groupInstanceId) === memberId) {
      this.staticMembers.delete(member.groupInstanceId)
    }
    if (this.leader === memberId) this.leader = this.members.keys().next().value ?? null
  }

  /** Replaces a static member with `successor`, at the same position in the member order. */
  replace(oldMemberId: string, successor: Member): void {
    const all = [...this.members.values()]
    const old = this.members.get(oldMemberId)
    assert(old !== undefined, `${oldMemberId} must be a member of ${this.groupId}`)
    assert(
      old.joinTicket === NO_TICKET && old.syncTicket === NO_TICKET && successor.joinTicket === NO_TICKET,
      "a member must have no waiting requests when it is replaced"
    )
    this.#count(old.protocols, -1)
    this.#count(successor.protocols, 1)
    this.members.clear()
    for (const member of all) {
      const next = member.memberId === oldMemberId ? successor : member
      this.members.set(next.memberId, next)
    }
    if (successor.groupInstanceId !== null) this.staticMembers.set(successor.groupInstanceId, successor.memberId)
    if (this.pendingSyncs.delete(oldMemberId)) this.pendingSyncs.add(successor.memberId)
    if (this.leader === oldMemberId) this.leader = successor.memberId
    // The successor may subscribe to other topics.
    if (this.downgradeWatch !== undefined) this.downgradeWatch.topicsSeen = -1
  }

  /**
   * Makes sure that the leader has joined this rebalance, electing the first joined member if necessary. Returns false
   * if no member has joined.
   */
  electJoinedLeader(): boolean {
    const leader = this.leader === null ? undefined : this.members.get(this.leader)
    if (leader === undefined) return false
    if (leader.joinTicket !== NO_TICKET) return true
    for (const member of this.members.values()) {
      if (member.joinTicket === NO_TICKET) continue
      this.leader = member.memberId
      return true
    }
    return false
  }

  get awaitingJoin(): number {
    return this.#awaitingJoin
  }

  /**
   * Sets the ticket (request id) of the member's waiting JoinGroup, or clears it with `NO_TICKET`. Returns the previous
   * ticket.
   */
  setJoinTicket(member: Member, ticket: Ticket): Ticket {
    const before = member.joinTicket
    if (before !== NO_TICKET) this.#awaitingJoin--
    if (ticket !== NO_TICKET) {
      this.#awaitingJoin++
      this.note("Joined", member.memberId)
    }
    member.joinTicket = ticket
    return before
  }

  setProtocols(member: Member, protocols: ReadonlyArray<JoinProtocol>): void {
    this.#count(member.protocols, -1)
    member.protocols = protocols
    this.#count(member.protocols, 1)
  }

  #count(protocols: ReadonlyArray<JoinProtocol>, by: number): void {
    for (const { name } of protocols) {
      const count = (this.#offers.get(name) ?? 0) + by
      if (count === 0) this.#offers.delete(name)
      else this.#offers.set(name, count)
    }
  }

  allJoined(): boolean {
    return this.pendingJoins.size === 0 && this.#awaitingJoin === this.members.size
  }

  /** Returns the members and pending member ids that have not joined the current rebalance. */
  *missingJoins(): Iterable<string> {
    for (const { memberId, joinTicket } of this.members.values()) if (joinTicket === NO_TICKET) yield memberId
    yield* this.pendingJoins
  }

  /** Returns the longest rebalance timeout of any member. */
  rebalanceTimeoutMs(): number {
    let longest = 0
    for (const member of this.members.values()) longest = Math.max(longest, member.rebalanceTimeoutMs)
    return longest
  }

  supportsProtocols(protocolType: string, protocols: ReadonlyArray<JoinProtocol>): boolean {
    if (this.state === "Empty") return protocolType !== "" && protocols.length > 0
    if (protocolType !== this.protocolType) return false
    return protocols.some(({ name }) => this.isCommon(name))
  }

  /** Whether every member offers the protocol. Always true if there are no members. */
  isCommon(protocol: string): boolean {
    return (this.#offers.get(protocol) ?? 0) === this.members.size
  }

  /**
   * Selects the protocol by vote: each member votes for its preferred common protocol. In a tie, the protocol that got
   * a vote first wins.
   */
  selectProtocol(): string {
    const votes = new Map<string, number>()
    for (const member of this.members.values()) {
      const choice = member.protocols.find(({ name }) => this.isCommon(name))
      assert(choice !== undefined, `the members of ${this.groupId} must have a protocol in common`)
      votes.set(choice.name, (votes.get(choice.name) ?? 0) + 1)
    }
    let winner: string | undefined
    for (const [name, count] of votes) if (winner === undefined || count > votes.get(winner)!) winner = name
    assert(winner !== undefined, "a group must have members to select a protocol")
    return winner
  }

  /** Starts the next generation with the current members. */
  startGeneration(stampMs: number): void {
    this.generation = this.generation === 0x7fffffff ? 1 : this.generation + 1
    this.downgradeWatch = undefined
    this.pendingSyncs.clear()
    if (this.members.size === 0) {
      this.protocolName = null
      this.leader = null
      this.enter("Empty", stampMs)
      return
    }
    this.protocolName = this.selectProtocol()
    this.enter("CompletingRebalance", stampMs)
  }

  membersForLeader(): ReadonlyArray<JoinedMember> {
    return Array.from(this.members.values(), (member) => ({
      memberId: member.memberId,
      groupInstanceId: member.groupInstanceId,
      metadata: metadataFor(member, this.protocolName)
    }))
  }

  /** Returns the record value for this group, with `assignments` as its members' assignments. */
  toRecordValue(assignments: ReadonlyMap<string, Uint8Array>): GroupMetadata {
    return {
      protocolType: this.protocolType ?? "",
      generation: this.generation,
      protocol: this.protocolName,
      leader: this.leader,
      currentStateTimestamp: this.stateTimestamp,
      members: Array.from(this.members.values(), (member) => ({
        memberId: member.memberId,
        groupInstanceId: member.groupInstanceId,
        clientId: member.clientId,
        clientHost: member.clientHost,
        rebalanceTimeoutMs: member.rebalanceTimeoutMs,
        sessionTimeoutMs: member.sessionTimeoutMs,
        subscription: metadataFor(member, this.protocolName),
        assignment: assignments.get(member.memberId) ?? NO_BYTES
      }))
    }
  }

  currentAssignments(): ReadonlyMap<string, Uint8Array> {
    return new Map(Array.from(this.members.values(), (member) => [member.memberId, member.assignment]))
  }
}
