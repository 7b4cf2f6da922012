/** Builds a batch for a dead-letter topic (KIP-1191). Each record's headers name the original and why it failed. */
import { utf8Bytes } from "../base/Bytes.ts"
import { BatchBuilder } from "../record/BatchBuilder.ts"
import type { ReadRecord, RecordHeader } from "../record/Records.ts"
import type { DeadRange } from "./DeliveryState.ts"

export const DEAD_LETTER_HEADER_PREFIX = "__dlq.errors."
/** Dead letters share a connection with Raft's messages, so only a single large record exceeds this size. */
const BATCH_BYTES = 256 * 1024
/** Allowances for the length fields and deltas of a record, and of a header. */
const RECORD_OVERHEAD_BYTES = 40
const HEADER_OVERHEAD_BYTES = 10

/** Kafka's texts. Consumers compare them to tell the causes apart. */
export const DEAD_LETTER_MESSAGES: Readonly<Record<DeadRange["cause"], string>> = {
  rejected: "Offset rejected by client.",
  exhausted: "Offset delivery count exceeded the threshold."
}

export interface DeadLetterSource {
  readonly group: string
  readonly topic: string
  readonly partition: number
}

export type Content = Pick<ReadRecord, "key" | "value" | "headers">

const sizeOf = ({ key, value, headers }: Content): number =>
  headers.reduce(
    (sum, header) =>
      sum + (header.keyBytes ?? utf8Bytes(header.key)).length + (header.value?.length ?? 0) + HEADER_OVERHEAD_BYTES,
    (key?.length ?? 0) + (value?.length ?? 0) + RECORD_OVERHEAD_BYTES
  )

export class DeadLetterBatch {
  readonly builder: BatchBuilder
  readonly #source: DeadLetterSource
  readonly #bytesMax: number
  /** Most header texts repeat in every record. */
  readonly #encoded = new Map<string, Uint8Array>()

  constructor(source: DeadLetterSource, maxMessageBytes: number, timestamp: number) {
    this.builder = new BatchBuilder(timestamp)
    this.#source = source
    this.#bytesMax = Math.min(maxMessageBytes, BATCH_BYTES)
  }

  /**
   * Adds the dead letter for an offset, unless the batch is full. `original` is the record to copy, the reason why it
   * cannot be copied, or undefined if the group wants no copies. The first dead letter may have any size.
   */
  add(offset: number, range: DeadRange, original: Content | string | undefined): boolean {
    const message =
      DEAD_LETTER_MESSAGES[range.cause] + (typeof original === "string" ? ` It was not copied: ${original}.` : "")
    const { group, topic, partition } = this.#source
    const fields = { topic, partition, offset, group, "delivery.count": range.deliveryCount, message }
    const own = Object.entries(fields).map(
      ([name, value]): RecordHeader => ({
        key: DEAD_LETTER_HEADER_PREFIX + name,
        keyBytes: this.#bytesOf(DEAD_LETTER_HEADER_PREFIX + name),
        value: this.#bytesOf(String(value))
      })
    )
    const copy = typeof original === "object" ? original : undefined
    // A producer must not be able to forge the headers that say where a dead letter came from.
    const headers = [...(copy?.headers.filter(({ key }) => !key.startsWith(DEAD_LETTER_HEADER_PREFIX)) ?? []), ...own]
    const record = { key: copy?.key ?? null, value: copy?.value ?? null, headers }
    const { builder } = this
    if (builder.count > 0 && builder.sizeInBytes + sizeOf(record) > this.#bytesMax) return false
    builder.append(record)
    return true
  }

  #bytesOf(text: string): Uint8Array {
    return this.#encoded.getOrInsertComputed(text, utf8Bytes)
  }
}
