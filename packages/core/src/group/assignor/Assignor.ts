/**
 * The input and output of a server-side assignor (KIP-848).
 *
 * An assignor is a pure function: the same members, subscriptions and previous target yield the same new target,
 * regardless of input order. It receives only topics that exist, and assigns each subscribed partition to exactly one
 * subscriber, or to at least one in a share group.
 */
import type { Partitions } from "../model/ConsumerRecord.ts"

export interface AssignorMember {
  readonly memberId: string
  readonly instanceId: string | null
  /**
   * The ids of the subscribed topics, each a key of the input's `topics`. Members with the same subscription share one
   * set.
   */
  readonly topicIds: ReadonlySet<string>
  /** The member's previous target assignment. */
  readonly last: Partitions
}

export interface AssignorTopic {
  readonly topicId: string
  readonly name: string
  readonly partitions: number
}

export interface AssignorInput {
  readonly members: ReadonlyArray<AssignorMember>
  readonly topics: ReadonlyMap<string, AssignorTopic>
}

/** memberId → target assignment. Every member has an entry. */
export type Assignment = ReadonlyMap<string, Partitions>

export type Assignor = (input: AssignorInput) => Assignment

/**
 * Sorts members as Kafka's range assignor does. Static members come first, by instance id, so that they keep their
 * position if they rejoin with a new member id. The others follow by member id.
 */
export const sortedMembers = (members: ReadonlyArray<AssignorMember>): ReadonlyArray<AssignorMember> =>
  [...members].sort((a, b) => {
    if ((a.instanceId === null) !== (b.instanceId === null)) return a.instanceId === null ? 1 : -1
    return compare(a.instanceId ?? a.memberId, b.instanceId ?? b.memberId) || compare(a.memberId, b.memberId)
  })

export const sortedTopics = (topics: ReadonlyMap<string, AssignorTopic>): ReadonlyArray<AssignorTopic> =>
  [...topics.values()].sort((a, b) => compare(a.name, b.name) || compare(a.topicId, b.topicId))

/**
 * Returns a lookup function for the subscribers of a topic, in the order of `all`. Most members share one subscription,
 * so topics with the same subscribers share one cached array.
 */
export const subscribersOf = <A>(
  all: ReadonlyArray<A>,
  topicIdsOf: (one: A) => ReadonlySet<string>
): ((topicId: string) => ReadonlyArray<A>) => {
  const subscriptions = [...new Set(all.map(topicIdsOf))]
  const cache = new Map<string, ReadonlyArray<A>>()
  return (topicId) => {
    let key = ""
    for (const [i, topicIds] of subscriptions.entries()) if (topicIds.has(topicId)) key += `${i} `
    return cache.getOrInsertComputed(key, () => {
      const who = new Set(subscriptions.filter((topicIds) => topicIds.has(topicId)))
      return all.filter((one) => who.has(topicIdsOf(one)))
    })
  }
}

export const compare = (a: string, b: string): number => (a < b ? -1 : a > b ? 1 : 0)
