/** Reads the pages of many partitions with shared requests, for callers that send requests of their own about each page. */

import * as Effect from "effect/Effect"
import type { ClientError } from "../connection/ClientError.ts"
import type { KafkaClient } from "../connection/KafkaClient.ts"
import type { Page } from "../consume/Page.ts"
import { visitPages } from "../consume/RangePages.ts"
import type { Range } from "../jobs/Pages.ts"

const HELD_BYTES = 4 * 1024 * 1024

/**
 * Returns a page for each of the first ranges, and at least one. No range may be empty. A page takes further fetches
 * until it has `bytesMin`.
 */
export const firstPages = Effect.fnUntraced(function* (
  client: KafkaClient,
  ranges: ReadonlyArray<Required<Range>>,
  bytesMin = 0
): Effect.fn.Return<ReadonlyArray<Page>, ClientError> {
  const pages: Array<Page> = []
  const keep = ({ records, bytes, end }: Page, { at }: { readonly at: number }): "more" | "done" => {
    const before = pages[at] ?? { records: [], bytes: 0 }
    pages[at] = { records: [...before.records, ...records], bytes: before.bytes + bytes, end }
    return pages[at].bytes < bytesMin ? "more" : "done"
  }
  const numbered = ranges.map((range, at) => ({ ...range, at }))
  yield* visitPages(client, numbered, keep, HELD_BYTES)
  return pages
})

/** Visits the pages of each range in order. `visit` returns the offset at which the range continues. */
export const walkPages = Effect.fnUntraced(function* (
  client: KafkaClient,
  ranges: ReadonlyArray<Required<Range>>,
  visit: (page: Page, range: Required<Range>) => Effect.Effect<number, ClientError>
): Effect.fn.Return<void, ClientError> {
  const unread = ranges.filter(({ from, end }) => from < end)
  while (unread.length > 0) {
    const pages = yield* firstPages(client, unread)
    for (const [at, range] of unread.splice(0, pages.length).entries()) {
      const from = yield* visit(pages[at]!, range)
      if (from < range.end) unread.push({ ...range, from })
    }
  }
})
