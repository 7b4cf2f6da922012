/** Plans and executes the reset of a partition whose replicas are all lost (`core/metadata/PartitionReset`). */
import type { Rejection } from "@chronik-effect/core/metadata/Decide.ts"
import { decideReset } from "@chronik-effect/core/metadata/PartitionReset.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { Effect, Result } from "effect"
import type { MetadataStore } from "./MetadataStore.ts"
import { rejectionOf } from "./TopicCreation.ts"

export interface ResetResult extends Rejection {
  readonly restartOffset?: number
}

/** Plans the reset, and executes it if `execute` is set. On success the message describes the data loss. */
export const resetPartition = Effect.fnUntraced(function* (
  store: MetadataStore["Service"],
  name: string,
  number: number,
  execute: boolean
): Effect.fn.Return<ResetResult> {
  const image = store.image()
  const topic = image.topic(name)
  const partition = topic?.partitions[number]
  if (topic === undefined || partition === undefined) {
    return { errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, message: `Partition ${name}-${number} does not exist.` }
  }
  const decision = decideReset(image, topic, partition)
  if (Result.isFailure(decision)) return decision.failure
  const { command, description, restartOffset } = decision.success
  if (execute) {
    const result = yield* Effect.result(store.propose(command))
    if (Result.isFailure(result)) return rejectionOf(result.failure)
    if (result.success._tag === "Rejected") return result.success
    yield* Effect.logWarning(`Partition ${name}-${number} was reset on request. ${description}`)
  }
  return { errorCode: ErrorCode.NONE, message: description, restartOffset }
})
