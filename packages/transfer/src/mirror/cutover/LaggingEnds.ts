/** Before Kafka 2.2 (KIP-207), a new leader reports an outdated end offset until its followers have fetched. */

import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { readRound } from "@chronik-effect/client/consume/RangeReader.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { toAny } from "@chronik-effect/core/protocol/codec/Destination.ts"
import { ListOffsetsApi } from "@chronik-effect/core/protocol/messages/02_ListOffsets.ts"
import * as Effect from "effect/Effect"
import type { Bounds, ByPartition } from "../source/Bounds.ts"
import type { MirroredTopic } from "../state/Mirror.ts"
import { type MirrorReason, named } from "../state/MirrorReason.ts"

const RELIABLE_ENDS_VERSION = 5

/** A rejected fetch beyond an end confirms it. A hosted source may accept any offset, so the others are only unknown. */
export const unconfirmedEnds = Effect.fnUntraced(function* (
  source: KafkaClient,
  topics: ReadonlyArray<MirroredTopic>,
  bounds: ByPartition<Bounds>
): Effect.fn.Return<ReadonlyArray<MirrorReason>, ClientError> {
  const version = yield* source.at(toAny(), (at) => Effect.succeed(Number(at.versionOf(ListOffsetsApi))))
  if (version >= RELIABLE_ENDS_VERSION) return []
  const ranges = topics.flatMap(({ name: topic, sourceId: topicId, partitions: length }) =>
    Array.from({ length }, (_, partition) => {
      const from = bounds(topic, partition).end + 1
      return { topic, topicId, partition, from, end: from + 1 }
    })
  )
  const reads = yield* readRound(source, ranges, { maxBytes: 1 })
  return named(
    "end-offsets-unconfirmed",
    reads.flatMap((read, at) =>
      "code" in read && read.code === ErrorCode.OFFSET_OUT_OF_RANGE
        ? []
        : `${ranges[at]!.topic}-${ranges[at]!.partition}`
    )
  )
})
