/**
 * Remembers since when the members of each group have had each partition, and when they gave it up. It outlives a
 * group, because a member that hangs before its first commit leaves nothing else behind. Nothing of this is stored.
 *
 * **Bounds** One entry per assigned partition, in the node's `DisplayCache`. A group that finds no room there has none.
 * Groups without members keep theirs for `KEPT_MS`, and at most `DEPARTED_MAX` in total, besides those of the group that
 * left last. A long group id counts as further entries.
 */
import type { Cached } from "../../memory/DisplayCache.ts"
import type { Room } from "../../memory/MemoryAccount.ts"
import { JOINS_MAX } from "../../model/GroupPartitionState.ts"
import type { Tenure } from "../../model/Tenure.ts"

/** A partition that is assigned again within this time continues its tenure, so that a crash loop cannot hide a stall. */
const GAP_MS = 900_000
/** It spans the time between two runs of a daily job. */
const KEPT_MS = 26 * 3_600_000
const DEPARTED_MAX = 5_000
const ID_LENGTH_PER_ENTRY = 128
const GROUP_BYTES = 600
const TENURE_BYTES = 190

export type KeptTenure = { -readonly [Field in keyof Tenure]: Tenure[Field] } & { memberId?: string }

type ByTopic = Map<string, Map<number, KeptTenure>> & Cached

export class Tenures {
  readonly #groups = new Map<string, ByTopic>()
  /** The groups without an assignment, in the order in which they lost it. */
  readonly #departed = new Map<string, { readonly leftMs: number; readonly size: number }>()
  #departedSize = 0
  /** The groups that have lost a member to a timeout since their last assignment. */
  readonly #timedOut = new WeakSet<ByTopic>()
  readonly #room: Room

  constructor(room: Room) {
    this.#room = room
  }

  of(groupId: string): ReadonlyMap<string, ReadonlyMap<number, KeptTenure>> | undefined {
    return this.#groups.get(groupId)
  }

  departedIds(): IterableIterator<string> {
    return this.#departed.keys()
  }

  /** The tenures that the group's next assignment ends will count as timed out. */
  noteTimeout(groupId: string): void {
    const topics = this.#groups.get(groupId)
    if (topics !== undefined) this.#timedOut.add(topics)
  }

  /** Takes a group's whole assignment. */
  observe(
    groupId: string,
    assigned: ReadonlyMap<string, ReadonlyMap<number, string>>,
    nowMs: number,
    isInherited = false
  ): void {
    if (assigned.size === 0 && (this.#departed.has(groupId) || !this.#groups.has(groupId))) return
    const topics = this.#groups.get(groupId) ?? this.#add(groupId)
    const hasTimedOut = this.#timedOut.delete(topics)
    let size = Math.floor(groupId.length / ID_LENGTH_PER_ENTRY)
    for (const [topic, tenures] of topics) {
      for (const [partition, tenure] of tenures) {
        if (assigned.get(topic)?.has(partition)) continue
        if (tenure.leftMs === undefined) tenure.hasTimedOut = hasTimedOut
        tenure.leftMs ??= nowMs
        if (nowMs - tenure.leftMs > KEPT_MS) tenures.delete(partition)
      }
      if (tenures.size === 0) topics.delete(topic)
      size += tenures.size
    }
    // Partitions that have changed hands together share their list of joins.
    const lists = new Map<Tenure["joinedMs"], Tenure["joinedMs"]>()
    const withJoin = (before: Tenure["joinedMs"]): Tenure["joinedMs"] =>
      lists.getOrInsertComputed(before, () => [...(before ?? []), nowMs].slice(-JOINS_MAX))
    for (const [topic, partitions] of assigned) {
      const tenures = topics.getOrInsertComputed(topic, () => new Map<number, KeptTenure>())
      for (const [partition, memberId] of partitions) {
        const tenure = tenures.get(partition)
        if (tenure?.memberId === memberId && tenure.leftMs === undefined) continue
        const joinedMs = isInherited ? undefined : withJoin(tenure?.joinedMs)
        const continues = tenure !== undefined && nowMs - (tenure.leftMs ?? nowMs) < GAP_MS
        const begun = continues ? tenure : { assignedMs: nowMs, isInherited, unreadMs: undefined }
        tenures.set(partition, { ...begun, leftMs: undefined, memberId, joinedMs })
      }
    }
    this.#undepart(groupId)
    const count = topics.values().reduce((sum, { size }) => sum + size, 0)
    const bytes = GROUP_BYTES * Math.max(1, topics.size) + groupId.length + count * TENURE_BYTES
    if (!this.#room.keep(topics, bytes, nowMs)) return this.forget(groupId)
    if (assigned.size > 0) return
    for (const [oldest, { leftMs }] of this.#departed) {
      if (this.#departedSize + size <= DEPARTED_MAX && nowMs - leftMs <= KEPT_MS) break
      this.forget(oldest)
    }
    this.#departed.set(groupId, { leftMs: nowMs, size })
    this.#departedSize += size
  }

  #add(groupId: string): ByTopic {
    const topics = Object.assign(new Map<string, Map<number, KeptTenure>>(), { drop: () => this.forget(groupId) })
    this.#groups.set(groupId, topics)
    return topics
  }

  forget(groupId: string): void {
    const topics = this.#groups.get(groupId)
    if (topics !== undefined) this.#room.keep(topics, 0, 0)
    this.#groups.delete(groupId)
    this.#undepart(groupId)
  }

  forgetPartition(groupId: string, topic: string, partition: number): void {
    const tenures = this.#groups.get(groupId)?.get(topic)
    if (tenures?.get(partition)?.leftMs !== undefined) tenures.delete(partition)
  }

  #undepart(groupId: string): void {
    this.#departedSize -= this.#departed.get(groupId)?.size ?? 0
    this.#departed.delete(groupId)
  }
}
