/**
 * DescribeLogDirs (key 35): returns this node's data directory, the space on its file system, and the size of each
 * partition. Null topics selects all partitions.
 *
 * Versions: v2 flexible; v3 top-level error code; v4 total and usable bytes, or -1 if unknown (an ephemeral node has no
 * file system); v5 cordoned directories, which are not supported.
 *
 * There is exactly one directory, so replicas never move between directories and `isFutureKey` is false. `offsetLag` is
 * how far the log end offset is behind the high watermark, which is 0 on a leader. As in Kafka, partitions that this
 * node does not host are omitted, and a new replica is listed from the start of its reassignment. A size includes the
 * batches in segment files and in the write-ahead log, but not indexes.
 * @see KIP-113, KIP-784, KIP-827
 */

import type { MetadataImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import {
  DescribeLogDirsApi,
  type DescribeLogDirsRequest,
  type DescribeLogDirsResponse
} from "@chronik-effect/core/protocol/messages/35_DescribeLogDirs.ts"
import { pace } from "@chronik-effect/platform/runtime/Slices.ts"
import { Effect } from "effect"
import { NodeConfig } from "../../config/NodeConfig.ts"
import { MetadataStore } from "../../metadata/MetadataStore.ts"
import { Partitions } from "../../replication/Partitions.ts"
import { PartitionStores } from "../../storage/log/PartitionStores.ts"
import type { Handler } from "../request/Handler.ts"

type TopicResponse = DescribeLogDirsResponse["results"][number]["topics"][number]
type PartitionResponse = TopicResponse["partitions"][number]
type RequestedTopic = NonNullable<DescribeLogDirsRequest["topics"]>[number]

const UNKNOWN_BYTES = -1

export const make = Effect.gen(function* () {
  const partitions = yield* Partitions
  const { context } = yield* PartitionStores
  const { disk, dataDirectory } = context

  const store = yield* MetadataStore
  const { nodeId } = yield* NodeConfig

  const replicaOf = (topic: string, partition: number): PartitionResponse | undefined => {
    const empty = { partitionIndex: partition, partitionSize: 0, offsetLag: 0, isFutureKey: false }
    const hosted = partitions.find(topic, partition)
    if (hosted === undefined)
      return store.image().topic(topic)?.partitions[partition]?.target.includes(nodeId) ? empty : undefined
    const offsetLag = Math.max(0, hosted.highWatermark - hosted.logEndOffset)
    return { ...empty, partitionSize: hosted.store.sizeBytes, offsetLag }
  }

  const describe = Effect.fnUntraced(function* (asked: ReadonlyArray<RequestedTopic>) {
    const topics = new Map<string, Map<number, PartitionResponse>>()
    for (const { topic, partitions: indexes } of asked) {
      for (const partition of indexes) {
        const replica = replicaOf(topic, partition)
        if (replica !== undefined) topics.set(topic, (topics.get(topic) ?? new Map()).set(partition, replica))
        yield* pace
      }
    }
    return [...topics].map(([name, replicas]): TopicResponse => ({ name, partitions: [...replicas.values()] }))
  })

  const handler: Handler<DescribeLogDirsRequest, DescribeLogDirsResponse> = {
    api: DescribeLogDirsApi,
    handle: ({ topics }) =>
      Effect.map(describe(topics ?? everything(store.image())), (responses) => {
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
      })
  }
  return handler
})

const everything = (image: MetadataImage): ReadonlyArray<RequestedTopic> =>
  Array.from(image.topics(), ({ name, partitions }) => ({
    topic: name,
    partitions: partitions.map(({ partition }) => partition)
  }))
