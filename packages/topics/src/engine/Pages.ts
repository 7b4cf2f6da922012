/** Splits a read into pages, so that a partition holds few decoded records, however well they were compressed. */
import { ClientError, clientError } from "@chronik-effect/client/connection/ClientError.ts"
import { recordsOf } from "@chronik-effect/client/consume/Fetch.ts"
import type { Range, RangeRead } from "@chronik-effect/client/consume/RangeRead.ts"
import type { Page, Problem, Stored } from "../api/Engine.ts"
import { problemOf } from "./Problems.ts"

/** A page ends with the batch that reaches this size. */
const PAGE_BYTES = 256 * 1024
/** The memory of a decoded record or header, besides its bytes. */
const OBJECT_BYTES = 100

export interface DecodedPage extends Page {
  /** The memory that the page needs besides its read. */
  readonly decodedBytes: number
}

interface Draft {
  readonly records: Array<Stored>
  /** Of the records that are in the range. */
  size: number
  decodedBytes: number
}

const NO_HEADERS: Stored["headers"] = []

function addRecords(draft: Draft, batch: Uint8Array, { from, end }: Range): ClientError | undefined {
  const reader = recordsOf(batch, 0)
  if (reader instanceof ClientError) return reader
  const bytes = Buffer.from(reader.bytes.buffer, reader.bytes.byteOffset, reader.bytes.length)
  if (bytes.buffer !== batch.buffer) draft.decodedBytes += bytes.length
  while (reader.next()) {
    const { offset, timestamp, keyStart, keyLength, valueStart, valueLength } = reader
    if (offset < from || offset >= end) continue
    const headers = reader.headersCount === 0 ? NO_HEADERS : reader.headers()
    draft.records.push({ offset, timestamp, bytes, keyStart, keyLength, valueStart, valueLength, headers })
    draft.size += reader.sizeInBytes
    draft.decodedBytes += OBJECT_BYTES * (1 + headers.length)
  }
  return reader.malformed ? clientError("protocol", `A batch is malformed: ${reader.problem}.`) : undefined
}

/** Empties the draft, so that it does not keep the records in memory until the next page. */
function takePage(draft: Draft, partition: number, end: number): DecodedPage {
  const { decodedBytes } = draft
  draft.size = draft.decodedBytes = 0
  return { partition, records: draft.records.splice(0), end, decodedBytes }
}

/** `range` starts where the read did. `advice` says how to go on without deleted records. */
export function* pagesOf(
  range: Range,
  read: RangeRead,
  advice: (start: number) => string
): Generator<DecodedPage | Problem> {
  const { topic, partition, from } = range
  const end = Math.min(read.nextOffset, range.end)
  if (read.state === "deleted") {
    const message =
      `Offsets ${from} to ${end - 1} of ${topic}-${partition} were deleted before they were read, ` +
      `by retention or on request. ${advice(end)}`
    const reason = { _tag: "records-deleted", topic, partition, from, end }
    return yield { _tag: "Problem", code: "RECORDS_DELETED", message, reason }
  }
  const draft: Draft = { records: [], size: 0, decodedBytes: 0 }
  for (const batch of read.batches) {
    if (draft.size >= PAGE_BYTES) yield takePage(draft, partition, draft.records.at(-1)!.offset + 1)
    const error = addRecords(draft, batch, range)
    if (error !== undefined) return yield problemOf(error.with({ message: `${topic}-${partition}: ${error.message}` }))
  }
  yield takePage(draft, partition, end)
}
