/** Where disks are given up, a set may change unconfirmed and fewer than a majority may elect (I5). */
import type { MetadataImage } from "../../../packages/core/src/metadata/MetadataImage.ts"
import { isLeaving } from "../../../packages/core/src/metadata/Standing.ts"
import type { ReplicaId } from "../../../packages/core/src/replication/Frame.ts"

/** By what the metadata says: its node has another disk, or an operator lets it go. Whether it was fenced at the decision is not known. */
export const isGivenUp = (image: MetadataImage, { node, directoryId }: ReplicaId): boolean => {
  const broker = image.brokers.get(node)
  return isLeaving(image, node) || (broker !== undefined && broker.directoryId !== directoryId)
}

/** Those that are left of a set, where they are no majority of it. */
export const fewLeft = (
  image: MetadataImage,
  counted: ReadonlyArray<ReplicaId>
): ReadonlyArray<ReplicaId> | undefined => {
  const left = counted.filter((replica) => !isGivenUp(image, replica))
  return left.length * 2 > counted.length ? undefined : left
}
