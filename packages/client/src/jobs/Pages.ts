/** Reads ranges of offsets one fetch at a time, so that memory does not depend on their size. */

import type { ReadRecord } from "@chronik-effect/core/record/Records.ts"
import * as Effect from "effect/Effect"
import { END, readOffsets, START } from "../admin/LogOffsets.ts"
import { forEachMerged } from "../admin/MergedRequests.ts"
import type { ClientError } from "../connection/ClientError.ts"
import type { KafkaClient } from "../connection/KafkaClient.ts"
import type { Page } from "../consume/Page.ts"
import { firstPage, visitPages } from "../consume/RangePages.ts"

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

const idOf = (client: KafkaClient, topic: string): Effect.Effect<string, ClientError> =>
  Effect.map(
    client.retry(() => client.placement(topic, true)),
    ({ topicId }) => topicId
  )

/** Returns each partition's offsets. All starts are read before any end, so a job that moves is in at least one range. */
export const rangesOf = Effect.fnUntraced(function* (
  client: KafkaClient,
  topic: string,
  isolationLevel: number = READ_COMMITTED
): Effect.fn.Return<Array<Required<Range>>, ClientError> {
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
  return yield* firstPage(client, { ...range, topicId: range.topicId ?? (yield* idOf(client, range.topic)) })
})

/** Visits the records of ranges, which share `bytesMax`. Returns whether that was enough for all of them. */
export const scan = Effect.fnUntraced(function* (
  client: KafkaClient,
  ranges: ReadonlyArray<Range>,
  visit: (record: ReadRecord, range: Range) => void,
  bytesMax: number = Number.POSITIVE_INFINITY
): Effect.fn.Return<boolean, ClientError> {
  const unread = ranges.filter(({ from, end }) => from < end)
  const names = [...new Set(unread.flatMap(({ topic, topicId }) => (topicId === undefined ? topic : [])))]
  const ids = new Map((yield* forEachMerged(names, (name) => idOf(client, name))).map((id, at) => [names[at]!, id]))
  return yield* visitPages(
    client,
    unread.map((range) => ({ ...range, topicId: range.topicId ?? ids.get(range.topic)! })),
    ({ records }, range) => {
      for (const record of records) visit(record, range)
      return "more"
    },
    bytesMax
  )
})
