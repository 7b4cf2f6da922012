/**
 * The `simple` assignor of share groups. Unlike the other assignors, it can give a partition to several members.
 *
 * It works on pools of partitions: one pool if all members have the same subscription, and otherwise one per topic. Each
 * partition of a pool gets the same number of members, the smallest number that leaves no member idle. The members'
 * shares of a pool differ by at most one partition. Within those rules, members keep their partitions.
 */
import { type Assignor, type AssignorMember, type AssignorTopic, sortedMembers, sortedTopics } from "./Assignor.ts"

interface Load {
  readonly member: AssignorMember
  readonly assigned: Map<string, Array<number>>
  total: number
}

interface Slot {
  readonly topicId: string
  readonly partition: number
  /** The number of members that the partition still needs. */
  open: number
}

export const simpleAssignor: Assignor = (input) => {
  const loads = sortedMembers(input.members).map((member): Load => ({ member, assigned: new Map(), total: 0 }))
  const topics = sortedTopics(input.topics)
  if (loads.every(({ member }) => member.topicIds.size === topics.length)) assignPool(topics, loads)
  else {
    const subscribers = new Map(topics.map(({ topicId }): [string, Array<Load>] => [topicId, []]))
    for (const load of loads) for (const topicId of load.member.topicIds) subscribers.get(topicId)!.push(load)
    for (const topic of topics)
      assignPool(
        [topic],
        subscribers.get(topic.topicId)!.sort((a, b) => a.total - b.total)
      )
  }
  for (const { assigned } of loads) for (const partitions of assigned.values()) partitions.sort((a, b) => a - b)
  return new Map(loads.map(({ member, assigned }) => [member.memberId, assigned]))
}

const assignPool = (topics: ReadonlyArray<AssignorTopic>, loads: ReadonlyArray<Load>): void => {
  const count = topics.reduce((sum, { partitions }) => sum + partitions, 0)
  if (count === 0 || loads.length === 0) return
  const sharing = Math.ceil(loads.length / count)
  const fair = Math.floor((count * sharing) / loads.length)
  const slots = topics.map(({ topicId, partitions }) =>
    Array.from({ length: partitions }, (_, partition): Slot => ({ topicId, partition, open: sharing }))
  )
  const take = (share: Set<Slot>, slot: Slot): void => {
    share.add(slot)
    slot.open--
  }

  // Members keep their partitions up to the fair share, and `extras` of them can keep one more.
  let extras = (count * sharing) % loads.length
  const shares = loads.map(({ member }) => {
    const share = new Set<Slot>()
    // Ordering by partition number makes a member give up some partitions of each topic, and not whole topics.
    const previous = topics
      .flatMap(({ topicId }, at) =>
        (member.last.get(topicId) ?? []).flatMap((partition) => slots[at]![partition] ?? [])
      )
      .sort((a, b) => a.partition - b.partition)
    for (const slot of previous) if (slot.open > 0 && share.size < fair + Math.sign(extras)) take(share, slot)
    if (share.size > fair) extras--
    return share
  })

  // Members below the fair share take turns. If partitions are shared, that share is 1, so none gets a partition twice.
  const turns = shares.filter((share) => share.size < fair)
  let turn = 0
  for (const slot of slots.flat()) {
    while (slot.open > 0) {
      const share = turns[turn++] ?? shares.find((one) => one.size === fair && !one.has(slot))!
      take(share, slot)
      if (share.size < fair) turns.push(share)
    }
  }

  for (const [at, load] of loads.entries()) {
    for (const { topicId, partition } of shares[at]!) {
      load.assigned.getOrInsert(topicId, []).push(partition)
      load.total++
    }
  }
}
