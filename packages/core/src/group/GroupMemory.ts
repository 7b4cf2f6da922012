/**
 * Estimates the heap that the groups of one coordinator partition take, for the node's `MemoryAccount`. The sizes were
 * measured with `npm run bench -- capacity`.
 *
 * Offsets and delivery states are counted as they change. Everything else in a group is counted again after its
 * membership has changed, so a commit, an acknowledgement or a heartbeat that changes nothing costs no recount.
 *
 * A group counts with at least one ordinary member, so such a member can always return. Anything beyond it is growth.
 * A group keeps its room during a rebalance, so it can always pass on the partitions of a member that has left.
 */
import { assert, costlyAssertions } from "../base/Assert.ts"
import { asRetriable, claimOfNewId, type Problem, type Room } from "../memory/MemoryAccount.ts"
import { textBytes } from "../memory/StateKinds.ts"
import type { ClassicGroup } from "./classic/ClassicGroup.ts"
import type { ConsumerMemory } from "./consumer/ConsumerContext.ts"
import type { SyncCommand } from "./model/Commands.ts"
import type { JoinProtocol } from "./model/ConsumerRecord.ts"
import { emptyGroupBytes, ORDINARY_MEMBER_BYTES } from "./model/GroupConfig.ts"
import type { ShareGroup } from "./share/ShareGroup.ts"
import type { TopicsView } from "./state/ConsumerEnvironment.ts"
import type { ConsumerGroup } from "./state/ConsumerGroup.ts"

const MEMBER_BYTES = 900
const PENDING_MEMBER_BYTES = 300
const NAME_BYTES = 40
/** A partition's place in the assignments of a consumer group, and in those of a share group. */
const ASSIGNED_BYTES = 80
const SHARED_BYTES = 10

/** The fields of a member or of a request to join, under any protocol, whose size a client chooses. */
interface MemberFields {
  readonly clientId: string
  readonly groupInstanceId?: string | null
  readonly instanceId?: string | null
  readonly rackId?: string | null
  readonly subscribedTopicNames?: ReadonlyArray<string> | null
  readonly subscribedTopicRegex?: string | null
  readonly protocols?: ReadonlyArray<JoinProtocol>
  readonly classic?: { readonly supportedProtocols: ReadonlyArray<JoinProtocol> } | null
  readonly assignment?: Uint8Array
}

type Joiner = MemberFields & { readonly memberId: string }

const namesBytes = (names: ReadonlyArray<string>): number =>
  names.reduce((sum, name) => sum + NAME_BYTES + name.length, 0)

function memberBytes(member: MemberFields): number {
  const protocols = member.protocols ?? member.classic?.supportedProtocols ?? []
  const { clientId, groupInstanceId, instanceId, rackId, subscribedTopicRegex } = member
  // A classic member's id begins with its client id or its instance id.
  const identityBytes = 2 * (textBytes(clientId) + textBytes(groupInstanceId ?? instanceId)) + textBytes(rackId)
  return (
    MEMBER_BYTES +
    identityBytes +
    namesBytes(member.subscribedTopicNames ?? []) +
    textBytes(subscribedTopicRegex) +
    protocols.reduce((sum, { name, metadata }) => sum + NAME_BYTES + textBytes(name) + metadata.length, 0) +
    (member.assignment?.length ?? 0)
  )
}

type AnyGroup = ClassicGroup | ConsumerGroup | ShareGroup

/** Returns what the members take, with their assignments. */
function membersBytes(group: AnyGroup): number {
  let bytes = 0
  for (const member of group.members.values()) bytes += memberBytes(member)
  if (group.type === "classic")
    return bytes + textBytes(group.protocolType) + group.pendingJoins.size * PENDING_MEMBER_BYTES
  if (group.type === "share") {
    for (const { topicPartitions } of group.targets.values())
      for (const { partitions } of topicPartitions) bytes += partitions.length * SHARED_BYTES
    return bytes
  }
  for (const { topics } of group.regexes.values()) bytes += namesBytes(topics)
  return bytes + assignedCount(group) * ASSIGNED_BYTES
}

function assignedCount(group: ConsumerGroup): number {
  let count = 0
  for (const target of group.targets.values()) for (const { length } of target.values()) count += length
  return count
}

const excessOf = (membersBytes: number): number => Math.max(0, membersBytes - ORDINARY_MEMBER_BYTES)

/** Returns the member that a request continues or replaces. */
function memberOf(group: AnyGroup, { memberId, groupInstanceId, instanceId }: Joiner): MemberFields | undefined {
  const instance = groupInstanceId ?? instanceId
  const holder = group.type === "share" || instance == null ? undefined : group.staticMembers.get(instance)
  return group.members.get(memberId) ?? group.members.get(holder ?? "")
}

const isRebalancing = (group: AnyGroup): boolean =>
  group.members.size > 0 &&
  (group.type === "classic" ? group.state !== "Stable" : group.type === "consumer" && group.epoch > group.targetEpoch)

const partitionsOf = (names: Iterable<string>, topics: TopicsView): number =>
  Iterator.from(names).reduce((sum, name) => sum + (topics.topic(name)?.partitions ?? 0), 0)

const groupBytes = (group: AnyGroup): number => emptyGroupBytes(group.groupId) + excessOf(membersBytes(group))

export class GroupMemory implements ConsumerMemory {
  readonly room: Room
  readonly #find: (groupId: string) => AnyGroup | undefined
  readonly #counted = { groups: new Map<string, number>(), share_groups: new Map<string, number>() }
  /** Invariant: each is the sum of its map in `#counted`. */
  readonly #sums = { groups: 0, share_groups: 0 }
  readonly #changed = new Set<string>()
  /** What the members of a group were admitted for the partitions that they add, since the last measure. */
  readonly #reserved = new Map<string, number>()

  constructor(room: Room, find: (groupId: string) => AnyGroup | undefined) {
    this.room = room
    this.#find = find
  }

  /** Notes that a group was created or removed, or that its members may have changed. */
  changed(groupId: string): void {
    this.#changed.add(groupId)
  }

  /** Admits a new classic or consumer group, with the bytes that its first member or offsets add. */
  admitGroup(groupId: string, bytes: number): Problem | undefined {
    return this.room.admit("groups", emptyGroupBytes(groupId) + bytes, claimOfNewId(groupId))
  }

  /**
   * Admits a member of a classic or consumer group, and the group if the member creates it. With `topics`, it also admits
   * the partitions that the member's subscription adds to the group.
   */
  admitMember(groupId: string, member: Joiner, topics?: TopicsView): Problem | undefined {
    const group = this.#find(groupId)
    const known = group?.type === "consumer" ? group.subscribedTopics() : undefined
    const added = (member.subscribedTopicNames ?? []).filter((name) => !known?.has(name))
    const assignedBytes = topics === undefined ? 0 : partitionsOf(added, topics) * ASSIGNED_BYTES
    const problem = this.#admitMember(groupId, group, member, assignedBytes)
    if (problem === undefined && assignedBytes > 0) this.#reserved.set(groupId, assignedBytes)
    return problem
  }

  #admitMember(
    groupId: string,
    group: AnyGroup | undefined,
    member: Joiner,
    assignedBytes: number
  ): Problem | undefined {
    const before = group && memberOf(group, member)
    if (before !== undefined) {
      // The metadata of an ordinary member varies from one rebalance to the next.
      const grown = excessOf(memberBytes(member)) - excessOf(memberBytes(before) - (before.assignment?.length ?? 0))
      return asRetriable(this.room.admit("groups", Math.max(0, grown) + assignedBytes, "growth"))
    }
    const bytes = memberBytes(member) + assignedBytes
    if (group === undefined) return this.admitGroup(groupId, excessOf(bytes))
    return asRetriable(this.room.admit("groups", group.members.size === 0 ? excessOf(bytes) : bytes, "growth"))
  }

  /** Whether the assignments that the leader of a classic group sends may replace the present ones. */
  admitsAssignments(group: ClassicGroup, assignments: SyncCommand["assignments"]): boolean {
    let bytes = assignments.reduce((sum, { assignment }) => sum + assignment.length, 0)
    for (const { assignment } of group.members.values()) bytes -= assignment?.length ?? 0
    return this.#admitsGrowth(group, bytes)
  }

  admitsTarget(group: ConsumerGroup, topics: TopicsView): boolean {
    const added = partitionsOf(group.subscribedTopics(), topics) - assignedCount(group)
    return this.#admitsGrowth(group, added * ASSIGNED_BYTES - (this.#reserved.get(group.groupId) ?? 0))
  }

  admitsMatches(group: ConsumerGroup, regex: string, names: ReadonlyArray<string>): boolean {
    return this.#admitsGrowth(group, namesBytes(names) - namesBytes(group.regexes.get(regex)?.topics ?? []))
  }

  #admitsGrowth(group: AnyGroup, bytes: number): boolean {
    if (bytes <= 0) return true
    const [empty, members] = [emptyGroupBytes(group.groupId), membersBytes(group)]
    const counted = Math.max(this.#counted.groups.get(group.groupId) ?? 0, empty + excessOf(members))
    return this.room.admit("groups", empty + excessOf(members + bytes) - counted, "growth") === undefined
  }

  /** Returns the bytes of the groups, without their offsets and delivery states. */
  measure(): { readonly groups: number; readonly share_groups: number } {
    for (const groupId of this.#changed) {
      const group = this.#find(groupId)
      const bytes = group === undefined ? 0 : this.#bytesOf(group)
      this.#count("groups", groupId, group?.type === "share" ? 0 : bytes)
      this.#count("share_groups", groupId, group?.type === "share" ? bytes : 0)
    }
    if (this.#changed.size > 0) this.#changed.clear()
    if (this.#reserved.size > 0) this.#reserved.clear()
    if (costlyAssertions) this.#assertCurrent()
    return { ...this.#sums }
  }

  #bytesOf(group: AnyGroup): number {
    return Math.max(groupBytes(group), isRebalancing(group) ? (this.#counted.groups.get(group.groupId) ?? 0) : 0)
  }

  /** Checks the first group of each kind. */
  #assertCurrent(): void {
    for (const [[groupId, bytes] = ["", 0]] of [this.#counted.groups, this.#counted.share_groups]) {
      const group = bytes === 0 ? undefined : this.#find(groupId)
      assert(bytes === (group ? this.#bytesOf(group) : 0), "every change of a group must be counted")
    }
  }

  #count(kind: "groups" | "share_groups", groupId: string, bytes: number): void {
    const counted = this.#counted[kind]
    this.#sums[kind] += bytes - (counted.get(groupId) ?? 0)
    if (bytes === 0) counted.delete(groupId)
    else counted.set(groupId, bytes)
    assert(this.#sums[kind] >= 0, "the size of the groups must not be negative")
  }
}
