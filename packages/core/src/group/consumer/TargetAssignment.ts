/**
 * The target assignment of a consumer group. It is computed by the assignor that most members prefer, at most once per
 * interval, and only the differences from the previous target are written.
 */
import type { AssignorMember, AssignorTopic } from "../assignor/Assignor.ts"
import type { GroupDecisionBuilder } from "../classic/Rebalance.ts"
import { samePartitions } from "../model/PartitionSets.ts"
import {
  ASSIGNORS,
  type AssignorName,
  type ConsumerEnvironment,
  type TopicsView
} from "../state/ConsumerEnvironment.ts"
import type { ConsumerGroup } from "../state/ConsumerGroup.ts"
import { type ConsumerContext, write } from "./ConsumerContext.ts"

/** Asking for room takes a pass over all members. */
const ROOM_INTERVAL_MS = 1_000

/** Recomputes the target if it is older than the group epoch, the assignment interval has passed, and it has room. */
export const refreshTarget = (context: ConsumerContext, builder: GroupDecisionBuilder, group: ConsumerGroup): void => {
  if (group.epoch <= group.targetEpoch || !isDue(context, builder, group)) return
  const { groupId } = group
  const writeEpoch = (assignmentEpoch: number): void => {
    const value = { assignmentEpoch, assignmentTimestamp: builder.now.stampMs }
    write(context, builder, { _tag: "ConsumerGroupTargetAssignmentMetadata", groupId, value })
  }
  if (!context.memory.admitsTarget(group, context.environment.topics())) {
    group.roomDueAt = builder.now.timerMs + ROOM_INTERVAL_MS
    // The members wait with the present target. They need an epoch above 0, which would mean "join".
    if (group.targetEpoch === 0) writeEpoch(group.epoch - 1)
    return
  }
  for (const [memberId, value] of computeTarget(context, group)) {
    const last = group.targets.get(memberId)
    if (last !== undefined && samePartitions(last, value)) continue
    write(context, builder, { _tag: "ConsumerGroupTargetAssignmentMember", groupId, memberId, value })
  }
  writeEpoch(group.epoch)
}

/**
 * Whether the assignment interval has passed. Also true if no member has a target or the clock went backward, so that
 * the group is not left without an assignment.
 */
const isDue = (context: ConsumerContext, builder: GroupDecisionBuilder, group: ConsumerGroup): boolean => {
  if (group.targetEpoch > 0 && builder.now.timerMs < group.roomDueAt) return false
  if (group.targets.size === 0) return true
  const age = builder.now.stampMs - group.targetTimestamp
  return (
    group.targetTimestamp === 0 || age < 0 || age >= context.environment.settingsOf(group.groupId).assignmentIntervalMs
  )
}

const computeTarget = (context: ConsumerContext, group: ConsumerGroup) => {
  const topics = context.environment.topics()
  const subscribed = new Map<string, AssignorTopic>()
  const resolved = new Map<string, ReadonlySet<string>>()
  const members: Array<AssignorMember> = []
  for (const [memberId, member] of group.members) {
    // Most members have the same subscription, and each set is as large as the subscription, so share the sets.
    const key = JSON.stringify([member.subscribedTopicRegex ?? "", member.subscribedTopicNames])
    const topicIds = resolved.getOrInsertComputed(key, () =>
      existingTopicIds(topics, group.topicsOf(member), subscribed)
    )
    members.push({ memberId, instanceId: member.instanceId, topicIds, last: group.targetOf(memberId) })
  }
  return ASSIGNORS[preferredAssignor(context.environment, group)]({ members, topics: subscribed })
}

const existingTopicIds = (
  topics: TopicsView,
  names: Iterable<string>,
  subscribed: Map<string, AssignorTopic>
): ReadonlySet<string> => {
  const topicIds = new Set<string>()
  for (const name of names) {
    const topic = topics.topic(name)
    if (topic === undefined) continue
    topicIds.add(topic.topicId)
    subscribed.set(topic.topicId, topic)
  }
  return topicIds
}

/** Returns the assignor that most members request. Ties are broken by the broker's configured order. */
export const preferredAssignor = ({ assignors }: ConsumerEnvironment, group: ConsumerGroup): AssignorName => {
  const votes = new Map<string, number>()
  for (const { serverAssignor } of group.members.values()) {
    if (serverAssignor !== null) votes.set(serverAssignor, (votes.get(serverAssignor) ?? 0) + 1)
  }
  let winner = assignors[0] ?? "uniform"
  for (const name of assignors) if ((votes.get(name) ?? 0) > (votes.get(winner) ?? 0)) winner = name
  return winner
}
