/**
 * Asks the coordinators how far the share groups are, so that retention can keep their unfinished work
 * (`core/group/share/UnfinishedWork`). The metadata says whether any topic or group wants that, so a cluster without queues
 * asks no coordinator.
 */

import { retryTopicOf } from "@chronik-effect/client/jobs/JobTopics.ts"
import { DEAD_LETTER_TOPIC } from "@chronik-effect/core/config/GroupConfig.ts"
import { isSetOnBroker } from "@chronik-effect/core/config/TopicValues.ts"
import { listGroups } from "@chronik-effect/core/group/GroupViews.ts"
import {
  holdsOf,
  keepsByDefault,
  type Progress,
  type Starts,
  unfinishedModeOf
} from "@chronik-effect/core/group/share/UnfinishedWork.ts"
import type { MetadataImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { shareVersion } from "@chronik-effect/core/metadata/ShareVersion.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { OFFSETS_TOPIC } from "@chronik-effect/core/model/TopicRoles.ts"
import type { ShareReply } from "@chronik-effect/core/peer/PeerMessage.ts"
import { decodeDeliveryState, startOffsetOf } from "@chronik-effect/core/share/DeliveryState.ts"
import { keyOf } from "@chronik-effect/core/share/ShareRequest.ts"
import { Effect } from "effect"
import type { GroupCoordinator } from "../coordinator/GroupCoordinator.ts"
import type { Configs, ReadHolds } from "../storage/cleaning/Holds.ts"
import type { ShareServices } from "./ShareServices.ts"

const TIMEOUT_MS = 10_000

/** A dead letter that the broker has yet to write needs its original. */
function progressIn(stored: Uint8Array): Progress {
  const state = decodeDeliveryState(stored)
  const first = state.deadLetters.reduce((least, one) => Math.min(least, one.firstOffset), startOffsetOf(state))
  return { offset: Math.max(0, first), skippedTo: state.skippedTo ?? 0 }
}

/** A group without members has no state for a new partition or a new retry topic, and will read them from the start. */
function startsOf(image: MetadataImage, groupId: string, { errorCode, partitions }: ShareReply): Starts {
  if (errorCode !== ErrorCode.NONE && errorCode !== ErrorCode.GROUP_ID_NOT_FOUND) return undefined
  const read = new Set(partitions.flatMap(({ topicId }) => image.topicById(topicId) ?? []))
  const retries = [...read].flatMap(({ name }) => image.topic(retryTopicOf(groupId, name)) ?? [])
  const starts = new Map<string, Progress>()
  for (const { topicId, partitions: all } of [...read, ...retries])
    for (const { partition } of all) starts.set(keyOf({ topicId, partition }), { offset: 0, skippedTo: 0 })
  for (const one of partitions) starts.set(keyOf(one), progressIn(one.state))
  return starts
}

/** Serves `ListShareGroups`. A partition that has never had a record has no shard, and gets none for this. */
export const listShareGroups = Effect.fnUntraced(function* (
  { metadata, partitions }: ShareServices,
  coordinator: GroupCoordinator["Service"],
  numbers: ReadonlyArray<number>
): Effect.fn.Return<ShareReply> {
  const groupIds: Array<string> = []
  for (const number of numbers) {
    const log = partitions.servingById(metadata.image().topic(OFFSETS_TOPIC)?.topicId ?? "", number)
    if (typeof log !== "number" && log.isEpochCommitted && log.logEndOffset === 0) continue
    const shard = coordinator.shardAt(number)
    const listed = typeof shard === "number" ? shard : yield* shard.scan((all) => listGroups(all, [], ["share"]))
    if (typeof listed === "number") return { errorCode: listed, partitions: [] }
    for (const { groupId } of listed) groupIds.push(groupId)
  }
  return { errorCode: ErrorCode.NONE, partitions: [], groupIds }
})

/** Returns undefined unless every coordinator has responded. */
function allGroupIds({ metadata, call }: ShareServices): Effect.Effect<ReadonlyArray<string> | undefined> {
  const byLeader = Map.groupBy(metadata.image().topic(OFFSETS_TOPIC)?.partitions ?? [], ({ leader }) => leader)
  const replies = Effect.forEach(
    byLeader,
    ([leader, led]) => call(leader, { _tag: "ListShareGroups", partitions: led.map(({ partition }) => partition) }),
    { concurrency: "unbounded" }
  )
  return Effect.map(replies, (all) =>
    all.every(({ groupIds }) => groupIds !== undefined) ? all.flatMap(({ groupIds }) => groupIds!) : undefined
  )
}

function defaultGroupIds({ image, broker }: Configs): ReadonlyArray<string> {
  if (shareVersion(image) === 0 || image.topic(OFFSETS_TOPIC) === undefined) return []
  if (isSetOnBroker(broker, "retention.ms")) return []
  return [...image.groupConfigs]
    .filter(([, configs]) => configs.get("share.auto.offset.reset")?.trim().toLowerCase() === "earliest")
    .map(([groupId]) => groupId)
}

/**
 * Runs before each round of retention. With `auto`, an unknown group would stop retention in ordinary topics too, so
 * there it keeps its last known offsets while its coordinator is unavailable.
 */
export function unfinishedJobs(services: ShareServices): ReadHolds {
  const { metadata, callCoordinator } = services
  let lastKnown = new Map<string, Starts>()
  return Effect.fnUntraced(function* (previewed) {
    const configs = previewed ?? {
      image: metadata.image(),
      broker: metadata.brokerConfig(),
      topics: [...metadata.image().topics()]
    }
    const defaultIds = configs.topics.some(keepsByDefault) ? defaultGroupIds(configs) : []
    const isKept = configs.topics.some((topic) => unfinishedModeOf(topic) === "keep")
    const allIds = isKept ? yield* allGroupIds(services) : undefined
    const ids = new Set([...defaultIds, ...(allIds ?? [])])
    const current = new Map<string, Starts>()
    const read = (groupId: string): Effect.Effect<unknown> =>
      Effect.map(callCoordinator({ _tag: "ReadShareState", groupId }), (reply) =>
        current.set(groupId, startsOf(metadata.image(), groupId, reply))
      )
    if (ids.size > 0) yield* Effect.timeoutOption(Effect.forEach(ids, read, { concurrency: 16 }), TIMEOUT_MS)
    const byDefault = new Map(defaultIds.map((id) => [id, current.get(id) ?? lastKnown.get(id)]))
    if (previewed === undefined) lastKnown = byDefault
    const all = allIds && new Map(allIds.map((id) => [id, current.get(id)]))
    const image = metadata.image()
    const letterOwners = Map.groupBy(
      Array.from(isKept ? image.groupConfigs : [], ([groupId]) => groupId),
      (groupId) => image.groupConfig(groupId)?.get(DEAD_LETTER_TOPIC)?.trim() ?? ""
    )
    const holdOf = holdsOf({ all, byDefault, letterOwners })
    return ({ identity }, startOffset) => {
      const topic = (previewed?.image ?? metadata.image()).topicById(identity.topicId)
      return topic && holdOf(topic, identity.partition, startOffset)
    }
  })
}
