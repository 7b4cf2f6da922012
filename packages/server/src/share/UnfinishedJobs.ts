/**
 * Keeps the default retention time from deleting jobs that have not run. A retention that an operator has set still applies.
 *
 * A queue's group starts at the earliest offset. That config is in the metadata, so a cluster without queues asks no coordinator.
 */

import { retryTopicOf } from "@chronik-effect/client/jobs/JobTopics.ts"
import type { MetadataImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { shareVersion } from "@chronik-effect/core/metadata/ShareVersion.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { ShareReply } from "@chronik-effect/core/peer/PeerMessage.ts"
import { decodeDeliveryState, startOffsetOf } from "@chronik-effect/core/share/DeliveryState.ts"
import { keyOf } from "@chronik-effect/core/share/ShareRequest.ts"
import { Effect } from "effect"
import type { Hold, Holds } from "../storage/cleaning/Holds.ts"
import type { ShareServices } from "./ShareServices.ts"

const BROKER_TIMES = ["log.retention.ms", "log.retention.minutes", "log.retention.hours"]
const TIMEOUT_MS = 10_000

/** A group's first unfinished offsets, by partition. Undefined if they are unknown. */
type Starts = ReadonlyMap<string, number> | undefined

/** A group without members has no state for a new partition or a new retry topic, and will read them from the start. */
function startsOf(image: MetadataImage, groupId: string, { errorCode, partitions }: ShareReply): Starts {
  if (errorCode !== ErrorCode.NONE && errorCode !== ErrorCode.GROUP_ID_NOT_FOUND) return undefined
  const read = new Set(partitions.flatMap(({ topicId }) => image.topicById(topicId) ?? []))
  const retries = [...read].flatMap(({ name }) => image.topic(retryTopicOf(groupId, name)) ?? [])
  const starts = new Map<string, number>()
  for (const { topicId, partitions: all } of [...read, ...retries])
    for (const { partition } of all) starts.set(keyOf({ topicId, partition }), 0)
  for (const one of partitions) starts.set(keyOf(one), startOffsetOf(decodeDeliveryState(one.state)))
  return starts
}

/** Pure. A group with unknown offsets may need any record. */
export function holdsOf(groups: ReadonlyMap<string, Starts>): (partition: string) => Hold | undefined {
  const lowest = new Map<string, Hold>()
  for (const [group, starts] of groups) {
    if (starts === undefined) return () => ({ offset: 0, group, areOffsetsKnown: false })
    for (const [key, offset] of starts)
      if (offset < (lowest.get(key)?.offset ?? Number.POSITIVE_INFINITY))
        lowest.set(key, { offset, group, areOffsetsKnown: true })
  }
  return (partition) => lowest.get(partition)
}

/** Runs before each round of retention. While a coordinator is unavailable, its groups keep their last known offsets. */
export function unfinishedJobs({ metadata, callCoordinator }: ShareServices): Effect.Effect<Holds> {
  let groups = new Map<string, Starts>()
  const read = (groupId: string): Effect.Effect<unknown> =>
    Effect.map(callCoordinator({ _tag: "ReadShareState", groupId }), (reply) =>
      groups.set(groupId, startsOf(metadata.image(), groupId, reply) ?? groups.get(groupId))
    )
  return Effect.gen(function* () {
    const [image, broker] = [metadata.image(), metadata.brokerConfig()]
    const mayHaveQueues = shareVersion(image) > 0 && image.topic("__consumer_offsets") !== undefined
    const ids = (mayHaveQueues && !BROKER_TIMES.some((name) => broker.isSet(name)) ? [...image.groupConfigs] : [])
      .filter(([, configs]) => configs.get("share.auto.offset.reset")?.trim().toLowerCase() === "earliest")
      .map(([groupId]) => groupId)
    groups = new Map(ids.map((groupId) => [groupId, groups.get(groupId)]))
    if (ids.length > 0) yield* Effect.timeoutOption(Effect.forEach(ids, read, { concurrency: 16 }), TIMEOUT_MS)
    const holdOf = holdsOf(groups)
    return ({ identity }) =>
      ids.length === 0 || metadata.image().topicById(identity.topicId)?.configs.has("retention.ms")
        ? undefined
        : holdOf(keyOf(identity))
  })
}
