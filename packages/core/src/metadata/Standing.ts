/**
 * What an operator wants of a node: whether it belongs to the cluster, and whether it votes on the metadata log. Kept among the configs
 * of the broker, under a name of our own, so that every node and every controller knows it.
 *
 * ```
 * member    takes part, and votes while few do     voter     votes in any case      observer  never votes
 * leaving   gets nothing new; what it has moves away, then it is gone               gone      is not taken in
 * ```
 * Nothing said: a node that others are started with (`--peer`) is a voter, and any other one is unknown.
 *
 * What follows from it is not here: `controller/Evacuation` moves partitions away, `node/VoterPlan` changes the voters.
 */
import { type AlterConfigs, ConfigOp, ConfigResource } from "./Command.ts"
import type { MetadataImage } from "./MetadataImage.ts"

export const STANDING_CONFIG = "cluster.standing"

export const STANDINGS = ["member", "voter", "observer", "leaving", "gone"] as const
export type Standing = (typeof STANDINGS)[number]

export const standingOf = (image: MetadataImage, node: number): Standing | undefined => {
  const value = image.brokerConfigs.get(String(node))?.get(STANDING_CONFIG)
  // An order that was decided while the node was known may be applied when it is forgotten: that brings nothing back.
  if (value === "leaving" && !image.brokers.has(node)) return "gone"
  return STANDINGS.find((known) => known === value)
}

/** The node is on its way out, or has left: nothing new is placed on it. */
export const isLeaving = (image: MetadataImage, node: number): boolean => {
  const standing = standingOf(image, node)
  return standing === "leaving" || standing === "gone"
}

export const standingCommand = (node: number, standing: Standing): AlterConfigs => ({
  _tag: "AlterConfigs",
  resourceType: ConfigResource.BROKER,
  resource: String(node),
  changes: [{ name: STANDING_CONFIG, op: ConfigOp.SET, value: standing }]
})
