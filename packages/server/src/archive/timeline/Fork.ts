/** Leaves a timeline that another cluster may use, and continues on its packs (rule 3 in docs/internals/timelines.md). */

import { clusterStateOf } from "@chronik-effect/core/archive/ClusterState.ts"
import { hasExpired } from "@chronik-effect/core/archive/Expiry.ts"
import type { Timeline } from "@chronik-effect/core/archive/Format.ts"
import { parseEntryName } from "@chronik-effect/core/archive/Names.ts"
import type { ForkOrigin } from "@chronik-effect/core/archive/OpeningPlan.ts"
import { assert } from "@chronik-effect/core/base/Assert.ts"
import type { TierChange } from "@chronik-effect/core/metadata/Command.ts"
import type { MetadataImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { hasRecords, isTiered, type PartitionTier, tierOf, tiersOf } from "@chronik-effect/core/metadata/Tiers.ts"
import { readNotices } from "@chronik-effect/transfer/archive/TimelineFacts.ts"
import { Array as Arrays, Effect } from "effect"
import type { Partitions } from "../../replication/Partitions.ts"
import { TIER_CHANGES_MAX } from "../../replication/TierStart.ts"
import type { JournalError, JournalParts, JournalWriter } from "../journal/JournalWriter.ts"
import {
  commitOwnership,
  confirmSince,
  isInImage,
  listJournalEnd,
  METADATA_TIMEOUT_MS,
  type Ownership,
  ownershipsOf,
  Unconfirmed,
  variableOf
} from "../journal/Ownership.ts"
import { lacksTiers } from "../journal/TierCoverage.ts"
import { randomId } from "../service/RandomId.ts"
import { findBase, readParent, type StaleTier } from "./ForkBase.ts"
import { deletedRanges, forkNote, leftBehind } from "./ForkNote.ts"
import { claimTimeline, inherit } from "./Inheritance.ts"
import { expiredTimeline } from "./OtherTimelines.ts"
import { documentOf } from "./Start.ts"

const tiersOnDisk = (
  image: MetadataImage,
  timeline: string,
  recovered: Partitions["Service"] | undefined
): ReadonlyArray<StaleTier> =>
  [...image.topics()].filter(isTiered).flatMap(({ name: topic, topicId, partitions }) =>
    partitions.map(({ partition }) => {
      const tier = tierOf(image, topicId, partition) ?? { startOffset: 0, endOffset: 0, epoch: -1 }
      const localOffset = recovered?.findById(topicId, partition)?.localStartOffset
      return { ...tier, timeline, topic, topicId, partition, localOffset }
    })
  )

/** Records the decision, which also deposes every archiver of the parent. An interrupted fork keeps its document. */
const leave = Effect.fnUntraced(function* (
  parts: JournalParts,
  image: MetadataImage,
  before: Ownership,
  wanted: Timeline
): Effect.fn.Return<JournalWriter, JournalError> {
  const { store, metadata } = parts
  assert(wanted.parent === before.timeline, "a fork must continue the timeline that it leaves")
  const { fork: earlier } = before
  const begun = ownershipsOf(image).find(({ timeline }) => timeline === earlier?.id)
  // A copy that was made during the fork may have finished it.
  const isFree =
    earlier !== undefined &&
    begun?.head === undefined &&
    !(yield* listJournalEnd(store, begun ?? { timeline: earlier.id, writers: [] })).hasForeign
  const fork = isFree ? earlier : wanted
  const left = yield* commitOwnership(metadata, before, { ...before, fork, writers: [randomId()] })
  const current = metadata.image()
  const hasBegun = ownershipsOf(current).some(({ timeline, head }) => timeline === fork.id && head !== undefined)
  if (hasBegun || !isInImage(left, current)) return yield* new Unconfirmed()
  return yield* claimTimeline(parts, current, fork)
})

/** The tiers advance before the fork is committed, so that no round can drop records which the metadata lacks. */
const advance = Effect.fnUntraced(function* (
  { metadata }: JournalParts,
  image: MetadataImage,
  { ownership }: JournalWriter,
  advanced: ReadonlyArray<PartitionTier>
): Effect.fn.Return<void, Unconfirmed> {
  const changes = advanced.map((tier): TierChange => {
    const { topicId, partition, startOffset, endOffset, timeline, epoch } = tier
    const { leaderEpoch } = image.topicById(topicId)!.partitions[partition]!
    const end = hasRecords(tier) ? { endOffset, timeline, epoch } : null
    return { topicId, partition, leaderEpoch, startOffset, end }
  })
  for (const tiers of Arrays.chunksOf(changes, TIER_CHANGES_MAX)) {
    const command = { _tag: "AdvanceTiers", tiers, archiver: variableOf(ownership) } as const
    yield* Effect.mapError(metadata.propose(command, METADATA_TIMEOUT_MS), () => new Unconfirmed())
  }
  for (const { topicId, partition, startOffset, endOffset } of advanced) {
    const tier = tierOf(metadata.image(), topicId, partition)
    if (tier === undefined || tier.startOffset < startOffset || tier.endOffset < endOffset)
      return yield* new Unconfirmed()
  }
})

/** `recovered` has this node's logs, if `cluster recover` or `salvage` has made it the whole cluster. */
export const forkJournal = Effect.fnUntraced(function* (
  parts: JournalParts,
  image: MetadataImage,
  before: Ownership,
  origin: ForkOrigin,
  recovered: Partitions["Service"] | undefined
): Effect.fn.Return<JournalWriter, JournalError> {
  const { store, metadata } = parts
  const describe = (inherits: boolean): Effect.Effect<Timeline, JournalError> =>
    documentOf(parts, image, randomId(), { _tag: "Fork", left: before, origin, inherits })
  const head = parseEntryName(before.head ?? "")
  const isGone = hasExpired({ notices: yield* readNotices(store, before.timeline) })
  if (isGone && tiersOf(image).length > 0) return yield* expiredTimeline(store, before.timeline)
  if (head === undefined || isGone) return yield* leave(parts, image, before, yield* describe(false))
  const tiers = tiersOnDisk(image, before.timeline, recovered)
  if (recovered !== undefined && image.brokers.size <= 1 && tiers.some((one) => one.localOffset === undefined))
    return yield* new Unconfirmed("The node has not opened its tiered partitions yet.")
  // The parent's newest catalog must not stay in memory beside the two that `inherit` holds.
  const { found, behind, base } = yield* Effect.gen(function* () {
    const parent = yield* readParent(store, before.timeline, head)
    const found = yield* findBase(store, parent, tiers)
    return { found, behind: leftBehind(parent, image, recovered), base: parent.versions[0]?.name }
  })
  yield* confirmSince(metadata, image)
  if (found.lacking.length > 0) return yield* lacksTiers(store.location, found.lacking, before.location)
  const note = forkNote(origin, before.timeline, behind, deletedRanges(found))
  const journal = yield* leave(parts, image, before, { ...(yield* describe(true)), note })
  yield* Effect.logWarning(
    `This cluster leaves timeline ${before.timeline}, and continues as ${journal.timeline.id}. ${note}`
  )
  for (const ranges of Arrays.chunksOf(behind, 100))
    yield* Effect.logInfo(`Only timeline ${before.timeline} has its records of ${ranges.join(", ")}.`)
  const advanced = found.advanced.map(({ after }) => after)
  yield* advance(parts, image, journal, advanced)
  const state = clusterStateOf(image, metadata.brokerConfig())
  yield* inherit(parts, journal, { base, state, logs: found.logs })
  return journal
})
