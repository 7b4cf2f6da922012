/**
 * Computes each leader's share of a node's `follower.replication.throttled.rate`.
 *
 * Replication is push-based, so the leaders enforce the limit. All leaders that are adding a replica to the node get an
 * equal share. They derive it from the metadata without coordinating, so an unused share is not redistributed.
 */
import { FOLLOWER_THROTTLED_RATE, rateOf } from "../config/ReassignmentThrottle.ts"
import type { MetadataImage } from "./MetadataImage.ts"

type Senders = ReadonlyMap<number, ReadonlySet<number>>

const sendersCache = new WeakMap<MetadataImage, Senders>()

/** Returns, for each node, the leaders of the replicas being added to it. */
const sendersOf = (image: MetadataImage): Senders => {
  const senders = new Map<number, Set<number>>()
  for (const { partitions } of image.topics()) {
    for (const { adding, leader } of partitions) {
      if (leader < 0) continue
      for (const node of adding) senders.set(node, (senders.get(node) ?? new Set<number>()).add(leader))
    }
  }
  sendersCache.set(image, senders)
  return senders
}

/** Returns one leader's share in bytes per second, or undefined if there is no limit. */
export const intakeShare = (image: MetadataImage, node: number): number | undefined => {
  const rateSetFor = (name: string) => image.brokerConfigs.get(name)?.get(FOLLOWER_THROTTLED_RATE.name)
  const rate = rateOf(rateSetFor(String(node)) ?? rateSetFor(""))
  if (rate === undefined) return undefined
  const senders = sendersCache.get(image) ?? sendersOf(image)
  return rate / (senders.get(node)?.size ?? 1)
}
