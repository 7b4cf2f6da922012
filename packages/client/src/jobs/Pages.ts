/** Reads ranges of offsets one fetch at a time, so that memory does not depend on their size. */

import type { ReadRecord } from "@chronik-effect/core/record/Records.ts"
import * as Effect from "effect/Effect"
import { END, readOffsets, START } from "../admin/LogOffsets.ts"
import { ClientError } from "../connection/ClientError.ts"
import type { KafkaClient } from "../connection/KafkaClient.ts"
import { type Page, pageOf } from "../consume/Page.ts"
import { readNext } from "../consume/RangeReader.ts"

const FETCH = { maxBytes: 256 * 1024, skipsGap: true }
const PAGE_BYTES = 1024 * 1024
const READ_COMMITTED = 1

/** The offsets from `from` up to `end` (exclusive). */
export interface Range {
  readonly topic: string
  /** With it, a read fails if the topic was created again. */
  readonly topicId?: string
  readonly partition: number
  readonly from: number
  readonly end: number
}

/** Returns each partition's offsets. All starts are read before any end, so a job that moves is in at least one range. */
export const rangesOf = Effect.fnUntraced(function* (
  client: KafkaClient,
  topic: string,
  isolationLevel: number = READ_COMMITTED
): Effect.fn.Return<Array<Range>, ClientError> {
  const { topicId, partitions } = yield* client.retry(() => client.placement(topic, true))
  const places = partitions.map((_, partition) => ({ topic, partition }))
  const logs = yield* readOffsets(client, places, { from: START, end: { ...END, isolationLevel } })
  return logs.map(({ from, end }, partition) => ({ topic, topicId, partition, from, end }))
})

/** Reads the first committed records of a range. It passes over offsets that were deleted. */
export const readPage = Effect.fnUntraced(function* (
  client: KafkaClient,
  range: Range
): Effect.fn.Return<Page, ClientError> {
  const topicId = range.topicId ?? (yield* client.retry(() => client.placement(range.topic, true))).topicId
  const page = pageOf(yield* readNext(client, { ...range, topicId }, FETCH), range, PAGE_BYTES)
  return page instanceof ClientError ? yield* page : page
})

/** Visits the records of ranges, which share `bytesMax`. Returns whether that was enough for all of them. */
export const scan = Effect.fnUntraced(function* (
  client: KafkaClient,
  ranges: ReadonlyArray<Range>,
  visit: (record: ReadRecord, range: Range) => void,
  bytesMax: number = Number.POSITIVE_INFINITY
): Effect.fn.Return<boolean, ClientError> {
  const unread = ranges.filter(({ from, end }) => from < end)
  for (let bytes = 0; unread.length > 0 && bytes < bytesMax;) {
    const range = unread.shift()!
    const page = yield* readPage(client, range)
    for (const record of page.records) visit(record, range)
    bytes += page.bytes
    if (page.end < range.end) unread.push({ ...range, from: page.end })
  }
  return unread.length === 0
})
