/**
 * OffsetForLeaderEpoch (key 23): returns the end offset of a leader epoch, so that a client can detect whether records
 * that it read were later truncated.
 *
 * The response has the largest epoch that is not above the requested epoch, and the offset at which the next epoch
 * starts. The current epoch ends at the log end offset. An unknown epoch gets (-1, -1) and no error. An epoch older
 * than the first known epoch ends where that first epoch starts.
 * @see KIP-101, KIP-320
 */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import {
  OffsetForLeaderEpochApi,
  type OffsetForLeaderEpochRequest,
  type OffsetForLeaderEpochResponse
} from "@chronik-effect/core/protocol/messages/23_OffsetForLeaderEpoch.ts"
import { Effect } from "effect"
import { Partitions } from "../../replication/Partitions.ts"
import type { Handler } from "../request/Handler.ts"
import { endOfEpoch, leaderEpochError } from "./LeaderEpochCheck.ts"

type RequestedPartition = OffsetForLeaderEpochRequest["topics"][number]["partitions"][number]

export const make = Effect.gen(function* () {
  const partitions = yield* Partitions

  const respond = (topic: string, requested: RequestedPartition) => {
    const rejected = (errorCode: ErrorCode) => ({
      partition: requested.partition,
      errorCode,
      leaderEpoch: -1,
      endOffset: -1
    })
    const partition = partitions.readable(topic, requested.partition)
    if (typeof partition === "number") return rejected(partition)
    // A half-restored log would look truncated.
    if (partition.leads && partition.settings.isRestoring) return rejected(ErrorCode.OFFSET_NOT_AVAILABLE)
    const stale = leaderEpochError(requested.currentLeaderEpoch, partition.epoch)
    if (stale !== ErrorCode.NONE) return rejected(stale)
    if (!partition.serves) return rejected(ErrorCode.NOT_LEADER_OR_FOLLOWER)
    const found = endOfEpoch(partition, requested.leaderEpoch)
    return {
      partition: requested.partition,
      errorCode: ErrorCode.NONE,
      leaderEpoch: found.leaderEpoch,
      endOffset: found.endOffset
    }
  }

  const handler: Handler<OffsetForLeaderEpochRequest, OffsetForLeaderEpochResponse> = {
    api: OffsetForLeaderEpochApi,
    handle: (request) =>
      Effect.sync(() => ({
        throttleTimeMs: 0,
        topics: request.topics.map((topic) => ({
          topic: topic.topic,
          partitions: topic.partitions.map((requested) => respond(topic.topic, requested))
        }))
      }))
  }
  return handler
})
