/**
 * The part of each tiered partition that the archive serves (docs/internals/tiered-storage.md). A tier is stored as the
 * metadata variable `tier/<topic id>/<partition>`, so a node knows where a log starts even while the store is down.
 */
import { booleanOf } from "../config/ConfigDefinition.ts"
import { ErrorCode } from "../model/ErrorCode.ts"
import type { AdvanceTiers, Command } from "./Command.ts"
import { EMPTY_DELTA } from "./MetadataDelta.ts"
import type { MetadataFields, MetadataImage, TopicImage } from "./MetadataImage.ts"
import { APPLIED, type Outcome, rejected } from "./Outcome.ts"
import { currentTimeline } from "./Ownerships.ts"
import { type Tier, VARIABLES } from "./Variables.ts"

export type { Tier } from "./Variables.ts"

const EMPTY: Tier = { startOffset: 0, endOffset: 0, timeline: "", epoch: -1 }

const keyOf = (topicId: string, partition: number): string => `${topicId}/${partition}`
const nameOf = (topicId: string, partition: number): string => VARIABLES.tier.nameOf(keyOf(topicId, partition))

export const isTiered = ({ configs }: Pick<TopicImage, "configs">): boolean =>
  booleanOf(configs.get("remote.storage.enable") ?? "false")

export const hasRecords = ({ startOffset, endOffset }: Tier = EMPTY): boolean => endOffset > startOffset

/** A partition of a tiered topic has no tier until its first records are offloaded or deleted. */
export const tierOf = (
  { variables }: Pick<MetadataImage, "variables">,
  topicId: string,
  partition: number
): Tier | undefined => {
  const tier = VARIABLES.tier.read({ variables }, keyOf(topicId, partition))
  return tier && Object.assign(tier, { timeline: currentTimeline(variables, tier.timeline) })
}

export interface PartitionTier extends Tier {
  readonly topic: string
  readonly topicId: string
  readonly partition: number
}

/** Returns the tiers that have records. */
export const tiersOf = (image: MetadataImage): ReadonlyArray<PartitionTier> =>
  [...image.topics()].filter(isTiered).flatMap(({ name: topic, topicId, partitions }) =>
    partitions.flatMap(({ partition }) => {
      const tier = tierOf(image, topicId, partition)
      return hasRecords(tier) ? [{ ...tier!, topic, topicId, partition }] : []
    })
  )

/** Skips a partition that has a new leader epoch or is no longer tiered, so the proposer must check the image. */
export const advanceTiers = (image: MetadataImage, { tiers, archiver }: AdvanceTiers): Outcome => {
  if (archiver !== null && image.variables.get(archiver.name) !== archiver.value)
    return rejected(ErrorCode.INVALID_UPDATE_VERSION, "Another archiver has taken over.")
  const variables = new Map(image.variables)
  for (const change of tiers) {
    const { topicId, partition } = change
    const topic = image.topicById(topicId)
    if (topic?.partitions[partition]?.leaderEpoch !== change.leaderEpoch || !isTiered(topic)) continue
    const before = tierOf({ variables }, topicId, partition) ?? EMPTY
    const { endOffset, timeline, epoch } = change.end && change.end.endOffset > before.endOffset ? change.end : before
    const startOffset = Math.max(before.startOffset, change.startOffset)
    const tier: Tier = { startOffset, endOffset: Math.max(startOffset, endOffset), timeline, epoch }
    variables.set(nameOf(topicId, partition), VARIABLES.tier.encode(tier))
  }
  return { fields: { variables }, delta: EMPTY_DELTA, result: APPLIED }
}

export const withoutTiers = (image: MetadataImage, topic: TopicImage): Partial<MetadataFields> => {
  if (!isTiered(topic)) return {}
  const variables = new Map(image.variables)
  for (const { partition } of topic.partitions) variables.delete(nameOf(topic.topicId, partition))
  return { variables }
}

/** Returns the command that gives a tier to a partition before it is created. Its log then begins at the tier's end. */
export const presetTier = (topicId: string, partition: number, tier: Tier): Command => ({
  _tag: "CompareAndSet",
  name: nameOf(topicId, partition),
  expected: null,
  value: VARIABLES.tier.encode(tier)
})

/** Returns the commands that remove the preset tiers of topics that were never created. */
export const dropUnusedTiers = (image: MetadataImage): ReadonlyArray<Command> =>
  VARIABLES.tier
    .keys(image)
    .filter((key) => !image.topicById(key.slice(0, key.lastIndexOf("/"))))
    .map((key) => VARIABLES.tier.change(image, undefined, key))
