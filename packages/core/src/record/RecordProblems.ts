/**
 * Explains why the records of a batch are rejected. This is the slow path of `Validation.ts`, used only if the fast
 * scan finds a problem.
 *
 * It lists each invalid record, up to a limit, and uses Kafka's wording for messages that clients inspect.
 */
import { ErrorCode } from "../model/ErrorCode.ts"
import type { BatchRules, RecordError, Rejection } from "./BatchRules.ts"
import * as RecordBatch from "./RecordBatch.ts"
import { RecordReader } from "./Records.ts"

/** The maximum number of invalid records that are listed individually. */
export const RECORD_ERRORS_MAX = 1000

/**
 * Checks the records in `records[start, end)`, whose batch header is at `header[pos]`. Returns NONE if they are valid.
 */
export function explainRecords(
  header: Uint8Array,
  pos: number,
  records: Uint8Array,
  start: number,
  end: number,
  rules: BatchRules,
  rejection: Rejection | undefined
): ErrorCode {
  const reader = new RecordReader(header, pos, records, start, end)
  const compressed = RecordBatch.codecId(header, pos) !== RecordBatch.Codec.NONE
  const errors: Array<RecordError> = []
  let failed = 0
  let hasInvalidTimestamp = false
  while (reader.next()) {
    const problem = recordProblem(reader, compressed, rules)
    if (problem === undefined) continue
    failed++
    hasInvalidTimestamp ||= problem.hasInvalidTimestamp
    if (errors.length < RECORD_ERRORS_MAX) errors.push({ batchIndex: reader.index, message: problem.message })
  }
  if (reader.malformed) {
    if (rejection !== undefined) rejection.message = `The records cannot be parsed: ${reader.problem}.`
    return ErrorCode.INVALID_RECORD
  }
  if (failed === 0) return ErrorCode.NONE
  if (rejection !== undefined) {
    const what = hasInvalidTimestamp
      ? "invalid timestamp"
      : `${failed} record errors in total, the first being: ${errors[0]!.message}`
    rejection.message = `One or more records have been rejected due to ${what}`
    rejection.recordErrors.push(...errors)
  }
  return hasInvalidTimestamp ? ErrorCode.INVALID_TIMESTAMP : ErrorCode.INVALID_RECORD
}

interface RecordProblem {
  readonly hasInvalidTimestamp: boolean
  readonly message: string
}

function recordProblem(reader: RecordReader, compressed: boolean, rules: BatchRules): RecordProblem | undefined {
  if (compressed && (reader.attributes & RecordBatch.CODEC_MASK) !== 0) {
    return { hasInvalidTimestamp: false, message: "A record inside a compressed batch must not be compressed itself." }
  }
  if (rules.compacted && reader.keyLength < 0) {
    return { hasInvalidTimestamp: false, message: "Compacted topic cannot accept message without key." }
  }
  if (rules.timestampType !== "CreateTime" || reader.timestamp === RecordBatch.NO_TIMESTAMP) return undefined
  const age = rules.now - reader.timestamp
  const inexact = reader.timestamp > Number.MAX_SAFE_INTEGER
  if (!(inexact || age > rules.timestampBeforeMaxMs || -age > rules.timestampAfterMaxMs)) return undefined
  return { hasInvalidTimestamp: true, message: timeMessage(reader.timestamp, reader.offset, rules) }
}

function timeMessage(timestamp: number, offset: number, rules: BatchRules): string {
  const first = rules.now - rules.timestampBeforeMaxMs
  const last = rules.now + rules.timestampAfterMaxMs
  return (
    `Timestamp ${timestamp} of message with offset ${offset} is out of range. ` +
    `The timestamp should be within [${first}, ${last}]`
  )
}
