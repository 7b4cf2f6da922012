/** Finds the offset after a number of records. Markers, aborted records and gaps have offsets too, but do not count. */
import * as Effect from "effect/Effect"
import type { TopicPartition } from "../admin/GroupAdmin.ts"
import { PAGED, readOffsets, STABLE } from "../admin/LogOffsets.ts"
import { findTopics } from "../admin/TopicAdmin.ts"
import type { ClientError } from "../connection/ClientError.ts"
import type { KafkaClient } from "../connection/KafkaClient.ts"
import { visitPages } from "./RangePages.ts"

/** Returns a result for each start, in order. It stops early at the end of a log, or at an open transaction. */
export const skipRecords = Effect.fnUntraced(function* (
  client: KafkaClient,
  starts: ReadonlyArray<TopicPartition & { readonly from: number }>,
  count: number
): Effect.fn.Return<ReadonlyArray<{ readonly to: number; readonly skipped: number }>, ClientError> {
  const topics = yield* findTopics(
    client,
    starts.map(({ topic }) => topic)
  )
  const logs = yield* readOffsets(client, starts, { end: STABLE }, PAGED)
  const ranges = starts.map((start, at) => ({
    ...start,
    topicId: topics.get(start.topic)!.topicId,
    end: logs[at]!.end,
    found: { to: start.from, skipped: 0 }
  }))
  yield* visitPages(client, ranges, ({ records }, { found }) => {
    for (const { offset } of records.slice(0, count - found.skipped))
      [found.to, found.skipped] = [offset + 1, found.skipped + 1]
    return found.skipped < count ? "more" : "done"
  })
  return ranges.map(({ found }) => found)
})
