/**
 * The next step of a reassignment, from the image alone: one replica at a time (rule 17).
 *
 * A missing replica is added as a learner, counted when it has caught up, and then one that is no longer wanted is removed,
 * the leader last and never while it leads. A replica whose disk was lost is removed first and then added like any other
 * (rule 18). `target` of the image remembers where this leads, so a new controller goes on where the last one stopped.
 *
 * A failed replica goes the way of a lost disk. While a counted replica is damaged, no healthy one is removed.
 */
import type { BrokerImage, PartitionImage } from "../metadata/MetadataImage.ts"
import { originalOf } from "../metadata/Move.ts"
import { countedReplicas, isLive, majorityOf } from "../metadata/Replicas.ts"
import type { ReplicaId } from "../replication/Frame.ts"
import type { FailureState } from "./Failures.ts"

export type Step =
  | { readonly _tag: "None" }
  /** Needs a confirmation, and the report that it has caught up. */
  | { readonly _tag: "Count"; readonly learner: ReplicaId }
  /** Needs a confirmation. */
  | { readonly _tag: "Remove"; readonly node: number; readonly target: ReadonlyArray<number> }
  /** Like `Remove`, where so many will not come back that no confirmation ever can: the leader's word that it lacks a quorum is enough. */
  | { readonly _tag: "Abandon"; readonly node: number; readonly target: ReadonlyArray<number> }
  | { readonly _tag: "Add"; readonly node: number }
  | { readonly _tag: "DropLearners"; readonly nodes: ReadonlyArray<number> }
  /** Only the leader is left to be removed: somebody of the target must lead first. */
  | { readonly _tag: "MoveLeader" }
  | { readonly _tag: "Finish" }

const NONE: Step = { _tag: "None" }

export type FailureOf = (node: number) => FailureState | undefined

/** `isGivenUp`: nobody waits for this disk any more. */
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
  // Not for those who are merely away. This way it ends at a set in which those left are a bare majority: no election is without the leader.
  if (counted.length - givenUp.length < majorityOf(counted.length)) {
    return { _tag: "Abandon", node: givenUp[0]!.node, target: wanted }
  }
  if (lost !== undefined) {
    return keepsQuorum(without(lost)) ? { _tag: "Remove", node: lost.node, target: wanted } : NONE
  }
  // One at a time, and only from a healthy leader: the damaged replicas may hold the only copies of different records.
  const mayReplace = failureOf(partition.leader) === undefined && counted.length >= wanted.length
  if (damaged !== undefined && mayReplace && keepsQuorum(without(damaged))) {
    return { _tag: "Remove", node: damaged.node, target: wanted }
  }
  if (partition.target.length === 0) return NONE
  const strays = partition.adding.filter((node) => !wanted.includes(node) || failureOf(node) !== undefined)
  if (strays.length > 0) return { _tag: "DropLearners", nodes: strays }
  const learning = partition.adding[0]
  if (learning !== undefined) {
    const directoryId = partition.directories[partition.replicas.indexOf(learning)]!
    const learner = { node: learning, directoryId }
    return keepsQuorum([...counted, learner]) && isLive(brokers, learner) ? { _tag: "Count", learner } : NONE
  }
  const surplus = counted.filter(({ node }) => !wanted.includes(node))
  const missing = wanted.filter((node) => !partition.replicas.includes(node))
  // Nodes that are registered can be added; the others are waited for.
  const addable = missing.find((node) => brokers.has(node))
  if (surplus.length > 0 && (counted.length > wanted.length || missing.length === 0)) {
    if (damaged !== undefined) return NONE
    const others = surplus.filter(({ node }) => node !== partition.leader)
    const going = others.find((replica) => !isLive(brokers, replica)) ?? others[0]
    if (going === undefined) return { _tag: "MoveLeader" }
    return keepsQuorum(without(going)) ? { _tag: "Remove", node: going.node, target: wanted } : NONE
  }
  if (addable !== undefined) return { _tag: "Add", node: addable }
  return missing.length === 0 ? { _tag: "Finish" } : NONE
}

/**
 * Whether the set would have a quorum as things are. A step that leaves none is not taken: the partition could neither commit
 * nor confirm the next one, and a disk that is lost then could never be repaired.
 */
const hasLiveMajority = (
  set: ReadonlyArray<ReplicaId>,
  brokers: ReadonlyMap<number, BrokerImage>,
  isStopped: (replica: ReplicaId) => boolean
): boolean => set.filter((replica) => isLive(brokers, replica) && !isStopped(replica)).length >= majorityOf(set.length)

/**
 * A counted replica whose node is back with another disk (rule 18). Not one whose node is away: it may come back with its
 * data. Never the last one, nor the leader: without them there is nothing to copy from.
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
 * The node whose change `step` must announce first, so that the leader commits by a joint quorum (rule 36). A majority of an even
 * set is a majority of every set that differs by one replica, so only a change of an odd set needs that.
 */
export const nodeToAnnounce = (partition: PartitionImage, step: Step): number | undefined => {
  if (countedReplicas(partition).length % 2 === 0) return undefined
  return step._tag === "Count" ? step.learner.node : step._tag === "Remove" ? step.node : undefined
}

/**
 * Whether a majority of the set after the change of `node` keeps up. If not, a joint quorum would block writes. `helps`: a replica
 * that acknowledges although it is not in the in-sync set.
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
 * Where a cancelled reassignment ends: at the original replicas. If an earlier release did not record them, the counted replicas
 * stay, except for the additional one of an exchange.
 */
export const cancelledTarget = (partition: PartitionImage): ReadonlyArray<number> => {
  if (originalOf(partition).length > 0) return originalOf(partition)
  const counted = countedReplicas(partition).map(({ node }) => node)
  if (partition.target.length === 0) return counted
  // With more than one too many it was on its way to fewer replicas, which is what is cancelled.
  if (counted.length !== partition.target.length + 1) return counted
  const surplus = counted.filter((node) => !partition.target.includes(node))
  // The leader goes last: it would have to hand over first.
  const going = surplus.find((node) => node !== partition.leader) ?? surplus[0]
  return counted.filter((node) => node !== going)
}
