/** Finds the offset after a number of records. Markers, aborted records and gaps have offsets too, but do not count. */
import * as Effect from "effect/Effect"
import type { TopicPartition } from "../admin/GroupAdmin.ts"
import { readOffsets, STABLE } from "../admin/LogOffsets.ts"
import { ClientError } from "../connection/ClientError.ts"
import type { KafkaClient } from "../connection/KafkaClient.ts"
import { pageOf } from "./Page.ts"
import { readNext } from "./RangeReader.ts"

const PAGE_BYTES = 1024 * 1024

/** Stops early at the end of the log, or at an open transaction. */
export const skipRecords = Effect.fnUntraced(function* (
  client: KafkaClient,
  { topic, partition }: TopicPartition,
  from: number,
  count: number
): Effect.fn.Return<{ readonly to: number; readonly skipped: number }, ClientError> {
  const { end } = (yield* readOffsets(client, [{ topic, partition }], { end: STABLE }))[0]!
  const { topicId } = yield* client.placement(topic)
  let [to, skipped] = [from, 0]
  for (let next = from; skipped < count && next < end;) {
    const range = { topic, topicId, partition, from: next, end }
    const page = pageOf(yield* readNext(client, range, { maxBytes: PAGE_BYTES, skipsGap: true }), range, PAGE_BYTES)
    if (page instanceof ClientError) return yield* page
    for (const { offset } of page.records.slice(0, count - skipped)) [to, skipped] = [offset + 1, skipped + 1]
    next = page.end
  }
  return { to, skipped }
})
