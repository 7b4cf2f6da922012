/**
 * The `uniform` assignor. It gives all members the same number of partitions, as far as their subscriptions allow, and
 * preserves existing assignments where possible. A member's load is its number of partitions.
 *
 * 1. Each member keeps the partitions from its previous target that it still subscribes to.
 * 2. Each unassigned partition goes to the subscriber with the lowest load. Topics with few subscribers go first,
 *    because they are the hardest to place.
 * 3. While the load of a topic's owner exceeds the load of another subscriber by two or more, one partition moves from
 *    that owner (the donor) to that subscriber (the recipient).
 *
 * Step 3 terminates because each move reduces the sum of the squared loads. If all subscriptions are equal, the result
 * is perfectly balanced. Members above the fair share give up partitions first, since they must do so anyway; with
 * equal subscriptions, no partition moves unnecessarily. Topics take turns moving one partition each, so that a new
 * member gets partitions from every topic.
 *
 * Ties go to the first member in sort order. With equal subscriptions, the work is proportional to the sum of
 * partitions and members, not their product: donors are searched only among a topic's owners, and `Subscribers`
 * remembers where it found the last recipient.
 */
import type { Partitions } from "../model/ConsumerRecord.ts"
import {
  type Assignor,
  type AssignorInput,
  type AssignorMember,
  sortedMembers,
  sortedTopics,
  subscribersOf
} from "./Assignor.ts"

interface Load {
  readonly member: AssignorMember
  /** The member's position in sort order. */
  readonly position: number
  total: number
}

interface Topic {
  readonly topicId: string
  readonly partitions: number
  readonly subscribers: Subscribers
  /** Owner → its partitions, unordered. No list is empty. */
  readonly owned: Map<Load, Array<number>>
}

export const uniformAssignor: Assignor = (input) => {
  const loads = sortedMembers(input.members).map((member, position): Load => ({ member, position, total: 0 }))
  const topics = topicsOf(input, loads)
  const free = keepPrevious(topics, loads)
  const byChoice = [...topics].sort((a, b) => a.subscribers.loads.length - b.subscribers.loads.length)
  for (const topic of byChoice) assignFree(topic, free.get(topic)!)
  const fair = loads.reduce((sum, { total }) => sum + total, 0) / loads.length
  balance(topics, [Math.ceil(fair), Math.floor(fair), 0])
  return assignment(topics, loads)
}

/** The subscribers that a set of topics has in common, with a fast lookup of the least loaded one. */
class Subscribers {
  readonly loads: ReadonlyArray<Load>
  /**
   * The cached search position: no subscriber has a load below `#minLoad`, and every subscriber before index `#searchIndex` has a
   * higher load. The cache was last valid after `#moves` moves.
   */
  #minLoad = 0
  #searchIndex = 0
  #moves = 0

  constructor(loads: ReadonlyArray<Load>) {
    this.loads = loads
  }

  /**
   * Returns the least loaded subscriber. `moves` is the number of partitions moved so far. If it has changed, a move
   * elsewhere may have lowered a load, so the search starts again.
   */
  least(moves: number): Load {
    if (moves !== this.#moves) {
      this.#searchIndex = this.loads.length
      this.#moves = moves
    }
    while (this.loads[this.#searchIndex]?.total !== this.#minLoad) {
      if (this.#searchIndex < this.loads.length) this.#searchIndex++
      else {
        this.#minLoad = this.loads.reduce((least, { total }) => Math.min(least, total), Number.POSITIVE_INFINITY)
        this.#searchIndex = 0
      }
    }
    return this.loads[this.#searchIndex]!
  }

  /**
   * Records a move between two of these subscribers. After the move, the donor still has at least as many partitions as
   * the recipient, so the cached minimum stays valid.
   */
  recordMove(moves: number): void {
    this.#moves = moves
  }
}

const topicsOf = ({ topics }: AssignorInput, loads: ReadonlyArray<Load>): ReadonlyArray<Topic> => {
  const subscribersOfTopic = subscribersOf(loads, ({ member }) => member.topicIds)
  const shared = new Map<ReadonlyArray<Load>, Subscribers>()
  return sortedTopics(topics).map(({ topicId, partitions }) => {
    const members = subscribersOfTopic(topicId)
    const subscribers = shared.getOrInsertComputed(members, () => new Subscribers(members))
    return { topicId, partitions, subscribers, owned: new Map() }
  })
}

/** Assigns each member the partitions that it keeps. Returns the remaining partitions by topic. */
const keepPrevious = (
  topics: ReadonlyArray<Topic>,
  loads: ReadonlyArray<Load>
): ReadonlyMap<Topic, ReadonlyArray<number>> => {
  const byId = new Map(topics.map((topic) => [topic.topicId, topic]))
  const taken = new Map(topics.map((topic) => [topic, new Set<number>()]))
  for (const load of loads) {
    for (const [topicId, partitions] of load.member.last) {
      const topic = byId.get(topicId)
      if (topic === undefined || !load.member.topicIds.has(topicId)) continue
      const kept = taken.get(topic)!
      for (const partition of partitions) {
        if (partition >= topic.partitions || kept.has(partition)) continue
        kept.add(partition)
        assign(load, topic, partition)
      }
    }
  }
  return new Map(
    Array.from(taken, ([topic, kept]) => {
      const free: Array<number> = []
      for (let partition = 0; partition < topic.partitions; partition++) if (!kept.has(partition)) free.push(partition)
      return [topic, free]
    })
  )
}

const assignFree = (topic: Topic, free: ReadonlyArray<number>): void => {
  if (topic.subscribers.loads.length === 0) return
  for (const partition of free) assign(topic.subscribers.least(0), topic, partition)
}

/**
 * Moves partitions until no move is possible. For each threshold in `thresholds`, only members above it give up
 * partitions.
 */
const balance = (topics: ReadonlyArray<Topic>, thresholds: ReadonlyArray<number>): void => {
  let moves = 0
  for (const threshold of thresholds) {
    for (let before = -1; before !== moves;) {
      before = moves
      for (const topic of topics) {
        if (!moveOne(topic, threshold, moves)) continue
        moves++
        topic.subscribers.recordMove(moves)
      }
    }
  }
}

/**
 * Moves one partition from the topic's most loaded owner to its least loaded subscriber. Returns whether it moved one.
 */
const moveOne = (topic: Topic, threshold: number, moves: number): boolean => {
  let donor: Load | undefined
  for (const load of topic.owned.keys()) {
    if (
      donor === undefined ||
      load.total > donor.total ||
      (load.total === donor.total && load.position < donor.position)
    ) {
      donor = load
    }
  }
  if (donor === undefined || donor.total <= threshold) return false
  const least = topic.subscribers.least(moves)
  if (donor.total < least.total + 2) return false
  const partitions = topic.owned.get(donor)!
  const partition = partitions.pop()!
  if (partitions.length === 0) topic.owned.delete(donor)
  donor.total--
  assign(least, topic, partition)
  return true
}

const assign = (load: Load, topic: Topic, partition: number): void => {
  // A push to an empty array reserves 17 elements, and most of these lists stay short.
  const partitions = topic.owned.get(load)
  if (partitions === undefined) topic.owned.set(load, [partition])
  else partitions.push(partition)
  load.total++
}

const assignment = (topics: ReadonlyArray<Topic>, loads: ReadonlyArray<Load>): ReadonlyMap<string, Partitions> => {
  const shares = new Map(loads.map((load) => [load, new Map<string, ReadonlyArray<number>>()]))
  for (const { topicId, owned } of topics) {
    for (const [load, partitions] of owned) {
      shares.get(load)!.set(
        topicId,
        partitions.sort((a, b) => a - b)
      )
    }
  }
  return new Map(Array.from(shares, ([{ member }, share]) => [member.memberId, share]))
}
