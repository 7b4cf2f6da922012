/** A plain fetch loop, with which tests check a log independently of the product's reader. */

import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { collectRecords, fetchOnce, noRecordsError, visitBatches } from "@chronik-effect/client/consume/Fetch.ts"
import type { ReadRecord } from "@chronik-effect/core/record/Records.ts"
import { monotonicMs } from "@chronik-effect/platform/runtime/MonotonicTime.ts"
import * as Effect from "effect/Effect"
import { atLeader } from "./OnePartition.ts"

const FETCH_BYTES = 4 * 1024 * 1024

/**
 * Returns every record in [from, end) of a partition, in order, or fails.
 * With `enough`, it stops after the fetch that brings it to that many records.
 */
export const readPartition = (
  client: KafkaClient,
  topic: string,
  partition: number,
  from: number,
  end: number,
  enough: number = Number.POSITIVE_INFINITY
): Effect.Effect<ReadonlyArray<ReadRecord>, ClientError> =>
  Effect.gen(function* () {
    const records: Array<ReadRecord> = []
    const take = collectRecords(records, (offset) => offset >= from && offset < end)
    let offset = from
    let stalledMs: number | undefined
    while (offset < end && records.length < enough) {
      const fetched = yield* atLeader(client, topic, partition, (connection) =>
        Effect.flatMap(client.placement(topic), ({ topicId }) =>
          fetchOnce(connection, {
            topic,
            topicId,
            partition,
            offset,
            maxBytes: FETCH_BYTES,
            minBytes: 1,
            maxWaitMs: 500
          })
        )
      )
      const next = visitBatches(fetched, offset, take)
      if (typeof next !== "number") return yield* next
      const nowMs = yield* monotonicMs
      stalledMs = next > offset ? undefined : (stalledMs ?? nowMs)
      if (nowMs - (stalledMs ?? nowMs) > client.timeoutMs) return yield* noRecordsError(topic, partition, offset)
      offset = next
    }
    return records
  })
