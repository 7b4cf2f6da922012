/**
 * A node's desired membership, as set by an operator: whether it belongs to the cluster, and whether it votes in the
 * metadata quorum. It is stored as a chronik-effect-specific broker config, so that every node and every controller
 * knows it.
 *
 * ```
 * member    belongs to the cluster, and votes if there are few voters
 * voter     always votes
 * observer  never votes
 * leaving   gets no new replicas; once its replicas have moved away, it becomes gone
 * gone      may not rejoin
 * ```
 * If the config is not set, a node that the other nodes list in `--peer` is a voter, and any other node is unknown.
 *
 * Other modules act on the value: `controller/Decommission` moves partitions away, and `node/VoterPlan` changes the
 * voters.
 */
import { type AlterConfigs, ConfigOp, ConfigResource } from "./Command.ts"
import type { MetadataImage } from "./MetadataImage.ts"

export const MEMBERSHIP_CONFIG = "cluster.standing"

export const DESIRED_MEMBERSHIPS = ["member", "voter", "observer", "leaving", "gone"] as const
export type DesiredMembership = (typeof DESIRED_MEMBERSHIPS)[number]

export const desiredMembershipOf = (image: MetadataImage, node: number): DesiredMembership | undefined => {
  const value = image.brokerConfigs.get(String(node))?.get(MEMBERSHIP_CONFIG)
  // Treat an unregistered node as gone. A decommission request may be applied after the node was unregistered, and must
  // not bring the node back.
  if (value === "leaving" && !image.brokers.has(node)) return "gone"
  return DESIRED_MEMBERSHIPS.find((known) => known === value)
}

/** Returns whether the node is leaving or has left, so that no new replicas may be placed on it. */
export const isLeaving = (image: MetadataImage, node: number): boolean => {
  const membership = desiredMembershipOf(image, node)
  return membership === "leaving" || membership === "gone"
}

export const membershipCommand = (node: number, membership: DesiredMembership): AlterConfigs => ({
  _tag: "AlterConfigs",
  resourceType: ConfigResource.BROKER,
  resource: String(node),
  changes: [{ name: MEMBERSHIP_CONFIG, op: ConfigOp.SET, value: membership }]
})
