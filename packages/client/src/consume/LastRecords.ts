/** Finds the last records of a partition by counting, because compaction and transactions leave offsets without records. */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import * as Effect from "effect/Effect"
import { EARLIEST, LATEST, listOffset } from "../admin/TopicAdmin.ts"
import type { ClientError } from "../connection/ClientError.ts"
import type { KafkaClient } from "../connection/KafkaClient.ts"
import { recordsOf } from "./Fetch.ts"
import { RangeWalk } from "./RangeWalk.ts"

const isWithheld = ({ code }: ClientError): boolean => code === ErrorCode.OFFSET_NOT_AVAILABLE

/** Returns the offset at which the last `count` records start, or the log start if there are fewer. */
export const startOfLast = Effect.fnUntraced(function* (
  client: KafkaClient,
  topic: string,
  partition: number,
  count: number,
  isolationLevel: number = 1,
  knownEnd?: number
): Effect.fn.Return<number, ClientError> {
  const { topicId } = yield* client.placement(topic)
  const from = yield* listOffset(client, topic, partition, EARLIEST)
  let end = knownEnd ?? (yield* listOffset(client, topic, partition, LATEST, isolationLevel))
  const walk = new RangeWalk(
    client,
    { topic, topicId, partition, from, end },
    { backward: true, width: count, isolationLevel }
  )
  let missing = count
  while (missing > 0 && end - missing > from) {
    // The records of an unfinished restore cannot be counted, and a reader that follows the topic waits for them.
    const stretch = yield* Effect.catchIf(walk.step(), isWithheld, () => Effect.undefined)
    if (stretch === undefined) break
    for (const batch of stretch.batches) {
      const reader = recordsOf(batch, 0)
      if (!("next" in reader)) return yield* reader
      const offsets: Array<number> = []
      while (reader.next()) if (reader.offset >= stretch.from && reader.offset < end) offsets.push(reader.offset)
      if (offsets.length >= missing) return offsets.at(-missing)!
      missing -= offsets.length
    }
    end = stretch.from
  }
  return Math.max(from, end - missing)
})
