/**
 * Reassignment planning: computes the next step from the metadata image alone, changing one replica at a time (rule
 * 17).
 *
 * A missing replica is added as a learner, which only copies the log. Once it has caught up, it is counted toward the
 * quorum. Then an unwanted replica is removed. The leader's replica is removed last, after leadership has moved. A
 * replica whose disk was lost is first removed and then added like a new replica (rule 18). The image stores the goal
 * in `target`, so a new controller continues where the previous one stopped.
 *
 * A failed replica is replaced in the same way as a lost disk. No healthy replica is removed while a counted replica is
 * damaged.
 */
import type { BrokerImage, PartitionImage } from "../metadata/MetadataImage.ts"
import { originalOf } from "../metadata/ReassignmentState.ts"
import { countedReplicas, isLive, majorityOf } from "../metadata/Replicas.ts"
import type { ReplicaId } from "../replication/AppendRequest.ts"
import type { FailureState } from "./PartitionTable.ts"

export type Step =
  | { readonly _tag: "None" }
  /**
   * Counts a learner toward the quorum. The leader must have confirmed the current replica set and reported that the
   * learner has caught up.
   */
  | { readonly _tag: "Count"; readonly learner: ReplicaId }
  /** Removes a counted replica. The leader must have confirmed the current replica set. */
  | { readonly _tag: "Remove"; readonly node: number; readonly target: ReadonlyArray<number> }
  /**
   * Like `Remove`, but used if so many replicas are lost for good that the leader cannot confirm the replica set. The
   * leader's report that it lacks a quorum is enough.
   */
  | { readonly _tag: "Abandon"; readonly node: number; readonly target: ReadonlyArray<number> }
  | { readonly _tag: "Add"; readonly node: number }
  | { readonly _tag: "DropLearners"; readonly nodes: ReadonlyArray<number> }
  /** Only the leader is left to remove, so leadership must first move to a target replica. */
  | { readonly _tag: "MoveLeader" }
  | { readonly _tag: "Finish" }

const NONE: Step = { _tag: "None" }

export type FailureOf = (node: number) => FailureState | undefined

/** Returns the next step. `isGivenUp` tells whether a replica's disk is considered lost for good. */
export const nextStep = (
  partition: PartitionImage,
  brokers: ReadonlyMap<number, BrokerImage>,
  isGivenUp: (replica: ReplicaId) => boolean = () => false,
  failureOf: FailureOf = () => undefined
): Step => {
  const counted = countedReplicas(partition)
  const isStopped = ({ node }: ReplicaId) => node !== partition.leader && failureOf(node) === "stopped"
  const lost = lostReplica(partition, counted, brokers) ?? counted.find(isStopped)
  const damaged = counted.find(({ node }) => failureOf(node) !== undefined)
  if (partition.target.length === 0 && lost === undefined && damaged === undefined) return NONE
  const wanted = partition.target.length > 0 ? partition.target : counted.map(({ node }) => node)
  const keepsQuorum = (after: ReadonlyArray<ReplicaId>) => hasLiveMajority(after, brokers, isStopped)
  const without = (gone: ReplicaId) => counted.filter((replica) => replica !== gone)
  const givenUp = counted.filter((one) => one.node !== partition.leader && (isGivenUp(one) || isStopped(one)))
  // Abandon only replicas that are lost for good, never replicas that are merely down. Stop once the survivors are a
  // bare majority, so that every election includes the leader.
  if (counted.length - givenUp.length < majorityOf(counted.length)) {
    return { _tag: "Abandon", node: givenUp[0]!.node, target: wanted }
  }
  if (lost !== undefined) {
    return keepsQuorum(without(lost)) ? { _tag: "Remove", node: lost.node, target: wanted } : NONE
  }
  // Replace one replica at a time, and only from a healthy leader: each damaged replica may hold the only copy of some
  // records.
  const mayReplace = failureOf(partition.leader) === undefined && counted.length >= wanted.length
  if (damaged !== undefined && mayReplace && keepsQuorum(without(damaged))) {
    return { _tag: "Remove", node: damaged.node, target: wanted }
  }
  if (partition.target.length === 0) return NONE
  const unwantedLearners = partition.adding.filter((node) => !wanted.includes(node) || failureOf(node) !== undefined)
  if (unwantedLearners.length > 0) return { _tag: "DropLearners", nodes: unwantedLearners }
  const learnerNode = partition.adding[0]
  if (learnerNode !== undefined) {
    const directoryId = partition.directories[partition.replicas.indexOf(learnerNode)]!
    const learner = { node: learnerNode, directoryId }
    return keepsQuorum([...counted, learner]) && isLive(brokers, learner) ? { _tag: "Count", learner } : NONE
  }
  const surplus = counted.filter(({ node }) => !wanted.includes(node))
  const missing = wanted.filter((node) => !partition.replicas.includes(node))
  // Only registered nodes can be added. The reassignment waits for the others.
  const addable = missing.find((node) => brokers.has(node))
  if (surplus.length > 0 && (counted.length > wanted.length || missing.length === 0)) {
    if (damaged !== undefined) return NONE
    const others = surplus.filter(({ node }) => node !== partition.leader)
    const toRemove = others.find((replica) => !isLive(brokers, replica)) ?? others[0]
    if (toRemove === undefined) return { _tag: "MoveLeader" }
    return keepsQuorum(without(toRemove)) ? { _tag: "Remove", node: toRemove.node, target: wanted } : NONE
  }
  if (addable !== undefined) return { _tag: "Add", node: addable }
  return missing.length === 0 ? { _tag: "Finish" } : NONE
}

/**
 * Returns whether a majority of the set is up. A step that would leave no quorum is not taken: the partition could
 * neither commit nor confirm the next step, so a disk lost in that state could never be replaced.
 */
const hasLiveMajority = (
  set: ReadonlyArray<ReplicaId>,
  brokers: ReadonlyMap<number, BrokerImage>,
  isStopped: (replica: ReplicaId) => boolean
): boolean => set.filter((replica) => isLive(brokers, replica) && !isStopped(replica)).length >= majorityOf(set.length)

/**
 * Finds a counted replica whose node has come back with another disk (rule 18). A node that is down does not qualify,
 * because it may return with its data. The leader and a sole replica do not qualify either, because there would be
 * nothing left to copy from.
 */
const lostReplica = (
  partition: PartitionImage,
  counted: ReadonlyArray<ReplicaId>,
  brokers: ReadonlyMap<number, BrokerImage>
): ReplicaId | undefined => {
  if (counted.length === 1) return undefined
  return counted.find(({ node, directoryId }) => {
    const broker = brokers.get(node)
    return node !== partition.leader && broker !== undefined && !broker.fenced && broker.directoryId !== directoryId
  })
}

/**
 * Returns the node whose addition or removal must be announced before `step`, so that the leader commits with a
 * majority of both the old and the new set (a joint quorum, rule 36). Only a change that starts from an odd number of
 * replicas needs this: a majority of an even-sized set contains a majority of every set that differs by one replica.
 */
export const nodeToAnnounce = (partition: PartitionImage, step: Step): number | undefined => {
  if (countedReplicas(partition).length % 2 === 0) return undefined
  return step._tag === "Count" ? step.learner.node : step._tag === "Remove" ? step.node : undefined
}

/**
 * Returns whether a majority of the set is in sync after `node` is added or removed. If not, a joint quorum would block
 * writes. `helps` identifies replicas that acknowledge appends although they are not in the in-sync set.
 */
export const nextSetKeepsUp = (
  partition: PartitionImage,
  node: number,
  helps: (node: number) => boolean = () => false
): boolean => {
  const { adding, isr, leader, replicas } = partition
  const next = replicas.filter((one) => adding.includes(one) === (one === node))
  return (
    next.filter((one) => one === node || one === leader || isr.includes(one) || helps(one)).length >=
    majorityOf(next.length)
  )
}

/**
 * Returns the target of a canceled reassignment: the original replicas. If the stored metadata lacks them, the
 * counted replicas stay, except for the one extra replica of a swap in progress.
 */
export const cancelledTarget = (partition: PartitionImage): ReadonlyArray<number> => {
  if (originalOf(partition).length > 0) return originalOf(partition)
  const counted = countedReplicas(partition).map(({ node }) => node)
  if (partition.target.length === 0) return counted
  // More than one extra replica means that the reassignment was reducing the replication factor, so canceling keeps
  // them all.
  if (counted.length !== partition.target.length + 1) return counted
  const surplus = counted.filter((node) => !partition.target.includes(node))
  // Avoid removing the leader, which would need a leadership transfer first.
  const toRemove = surplus.find((node) => node !== partition.leader) ?? surplus[0]
  return counted.filter((node) => node !== toRemove)
}
