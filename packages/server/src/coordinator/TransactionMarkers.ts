/**
 * Writes transaction markers to the partitions that this node leads. For `__consumer_offsets`, it sends a command to
 * the group state machine, which writes the marker itself.
 */

import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { OFFSETS_TOPIC } from "@chronik-effect/core/model/TopicRoles.ts"
import type { TransactionRequest } from "@chronik-effect/core/peer/PeerMessage.ts"
import { buildMarkerBatch } from "@chronik-effect/core/record/ControlRecord.ts"
import { Context, Effect, Layer } from "effect"
import { WallClock } from "../actor/WallClock.ts"
import { Dependency } from "../observe/Recorder.ts"
import { RequestStages } from "../observe/RequestStages.ts"
import type { Append } from "../replication/Append.ts"
import type { Partition } from "../replication/Partition.ts"
import { Partitions } from "../replication/Partitions.ts"
import { GroupCoordinator } from "./GroupCoordinator.ts"

export interface TopicPartition {
  readonly topic: string
  readonly partition: number
}

export type EndOfTransaction = Omit<Extract<TransactionRequest, { readonly _tag: "End" }>, "_tag" | "topics">

export class TransactionMarkers extends Context.Service<
  TransactionMarkers,
  {
    /** Writes one marker. Returns NONE once it is committed. */
    readonly write: (topic: string, partition: number, end: EndOfTransaction) => Effect.Effect<ErrorCode>
    /** Writes a marker to each partition. The results are in the order of `partitions`. */
    readonly writeAll: (
      partitions: ReadonlyArray<TopicPartition>,
      end: EndOfTransaction
    ) => Effect.Effect<ReadonlyArray<ErrorCode>>
  }
>()("chronik/TransactionMarkers") {
  static readonly layer: Layer.Layer<TransactionMarkers, never, Partitions | GroupCoordinator | WallClock> =
    Layer.effect(
      TransactionMarkers,
      Effect.gen(function* () {
        const partitions = yield* Partitions
        const groups = yield* GroupCoordinator
        const { stampMs } = yield* WallClock
        const write = (topic: string, number: number, end: EndOfTransaction): Effect.Effect<ErrorCode> =>
          Effect.suspend(() => {
            if (topic === OFFSETS_TOPIC) return Effect.map(groups.endTransaction(number, end), partitionError)
            const partition = partitions.serving(topic, number)
            if (typeof partition === "number") return Effect.succeed(partition)
            const batch = buildMarkerBatch({ ...end, timestamp: stampMs() })
            return appendMarker(partition, batch, end.transactionVersion)
          })
        return TransactionMarkers.of({
          write,
          writeAll: (all, end) =>
            Effect.forEach(all, ({ topic, partition }) => write(topic, partition, end), { concurrency: "unbounded" })
        })
      })
    )
}

const appendMarker = (partition: Partition, batch: Uint8Array, version: number): Effect.Effect<ErrorCode> =>
  Effect.flatMap(RequestStages, (stages) => {
    const onAppend = (append: Append) =>
      stages.called(Dependency.coordinator, { name: partition.name, waitsFor: () => partition.waitOf(append).waitsFor })
    return partition
      .appendBatch(batch, version, onAppend)
      .pipe(
        Effect.match({ onSuccess: () => ErrorCode.NONE, onFailure: (error) => error.errorCode }),
        Effect.ensuring(Effect.sync(() => stages.returned()))
      )
  })

/**
 * Maps coordinator errors to partition errors. The sender deals only with partitions, so a group coordinator that is
 * not ready is reported as not being the leader.
 */
const partitionError = (errorCode: ErrorCode): ErrorCode => {
  switch (errorCode) {
    case ErrorCode.COORDINATOR_NOT_AVAILABLE:
    case ErrorCode.COORDINATOR_LOAD_IN_PROGRESS:
    case ErrorCode.NOT_COORDINATOR:
      return ErrorCode.NOT_LEADER_OR_FOLLOWER
    default:
      return errorCode
  }
}
