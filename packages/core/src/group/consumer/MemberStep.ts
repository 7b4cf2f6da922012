/**
 * Applies one reconciliation step to a member and writes the result if it changed. `Reconcile.ts` computes the step.
 */
import { assert } from "../../base/Assert.ts"
import type { GroupDecisionBuilder } from "../classic/Rebalance.ts"
import { type CurrentAssignment, MemberState } from "../model/ConsumerRecord.ts"
import { sameEpochs, type TopicPartitions } from "../model/PartitionSets.ts"
import type { ConsumerGroup } from "../state/ConsumerGroup.ts"
import { type ConsumerContext, currentAssignmentOf, write } from "./ConsumerContext.ts"
import { reconcile } from "./Reconcile.ts"

/** Moves the member one step toward its target assignment. */
export const reconcileMember = (
  context: ConsumerContext,
  builder: GroupDecisionBuilder,
  group: ConsumerGroup,
  memberId: string,
  owned: ReadonlyArray<TopicPartitions> | null,
  subscriptionChanged: boolean
): void => {
  if (!subscriptionChanged && group.isReconciled(memberId)) return
  const { groupId } = group
  const current = currentAssignmentOf(group, memberId)
  const member = group.members.get(memberId)!
  const topics = context.environment.topics()
  const subscribed = new Set<string>()
  for (const name of group.topicsOf(member)) {
    const topic = topics.topic(name)
    if (topic !== undefined) subscribed.add(topic.topicId)
  }
  const next = reconcile({
    current,
    targetEpoch: group.targetEpoch,
    target: group.targetOf(memberId),
    owned,
    subscriptionChanged,
    isSubscribed: (topicId) => subscribed.has(topicId),
    isHeldByOthers: (topicId, partition) => group.isHeldByOthers(topicId, partition, current)
  })
  assert(next !== undefined, "a member in an unknown state must be rejected before reconciliation")
  if (group.currents.has(memberId) && sameCurrent(current, next)) return
  write(context, builder, { _tag: "ConsumerGroupCurrentMemberAssignment", groupId, memberId, value: next })
  if (member.classic === null && next.state === MemberState.UNREVOKED_PARTITIONS) {
    context.timers.start("Rebalance", groupId, memberId, builder.now.timerMs + member.rebalanceTimeoutMs)
  } else context.timers.stop("Rebalance", groupId, memberId)
}

const sameCurrent = (a: CurrentAssignment, b: CurrentAssignment): boolean =>
  a.memberEpoch === b.memberEpoch &&
  a.previousMemberEpoch === b.previousMemberEpoch &&
  a.state === b.state &&
  sameEpochs(a.assigned, b.assigned) &&
  sameEpochs(a.pendingRevocation, b.pendingRevocation)
