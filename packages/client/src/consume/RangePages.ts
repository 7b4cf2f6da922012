/** Reads many ranges in turns, a page of each at a time, so that memory does not depend on their size. */
import * as Effect from "effect/Effect"
import { ClientError, lacksOf, withLacks } from "../connection/ClientError.ts"
import type { KafkaClient } from "../connection/KafkaClient.ts"
import { atLeaders, isError, type LeaderCall, type Place } from "../connection/Leaders.ts"
import { type Page, pageOf } from "./Page.ts"
import { hasMoved, type Range, type RangeRead } from "./RangeRead.ts"
import { readAt, readNext } from "./RangeReader.ts"

const FETCH = { maxBytes: 256 * 1024, skipsGap: true }
const PAGE_BYTES = 1024 * 1024
const RANGES_PER_ROUND = 128
const RESPONSE_BYTES = 4 * 1024 * 1024

const keyOf = ({ topic, partition }: Place): string => `${topic} ${partition}`

const decoded = (read: RangeRead, range: Range): Effect.Effect<Page, ClientError> => {
  const page = pageOf(read, range, PAGE_BYTES)
  return page instanceof ClientError ? Effect.fail(page) : Effect.succeed(page)
}

/** Reads the first committed records of a range that is not empty. It passes over offsets that were deleted. */
export const firstPage = (client: KafkaClient, range: Range): Effect.Effect<Page, ClientError> =>
  Effect.flatMap(readNext(client, range, FETCH), (read) => decoded(read, range))

/** Fetches once, with one request per leader. It leaves out a second range of a partition. */
const readRound = Effect.fnUntraced(function* (
  client: KafkaClient,
  ranges: ReadonlyArray<Range>
): Effect.fn.Return<ReadonlyMap<Range, RangeRead | ClientError>> {
  const byPlace = new Map<string, Range>()
  for (const range of ranges) byPlace.getOrInsert(keyOf(range), range)
  if (byPlace.size === 1) return new Map()
  const call: LeaderCall<RangeRead, Range> = (connection, led) =>
    readAt(connection, led, { ...FETCH, responseBytes: RESPONSE_BYTES })
  const asked = [...byPlace.values()]
  const reads = yield* Effect.catch(atLeaders(client, asked, { call }), Effect.succeed)
  return new Map(asked.map((range, at) => [range, isError(reads) ? reads : reads[at]!]))
})

/**
 * Visits the pages of ranges, which share `bytesMax`. Returns whether that was enough for all of them. A range ends early
 * if `visit` returns "done". A range that a shared request has not served is read alone, with all retries.
 */
export const visitPages = Effect.fnUntraced(function* <R extends Range>(
  client: KafkaClient,
  ranges: ReadonlyArray<R>,
  visit: (page: Page, range: R) => "more" | "done",
  bytesMax: number = Number.POSITIVE_INFINITY
): Effect.fn.Return<boolean, ClientError> {
  const unread = ranges.filter(({ from, end }) => from < end)
  for (let bytes = 0; unread.length > 0 && bytes < bytesMax;) {
    const round = unread.splice(0, RANGES_PER_ROUND)
    const reads = yield* readRound(client, round)
    for (const range of round) {
      if (bytes >= bytesMax) return false
      const read = reads.get(range)
      if (isError(read) && !read.retriable) return yield* withLacks(read, client.principal, lacksOf(read))
      const isServed = read !== undefined && !isError(read) && hasMoved(read)
      const page = yield* isServed ? decoded(read, range) : firstPage(client, range)
      bytes += page.bytes
      if (visit(page, range) === "more" && page.end < range.end) unread.push({ ...range, from: page.end })
    }
  }
  return unread.length === 0
})
