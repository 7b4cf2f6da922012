/**
 * DescribeLogDirs (key 35): returns this node's data directory, the space on its file system, and the size of each
 * partition. Null topics selects all partitions.
 *
 * Versions: v2 flexible; v3 top-level error code; v4 total and usable bytes, or -1 if unknown (an ephemeral node has no
 * file system); v5 cordoned directories, which are not supported.
 *
 * There is exactly one directory, so replicas never move between directories and `isFutureKey` is false. `offsetLag` is
 * how far the log end offset is behind the high watermark, which is 0 on a leader. As in Kafka, partitions that this
 * node does not host are omitted. A size includes the batches in segment files and in the write-ahead log, but not
 * indexes.
 * @see KIP-113, KIP-784, KIP-827
 */

import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import {
  DescribeLogDirsApi,
  type DescribeLogDirsRequest,
  type DescribeLogDirsResponse
} from "@chronik-effect/core/protocol/messages/35_DescribeLogDirs.ts"
import { pace } from "@chronik-effect/platform/runtime/Slices.ts"
import { Effect } from "effect"
import type { Partition } from "../../replication/Partition.ts"
import { Partitions } from "../../replication/Partitions.ts"
import { PartitionStores } from "../../storage/log/PartitionStores.ts"
import type { Handler } from "../request/Handler.ts"

type TopicResponse = DescribeLogDirsResponse["results"][number]["topics"][number]

const UNKNOWN_BYTES = -1

export const make = Effect.gen(function* () {
  const partitions = yield* Partitions
  const { context } = yield* PartitionStores
  const { disk, dataDirectory } = context

  const describe = Effect.fnUntraced(function* (asked: Iterable<Partition>) {
    const topics = new Map<string, Array<TopicResponse["partitions"][number]>>()
    for (const partition of asked) {
      const responses = topics.get(partition.topic) ?? []
      topics.set(partition.topic, responses)
      responses.push({
        partitionIndex: partition.partition,
        partitionSize: partition.store.sizeBytes,
        offsetLag: Math.max(0, partition.highWatermark - partition.logEndOffset),
        isFutureKey: false
      })
      yield* pace
    }
    return [...topics].map(([name, responses]): TopicResponse => ({ name, partitions: responses }))
  })

  const handler: Handler<DescribeLogDirsRequest, DescribeLogDirsResponse> = {
    api: DescribeLogDirsApi,
    handle: ({ topics }) =>
      Effect.map(
        describe([...(topics === null ? partitions.all() : hostedPartitions(partitions, topics))]),
        (responses) => {
          const space = disk.space(dataDirectory)
          return {
            throttleTimeMs: 0,
            errorCode: ErrorCode.NONE,
            results: [
              {
                errorCode: ErrorCode.NONE,
                logDir: disk.absolute(dataDirectory),
                topics: responses,
                totalBytes: space?.totalBytes ?? UNKNOWN_BYTES,
                usableBytes: space?.usableBytes ?? UNKNOWN_BYTES,
                isCordoned: false
              }
            ]
          }
        }
      )
  }
  return handler
})

/** Returns the requested partitions that this node hosts, without duplicates. */
const hostedPartitions = (
  partitions: Partitions["Service"],
  topics: NonNullable<DescribeLogDirsRequest["topics"]>
): ReadonlySet<Partition> => {
  const found = new Set<Partition>()
  for (const { topic, partitions: indexes } of topics) {
    for (const index of indexes) {
      const partition = partitions.find(topic, index)
      if (partition !== undefined) found.add(partition)
    }
  }
  return found
}
