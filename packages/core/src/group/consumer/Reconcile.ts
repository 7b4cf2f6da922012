/**
 * Reconciliation: computes a member's next step toward its target. It is a pure function of the member's current
 * assignment, its target, and the partitions that other members still hold.
 *
 * ```
 *             target has fewer                         revoked, none missing
 *   STABLE ───────────────────▶ UNREVOKED_PARTITIONS ──────────────────────────▶ STABLE, at the target epoch
 *     │  ▲                              │ revoked, some held by others
 *     │  └──── all free ────────┐       ▼
 *     └─── some held by others ─┴─ UNRELEASED_PARTITIONS, at the target epoch
 * ```
 * A member advances to the target epoch only after it has revoked the partitions that it must give up, and it gets a
 * partition only if no other member holds it. So two members never own the same partition. If a member unsubscribes
 * from a topic, its partitions are revoked immediately, even if the target still includes them.
 */
import {
  type CurrentAssignment,
  type EpochPartitions,
  MemberState,
  NO_EPOCH_PARTITIONS,
  type Partitions
} from "../model/ConsumerRecord.ts"
import { overlaps, type TopicPartitions } from "../model/PartitionSets.ts"

export interface ReconcileInput {
  readonly current: CurrentAssignment
  readonly targetEpoch: number
  readonly target: Partitions
  /** The partitions that the member reports as owned, or null if it did not report them. */
  readonly owned: ReadonlyArray<TopicPartitions> | null
  readonly subscriptionChanged: boolean
  readonly isSubscribed: (topicId: string) => boolean
  readonly isHeldByOthers: (topicId: string, partition: number) => boolean
}

/**
 * Returns the member's next assignment, which is `current` itself if nothing changes. Returns undefined if the member's
 * state is unknown to this version, so it must rejoin.
 */
export const reconcile = (input: ReconcileInput): CurrentAssignment | undefined => {
  const { current } = input
  switch (current.state) {
    case MemberState.STABLE:
      if (current.memberEpoch !== input.targetEpoch) return nextAssignment(input)
      return input.subscriptionChanged ? revokeUnsubscribed(input) : current
    case MemberState.UNREVOKED_PARTITIONS:
      if (!ownsAny(input, current.pendingRevocation)) return nextAssignment(input)
      return input.subscriptionChanged ? revokeUnsubscribed(input) : current
    case MemberState.UNRELEASED_PARTITIONS:
      return nextAssignment(input)
    default:
      return input.owned !== null && input.owned.length === 0 ? nextAssignment(input) : undefined
  }
}

/** Whether the member may still own any of these partitions. Without a report, it is assumed to own them. */
const ownsAny = (input: ReconcileInput, partitions: EpochPartitions): boolean =>
  partitions.size > 0 && (input.owned === null || overlaps(input.owned, partitions))

const enterEpoch = (
  current: CurrentAssignment,
  epoch: number
): Pick<CurrentAssignment, "memberEpoch" | "previousMemberEpoch"> =>
  epoch === current.memberEpoch
    ? { memberEpoch: epoch, previousMemberEpoch: current.previousMemberEpoch }
    : { memberEpoch: epoch, previousMemberEpoch: current.memberEpoch }

const nextAssignment = (input: ReconcileInput): CurrentAssignment => {
  const { current, target, targetEpoch } = input
  const assigned = new Map<string, Map<number, number>>()
  const revoked = new Map<string, Map<number, number>>()
  for (const [topicId, epochs] of current.assigned) {
    const wanted = new Set(input.isSubscribed(topicId) ? target.get(topicId) : [])
    for (const [partition, epoch] of epochs) put(wanted.has(partition) ? assigned : revoked, topicId, partition, epoch)
  }
  if (ownsAny(input, revoked)) {
    return { ...current, state: MemberState.UNREVOKED_PARTITIONS, assigned, pendingRevocation: revoked }
  }
  let unreleased = false
  for (const [topicId, partitions] of target) {
    if (!input.isSubscribed(topicId)) continue
    const has = assigned.get(topicId)
    for (const partition of partitions) {
      if (has?.has(partition)) continue
      if (input.isHeldByOthers(topicId, partition)) unreleased = true
      else put(assigned, topicId, partition, targetEpoch)
    }
  }
  return {
    ...enterEpoch(current, targetEpoch),
    state: unreleased ? MemberState.UNRELEASED_PARTITIONS : MemberState.STABLE,
    assigned,
    pendingRevocation: NO_EPOCH_PARTITIONS
  }
}

/** Revokes the partitions of unsubscribed topics while the target does not yet reflect the new subscription. */
const revokeUnsubscribed = (input: ReconcileInput): CurrentAssignment => {
  const { current } = input
  if ([...current.assigned.keys()].every(input.isSubscribed)) return current
  const assigned = new Map<string, ReadonlyMap<number, number>>()
  const revoked = new Map<string, Map<number, number>>()
  for (const [topicId, epochs] of current.pendingRevocation) revoked.set(topicId, new Map(epochs))
  for (const [topicId, epochs] of current.assigned) {
    if (input.isSubscribed(topicId)) assigned.set(topicId, epochs)
    else for (const [partition, epoch] of epochs) put(revoked, topicId, partition, epoch)
  }
  if (!ownsAny(input, revoked)) return { ...current, assigned, pendingRevocation: current.pendingRevocation }
  return { ...current, state: MemberState.UNREVOKED_PARTITIONS, assigned, pendingRevocation: revoked }
}

const put = (into: Map<string, Map<number, number>>, topicId: string, partition: number, epoch: number): void => {
  into.getOrInsertComputed(topicId, () => new Map()).set(partition, epoch)
}
