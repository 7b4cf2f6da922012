/**
 * AlterReplicaLogDirs (key 34): requests that replicas move to another log directory of this node.
 *
 * A node has one data directory, so the request either names that directory and succeeds, or gets LOG_DIR_NOT_FOUND. As
 * in Kafka, the directory is checked before the partition. It must equal the absolute path that DescribeLogDirs
 * returns. If a partition is listed under two directories, the last entry wins.
 *
 * Versions: v2 flexible.
 * @see KIP-113
 */

import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import {
  AlterReplicaLogDirsApi,
  type AlterReplicaLogDirsRequest,
  type AlterReplicaLogDirsResponse
} from "@chronik-effect/core/protocol/messages/34_AlterReplicaLogDirs.ts"
import { pace } from "@chronik-effect/platform/runtime/Slices.ts"
import { Effect } from "effect"
import { Partitions } from "../../replication/Partitions.ts"
import { PartitionStores } from "../../storage/log/PartitionStores.ts"
import type { Handler } from "../request/Handler.ts"

export const make = Effect.gen(function* () {
  const partitions = yield* Partitions
  const { context } = yield* PartitionStores
  const { disk, dataDirectory } = context

  const errorCodeOf = (path: string, topic: string, partition: number): ErrorCode => {
    if (path !== disk.absolute(dataDirectory)) return ErrorCode.LOG_DIR_NOT_FOUND
    return partitions.find(topic, partition) === undefined ? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION : ErrorCode.NONE
  }

  const alter = Effect.fnUntraced(function* ({ dirs }: AlterReplicaLogDirsRequest) {
    const topics = new Map<string, Map<number, ErrorCode>>()
    for (const { path, topics: moved } of dirs) {
      for (const { name, partitions: indexes } of moved) {
        const responses = topics.getOrInsertComputed(name, () => new Map<number, ErrorCode>())
        for (const index of indexes) {
          responses.set(index, errorCodeOf(path, name, index))
          yield* pace
        }
      }
    }
    const results = Array.from(topics, ([topicName, responses]) => ({
      topicName,
      partitions: Array.from(responses, ([partitionIndex, errorCode]) => ({ partitionIndex, errorCode }))
    }))
    return { throttleTimeMs: 0, results }
  })

  const handler: Handler<AlterReplicaLogDirsRequest, AlterReplicaLogDirsResponse> = {
    api: AlterReplicaLogDirsApi,
    handle: alter
  }
  return handler
})
