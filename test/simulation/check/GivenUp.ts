/**
 * Helpers for lost disks, whose loss allows an unconfirmed replica set change and an election by less than a majority.
 */

import { desiredMembershipOf, isLeaving } from "../../../packages/core/src/metadata/DesiredMembership.ts"
import type { MetadataImage } from "../../../packages/core/src/metadata/MetadataImage.ts"
import type { ReplicaId } from "../../../packages/core/src/replication/AppendRequest.ts"

/**
 * Whether the metadata shows the replica as lost: its node has another disk, or is being removed. Whether it was fenced
 * at the time of the decision is unknown.
 */
export const isGivenUp = (image: MetadataImage, { node, directoryId }: ReplicaId): boolean => {
  const broker = image.brokers.get(node)
  // A decision may be applied just after the command that adds the node again.
  if (broker === undefined) return desiredMembershipOf(image, node) !== undefined
  return isLeaving(image, node) || broker.directoryId !== directoryId
}

/** Returns the remaining replicas of a set if they are not a majority of it. */
export const fewLeft = (
  image: MetadataImage,
  counted: ReadonlyArray<ReplicaId>
): ReadonlyArray<ReplicaId> | undefined => {
  const left = counted.filter((replica) => !isGivenUp(image, replica))
  return left.length * 2 > counted.length ? undefined : left
}
