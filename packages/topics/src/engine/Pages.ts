/** Splits a read into pages, so that a partition holds few decoded records, however well they were compressed. */
import { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import { recordsIn } from "@chronik-effect/client/consume/Fetch.ts"
import type { Range, RangeRead } from "@chronik-effect/client/consume/RangeRead.ts"
import { sizeOf } from "@chronik-effect/client/produce/BatchingProducer.ts"
import type { ReadRecord } from "@chronik-effect/core/record/Records.ts"
import type { Page, Problem } from "../api/Engine.ts"
import { problemOf } from "./Problems.ts"

/** A page ends with the batch that reaches this size. */
const PAGE_BYTES = 256 * 1024

/** `range` starts where the read did. `advice` says how to go on without deleted records. */
export function* pagesOf(range: Range, read: RangeRead, advice: (start: number) => string): Generator<Page | Problem> {
  const { topic, partition, from } = range
  const end = Math.min(read.nextOffset, range.end)
  if (read.state === "deleted") {
    const message =
      `Offsets ${from} to ${end - 1} of ${topic}-${partition} were deleted before they were read, ` +
      `by retention or on request. ${advice(end)}`
    const reason = { _tag: "records-deleted", topic, partition, from, end }
    return yield { _tag: "Problem", code: "RECORDS_DELETED", message, reason }
  }
  let records: Array<ReadRecord> = []
  let bytes = 0
  for (const batch of read.batches) {
    if (bytes >= PAGE_BYTES) {
      yield { partition, records, end: records.at(-1)!.offset + 1 }
      records = []
      bytes = 0
    }
    const found = recordsIn([batch], range)
    if (found instanceof ClientError)
      return yield problemOf(found.with({ message: `${topic}-${partition}: ${found.message}` }))
    for (const record of found) {
      records.push(record)
      bytes += sizeOf(record)
    }
  }
  yield { partition, records, end }
}
