/** The record list holds only the start of a large value. This module reads the rest. */
import { CallError, follow } from "../api/Calls.ts"
import type { RecordItem } from "./Decoders.ts"

/** The size at which the list truncates values. */
export const LISTED_BYTES_MAX = 64 * 1024

export const isTruncated = ({ valueBytes, decodedKey, decodedValue }: RecordItem): boolean =>
  valueBytes > LISTED_BYTES_MAX || decodedKey?.truncated === true || decodedValue?.truncated === true

export async function wholeRecord(record: RecordItem, signal: AbortSignal): Promise<RecordItem> {
  if (!isTruncated(record)) return record
  const { topic, partition, offset } = record
  const found: Array<RecordItem> = []
  const asked = { topic, partitions: [partition], from: { offset }, limit: 1 }
  await follow("Records", { ...asked, readable: true }, (items) => found.push(...items), signal)
  if (found[0]?.offset === offset) return found[0]
  const message = `Cannot read the whole record: offset ${offset} of partition ${partition} has been deleted.`
  throw new CallError("NotFound", message)
}
