/** Where disks are given up, a set may change unconfirmed and fewer than a majority may elect (I5). */
import type { MetadataImage } from "../../../packages/core/src/metadata/MetadataImage.ts"
import { isLeaving, standingOf } from "../../../packages/core/src/metadata/Standing.ts"
import type { ReplicaId } from "../../../packages/core/src/replication/Frame.ts"

/** By what the metadata says: its node has another disk, or an operator lets it go. Whether it was fenced at the decision is not known. */
export const isGivenUp = (image: MetadataImage, { node, directoryId }: ReplicaId): boolean => {
  const broker = image.brokers.get(node)
  // A decision may be applied just behind the order that takes the node in again.
  if (broker === undefined) return standingOf(image, node) !== undefined
  return isLeaving(image, node) || broker.directoryId !== directoryId
}

/** Those that are left of a set, where they are no majority of it. */
export const fewLeft = (
  image: MetadataImage,
  counted: ReadonlyArray<ReplicaId>
): ReadonlyArray<ReplicaId> | undefined => {
  const left = counted.filter((replica) => !isGivenUp(image, replica))
  return left.length * 2 > counted.length ? undefined : left
}
