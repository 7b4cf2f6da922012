/**
 * The type of a rule, which allows one known difference from Apache Kafka, and helpers for writing rules.
 */
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import type { Difference, Value } from "./Compare.ts"

export interface Rule {
  /** An API's name, or "*" for all. */
  readonly api: string
  /** An inclusive range. The default is all versions. */
  readonly versions?: readonly [number, number]
  /**
   * A path of field names. "…[]" is an element that one side lacks. "(connection)" means that one side responded and
   * the other closed the connection.
   */
  readonly path: string | RegExp
  /** The difference, in Markdown, for the generated page. */
  readonly what: string
  readonly when?: (difference: Difference, request: Value) => boolean
  readonly reason: string
}

/**
 * A case that the script omits, because no rule could distinguish it from a bug, or because Kafka's response is not
 * deterministic.
 */
export interface UntestedCase {
  readonly what: string
  readonly reason: string
}

/** Formats names as a comma-separated list of Markdown code spans. */
export const codeList = (names: Iterable<string>): string => [...names].map((name) => `\`${name}\``).join(", ")

export const isEmpty = (value: unknown): boolean => value === null || value === undefined || value === ""

/** Returns Kafka's error code from the innermost struct around the field that has one. */
export const codeAround = ({ kafkaAround }: Difference): unknown =>
  kafkaAround.findLast((each) => "errorCode" in each)?.errorCode

export const anyStruct = (request: Value, wanted: (struct: Value) => boolean): boolean => {
  if (wanted(request)) return true
  return Object.values(request)
    .flatMap((value) => (Array.isArray(value) ? value : [value]))
    .some(
      (value) => typeof value === "object" && value !== null && !ArrayBuffer.isView(value) && anyStruct(value, wanted)
    )
}

/** Returns the batches of a Produce request, as views for reading their headers. */
export const sentBatches = (request: Value): ReadonlyArray<DataView> => {
  const topics = request.topicData as ReadonlyArray<{ partitionData: ReadonlyArray<{ records: Uint8Array | null }> }>
  return topics
    .flatMap(({ partitionData }) => partitionData.map(({ records }) => records))
    .filter((records): records is Uint8Array => records !== null && records.length >= RecordBatch.HEADER_BYTES)
    .map((records) => new DataView(records.buffer, records.byteOffset, records.length))
}

export const attributesOf = (batch: DataView): number => batch.getInt16(RecordBatch.ATTRIBUTES_AT)
