/**
 * Finds the last records of a partition. Compaction and transactions leave offsets without records, and Kafka's protocol
 * reads only forward, so this counts ever wider ranges before the end. It bisects a range that exceeds one fetch.
 */

import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import * as Effect from "effect/Effect"
import { EARLIEST, lastStableOffset, listOffset } from "./Admin.ts"
import type { ClientError } from "./ClientError.ts"
import type { Connection } from "./Connection.ts"
import { type FetchFrom, fetchOnce, recordsOf, visitBatches } from "./Fetch.ts"
import type { KafkaClient } from "./KafkaClient.ts"

const FETCH = { maxBytes: 256 * 1024, minBytes: 1, maxWaitMs: 0 }
const FETCHES_MAX = 64
const WIDENING = 16

/** Returns the offsets of the records before `end`, or undefined if one fetch does not have them all. */
const offsetsUntil = Effect.fnUntraced(
  function* (connection: Connection, from: FetchFrom, end: number) {
    const fetched = yield* fetchOnce(connection, from)
    const offsets: Array<number> = []
    const next = visitBatches(fetched, from.offset, (bytes, pos) => {
      const reader = recordsOf(bytes, pos)
      if (!("next" in reader)) return reader
      while (reader.next()) if (reader.offset >= from.offset && reader.offset < end) offsets.push(reader.offset)
      return undefined
    })
    if (typeof next !== "number") return yield* next
    return next >= end ? offsets : undefined
  },
  // Retention may have deleted the start of the range, and an import may withhold its records.
  Effect.catchIf(
    ({ code }) => code === ErrorCode.OFFSET_OUT_OF_RANGE || code === ErrorCode.OFFSET_NOT_AVAILABLE,
    () => Effect.undefined
  )
)

/** Returns an offset that `count` committed records follow. If they take more than one fetch, there may be fewer. */
export const startOfLast = Effect.fnUntraced(function* (
  client: KafkaClient,
  topic: string,
  partition: number,
  count: number
): Effect.fn.Return<number, ClientError> {
  const { topicId } = yield* client.placement(topic)
  /** The search stays above this offset: the log start, or the start of a range that was too large. */
  let floor = yield* listOffset(client, topic, partition, EARLIEST)
  const first = floor
  let end = yield* lastStableOffset(client, topic, partition)
  let [missing, width, bisects] = [count, count, false]
  for (let fetches = 0; fetches < FETCHES_MAX && missing > 0 && end - missing > floor; fetches++) {
    const offset = Math.max(floor, end - width)
    const offsets = yield* client.atLeader(topic, partition, (connection) =>
      offsetsUntil(connection, { ...FETCH, topic, topicId, partition, offset }, end)
    )
    if (offsets === undefined) [floor, bisects] = [offset, true]
    else if (offsets.length >= missing) return offsets.at(-missing)!
    else [end, missing] = [offset, missing - offsets.length]
    width = bisects ? Math.ceil((end - floor) / 2) : width * WIDENING
  }
  return Math.max(first, end - missing)
})
