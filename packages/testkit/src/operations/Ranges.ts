/** Reads a partition's offsets and ranges of its records through the kit's own client. */

import { END, readOffsets, STABLE, START } from "@chronik-effect/client/admin/LogOffsets.ts"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient, TopicMetadata } from "@chronik-effect/client/connection/KafkaClient.ts"
import { drain } from "@chronik-effect/client/consume/Drain.ts"
import { collectRecords } from "@chronik-effect/client/consume/Fetch.ts"
import { readNext } from "@chronik-effect/client/consume/RangeReader.ts"
import { Reader } from "@chronik-effect/client/consume/Reader.ts"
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
  if (from >= end) return
  const options = { maxBytes: FETCH_BYTES_MAX, isolationLevel: Number(committedOnly), skipsGap: true }
  // A range may come from a consumer's position, which can be beyond an open transaction.
  const [log] = yield* readOffsets(client, [{ topic, partition }], { end: committedOnly ? STABLE : END })
  const readable = Math.min(end, log!.end)
  const { topicId } = yield* client.retry(() => client.placement(topic, true))
  for (const rest = { topic, topicId, partition, from, end: readable }; rest.from < rest.end;) {
    const { batches, nextOffset } = yield* readNext(client, rest, options)
    for (const batch of batches) yield* visit(batch, 0) ?? Effect.void
    rest.from = nextOffset
  }
})

/** Returns the records of each range, with shared requests. The ranges must be readable. */
export const readRanges = Effect.fnUntraced(function* (
  client: KafkaClient,
  { name, topicId }: TopicMetadata,
  ranges: ReadonlyArray<Pick<Range, "partition" | "from" | "end">>,
  committedOnly: boolean
) {
  const reader = new Reader(client, yield* Effect.scope, { isolationLevel: Number(committedOnly) })
  const read = (range: (typeof ranges)[number]) => {
    const records: Array<ReadRecord> = []
    const collect = collectRecords(records, (offset) => offset >= range.from && offset < range.end)
    return Effect.as(
      drain(reader, { ...range, topic: name!, topicId }, (batch) => collect(batch, 0)),
      records
    )
  }
  return yield* Effect.forEach(ranges, read, { concurrency: "unbounded" })
}, Effect.scoped)

export interface Bounds {
  readonly start: number
  /** The last stable offset: where the oldest open transaction begins, or else `end`. */
  readonly stable: number
  readonly end: number
}

export const boundsOf = (
  client: KafkaClient,
  places: ReadonlyArray<Pick<Range, "topic" | "partition">>
): Effect.Effect<ReadonlyArray<Bounds>, ClientError> =>
  readOffsets(client, places, { start: START, stable: STABLE, end: END })

export const partitionsOf = ({ partitions }: TopicMetadata): ReadonlyArray<number> =>
  partitions.map((_, index) => index)
