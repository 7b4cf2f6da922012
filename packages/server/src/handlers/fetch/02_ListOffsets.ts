/**
 * ListOffsets (key 2): looks up an offset by timestamp, or the start or end of a partition.
 *
 * A timestamp finds exactly the first record at or after that time. Records at or beyond the readable end are hidden.
 * The special timestamps are:
 * - -1: latest (the high watermark, or the last stable offset with read_committed)
 * - -2: earliest
 * - -3: the record with the largest timestamp (v7)
 * - -4: earliest local (v8)
 * - -5, -6: the last offset of the tier (v9) and the first one after it (v11). An untiered topic has neither.
 *
 * A special timestamp that the request's version does not support gives UNSUPPORTED_VERSION for that partition, even if
 * the partition does not exist. The start and end offsets are returned without a timestamp.
 *
 * With the debugging replica id, -2, a follower responds too, and the latest offset is the replica's log end offset.
 *
 * Edge cases: a partition that is listed twice gets one response, with INVALID_REQUEST. An invalid isolation level
 * gives UNKNOWN_SERVER_ERROR for every partition, as in Kafka. The start of an empty log belongs to the current leader
 * epoch. A start in the tier has the epoch -1, which clients do not validate, because only the archive knows it.
 * @see KIP-79, KIP-207, KIP-734, KIP-1075
 */

import { hasRecords } from "@chronik-effect/core/metadata/Tiers.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { Partially } from "@chronik-effect/core/protocol/codec/Descriptor.ts"
import {
  ListOffsetsApi,
  type ListOffsetsRequest,
  type ListOffsetsResponse
} from "@chronik-effect/core/protocol/messages/02_ListOffsets.ts"
import { monotonicMsOf } from "@chronik-effect/platform/runtime/MonotonicTime.ts"
import { Clock, Effect } from "effect"
import { searchLog } from "../../replication/LogSearch.ts"
import type { Partition } from "../../replication/Partition.ts"
import { Partitions } from "../../replication/Partitions.ts"
import { TieredLogs } from "../../replication/TieredLogs.ts"
import type { Handler } from "../request/Handler.ts"
import { leaderEpochError } from "./LeaderEpochCheck.ts"
import { logReadError, readErrorCode } from "./ReadErrors.ts"

type PartitionRequest = ListOffsetsRequest["topics"][number]["partitions"][number]
type PartitionResponse = NonNullable<
  NonNullable<Partially<ListOffsetsResponse>["topics"]>[number]["partitions"]
>[number]

const LATEST = -1
const EARLIEST = -2
const MAX_TIMESTAMP = -3
const EARLIEST_LOCAL = -4
const LATEST_TIERED = -5
const EARLIEST_PENDING_UPLOAD = -6
/** The first request version that supports each special timestamp. */
const SINCE: ReadonlyMap<number, number> = new Map([
  [LATEST, 0],
  [EARLIEST, 0],
  [MAX_TIMESTAMP, 7],
  [EARLIEST_LOCAL, 8],
  [LATEST_TIERED, 9],
  [EARLIEST_PENDING_UPLOAD, 11]
])
const READ_COMMITTED = 1
const DEBUGGING_REPLICA = -2
/** Most clients give up on a request after 30 s, even if its `timeoutMs` is larger. */
const TIER_WAIT_MS_MAX = 20_000
const TIER_SEARCHES_MAX = 8

/** Leaves time for the response to arrive. */
const tierWaitMs = ({ timeoutMs }: ListOffsetsRequest): number =>
  timeoutMs > 0 ? Math.min(0.8 * timeoutMs, TIER_WAIT_MS_MAX) : TIER_WAIT_MS_MAX

const isKnown = (timestamp: number, apiVersion: number): boolean => {
  const since = timestamp < 0 ? SINCE.get(timestamp) : 0
  return since !== undefined && apiVersion >= since
}

export const make = Effect.gen(function* () {
  const partitions = yield* Partitions
  const tiers = yield* TieredLogs
  const clock = yield* Clock.Clock
  const handler: Handler<ListOffsetsRequest, ListOffsetsResponse> = {
    api: ListOffsetsApi,
    handle: Effect.fnUntraced(function* (request, { apiVersion }) {
      const repeated = repeatedPartitions(request)
      const responded = new Set<string>()
      const deadlineMs = monotonicMsOf(clock) + tierWaitMs(request)
      const leftMs = (): number => deadlineMs - monotonicMsOf(clock)
      const respond = (name: string, one: PartitionRequest): Effect.Effect<PartitionResponse> => {
        const reject = (errorCode: ErrorCode) => Effect.succeed(rejected(one.partitionIndex, errorCode))
        if (repeated.has(`${name}/${one.partitionIndex}`)) return reject(ErrorCode.INVALID_REQUEST)
        if (![0, READ_COMMITTED].includes(request.isolationLevel)) return reject(ErrorCode.UNKNOWN_SERVER_ERROR)
        if (!isKnown(one.timestamp, apiVersion)) return reject(ErrorCode.UNSUPPORTED_VERSION)
        const partition = partitions.readable(name, one.partitionIndex)
        if (typeof partition === "number") return reject(partition)
        const listed = listOne(partition, one, request, tiers, leftMs)
        return apiVersion < NOT_AVAILABLE_SINCE ? Effect.map(listed, toLegacyError) : listed
      }
      const topics = request.topics.map(({ name }) => ({ name, partitions: [] as Array<PartitionResponse> }))
      const all = topics.flatMap((topic, at) =>
        request.topics[at]!.partitions.filter(oncePerPartition(topic.name, responded)).map((one) => ({ topic, one }))
      )
      const hasTier = all.some(({ topic, one }) => hasRecords(partitions.find(topic.name, one.partitionIndex)?.tier))
      const concurrency = hasTier ? TIER_SEARCHES_MAX : 1
      const responses = yield* Effect.forEach(all, ({ topic, one }) => respond(topic.name, one), { concurrency })
      for (const [at, { topic }] of all.entries()) topic.partitions.push(responses[at]!)
      return { throttleTimeMs: 0, topics: apiVersion < EPOCH_SINCE ? topics.map(withoutEpochs) : topics }
    })
  }
  return handler
})

const NOT_AVAILABLE_SINCE = 5

const toLegacyError = (response: PartitionResponse): PartitionResponse =>
  response.errorCode === ErrorCode.OFFSET_NOT_AVAILABLE
    ? { ...response, errorCode: ErrorCode.LEADER_NOT_AVAILABLE }
    : response

/** The first version whose response has leader epochs. They must not be set in earlier versions. */
const EPOCH_SINCE = 4

const withoutEpochs = ({ name, partitions }: { name: string; partitions: ReadonlyArray<PartitionResponse> }) => ({
  name,
  partitions: partitions.map((response) => ({ ...response, leaderEpoch: -1 }))
})

const repeatedPartitions = (request: ListOffsetsRequest): ReadonlySet<string> => {
  const seen = new Set<string>()
  const repeated = new Set<string>()
  for (const { name, partitions } of request.topics) {
    for (const { partitionIndex } of partitions) {
      const key = `${name}/${partitionIndex}`
      if (seen.has(key)) repeated.add(key)
      seen.add(key)
    }
  }
  return repeated
}

const oncePerPartition =
  (topic: string, seen: Set<string>) =>
  ({ partitionIndex }: PartitionRequest): boolean => {
    const key = `${topic}/${partitionIndex}`
    if (seen.has(key)) return false
    seen.add(key)
    return true
  }

const rejected = (partitionIndex: number, errorCode: ErrorCode): PartitionResponse => ({
  partitionIndex,
  errorCode,
  timestamp: -1,
  offset: -1,
  leaderEpoch: -1
})

const found = (partition: Partition, offset: number, timestamp: number, leaderEpoch: number): PartitionResponse => ({
  partitionIndex: partition.partition,
  errorCode: ErrorCode.NONE,
  timestamp,
  offset,
  leaderEpoch
})

const foundAt = (partition: Partition, offset: number): PartitionResponse => {
  const { logEndOffset, leaderEpoch, store } = partition
  return found(partition, offset, -1, offset === logEndOffset ? leaderEpoch : store.epochs.epochAt(offset))
}

/**
 * Returns the oldest local offset. If an operator has deleted the oldest files of the only replica, that is the first
 * offset after them, as in Kafka. The log start itself stays, so the files can still be restored. A compacted topic gets
 * an error instead, because its oldest file may hold current values.
 */
const earliestLocal = (partition: Partition): number => {
  const { logStartOffset, localStartOffset, highWatermark, store, settings } = partition
  const skipsMissing = partition.isOnlyReplica && settings.deletes
  return Math.max(
    logStartOffset,
    localStartOffset,
    skipsMissing ? Math.min(store.firstPresentOffset, highWatermark) : 0
  )
}

const listOne = (
  partition: Partition,
  requested: PartitionRequest,
  { replicaId, isolationLevel }: ListOffsetsRequest,
  tiers: TieredLogs,
  leftMs: () => number
): Effect.Effect<PartitionResponse> => {
  const stale = leaderEpochError(requested.currentLeaderEpoch, partition.epoch)
  if (stale !== ErrorCode.NONE) return Effect.succeed(rejected(requested.partitionIndex, stale))
  const isDebugging = replicaId === DEBUGGING_REPLICA
  if (!partition.leads && !isDebugging)
    return Effect.succeed(rejected(requested.partitionIndex, ErrorCode.NOT_LEADER_OR_FOLLOWER))
  const { timestamp } = requested
  const end = isolationLevel === READ_COMMITTED ? partition.lastStableOffset : partition.highWatermark
  const nothing = found(partition, -1, -1, -1)
  // A new leader does not yet know how far the previous leaders had committed (KIP-207).
  // One that is cut off does not know how far its successor has.
  const { serves } = partition
  const notAvailable = rejected(
    requested.partitionIndex,
    serves ? ErrorCode.OFFSET_NOT_AVAILABLE : ErrorCode.NOT_LEADER_OR_FOLLOWER
  )
  const isEndKnown = (serves && partition.isEpochCommitted) || isDebugging
  const tier = hasRecords(partition.tier) ? partition.tier : undefined
  switch (timestamp) {
    case LATEST:
      if (!isEndKnown) return Effect.succeed(notAvailable)
      return Effect.succeed(found(partition, isDebugging ? partition.logEndOffset : end, -1, partition.leaderEpoch))
    case EARLIEST:
      return Effect.succeed(foundAt(partition, tier?.startOffset ?? earliestLocal(partition)))
    case EARLIEST_LOCAL:
      return Effect.succeed(foundAt(partition, earliestLocal(partition)))
    case LATEST_TIERED:
      return Effect.succeed(tier === undefined ? nothing : found(partition, tier.endOffset - 1, -1, tier.epoch))
    case EARLIEST_PENDING_UPLOAD:
      if (!partition.settings.isTiered) return Effect.succeed(nothing)
      return Effect.succeed(foundAt(partition, tier?.endOffset ?? earliestLocal(partition)))
  }
  if (timestamp === MAX_TIMESTAMP && !isEndKnown) return Effect.succeed(notAvailable)
  const wanted = timestamp === MAX_TIMESTAMP ? "largest" : timestamp
  return searchLog(tiers, partition, { timestamp: wanted, endOffset: end, leftMs }).pipe(
    Effect.map((hit) => {
      if (hit !== undefined) return found(partition, hit.offset, hit.timestamp, hit.leaderEpoch)
      // While the end is unknown, return an error instead of "no offset". A client that gets "no offset" starts at the
      // end, and would skip the records that are about to be committed.
      return isEndKnown ? nothing : notAvailable
    }),
    // The tier's reader logs the store's failures.
    Effect.catchTag("TierUnavailable", ({ message }) =>
      Effect.as(
        Effect.logDebug(`A timestamp lookup in ${partition.name} failed. ${message}`),
        rejected(requested.partitionIndex, ErrorCode.KAFKA_STORAGE_ERROR)
      )
    ),
    Effect.catchCause((cause) =>
      Effect.as(
        logReadError(partition, "A timestamp lookup", cause),
        rejected(requested.partitionIndex, readErrorCode(partition, cause))
      )
    )
  )
}
