/**
 * DeleteRecords (key 21): advances the log start offset of partitions. Responds when the new start offset is durable,
 * and returns it as the low watermark.
 *
 * Versions: v2 flexible.
 *
 * Edge cases:
 * - Offset -1 means the high watermark.
 * - A new leader that does not know the high watermark yet returns NOT_LEADER_OR_FOLLOWER, so that the client retries.
 * - An offset at or below the log start offset changes nothing and is not an error.
 * - A topic whose `cleanup.policy` is only `compact` gets POLICY_VIOLATION, unless it is mirrored or being restored.
 * - Internal topics get INVALID_TOPIC_EXCEPTION.
 * - Every error comes with a low watermark of -1.
 * @see KIP-107
 */

import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import {
  DeleteRecordsApi,
  type DeleteRecordsRequest,
  type DeleteRecordsResponse
} from "@chronik-effect/core/protocol/messages/21_DeleteRecords.ts"
import { Effect, type Scope } from "effect"
import { MetadataStore, PROPOSE_TIMEOUT_MS } from "../../metadata/MetadataStore.ts"
import type { Partition } from "../../replication/Partition.ts"
import { Partitions } from "../../replication/Partitions.ts"
import { type DeleteFromTier, tierDeleter } from "../../replication/TierStart.ts"
import type { Handler } from "../request/Handler.ts"

type RequestedPartition = DeleteRecordsRequest["topics"][number]["partitions"][number]
type Response = DeleteRecordsResponse["topics"][number]["partitions"][number]

const HIGH_WATERMARK = -1
const NO_WATERMARK = -1

export const make = Effect.gen(function* () {
  const partitions = yield* Partitions
  const metadata = yield* MetadataStore
  const handler: Handler<DeleteRecordsRequest, DeleteRecordsResponse> = {
    api: DeleteRecordsApi,
    handle: ({ topics, timeoutMs }) => {
      // Use the default timeout if the request's is 0, because the request must still wait for its fsync. In Kafka the
      // timeout covers only the wait for followers.
      const duration = timeoutMs > 0 ? timeoutMs : PROPOSE_TIMEOUT_MS
      const fromTier = tierDeleter(metadata, duration)
      return Effect.forEach(
        lastEntries(topics),
        ([name, requested]) =>
          Effect.forEach(
            requested.values(),
            (one) => deleteFrom(fromTier, partitions.serving(name, one.partitionIndex), one, duration),
            {
              concurrency: "unbounded"
            }
          ).pipe(Effect.map((responses) => ({ name, partitions: responses }))),
        { concurrency: "unbounded" }
      ).pipe(
        Effect.map((responses) => ({ throttleTimeMs: 0, topics: responses })),
        Effect.scoped
      )
    }
  }
  return handler
})

/** Reports the same rejections, and deletes nothing. */
export const makeValidator = Effect.map(
  Partitions,
  (partitions): Handler<DeleteRecordsRequest, DeleteRecordsResponse> => ({
    api: DeleteRecordsApi,
    handle: ({ topics }) =>
      Effect.succeed({
        topics: topics.map(({ name, partitions: requested }) => ({
          name,
          partitions: requested.map((one) => {
            const found = partitions.serving(name, one.partitionIndex)
            return rejected(one, typeof found === "number" ? found : rejectionOf(found, one.offset))
          })
        }))
      })
  })
)

/** Groups the request by topic and partition. If a partition is listed several times, the last entry wins. */
const lastEntries = (
  topics: DeleteRecordsRequest["topics"]
): ReadonlyMap<string, ReadonlyMap<number, RequestedPartition>> => {
  const entries = new Map<string, Map<number, RequestedPartition>>()
  for (const { name, partitions } of topics) {
    const requested = entries.getOrInsertComputed(name, () => new Map<number, RequestedPartition>())
    for (const one of partitions) requested.set(one.partitionIndex, one)
  }
  return entries
}

const rejected = ({ partitionIndex }: RequestedPartition, errorCode: ErrorCode): Response => ({
  partitionIndex,
  lowWatermark: NO_WATERMARK,
  errorCode
})

const rejectionOf = (partition: Partition, offset: number): ErrorCode => {
  if (partition.internal) return ErrorCode.INVALID_TOPIC_EXCEPTION
  if (partition.settings.forbidsDeleteRecords) return ErrorCode.POLICY_VIOLATION
  const mayBeStale = !partition.isEpochCommitted && partition.highWatermark < partition.logEndOffset
  if (mayBeStale && (offset === HIGH_WATERMARK || offset > partition.highWatermark))
    return ErrorCode.NOT_LEADER_OR_FOLLOWER
  if (offset < HIGH_WATERMARK || offset > partition.highWatermark) return ErrorCode.OFFSET_OUT_OF_RANGE
  return ErrorCode.NONE
}

const deleteFrom = (
  deleteFromTier: DeleteFromTier,
  partition: Partition | ErrorCode,
  requested: RequestedPartition,
  duration: number
): Effect.Effect<Response, never, Scope.Scope> => {
  if (typeof partition === "number") return Effect.succeed(rejected(requested, partition))
  const rejection = rejectionOf(partition, requested.offset)
  if (rejection !== ErrorCode.NONE) return Effect.succeed(rejected(requested, rejection))
  const offset = requested.offset === HIGH_WATERMARK ? partition.highWatermark : requested.offset
  const fromTier = deleteFromTier(partition, offset)
  return fromTier.pipe(
    Effect.andThen(() => partition.deleteRecords(offset)),
    // The topic may have become tiered meanwhile.
    Effect.andThen(fromTier),
    Effect.map(
      (): Response => ({
        partitionIndex: requested.partitionIndex,
        lowWatermark: partition.logStartOffset,
        errorCode: ErrorCode.NONE
      })
    ),
    Effect.timeoutOrElse({ duration, orElse: () => Effect.succeed(rejected(requested, ErrorCode.REQUEST_TIMED_OUT)) }),
    Effect.catchTag("AppendFailed", ({ errorCode }) => Effect.succeed(rejected(requested, errorCode)))
  )
}
