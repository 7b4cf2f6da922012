/**
 * The durable state of one consumer group (KIP-848), and the counts derived from it.
 *
 * ```
 *   members' subscriptions ──change──▶ epoch ──assignor──▶ target epoch, targets ──heartbeats──▶ current assignments
 * ```
 * The state changes only through records: `apply` applies one and returns the record that undoes it. The neighboring
 * modules decide what to write, and `MemberTimers.ts` manages the timers. Members are kept in join order, which makes
 * the order in every response deterministic.
 *
 * A group without records is Dead; no object represents that state.
 */
import type {
  ConsumerRecord,
  CurrentAssignment,
  EpochPartitions,
  MemberMetadata,
  Partitions,
  ResolvedRegex
} from "../model/ConsumerRecord.ts"
import { MemberState, NO_PARTITIONS } from "../model/ConsumerRecord.ts"

export type ConsumerGroupState = "Empty" | "Assigning" | "Reconciling" | "Stable"

export class ConsumerGroup {
  readonly type = "consumer"
  readonly groupId: string
  /**
   * The group epoch. It increases whenever a subscription or a subscribed topic changes. Undefined if no record has set
   * it.
   */
  #epoch: number | undefined
  #metadataHash = 0
  #targetEpoch: number | undefined
  #targetTimestamp = 0
  readonly #members = new Map<string, MemberMetadata>()
  readonly #targets = new Map<string, Partitions>()
  readonly #currents = new Map<string, CurrentAssignment>()
  readonly #regexes = new Map<string, ResolvedRegex>()
  /** instanceId → memberId. Invariant: each value is a key of `members`. */
  readonly #staticMembers = new Map<string, string>()
  /** Topic name → number of members subscribed to it. The next map does the same for regular expressions. */
  readonly #subscribers = new Map<string, number>()
  readonly #regexSubscribers = new Map<string, number>()
  /**
   * topicId → partition → number of members that own it or have yet to revoke it. The count is 1 unless records were
   * lost.
   */
  readonly #owners = new Map<string, Map<number, number>>()
  #classicMembers = 0
  /**
   * The value of `ConsumerContext.topicChanges` at the last subscription refresh. This field and the next two are not
   * stored in the log.
   */
  topicsSeen = -1
  /** When a postponed refresh of the regular expressions is due. */
  regexesDueAt = Number.POSITIVE_INFINITY
  /** When a target that has found no room may ask again. */
  roomDueAt = Number.NEGATIVE_INFINITY

  constructor(groupId: string) {
    this.groupId = groupId
  }

  get epoch(): number {
    return this.#epoch ?? 0
  }
  get metadataHash(): number {
    return this.#metadataHash
  }
  get targetEpoch(): number {
    return this.#targetEpoch ?? 0
  }
  /** When the target assignment was computed, or 0 if unknown. */
  get targetTimestamp(): number {
    return this.#targetTimestamp
  }
  get members(): ReadonlyMap<string, MemberMetadata> {
    return this.#members
  }
  get targets(): ReadonlyMap<string, Partitions> {
    return this.#targets
  }
  get currents(): ReadonlyMap<string, CurrentAssignment> {
    return this.#currents
  }
  get regexes(): ReadonlyMap<string, ResolvedRegex> {
    return this.#regexes
  }
  get staticMembers(): ReadonlyMap<string, string> {
    return this.#staticMembers
  }
  get subscribedRegexes(): ReadonlyMap<string, number> {
    return this.#regexSubscribers
  }
  get classicMembers(): number {
    return this.#classicMembers
  }

  /** Whether the log has any record for this group. */
  get isPersisted(): boolean {
    return (
      this.#epoch !== undefined ||
      this.#targetEpoch !== undefined ||
      this.#members.size > 0 ||
      this.#targets.size > 0 ||
      this.#currents.size > 0 ||
      this.#regexes.size > 0
    )
  }

  get state(): ConsumerGroupState {
    if (this.#members.size === 0) return "Empty"
    if (this.epoch > this.targetEpoch) return "Assigning"
    for (const memberId of this.#members.keys()) if (!this.isReconciled(memberId)) return "Reconciling"
    return "Stable"
  }

  isReconciled(memberId: string): boolean {
    const current = this.#currents.get(memberId)
    return current?.state === MemberState.STABLE && current.memberEpoch === this.targetEpoch
  }

  targetOf(memberId: string): Partitions {
    return this.#targets.get(memberId) ?? NO_PARTITIONS
  }

  /** Whether a member other than the one with assignment `current` owns the partition or has yet to revoke it. */
  isHeldByOthers(topicId: string, partition: number, current: CurrentAssignment): boolean {
    const owners = this.#owners.get(topicId)?.get(partition) ?? 0
    const own =
      (current.assigned.get(topicId)?.has(partition) ? 1 : 0) +
      (current.pendingRevocation.get(topicId)?.has(partition) ? 1 : 0)
    return owners > own
  }

  /** Yields the topics that a member subscribes to, by name or by regular expression, whether or not they exist. */
  *topicsOf(member: MemberMetadata): IterableIterator<string> {
    yield* member.subscribedTopicNames
    const regex = member.subscribedTopicRegex
    if (regex === null || regex === "") return
    const names = new Set(member.subscribedTopicNames)
    for (const topic of this.#regexes.get(regex)?.topics ?? []) if (!names.has(topic)) yield topic
  }

  /** Returns the topics that any member subscribes to. */
  subscribedTopics(): ReadonlySet<string> {
    const topics = new Set(this.#subscribers.keys())
    for (const regex of this.#regexSubscribers.keys()) {
      for (const topic of this.#regexes.get(regex)?.topics ?? []) topics.add(topic)
    }
    return topics
  }

  /** Applies a record and returns the record that undoes it. */
  apply(record: ConsumerRecord): ConsumerRecord {
    switch (record._tag) {
      case "ConsumerGroupMetadata": {
        const before = this.#epoch === undefined ? null : { epoch: this.#epoch, metadataHash: this.#metadataHash }
        this.#epoch = record.value?.epoch
        this.#metadataHash = record.value?.metadataHash ?? 0
        return { ...record, value: before }
      }
      case "ConsumerGroupTargetAssignmentMetadata": {
        const assignmentEpoch = this.#targetEpoch
        const before =
          assignmentEpoch === undefined ? null : { assignmentEpoch, assignmentTimestamp: this.#targetTimestamp }
        this.#targetEpoch = record.value?.assignmentEpoch
        this.#targetTimestamp = record.value?.assignmentTimestamp ?? 0
        return { ...record, value: before }
      }
      case "ConsumerGroupMemberMetadata":
        return { ...record, value: this.#setMember(record.memberId, record.value) }
      case "ConsumerGroupTargetAssignmentMember":
        return { ...record, value: replace(this.#targets, record.memberId, record.value) }
      case "ConsumerGroupCurrentMemberAssignment": {
        const before = replace(this.#currents, record.memberId, record.value)
        this.#own(before, -1)
        this.#own(record.value, 1)
        return { ...record, value: before }
      }
      case "ConsumerGroupRegularExpression":
        return { ...record, value: replace(this.#regexes, record.regularExpression, record.value) }
    }
  }

  #setMember(memberId: string, value: MemberMetadata | null): MemberMetadata | null {
    const before = replace(this.#members, memberId, value)
    if (before !== null) {
      this.#subscribe(before, -1)
      const { instanceId } = before
      if (instanceId !== null && this.#staticMembers.get(instanceId) === memberId)
        this.#staticMembers.delete(instanceId)
    }
    if (value !== null) {
      this.#subscribe(value, 1)
      if (value.instanceId !== null) this.#staticMembers.set(value.instanceId, memberId)
    }
    return before
  }

  #subscribe(member: MemberMetadata, by: number): void {
    for (const topic of member.subscribedTopicNames) count(this.#subscribers, topic, by)
    const regex = member.subscribedTopicRegex
    if (regex !== null && regex !== "") count(this.#regexSubscribers, regex, by)
    if (member.classic !== null) this.#classicMembers += by
  }

  #own(current: CurrentAssignment | null, by: number): void {
    if (current === null) return
    this.#ownAll(current.assigned, by)
    this.#ownAll(current.pendingRevocation, by)
  }

  #ownAll(partitions: EpochPartitions, by: number): void {
    for (const [topicId, epochs] of partitions) {
      const owners = this.#owners.getOrInsertComputed(topicId, () => new Map())
      for (const partition of epochs.keys()) count(owners, partition, by)
      if (owners.size === 0) this.#owners.delete(topicId)
    }
  }
}

const replace = <Key, Value>(map: Map<Key, Value>, key: Key, value: Value | null): Value | null => {
  const before = map.get(key) ?? null
  if (value === null) map.delete(key)
  else map.set(key, value)
  return before
}

const count = <Key>(counts: Map<Key, number>, key: Key, by: number): void => {
  const now = (counts.get(key) ?? 0) + by
  if (now === 0) counts.delete(key)
  else counts.set(key, now)
}
