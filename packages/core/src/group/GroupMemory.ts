/**
 * Estimates the heap that the groups of one coordinator partition take, for the node's `MemoryAccount`. The sizes were
 * measured with `npm run bench -- capacity`.
 *
 * Offsets and delivery states are counted as they change. Everything else in a group is counted again after its
 * membership has changed, so a commit, an acknowledgement or a heartbeat that changes nothing costs no recount.
 *
 * A group counts with at least one ordinary member, so that member can always return. Anything beyond it is growth.
 */
import { assert, costlyAssertions } from "../base/Assert.ts"
import { asRetriable, claimOfNewId, type Problem, type Room } from "../memory/MemoryAccount.ts"
import { textBytes } from "../memory/StateKinds.ts"
import type { ClassicGroup } from "./classic/ClassicGroup.ts"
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
  for (const target of group.targets.values())
    for (const { length } of target.values()) bytes += length * ASSIGNED_BYTES
  return bytes
}

const excessOf = (membersBytes: number): number => Math.max(0, membersBytes - ORDINARY_MEMBER_BYTES)

function isMemberOf(group: AnyGroup, { memberId, groupInstanceId, instanceId }: Joiner): boolean {
  const instance = groupInstanceId ?? instanceId
  return (
    group.members.has(memberId) || (group.type !== "share" && instance != null && group.staticMembers.has(instance))
  )
}

const groupBytes = (group: AnyGroup): number => emptyGroupBytes(group.groupId) + excessOf(membersBytes(group))

export class GroupMemory {
  readonly room: Room
  readonly #find: (groupId: string) => AnyGroup | undefined
  readonly #counted = { groups: new Map<string, number>(), share_groups: new Map<string, number>() }
  /** Invariant: each is the sum of its map in `#counted`. */
  readonly #sums = { groups: 0, share_groups: 0 }
  readonly #changed = new Set<string>()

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
    const partitions = added.reduce((sum, name) => sum + (topics?.topic(name)?.partitions ?? 0), 0)
    const bytes =
      (group !== undefined && isMemberOf(group, member) ? 0 : memberBytes(member)) + partitions * ASSIGNED_BYTES
    if (group === undefined) return this.admitGroup(groupId, excessOf(bytes))
    return asRetriable(this.room.admit("groups", group.members.size === 0 ? excessOf(bytes) : bytes, "growth"))
  }

  /** Returns the bytes of the groups, without their offsets and delivery states. */
  measure(): { readonly groups: number; readonly share_groups: number } {
    for (const groupId of this.#changed) {
      const group = this.#find(groupId)
      const bytes = group === undefined ? 0 : groupBytes(group)
      this.#count("groups", groupId, group?.type === "share" ? 0 : bytes)
      this.#count("share_groups", groupId, group?.type === "share" ? bytes : 0)
    }
    if (this.#changed.size > 0) this.#changed.clear()
    if (costlyAssertions) this.#assertCurrent()
    return { ...this.#sums }
  }

  /** Checks the first group of each kind. */
  #assertCurrent(): void {
    for (const [[groupId, bytes] = ["", 0]] of [this.#counted.groups, this.#counted.share_groups]) {
      const group = bytes === 0 ? undefined : this.#find(groupId)
      assert(bytes === (group ? groupBytes(group) : 0), "every change of a group must be counted")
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
