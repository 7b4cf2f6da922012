/**
 * The `range` assignor. It splits each topic into one contiguous range per subscriber. If the split is uneven, the
 * first ranges get one extra partition.
 *
 * Members are in the same order for every topic, so topics with the same partition count and the same subscribers are
 * co-partitioned: partition n of each topic goes to the same member. Apart from this order, the assignment is not
 * sticky.
 */
import { type Assignor, sortedMembers, sortedTopics, subscribersOf } from "./Assignor.ts"

export const rangeAssignor: Assignor = ({ members, topics }) => {
  const ordered = sortedMembers(members)
  const assignment = new Map(ordered.map(({ memberId }) => [memberId, new Map<string, ReadonlyArray<number>>()]))
  const subscribersOfTopic = subscribersOf(ordered, ({ topicIds }) => topicIds)
  for (const { topicId, partitions } of sortedTopics(topics)) {
    const subscribers = subscribersOfTopic(topicId)
    const share = Math.floor(partitions / subscribers.length)
    const longer = partitions % subscribers.length
    let first = 0
    for (const [i, { memberId }] of subscribers.entries()) {
      const size = share + (i < longer ? 1 : 0)
      if (size === 0) break
      assignment.get(memberId)!.set(
        topicId,
        Array.from({ length: size }, (_, offset) => first + offset)
      )
      first += size
    }
  }
  return assignment
}
