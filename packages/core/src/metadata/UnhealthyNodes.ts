/**
 * Unhealthy nodes: nodes that are up but cannot store records, because their disk is full or stalled.
 *
 * An unhealthy node is not fenced, so it keeps serving reads for partitions that no other node can lead. The controller
 * records the problem in the node's registration. After a restart, the node registers without it.
 */

import type { DiskProblem } from "../model/Registration.ts"
import { quorumOf } from "../replication/CommitQuorum.ts"
import type { RegisterNode } from "./Command.ts"
import type { BrokerImage, PartitionImage } from "./MetadataImage.ts"
import { countedReplicas, isLive, majorityOf } from "./Replicas.ts"

type Brokers = ReadonlyMap<number, BrokerImage>

export const isUnhealthy = (brokers: Brokers, node: number): boolean => brokers.get(node)?.diskProblem !== undefined

/** Returns whether the broker is neither fenced nor unhealthy. */
export const storesRecords = (broker: BrokerImage): boolean => !broker.fenced && broker.diskProblem === undefined

/**
 * Builds a new registration for the node, with or without the disk problem. Like any registration, it also unfences the
 * node.
 */
export const registrationWithDiskProblem = (broker: BrokerImage, problem: DiskProblem | undefined): RegisterNode => {
  const { fenced, registeredAt, ...registration } = broker
  return { _tag: "RegisterNode", ...registration, diskProblem: problem }
}

/**
 * Returns whether a majority of the partition's replicas can store records without the nodes that match `isOut`. If
 * not, replacing the leader would not help.
 */
export const isWritableWithout = (
  brokers: Brokers,
  partition: PartitionImage,
  isOut: (node: number) => boolean
): boolean => {
  const counted = countedReplicas(partition)
  const healthy = counted.filter((one) => !isOut(one.node) && isLive(brokers, one) && !isUnhealthy(brokers, one.node))
  return healthy.length >= majorityOf(counted.length)
}

/** Returns whether the partition's healthy replicas are too few for a commit, but suffice together with the full ones. */
export const needsFullReplicas = (brokers: Brokers, partition: PartitionImage, minInSync: number): boolean => {
  const counted = countedReplicas(partition)
  const problems = counted.filter((one) => isLive(brokers, one)).map(({ node }) => brokers.get(node)!.diskProblem)
  const healthy = problems.filter((problem) => problem === undefined).length
  const full = problems.filter((problem) => problem === "full").length
  const quorum = quorumOf(counted.length, minInSync)
  return healthy < quorum && healthy + full >= quorum
}
