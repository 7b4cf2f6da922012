/**
 * Finds the `traceparent` headers that a producer's tracing added to its records. They are read back from the log, so
 * they cost nothing until a trace is requested.
 */

import { parseTraceparent, type TraceContext } from "@chronik-effect/core/base/Traceparent.ts"
import { openRecords } from "@chronik-effect/core/record/Records.ts"
import { decompress } from "@chronik-effect/platform/compression/Compression.ts"
import type { Partition } from "../../replication/Partition.ts"

/** The maximum number of record bytes, after decompression, that are searched per request. */
export const SEARCHED_BYTES_MAX = 1024 * 1024
/** The maximum header size. Later versions of the format may append fields. */
const HEADER_BYTES_MAX = 256

/**
 * Calls `visit` with each valid header in the batch that holds `offset`, until `visit` returns false. The searched
 * bytes are subtracted from `budget`. A batch that exceeds the budget or is no longer in memory is skipped.
 */
export function visitTraceparents(
  { store }: Partition,
  offset: number,
  budget: { bytes: number },
  visit: (text: string, context: TraceContext) => boolean
): void {
  if (budget.bytes <= 0 || offset >= store.logEndOffset || offset < store.logStartOffset) return
  const read = store.read(offset, store.logEndOffset, 1, true)
  try {
    const batch = read.slices[0]
    if (batch === undefined || batch.length > budget.bytes) return
    const records = openRecords(batch, 0, decompress, budget.bytes)
    budget.bytes -= "next" in records ? records.bytes.length : budget.bytes
    while ("next" in records && records.next()) {
      const value = records.headersCount === 0 ? null : records.headers().find(isTraceparent)?.value
      if (value == null || value.length > HEADER_BYTES_MAX) continue
      const text = new TextDecoder().decode(value)
      const context = parseTraceparent(text)
      if (context !== undefined && !visit(text, context)) return
    }
  } finally {
    for (const lease of read.leases) lease.release()
  }
}

const isTraceparent = ({ key }: { readonly key: string }): boolean => key === "traceparent"

/** Returns the first valid header in the batch that ends at `endOffset`, or null. */
export function traceparentOf(partition: Partition, endOffset: number): string | null {
  let first: string | null = null
  visitTraceparents(partition, endOffset - 1, { bytes: SEARCHED_BYTES_MAX }, (text) => {
    first = text
    return false
  })
  return first
}
