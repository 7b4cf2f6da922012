/** Decides whether share groups are enabled. They stay off until every registered node supports them. */
import { displayText } from "../config/ConfigDefinition.ts"
import { nodesWithoutSupport } from "./KnownCommands.ts"
import type { MetadataImage } from "./MetadataImage.ts"

export const SHARE_FEATURE = "share.version"
/** Level 1 enables share groups (KIP-932), and level 2 adds dead-letter topics (KIP-1191). */
export const SHARE_VERSION_MAX = 2

const cache = new WeakMap<MetadataImage["brokers"], ReadonlyArray<number>>()

const olderNodes = (image: MetadataImage): ReadonlyArray<number> => {
  let nodes = cache.get(image.brokers)
  if (nodes === undefined) {
    nodes = nodesWithoutSupport(image, { _tag: "ShareGroups" })
    cache.set(image.brokers, nodes)
  }
  return nodes
}

/** Returns the effective level of the feature. It is cheap enough for every request. */
export const shareVersion = (image: MetadataImage): number =>
  olderNodes(image).length > 0 ? 0 : (image.features.get(SHARE_FEATURE) ?? SHARE_VERSION_MAX)

/** Returns a message if a node does not support share groups. */
export const shareSupportProblem = (image: MetadataImage): string | undefined => {
  const [node] = olderNodes(image)
  return node === undefined
    ? undefined
    : `Node ${node} runs a release without share groups. Upgrade or remove that node first.`
}

/** Returns why share groups are off, or undefined if they are enabled. */
export const shareDisabledReason = (image: MetadataImage): string | undefined =>
  shareVersion(image) > 0
    ? undefined
    : (shareSupportProblem(image) ??
      `Share groups are disabled. Set the feature ${SHARE_FEATURE} to ${SHARE_VERSION_MAX} to enable them.`)

const SHARE_CONFIG = /^(share|group\.share|errors\.deadletterqueue)\./

/**
 * Returns a message if one of the keys belongs to share groups, but a node does not support them. That node would reject
 * every later change to a topic or group that has an unknown config.
 */
export const shareConfigProblem = (names: Iterable<string>, image: MetadataImage): string | undefined => {
  const problem = shareSupportProblem(image)
  const name = problem && [...names].find((one) => SHARE_CONFIG.test(one))
  return name && `Cannot set ${displayText(name)}. ${problem}`
}
