/**
 * Watches the topics of a classic group in which no client may know that it is the leader.
 *
 * In a classic group, the leader rejoins when a subscribed topic changes. After a downgrade (`Migration.ts`), no client
 * has been told that it leads. So until the group's next generation, the coordinator starts that rebalance. As in
 * `Subscriptions.ts`, it checks the topics when a member sends a heartbeat.
 *
 * The log says neither that a group was downgraded, nor what its topics were. After a load, the coordinator therefore
 * watches every group whose assignments it could have written itself, and first compares them with the topics. If such
 * a group does have a leader, that costs at most one needless rebalance per load.
 */
import type { ClassicGroup } from "../classic/ClassicGroup.ts"
import { CONSUMER_PROTOCOL_TYPE, subscribedTopics } from "../classic/ConsumerSubscription.ts"
import { type GroupDecisionBuilder, prepareRebalance, triggered } from "../classic/Rebalance.ts"
import type { TopicsView } from "../state/ConsumerEnvironment.ts"
import { readMember } from "./ClassicProtocol.ts"
import type { ConsumerContext } from "./ConsumerContext.ts"
import { hashOf } from "./Subscriptions.ts"

/** Starts a rebalance if the coordinator watches the group's topics, and they have changed. */
export const checkTopics = (context: ConsumerContext, builder: GroupDecisionBuilder, group: ClassicGroup): void => {
  const watch = group.downgradeWatch
  if (watch === undefined || group.state !== "Stable" || watch.topicsSeen === context.topicChanges) return
  const isLoaded = watch.metadataHash === undefined
  if (isLoaded && !mayBeDowngraded(group)) {
    group.downgradeWatch = undefined
    return
  }
  const topics = context.environment.topics()
  const metadataHash = hashOf(subscribedTopics(group) ?? [], topics)
  group.downgradeWatch = { topicsSeen: context.topicChanges, metadataHash }
  const isCurrent = isLoaded ? assignmentsFit(group, topics) : metadataHash === watch.metadataHash
  if (isCurrent) return
  triggered(context.classic, group, { kind: "topics-changed" })
  prepareRebalance(context.classic, builder, group)
}

/** Whether every assignment has the form that a downgrade writes. Only a client's assignor adds user data. */
const mayBeDowngraded = (group: ClassicGroup): boolean =>
  group.protocolType === CONSUMER_PROTOCOL_TYPE &&
  [...group.members.values()].every(
    (member) => member.assignment.length > 0 && readMember(group, member)?.assignment.userData === null
  )

/** Whether the members have all partitions of the subscribed topics, and only existing ones that they subscribe to. */
const assignmentsFit = (group: ClassicGroup, topics: TopicsView): boolean => {
  const countOf = (name: string): number => topics.topic(name)?.partitions ?? 0
  const assigned = new Map<string, Set<number>>()
  for (const member of group.members.values()) {
    const { subscription, assignment } = readMember(group, member)!
    const subscribed = new Set(subscription.topics)
    for (const name of subscribed) assigned.getOrInsertComputed(name, () => new Set())
    for (const { topic, partitions } of assignment.assignedPartitions) {
      const count = subscribed.has(topic) ? countOf(topic) : 0
      for (const partition of partitions) {
        if (partition < 0 || partition >= count) return false
        assigned.get(topic)!.add(partition)
      }
    }
  }
  return [...assigned].every(([name, partitions]) => partitions.size === countOf(name))
}
