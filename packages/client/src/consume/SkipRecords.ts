/** Finds the offset after a number of records. Markers, aborted records and gaps have offsets too, but do not count. */
import * as Effect from "effect/Effect"
import type { TopicPartition } from "../admin/GroupAdmin.ts"
import { offsetsOf, STABLE } from "../admin/LogOffsets.ts"
import type { ClientError } from "../connection/ClientError.ts"
import type { KafkaClient } from "../connection/KafkaClient.ts"
import { readPartition } from "./Fetch.ts"

/** Stops early at the end of the log, or at an open transaction. */
export const skipRecords = Effect.fnUntraced(function* (
  client: KafkaClient,
  { topic, partition }: TopicPartition,
  from: number,
  count: number
): Effect.fn.Return<{ readonly to: number; readonly skipped: number }, ClientError> {
  const { stable } = yield* offsetsOf(client, { topic, partition }, { stable: STABLE })
  let [to, skipped] = [from, 0]
  while (skipped < count) {
    const records = yield* readPartition(client, topic, partition, to, stable, 1)
    if (records.length === 0) break
    for (const { offset } of records.slice(0, count - skipped)) [to, skipped] = [offset + 1, skipped + 1]
  }
  return { to, skipped }
})
