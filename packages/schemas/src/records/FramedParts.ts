/** Decides which keys and values are worth a request to the registry. */
import { type Framed, type RecordPart, unframe } from "./Framing.ts"

export interface RecordBytes {
  readonly key: Uint8Array | null
  readonly value: Uint8Array | null
  readonly headers: ReadonlyArray<{ readonly key: string; readonly value: Uint8Array | null }>
}

/** Like `unframe`, but ids start at 1. That excludes most big-endian integers, whose first five bytes are zero. */
export const framedPart = (record: RecordBytes, part: RecordPart): Framed | undefined => {
  const bytes = record[part]
  const framed = bytes === null ? undefined : unframe(bytes, record.headers, part)
  return typeof framed?.schema === "number" && framed.schema <= 0 ? undefined : framed
}

export const hasFramedPart = (record: RecordBytes): boolean =>
  framedPart(record, "value") !== undefined || framedPart(record, "key") !== undefined
