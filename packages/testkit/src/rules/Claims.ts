/**
 * Tracks whether group members have fetched the partitions that they were assigned. A consumer resolves `latest` after
 * it has joined, so only its first Fetch proves that it will see the next record.
 *
 * A *claim* is one assignment of one partition to one member. A Fetch names neither a group nor a member, and clients
 * send it on a connection of its own, so only its client id ties it to a claim. Several groups may have claims on a
 * partition with the same client id. A claim is therefore *confirmed* once as many connections have fetched the
 * partition as there are claims whose connection is unknown. If it was the only such claim, its connection is known
 * from then on, and counts for no other claim.
 */

export interface TopicPartition {
  readonly topic: string
  readonly partition: number
}

export interface Fetch extends TopicPartition {
  readonly topicId: string
  readonly clientId: string
  readonly connection: number
  readonly offset: number
}

interface Claim {
  readonly group: string
  readonly member: Member
  /** The offset of each connection's first Fetch since the assignment, until the claim is confirmed. */
  readonly firstOffsets: Map<number, number>
  isConfirmed: boolean
  connection: number | undefined
}

interface Member {
  readonly group: string
  readonly id: string
  /** By client id and partition. */
  readonly claims: Map<string, Claim>
}

/** The offsets from `from` up to `end` (exclusive). */
export interface Gap {
  readonly from: number
  readonly end: number
}

/** What the Fetches that may be a group's have covered in one partition. */
interface Coverage {
  lowest: number
  highest: number
  hasCommit: boolean
  gap: Gap | undefined
}

/** Members that never leave are forgotten, oldest first. */
const MEMBERS_MAX = 2_000
const STARTS_MAX = 100_000

const memberKey = (group: string, memberId: string): string => `${group.length} ${group} ${memberId}`
const claimKey = (clientId: string, { topic, partition }: TopicPartition): string => `${topic} ${partition} ${clientId}`
const startKey = (group: string, topicId: string, partition: number): string => `${topicId} ${partition} ${group}`

function keepLowest(offsets: Map<string, number>, key: string, offset: number): void {
  offsets.set(key, Math.min(offsets.get(key) ?? offset, offset))
  if (offsets.size > STARTS_MAX) offsets.delete(offsets.keys().next().value!)
}

export class Claims {
  readonly #members = new Map<string, Member>()
  /** By client id and partition, and then by group. */
  readonly #claims = new Map<string, Map<string, Claim>>()
  readonly #starts = new Map<string, number>()
  readonly #coverage = new Map<string, Coverage>()

  /** Returns the ids of the groups that have a known member. */
  groups(): ReadonlySet<string> {
    return new Set(Array.from(this.#members.values(), ({ group }) => group))
  }

  /** Records that a member is joining. It has no claims until its next assignment. */
  joining(group: string, memberId: string): void {
    this.assigned(group, memberId, "", [])
  }

  left(group: string, memberId: string): void {
    for (const key of this.#members.get(memberKey(group, memberId))?.claims.keys() ?? []) this.#drop(key, group)
    this.#members.delete(memberKey(group, memberId))
  }

  /** Records a member's whole assignment. The claims on the partitions that it keeps remain as they are. */
  assigned(group: string, memberId: string, clientId: string, partitions: ReadonlyArray<TopicPartition>): void {
    const member = this.#members.get(memberKey(group, memberId)) ?? { group, id: memberId, claims: new Map() }
    this.#members.delete(memberKey(group, memberId))
    this.#members.set(memberKey(group, memberId), member)
    const keys = new Set(partitions.map((partition) => claimKey(clientId, partition)))
    for (const key of member.claims.keys()) if (!keys.has(key)) this.#drop(key, group)
    for (const key of keys) {
      if (member.claims.has(key)) continue
      this.#drop(key, group)
      const claim: Claim = { group, member, firstOffsets: new Map(), isConfirmed: false, connection: undefined }
      member.claims.set(key, claim)
      this.#claims.set(key, (this.#claims.get(key) ?? new Map<string, Claim>()).set(group, claim))
    }
    const [oldest] = this.#members.values()
    if (this.#members.size > MEMBERS_MAX && oldest !== undefined) this.left(oldest.group, oldest.id)
  }

  #drop(key: string, group: string): void {
    const byGroup = this.#claims.get(key)
    byGroup?.get(group)?.member.claims.delete(key)
    byGroup?.delete(group)
    if (byGroup?.size === 0) this.#claims.delete(key)
  }

  #cover({ group, firstOffsets }: Claim, { topicId, partition, offset }: Fetch): void {
    const key = startKey(group, topicId, partition)
    const known = this.#coverage.get(key) ?? { lowest: offset, highest: offset, hasCommit: false, gap: undefined }
    const { gap, highest, hasCommit } = known
    if (gap !== undefined) known.gap = offset <= gap.from ? undefined : { ...gap, end: Math.min(gap.end, offset) }
    else if (firstOffsets.size === 0 && offset > highest && !hasCommit) known.gap = { from: highest, end: offset }
    known.lowest = Math.min(known.lowest, offset)
    known.highest = Math.max(highest, offset)
    this.#coverage.set(key, known)
    if (this.#coverage.size > STARTS_MAX) this.#coverage.delete(this.#coverage.keys().next().value!)
  }

  /** Records that a group has a committed offset, so that any later jump is deliberate. */
  committed(group: string, topicId: string, partition: number): void {
    const known = this.#coverage.get(startKey(group, topicId, partition))
    if (known !== undefined) known.hasCommit = true
  }

  /** Returns the first offsets that a group jumped over because it rejoined without a committed offset. */
  gap(group: string, topicId: string, partition: number): Gap | undefined {
    return this.#coverage.get(startKey(group, topicId, partition))?.gap
  }

  fetched(fetch: Fetch): void {
    const claims = [...(this.#claims.get(claimKey(fetch.clientId, fetch))?.values() ?? [])]
    const owner = claims.find(({ connection }) => connection === fetch.connection)
    for (const claim of owner === undefined ? claims : [owner]) this.#cover(claim, fetch)
    if (owner !== undefined) return
    const open = claims.filter(({ isConfirmed }) => !isConfirmed)
    // One of the members has reconnected, and nothing tells which.
    if (open.length === 0) for (const claim of claims) claim.connection = undefined
    const needed = claims.filter(({ connection }) => connection === undefined).length
    for (const claim of open) {
      claim.firstOffsets.getOrInsert(fetch.connection, fetch.offset)
      if (claim.firstOffsets.size < needed) continue
      claim.isConfirmed = true
      if (needed === 1) claim.connection = fetch.connection
      const key = startKey(claim.group, fetch.topicId, fetch.partition)
      keepLowest(this.#starts, key, Math.min(fetch.offset, ...claim.firstOffsets.values()))
    }
  }

  /**
   * Returns whether a member has fetched a partition since it was assigned. If that is in doubt, `rivals` lists the
   * members of other groups to which the Fetches may belong.
   */
  status(
    group: string,
    member: { readonly memberId: string; readonly clientId: string },
    partition: TopicPartition
  ): { readonly hasFetched: boolean; readonly rivals: ReadonlyArray<{ readonly group: string; readonly id: string }> } {
    const key = claimKey(member.clientId, partition)
    const claim = this.#members.get(memberKey(group, member.memberId))?.claims.get(key)
    if (claim === undefined || claim.firstOffsets.size === 0) return { hasFetched: false, rivals: [] }
    const others = [...this.#claims.get(key)!.values()].filter((one) => one !== claim && one.connection === undefined)
    const hasFetched = claim.isConfirmed || claim.firstOffsets.size > others.length
    return { hasFetched, rivals: hasFetched ? [] : others.map((other) => other.member) }
  }

  /** Returns the groups in which a member with this client id is assigned a partition. */
  groupsAt(clientId: string, partition: TopicPartition): ReadonlyArray<string> {
    return [...(this.#claims.get(claimKey(clientId, partition))?.keys() ?? [])]
  }

  /** Returns the lowest offset at which a member of the group began to read a partition. */
  start(group: string, topicId: string, partition: number): number | undefined {
    return this.#starts.get(startKey(group, topicId, partition))
  }

  /** Returns the lowest offset of all Fetches that may be the group's. After a seek, it can be below `start`. */
  lowestFetch(group: string, topicId: string, partition: number): number | undefined {
    return this.#coverage.get(startKey(group, topicId, partition))?.lowest
  }

  clear(): void {
    this.#coverage.clear()
    this.#members.clear()
    this.#claims.clear()
    this.#starts.clear()
  }
}
