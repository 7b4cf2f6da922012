/**
 * DeleteRecords (key 21): advances the log start offset of partitions. Responds when the new start offset is durable,
 * and returns it as the low watermark.
 *
 * Versions: v2 flexible.
 *
 * Edge cases:
 * - Offset -1 means the high watermark.
 * - An offset at or below the log start offset changes nothing and is not an error.
 * - A topic whose `cleanup.policy` is only `compact` gets POLICY_VIOLATION.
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
import { Effect } from "effect"
import { PROPOSE_TIMEOUT_MS } from "../metadata/MetadataStore.ts"
import type { Partition } from "../replication/Partition.ts"
import { Partitions } from "../replication/Partitions.ts"
import type { Handler } from "./Handler.ts"

type Asked = DeleteRecordsRequest["topics"][number]["partitions"][number]
type Answer = DeleteRecordsResponse["topics"][number]["partitions"][number]

const HIGH_WATERMARK = -1
const NO_WATERMARK = -1

export const make = Effect.gen(function* () {
  const partitions = yield* Partitions
  const handler: Handler<DeleteRecordsRequest, DeleteRecordsResponse> = {
    api: DeleteRecordsApi,
    handle: ({ topics, timeoutMs }) =>
      Effect.forEach(
        lastWords(topics),
        ([name, asked]) =>
          Effect.forEach(asked.values(), (one) => cut(partitions.serving(name, one.partitionIndex), one, timeoutMs), {
            concurrency: "unbounded"
          }).pipe(Effect.map((answers) => ({ name, partitions: answers }))),
        { concurrency: "unbounded" }
      ).pipe(Effect.map((answers) => ({ throttleTimeMs: 0, topics: answers })))
  }
  return handler
})

/** Groups the request by topic and partition. If a partition is listed several times, the last entry wins. */
const lastWords = (topics: DeleteRecordsRequest["topics"]): ReadonlyMap<string, ReadonlyMap<number, Asked>> => {
  const words = new Map<string, Map<number, Asked>>()
  for (const { name, partitions } of topics) {
    const asked = words.get(name) ?? new Map<number, Asked>()
    words.set(name, asked)
    for (const one of partitions) asked.set(one.partitionIndex, one)
  }
  return words
}

const refused = ({ partitionIndex }: Asked, errorCode: ErrorCode): Answer => ({
  partitionIndex,
  lowWatermark: NO_WATERMARK,
  errorCode
})

const refusalOf = (partition: Partition, offset: number): ErrorCode => {
  if (partition.internal) return ErrorCode.INVALID_TOPIC_EXCEPTION
  if (!partition.settings.deletes) return ErrorCode.POLICY_VIOLATION
  if (offset < HIGH_WATERMARK || offset > partition.highWatermark) return ErrorCode.OFFSET_OUT_OF_RANGE
  return ErrorCode.NONE
}

const cut = (partition: Partition | ErrorCode, asked: Asked, timeoutMs: number): Effect.Effect<Answer> => {
  if (typeof partition === "number") return Effect.succeed(refused(asked, partition))
  const refusal = refusalOf(partition, asked.offset)
  if (refusal !== ErrorCode.NONE) return Effect.succeed(refused(asked, refusal))
  const offset = asked.offset === HIGH_WATERMARK ? partition.highWatermark : asked.offset
  return partition.deleteRecords(offset).pipe(
    Effect.map(
      (lowWatermark): Answer => ({ partitionIndex: asked.partitionIndex, lowWatermark, errorCode: ErrorCode.NONE })
    ),
    Effect.timeoutOrElse({
      // A request with timeout 0 still waits for its fsync. In Kafka the timeout covers only the wait for followers.
      duration: timeoutMs > 0 ? timeoutMs : PROPOSE_TIMEOUT_MS,
      orElse: () => Effect.succeed(refused(asked, ErrorCode.REQUEST_TIMED_OUT))
    }),
    Effect.catchTags({
      AppendFailed: ({ errorCode }) => Effect.succeed(refused(asked, errorCode)),
      WalFailed: () => Effect.succeed(refused(asked, ErrorCode.KAFKA_STORAGE_ERROR))
    })
  )
}
