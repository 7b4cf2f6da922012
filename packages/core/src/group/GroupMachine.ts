/**
 * The group state machine. It holds all groups of one `__consumer_offsets` partition: their membership, under either
 * protocol, and their committed offsets. Share groups and their delivery state are in `share/`.
 *
 * Durable state (offsets, and a generation with its assignment) changes only in `replay`, after its records are
 * committed. Consumer and share groups are the exception: their records take effect before the commit and are rolled
 * back if the write fails (`state/Journal.ts`). No response exposes that uncommitted state.
 *
 * The log does not record which members are joining, waiting or alive. After a restart, the members of the last
 * committed generation therefore count as alive for one session timeout. An unused group that is not in the log is
 * dropped immediately, or at the next expiration check if its last offset was deleted.
 *
 * Read operations (describe, list, fetch offsets) are in `GroupViews.ts`.
 */

import { assert } from "../base/Assert.ts"
import { DeadlineHeap } from "../base/DeadlineHeap.ts"
import { visiting, type Work } from "../base/Work.ts"
import {
  type CoordinatorMachine,
  type Decision,
  DecisionBuilder,
  type Sweep,
  sweepAtOnce,
  type Ticket
} from "../coordinator/Decision.ts"
import type { Room } from "../memory/MemoryAccount.ts"
import type { BytesByKind } from "../memory/StateKinds.ts"
import { ErrorCode } from "../model/ErrorCode.ts"
import { type ExpiryTime, plainTime } from "../model/Expiry.ts"
import { isRebalance } from "../model/GroupPartitionState.ts"
import type { Moment } from "../model/Moment.ts"
import { assignedPartitions } from "./AssignedPartitions.ts"
import { admitCommit } from "./CommitRoom.ts"
import { ClassicGroup, type GroupTimerEvent } from "./classic/ClassicGroup.ts"
import { subscribedTopics } from "./classic/ConsumerSubscription.ts"
import { join, validateJoin } from "./classic/Join.ts"
import { heartbeat, leave, recordHeartbeat, sessionExpired } from "./classic/Membership.ts"
import {
  type ClassicContext,
  endSession,
  type GroupDecisionBuilder,
  joinPhaseExpired,
  prepareRebalance,
  removeMember,
  renewSession,
  syncPhaseExpired
} from "./classic/Rebalance.ts"
import { onAssignmentCommitted, onAssignmentLost, sync } from "./classic/Sync.ts"
import { ConsumerGroups } from "./consumer/ConsumerGroups.ts"
import { planConsumerExpiry, validateConsumerCommit } from "./consumer/ConsumerOffsets.ts"
import { checkTopics } from "./consumer/DowngradeWatch.ts"
import { JOIN_EPOCH } from "./consumer/HeartbeatValidation.ts"
import { hashOf } from "./consumer/Subscriptions.ts"
import { GroupMemory } from "./GroupMemory.ts"
import {
  type CommitCommand,
  type ConsumerHeartbeatCommand,
  consumerHeartbeatError,
  type DeleteGroupCommand,
  type DeleteOffsetsCommand,
  type GroupCommand,
  type GroupResult,
  type HeartbeatCommand,
  type JoinCommand,
  type LeaveCommand,
  rejection,
  type SyncCommand
} from "./model/Commands.ts"
import type { GroupConfig } from "./model/GroupConfig.ts"
import { type GroupObserver, UNOBSERVED } from "./model/GroupObserver.ts"
import type { GroupRecord } from "./model/GroupRecord.ts"
import { isShareRecord } from "./model/ShareRecord.ts"
import { recommitsOf, withTotal } from "./offsets/CommitLosses.ts"
import { planCommit, validateCommit } from "./offsets/CommitOffsets.ts"
import { planGroupDeletion, planOffsetDeletion } from "./offsets/Deletion.ts"
import { planExpiry } from "./offsets/Expiry.ts"
import { planMirrorCommit } from "./offsets/MirrorCommit.ts"
import { OffsetTransactions } from "./offsets/OffsetTransactions.ts"
import { deleteShareGroup } from "./share/Administration.ts"
import { decideShare, rejectOtherProtocol } from "./share/ShareDispatch.ts"
import type { ShareGroup } from "./share/ShareGroup.ts"
import { expireSessions } from "./share/ShareMembership.ts"
import { ShareTable } from "./share/ShareTable.ts"
import { removeDeletedTopics } from "./share/StoredState.ts"
import type { ConsumerEnvironment } from "./state/ConsumerEnvironment.ts"
import type { ConsumerGroup } from "./state/ConsumerGroup.ts"
import type { Group, GroupEntry } from "./state/GroupTable.ts"
import { Tenures } from "./state/Tenures.ts"

type MemberCommand = JoinCommand | SyncCommand | HeartbeatCommand | LeaveCommand
type GroupDecision = Decision<GroupRecord, GroupResult>

/** The records after which the assignment of a consumer group or a share group may be complete. */
const ENDS_REBALANCE: ReadonlySet<string> = new Set<GroupRecord["_tag"]>([
  "ConsumerGroupCurrentMemberAssignment",
  "ShareTargetEpoch"
])

export class GroupMachine implements CoordinatorMachine<GroupCommand, GroupRecord, GroupResult> {
  readonly #config: GroupConfig
  readonly #context: ClassicContext
  readonly #timers = new DeadlineHeap<GroupTimerEvent>()
  readonly #consumers: ConsumerGroups
  readonly #groups: Map<string, GroupEntry>
  readonly #transactions = new OffsetTransactions()
  /** The ids of the groups that an offset commit in flight will create. A share group must not take them meanwhile. */
  readonly #creating = new Set<string>()
  readonly #memory: GroupMemory
  readonly shares: ShareTable
  readonly tenures: Tenures
  /** The environment, exposed for the read operations in `GroupViews.ts`. */
  readonly environment: ConsumerEnvironment

  constructor(config: GroupConfig, environment: ConsumerEnvironment, room: Room, observer: GroupObserver = UNOBSERVED) {
    this.#config = config
    this.#context = {
      config,
      timers: this.#timers,
      observer,
      hashOfTopics: (group) => hashOf(subscribedTopics(group) ?? [], environment.topics())
    }
    this.#memory = new GroupMemory(room, (groupId) => this.#anyGroup(groupId))
    this.#consumers = new ConsumerGroups(environment, this.#context, this.#memory)
    this.#groups = this.#consumers.table.entries
    this.environment = environment
    const isOtherGroup = (groupId: string): boolean => this.#groups.has(groupId) || this.#creating.has(groupId)
    this.shares = new ShareTable(environment, this.#consumers.context.journal, isOtherGroup, { room, observer })
    this.tenures = new Tenures(room)
  }

  /** All classic and consumer groups, in creation order. */
  get groups(): ReadonlyMap<string, GroupEntry> {
    return this.#groups
  }

  measure(): BytesByKind {
    const { groups, share_groups } = this.#memory.measure()
    const offsets = this.#consumers.table.offsetMemory.bytes
    return { groups: groups + offsets, share_groups, share_partitions: this.shares.partitionBytes }
  }

  #anyGroup(groupId: string): Group | ShareGroup | undefined {
    return this.#groups.get(groupId)?.group ?? this.shares.groups.get(groupId)
  }

  /** Returns undefined if the group does not exist or uses the consumer protocol. */
  classicGroup(groupId: string): ClassicGroup | undefined {
    const group = this.#groups.get(groupId)?.group
    return group?.type === "classic" ? group : undefined
  }

  /** Returns undefined if the group does not exist or uses the classic protocol. */
  consumerGroup(groupId: string): ConsumerGroup | undefined {
    const group = this.#groups.get(groupId)?.group
    return group?.type === "consumer" ? group : undefined
  }

  load(record: GroupRecord): void {
    if (record._tag === "Offset") this.#applyOffset(record, UNOBSERVED)
    else if (record._tag === "TransactionEnd") this.#endTransaction(record, UNOBSERVED)
    else if (isShareRecord(record)) this.shares.apply(record)
    else this.#consumers.table.apply(record)
  }

  loaded(now: Moment): GroupDecision {
    const builder: GroupDecisionBuilder = new DecisionBuilder(now)
    for (const groupId of [...this.#groups.keys()]) this.#dropIfUnused(groupId)
    for (const groupId of this.groupIds()) {
      this.#observe(groupId, now, true)
      this.#memory.changed(groupId)
    }
    this.#consumers.loaded(builder)
    builder.divisible = true
    for (const groupId of this.shares.groups.keys()) {
      this.shares.restore(groupId, now.timerMs)
      removeDeletedTopics(this.shares, builder, groupId)
    }
    for (const { group } of this.#groups.values()) {
      if (group.type !== "classic") continue
      for (const member of group.members.values()) {
        renewSession(this.#context, builder, group, member.memberId, member.sessionTimeoutMs)
      }
      if (group.members.size > this.#config.membersMax) prepareRebalance(this.#context, builder, group)
    }
    return builder
  }

  decide(ticket: Ticket, command: GroupCommand, now: Moment): GroupDecision {
    const builder: GroupDecisionBuilder = new DecisionBuilder(now)
    const conflict = "groupId" in command && this.#isShareId(command.groupId) ? rejectOtherProtocol(command) : undefined
    if (conflict !== undefined) {
      builder.respond(ticket, conflict)
      return builder
    }
    switch (command._tag) {
      case "ExpireOffsets":
      case "TopicsDeleted":
        sweepAtOnce(this.sweepOf(command)!, builder)
        builder.respond(ticket, { _tag: "Done" })
        return builder
      case "ConsumerHeartbeat":
        this.#consumerHeartbeat(builder, ticket, command)
        this.#consumers.dependOnInFlight(builder.records, command.groupId)
        this.#dropIfUnused(command.groupId)
        return builder
      case "TopicsChanged":
        this.#consumers.topicsChanged()
        builder.respond(ticket, { _tag: "Done" })
        return builder
      case "Commit":
        this.#commit(builder, ticket, command)
        return builder
      case "EndTransaction":
        builder.append({
          _tag: "TransactionEnd",
          groupId: "",
          producer: command.producer,
          value: { committed: command.committed, coordinatorEpoch: command.coordinatorEpoch }
        })
        builder.respond(ticket, { _tag: "EndTransaction", errorCode: ErrorCode.NONE })
        return builder
      case "DeleteGroup":
        this.#deleteGroup(builder, ticket, command)
        return builder
      case "DeleteOffsets":
        this.#deleteOffsets(builder, ticket, command)
        return builder
      case "Join":
      case "Sync":
      case "Heartbeat":
      case "Leave":
        this.#member(builder, ticket, command)
        if (command._tag !== "Heartbeat") this.#memory.changed(command.groupId)
        this.#consumers.dependOnInFlight(builder.records, command.groupId)
        this.#dropIfUnused(command.groupId)
        return builder
      default:
        builder.respond(ticket, decideShare(this.shares, builder, command))
        this.#consumers.dependOnInFlight(builder.records, command.groupId)
        return builder
    }
  }

  sweepOf(command: GroupCommand): Sweep<GroupRecord, GroupResult> | undefined {
    if (command._tag !== "ExpireOffsets" && command._tag !== "TopicsDeleted") return undefined
    return {
      name: command._tag,
      subjects: command._tag === "TopicsDeleted" ? command.topics : [],
      keys: this.groupIds(),
      visit: (builder, groupId, isDeleted) => {
        // An expiration check retries this, in case the tombstones of a deleted topic could not be written.
        removeDeletedTopics(this.shares, builder, groupId)
        const entry = this.#groups.get(groupId)
        if (entry === undefined) return
        if (command._tag === "ExpireOffsets") this.#expireOffsets(builder, entry)
        else this.#topicsDeleted(builder, entry, isDeleted)
      }
    }
  }

  /** Counts the offsets that have expired by `time` if its doubt is ignored, but not otherwise. */
  *keptByDoubt(time: ExpiryTime): Work<{ readonly offsets: number }> {
    const countAt = ({ group, offsets }: GroupEntry, at: ExpiryTime): number => {
      const { records } =
        group.type === "consumer"
          ? planConsumerExpiry(group, offsets, at, this.#config)
          : planExpiry(group, offsets, subscribedTopics(group), at, this.#config)
      return records.filter(({ _tag }) => _tag === "Offset").length
    }
    let count = 0
    yield* visiting(this.#groups.values(), (entry) => {
      count += countAt(entry, plainTime(time.nowMs)) - countAt(entry, time)
    })
    return { offsets: count }
  }

  /** Yields the ids of the groups of all types. */
  *groupIds(): IterableIterator<string> {
    yield* this.#groups.keys()
    yield* this.shares.groups.keys()
  }

  replay(record: GroupRecord, now: Moment): GroupDecision {
    const builder: GroupDecisionBuilder = new DecisionBuilder(now)
    if (record._tag === "Offset") {
      this.#applyOffset(record, this.#context.observer)
      return builder
    }
    if (record._tag === "TransactionEnd") {
      this.#endTransaction(record, this.#context.observer)
      return builder
    }
    if (record._tag !== "SharePartition" || record.value === null) this.#memory.changed(record.groupId)
    if (this.#consumers.confirm(record)) {
      if (record._tag === "SharePartition") this.shares.groups.get(record.groupId)?.noteMove(record, now.stampMs)
      else if (record.value === null || ENDS_REBALANCE.has(record._tag)) this.#observe(record.groupId, now)
      this.#dropIfUnused(record.groupId)
      return builder
    }
    const group = this.#groups.get(record.groupId)?.group
    if (record._tag !== "GroupMetadata" || group?.type === "consumer") {
      // Ignore a classic group's record if the group has become a consumer group since the record was written. The
      // records that converted the group come later in the log.
      assert(record._tag === "GroupMetadata", "a consumer group record must take effect before it is replayed")
      return builder
    }
    if (record.value === null) {
      // Keep the group if members joined while the tombstone was in flight. The group is written to the log again with
      // its next generation.
      if (group !== undefined) group.persisted = false
      this.#dropIfUnused(record.groupId)
    } else if (group !== undefined) {
      group.persisted = true
      onAssignmentCommitted(this.#context, builder, group, record.value)
      this.#observe(record.groupId, now)
    }
    return builder
  }

  /** Notes a group's assignment, unless a rebalance is changing it. */
  #observe(groupId: string, now: Moment, isInherited = false): void {
    const group = this.#anyGroup(groupId)
    if (group === undefined || (!isInherited && isRebalance(group.state))) return
    if (group.type === "classic") group.topicsHash = group.members.size > 0 ? this.#context.hashOfTopics(group) : 0
    this.tenures.observe(groupId, assignedPartitions(group, this.environment.topics()), now.stampMs, isInherited)
  }

  isStillValid(decision: GroupDecision): boolean {
    return this.#consumers.isStillValid(decision.records)
  }

  reject(
    ticket: Ticket,
    command: GroupCommand | undefined,
    decision: GroupDecision,
    error: ErrorCode,
    now: Moment
  ): GroupDecision {
    const builder: GroupDecisionBuilder = new DecisionBuilder(now)
    // Only OffsetCommit has an error code for "too large for the log". Other requests get a generic error.
    const errorCode =
      error === ErrorCode.INVALID_COMMIT_OFFSET_SIZE && command?._tag !== "Commit"
        ? ErrorCode.UNKNOWN_SERVER_ERROR
        : error
    for (const response of decision.responses) {
      if (response.ticket !== ticket) builder.respond(response.ticket, response.response)
    }
    const responded = decision.responses.some((response) => response.ticket === ticket)
    if (responded && command !== undefined) builder.respond(ticket, rejection(command, errorCode))
    this.#consumers.rollBack(builder, decision.records, errorCode)
    for (const groupId of new Set(decision.records.map((record) => record.groupId))) {
      this.#creating.delete(groupId)
      this.#memory.changed(groupId)
      this.shares.restore(groupId, now.timerMs)
    }
    for (const record of decision.records) {
      this.#dropIfUnused(record.groupId)
      if (record._tag !== "GroupMetadata" || record.value === null) continue
      const group = this.#groups.get(record.groupId)?.group
      if (group?.type === "classic") onAssignmentLost(this.#context, builder, group, record.value, errorCode)
    }
    return builder
  }

  nextDeadline(): number | undefined {
    const next = Math.min(
      this.#timers.nextDeadline(),
      this.#consumers.nextDeadline(),
      this.shares.deadlines.nextDeadline()
    )
    return next === Number.POSITIVE_INFINITY ? undefined : next
  }

  postpone(stalledMs: number): void {
    for (const timers of [this.#timers, this.#consumers, this.shares.deadlines]) timers.postpone(stalledMs)
  }

  tick(now: Moment): GroupDecision {
    const builder: GroupDecisionBuilder = new DecisionBuilder(now)
    builder.divisible = true
    for (
      let event = this.#timers.popExpired(now.timerMs);
      event !== undefined;
      event = this.#timers.popExpired(now.timerMs)
    ) {
      const group = this.#groups.get(event.groupId)?.group
      assert(group?.type === "classic", `a timer outlived its group ${event.groupId}`)
      const members = group.members.size
      if (event._tag === "Session") sessionExpired(this.#context, builder, group, event.memberId)
      else if (event._tag === "JoinPhase") joinPhaseExpired(this.#context, builder, group)
      else syncPhaseExpired(this.#context, builder, group)
      if (group.members.size < members) this.tenures.noteTimeout(event.groupId)
      this.#memory.changed(event.groupId)
      this.#dropIfUnused(event.groupId)
    }
    for (let groupId = this.#consumers.tick(builder); groupId !== undefined; groupId = this.#consumers.tick(builder)) {
      this.tenures.noteTimeout(groupId)
      this.#dropIfUnused(groupId)
    }
    for (const { groupId } of expireSessions(this.shares, builder)) this.tenures.noteTimeout(groupId)
    return builder
  }

  /** Whether a share group has the id, or would have it again if its deletion failed. */
  #isShareId(groupId: string): boolean {
    return !this.#groups.has(groupId) && (this.shares.groups.has(groupId) || this.#consumers.isInFlight(groupId))
  }

  #consumerHeartbeat(builder: GroupDecisionBuilder, ticket: Ticket, command: ConsumerHeartbeatCommand): void {
    const { groupId, memberId, memberEpoch, subscribedTopicNames } = command
    const subscribes =
      memberEpoch > 0 && subscribedTopicNames !== null && this.#anyGroup(groupId)?.members.has(memberId)
    const problem =
      memberEpoch === JOIN_EPOCH || subscribes
        ? this.#memory.admitMember(groupId, command, this.environment.topics())
        : undefined
    if (problem === undefined) this.#consumers.heartbeat(builder, ticket, command)
    else builder.respond(ticket, consumerHeartbeatError(...problem))
  }

  #member(builder: GroupDecisionBuilder, ticket: Ticket, command: MemberCommand): void {
    const error = command._tag === "Join" ? validateJoin(this.#context, command) : ErrorCode.NONE
    if (command.groupId === "" || error !== ErrorCode.NONE) {
      builder.respond(ticket, rejection(command, error === ErrorCode.NONE ? ErrorCode.INVALID_GROUP_ID : error))
      return
    }
    const creates = command._tag === "Join" && command.memberId === ""
    const joins = command._tag === "Join" && (creates || this.#groups.has(command.groupId))
    const problem = joins ? this.#memory.admitMember(command.groupId, command) : undefined
    if (problem !== undefined) return builder.respond(ticket, rejection(command, problem[0]))
    const group = (this.#groups.get(command.groupId) ?? (creates ? this.#addEntry(command.groupId) : undefined))?.group
    if (group === undefined) return builder.respond(ticket, unknownGroupResult(command))
    if (group.type === "consumer") {
      this.#consumers.member(builder, ticket, group, command)
      return
    }
    switch (command._tag) {
      case "Join":
        join(this.#context, builder, group, ticket, command)
        return
      case "Sync":
        sync(this.#context, builder, group, ticket, command, this.#memory)
        return
      case "Heartbeat":
        checkTopics(this.#consumers.context, builder, group)
        builder.respond(ticket, { _tag: "Heartbeat", errorCode: heartbeat(this.#context, builder, group, command) })
        return
      case "Leave":
        builder.respond(ticket, leave(this.#context, builder, group, command))
        return
    }
  }

  #commit(builder: GroupDecisionBuilder, ticket: Ticket, command: CommitCommand): void {
    const entry = this.#groups.get(command.groupId)
    const group = entry?.group
    const { mirror } = command
    const allowed =
      group?.type === "consumer"
        ? validateConsumerCommit(group, this.environment.topics(), command)
        : validateCommit(group, command)
    if (typeof allowed === "number" && allowed !== ErrorCode.NONE && mirror === undefined) {
      builder.respond(ticket, rejection(command, allowed))
      return
    }
    // Count the commit as a heartbeat. Commits are rejected while a group is completing a rebalance, so any member that
    // gets here is alive.
    if (group?.type === "classic") recordHeartbeat(this.#context, builder, group, command.memberId)
    const check = typeof allowed === "number" ? undefined : allowed
    const planned = mirror
      ? planMirrorCommit(this.#config, command, mirror, builder.now.stampMs, entry, this.environment.topics())
      : planCommit(this.#config, command, builder.now.stampMs, check)
    const admitted = admitCommit(this.#memory, command, entry?.offsets, planned)
    // A mirror copies the offsets of a group that has read the records elsewhere.
    const { startOf } = mirror ? UNOBSERVED : this.#context.observer
    for (const record of admitted.records) builder.append(withTotal(record, entry?.offsets, startOf))
    if (entry === undefined && admitted.records.length > 0) this.#creating.add(command.groupId)
    builder.respond(ticket, { _tag: "Commit", errorCodes: admitted.errorCodes })
  }

  #deleteGroup(builder: GroupDecisionBuilder, ticket: Ticket, { groupId }: DeleteGroupCommand): void {
    const entry = this.#groups.get(groupId)
    const group = entry?.group
    builder.divisible = true
    const share = this.shares.groups.get(groupId)
    if (((group ?? share)?.members.size ?? 0) === 0) this.tenures.forget(groupId)
    if (share !== undefined) {
      builder.respond(ticket, { _tag: "DeleteGroup", errorCode: deleteShareGroup(this.shares, builder, share) })
      return
    }
    const { records, errorCode } = planGroupDeletion(groupId, group, entry?.offsets)
    for (const record of records) builder.append(record)
    if (group !== undefined && errorCode === ErrorCode.NONE) {
      if (group.type === "consumer") this.#consumers.delete(builder, group)
      else for (const memberId of [...group.pendingJoins]) removeMember(this.#context, builder, group, memberId)
    }
    builder.respond(ticket, { _tag: "DeleteGroup", errorCode })
  }

  #deleteOffsets(builder: GroupDecisionBuilder, ticket: Ticket, command: DeleteOffsetsCommand): void {
    const entry = this.#groups.get(command.groupId)
    const { records, result } = planOffsetDeletion(entry?.group, entry?.offsets, command)
    for (const { topic, partitions } of command.topics)
      for (const partition of partitions) this.tenures.forgetPartition(command.groupId, topic, partition)
    builder.divisible = true
    for (const record of records) builder.append(record)
    builder.respond(ticket, result)
  }

  #expireOffsets(builder: GroupDecisionBuilder, { group, offsets }: GroupEntry): void {
    if (group.type === "consumer") return this.#consumers.expire(builder, group, offsets, this.#config)
    const plan = planExpiry(group, offsets, subscribedTopics(group), builder.now.expiry, this.#config)
    for (const record of plan.records) builder.append(record)
  }

  #topicsDeleted(
    builder: GroupDecisionBuilder,
    { group, offsets }: GroupEntry,
    isDeleted: (topic: string) => boolean
  ): void {
    for (const topic of offsets.topicsWithOffsets()) {
      if (!isDeleted(topic)) continue
      for (const partition of offsets.partitionsWithOffsetsOf(topic)) {
        builder.append({ _tag: "Offset", groupId: group.groupId, topic, partition, value: null })
      }
    }
  }

  #endTransaction({ producer, value }: GroupRecord & { _tag: "TransactionEnd" }, observer: GroupObserver): void {
    const groups = this.#transactions.endTransaction(producer.producerId, value.committed, this.#groups, observer)
    for (const groupId of groups) this.#dropIfUnused(groupId)
  }

  #applyOffset(
    { groupId, topic, partition, value, producer }: GroupRecord & { _tag: "Offset" },
    observer: GroupObserver
  ): void {
    this.#creating.delete(groupId)
    const entry = this.#groups.get(groupId)
    if (producer !== undefined && value !== null) {
      const { offsets } = entry ?? this.#addEntry(groupId)
      offsets.setPending(producer.producerId, topic, partition, value)
      this.#transactions.addGroup(producer.producerId, groupId)
      return
    }
    // As in Kafka, a group whose last offset is deleted stays until the next expiration check.
    if (entry !== undefined) entry.offsets.set(topic, partition, value, recommitsOf(observer, entry.group.groupId))
    // A commit for an unknown group creates a simple group, which has offsets but no members.
    else if (value !== null) this.#addEntry(groupId).offsets.set(topic, partition, value)
  }

  #addEntry(groupId: string): GroupEntry {
    this.#memory.changed(groupId)
    return this.#consumers.table.create(groupId)
  }

  #dropIfUnused(groupId: string): void {
    const entry = this.#groups.get(groupId)
    if (entry === undefined || this.#consumers.isInFlight(groupId)) return
    const { group, offsets } = entry
    if (group.type === "consumer") {
      if (group.isPersisted) return
      this.#memory.changed(groupId)
      // If only committed offsets remain, the entry becomes a simple group (offsets but no members), which is always a
      // classic group.
      if (offsets.isEmpty) this.#groups.delete(groupId)
      else entry.group = new ClassicGroup(groupId)
      return
    }
    if (group.state !== "Empty" || group.persisted || group.pendingJoins.size > 0 || !offsets.isEmpty) return
    for (const memberId of [...group.sessions.keys()]) endSession(this.#context, group, memberId)
    assert(
      group.joinTimer === undefined && group.syncTimer === undefined,
      "an empty group must have no join or sync timer"
    )
    this.#groups.delete(groupId)
    this.#memory.changed(groupId)
  }
}

/** Returns the result for a group that does not exist: UNKNOWN_MEMBER_ID, which LeaveGroup reports per member. */
const unknownGroupResult = (command: MemberCommand): GroupResult => {
  const errorCode = ErrorCode.UNKNOWN_MEMBER_ID
  if (command._tag !== "Leave") return rejection(command, errorCode)
  const members = command.members.map((member) => ({ ...member, errorCode }))
  return { _tag: "Leave", errorCode: ErrorCode.NONE, members }
}
