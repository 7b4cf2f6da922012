/** Splits a read into pages, so that a partition holds few decoded records, however well they were compressed. */
import { ClientError, clientError } from "@chronik-effect/client/connection/ClientError.ts"
import { recordsOf } from "@chronik-effect/client/consume/Fetch.ts"
import type { Range, RangeRead } from "@chronik-effect/client/consume/RangeRead.ts"
import type { Page, Problem, Stored } from "../api/Engine.ts"
import { problemOf } from "./Problems.ts"

/** A page ends with the batch that reaches this size. */
const PAGE_BYTES = 256 * 1024

const NO_HEADERS: Stored["headers"] = []

/** Returns the size of the batch's records that are in the range. */
function addRecords(records: Array<Stored>, batch: Uint8Array, { from, end }: Range): number | ClientError {
  const reader = recordsOf(batch, 0)
  if (reader instanceof ClientError) return reader
  const bytes = Buffer.from(reader.bytes.buffer, reader.bytes.byteOffset, reader.bytes.length)
  let size = 0
  while (reader.next()) {
    const { offset, timestamp, keyStart, keyLength, valueStart, valueLength } = reader
    if (offset < from || offset >= end) continue
    const headers = reader.headersCount === 0 ? NO_HEADERS : reader.headers()
    records.push({ offset, timestamp, bytes, keyStart, keyLength, valueStart, valueLength, headers })
    size += reader.sizeInBytes
  }
  return reader.malformed ? clientError("protocol", `A batch is malformed: ${reader.problem}.`) : size
}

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
  let records: Array<Stored> = []
  let bytes = 0
  for (const batch of read.batches) {
    if (bytes >= PAGE_BYTES) {
      yield { partition, records, end: records.at(-1)!.offset + 1 }
      records = []
      bytes = 0
    }
    const added = addRecords(records, batch, range)
    if (typeof added === "number") bytes += added
    else return yield problemOf(added.with({ message: `${topic}-${partition}: ${added.message}` }))
  }
  yield { partition, records, end }
}
