/**
 * A leader's part of a node's `follower.replication.throttled.rate`.
 *
 * Leaders push, so they keep the limit: all that have a new replica on the node take equal parts. They read that from the metadata and
 * tell each other nothing; a part that one leaves unused is nobody else's.
 */
import { INTAKE_RATE, rateOf } from "../config/MoveRate.ts"
import type { MetadataImage } from "./MetadataImage.ts"

type Senders = ReadonlyMap<number, ReadonlySet<number>>

const known = new WeakMap<MetadataImage, Senders>()

/** By node: who leads the replicas that are being added to it. */
const sendersOf = (image: MetadataImage): Senders => {
  const senders = new Map<number, Set<number>>()
  for (const { partitions } of image.topics()) {
    for (const { adding, leader } of partitions) {
      if (leader < 0) continue
      for (const node of adding) senders.set(node, (senders.get(node) ?? new Set<number>()).add(leader))
    }
  }
  known.set(image, senders)
  return senders
}

/** Bytes a second; undefined: no limit. */
export const intakeShare = (image: MetadataImage, node: number): number | undefined => {
  const setFor = (name: string) => image.brokerConfigs.get(name)?.get(INTAKE_RATE.name)
  const rate = rateOf(setFor(String(node)) ?? setFor(""))
  if (rate === undefined) return undefined
  const senders = known.get(image) ?? sendersOf(image)
  return rate / (senders.get(node)?.size ?? 1)
}
