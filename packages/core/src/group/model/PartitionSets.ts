/** Functions that compare and convert sets of partitions grouped by topic. None of them modifies its arguments. */
import type { CurrentAssignment, EpochPartitions, Partitions } from "./ConsumerRecord.ts"

/** A topic's partitions, in the form used by requests and responses. */
export interface TopicPartitions {
  readonly topicId: string
  readonly partitions: ReadonlyArray<number>
}

export const samePartitions = (a: Partitions, b: Partitions): boolean => {
  if (a.size !== b.size) return false
  for (const [topicId, partitions] of a) {
    const others = b.get(topicId)
    if (others === undefined || others.length !== partitions.length) return false
    for (let i = 0; i < partitions.length; i++) if (partitions[i] !== others[i]) return false
  }
  return true
}

/** Whether both have the same partitions, ignoring assignment epochs. */
export const sameOwned = (a: EpochPartitions, b: EpochPartitions): boolean => {
  if (a === b) return true
  if (a.size !== b.size) return false
  for (const [topicId, epochs] of a) {
    const others = b.get(topicId)
    if (others === undefined || others.size !== epochs.size) return false
    for (const partition of epochs.keys()) if (!others.has(partition)) return false
  }
  return true
}

/** Whether both have the same partitions with the same assignment epochs. */
export const sameEpochs = (a: EpochPartitions, b: EpochPartitions): boolean => {
  if (a === b) return true
  if (!sameOwned(a, b)) return false
  for (const [topicId, epochs] of a) {
    const others = b.get(topicId)!
    for (const [partition, epoch] of epochs) if (others.get(partition) !== epoch) return false
  }
  return true
}

export const isSubset = (owned: ReadonlyArray<TopicPartitions>, assigned: EpochPartitions): boolean =>
  owned.every(({ topicId, partitions }) => {
    const epochs = assigned.get(topicId)
    return partitions.every((partition) => epochs?.has(partition) === true)
  })

export const overlaps = (owned: ReadonlyArray<TopicPartitions>, assigned: EpochPartitions): boolean =>
  owned.some(({ topicId, partitions }) => {
    const epochs = assigned.get(topicId)
    return epochs !== undefined && partitions.some((partition) => epochs.has(partition))
  })

export const listOwned = (assigned: EpochPartitions): ReadonlyArray<TopicPartitions> =>
  Array.from(assigned, ([topicId, epochs]) => ({ topicId, partitions: [...epochs.keys()].sort((a, b) => a - b) }))

export const listPartitions = (partitions: Partitions): ReadonlyArray<TopicPartitions> =>
  Array.from(partitions, ([topicId, numbers]) => ({ topicId, partitions: numbers }))

/** Returns `partitions` with `epoch` as the assignment epoch of each. */
export const withAssignmentEpoch = (partitions: Partitions, epoch: number): EpochPartitions =>
  new Map(Array.from(partitions, ([topicId, numbers]) => [topicId, new Map(numbers.map((number) => [number, epoch]))]))

export const partitionsOf = (assigned: EpochPartitions): Partitions =>
  new Map(Array.from(assigned, ([topicId, epochs]) => [topicId, [...epochs.keys()].sort((a, b) => a - b)]))

/** Returns a member's partitions. It still consumes those that it has yet to revoke, so they count too. */
export const heldPartitions = ({ assigned, pendingRevocation }: CurrentAssignment): EpochPartitions => {
  if (pendingRevocation.size === 0) return assigned
  const held = new Map(assigned)
  for (const [topicId, epochs] of pendingRevocation)
    held.set(topicId, new Map([...(held.get(topicId) ?? []), ...epochs]))
  return held
}
