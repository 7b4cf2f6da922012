/** Reads a partition's offsets and ranges of its records through the kit's own client. */

import { EARLIEST, LATEST, listOffset } from "@chronik-effect/client/Admin.ts"
import { type ClientError, clientError } from "@chronik-effect/client/ClientError.ts"
import { fetchOnce, recordsOf, visitBatches } from "@chronik-effect/client/Fetch.ts"
import type { KafkaClient, TopicMetadata } from "@chronik-effect/client/KafkaClient.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { ReadRecord } from "@chronik-effect/core/record/Records.ts"
import { Effect } from "effect"

const FETCH_BYTES_MAX = 1024 * 1024

/** The offsets from `from` up to `end` (exclusive) of one partition. */
export interface Range {
  readonly topic: string
  readonly partition: number
  readonly from: number
  readonly end: number
  readonly committedOnly: boolean
}

/** Calls `visit` for each batch that overlaps a range, except markers and, with `committedOnly`, aborted batches. */
export const visitRange = Effect.fnUntraced(function* (
  client: KafkaClient,
  { topic, partition, from, end, committedOnly }: Range,
  visit: (bytes: Uint8Array, pos: number) => ClientError | undefined
): Effect.fn.Return<void, ClientError> {
  const limits = { maxBytes: FETCH_BYTES_MAX, minBytes: 0, maxWaitMs: 0, isolationLevel: Number(committedOnly) }
  for (let offset = from; offset < end; ) {
    const fetched = yield* client
      .atLeader(topic, partition, (connection) =>
        Effect.flatMap(client.placement(topic), ({ topicId }) =>
          fetchOnce(connection, { topic, topicId, partition, offset, ...limits })
        )
      )
      .pipe(Effect.catchIf(isOutOfRange, () => Effect.undefined))
    const next =
      fetched === undefined
        ? yield* listOffset(client, topic, partition, EARLIEST)
        : visitBatches(fetched, offset, visit)
    if (typeof next !== "number") return yield* next
    // Compaction can leave no batch between an offset and the end of the log.
    if (next <= offset) return
    offset = next
  }
})

const isOutOfRange = ({ code }: ClientError): boolean => code === ErrorCode.OFFSET_OUT_OF_RANGE

export const readRange = (client: KafkaClient, range: Range): Effect.Effect<Array<ReadRecord>, ClientError> =>
  Effect.suspend(() => {
    const records: Array<ReadRecord> = []
    const visited = visitRange(client, range, (bytes, pos) => {
      const reader = recordsOf(bytes, pos)
      if (!("next" in reader)) return reader
      while (reader.next()) {
        const { offset, timestamp } = reader
        if (offset < range.from || offset >= range.end) continue
        records.push({ offset, timestamp, key: reader.key(), value: reader.value(), headers: reader.headers() })
      }
      return reader.malformed ? clientError("protocol", `A batch is malformed: ${reader.problem}.`) : undefined
    })
    return Effect.as(visited, records)
  })

export interface Bounds {
  readonly start: number
  /** The last stable offset: where the oldest open transaction begins, or else `end`. */
  readonly stable: number
  readonly end: number
}

export const boundsOf = (client: KafkaClient, topic: string, partition: number): Effect.Effect<Bounds, ClientError> =>
  Effect.all({
    start: listOffset(client, topic, partition, EARLIEST),
    stable: listOffset(client, topic, partition, LATEST, 1),
    end: listOffset(client, topic, partition, LATEST)
  })

export const partitionsOf = ({ partitions }: TopicMetadata): ReadonlyArray<number> =>
  partitions.map((_, index) => index)
