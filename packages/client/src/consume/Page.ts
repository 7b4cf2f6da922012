/** Decodes only as much of a fetch as a reader can hold, because a compressed batch can be a thousand times its size. */
import type { ReadRecord } from "@chronik-effect/core/record/Records.ts"
import { ClientError } from "../connection/ClientError.ts"
import { sizeOf } from "../produce/BatchingProducer.ts"
import { recordsIn } from "./Fetch.ts"
import type { Range, RangeRead } from "./RangeRead.ts"

export interface Page {
  readonly records: ReadonlyArray<ReadRecord>
  readonly bytes: number
  /** Where the next page begins. */
  readonly end: number
}

/** Returns the first records of a read. The page ends after the batch that reaches `bytesMax`. */
export function pageOf(read: RangeRead, range: Pick<Range, "from" | "end">, bytesMax: number): Page | ClientError {
  const records: Array<ReadRecord> = []
  let bytes = 0
  for (const batch of read.batches) {
    if (bytes >= bytesMax) return { records, bytes, end: records.at(-1)!.offset + 1 }
    const found = recordsIn([batch], range)
    if (found instanceof ClientError) return found
    for (const record of found) {
      records.push(record)
      bytes += sizeOf(record)
    }
  }
  return { records, bytes, end: Math.min(read.nextOffset, range.end) }
}
