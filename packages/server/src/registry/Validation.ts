/**
 * Schema validation of produced records. A key or a value is valid if it is null, or if it names a schema that is a live
 * version of the subject `TOPIC-key` or `TOPIC-value`. The payload is not decoded.
 *
 * A small batch with known schemas is checked in the caller's call. An unknown schema may just have been registered
 * through another node, so the state catches up before the batch is rejected.
 */

import type { TopicSettings } from "@chronik-effect/core/config/TopicSettings.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { RecordError } from "@chronik-effect/core/record/BatchRules.ts"
import { CompressionFault } from "@chronik-effect/core/record/Compression.ts"
import { Codec, codecId, HEADER_BYTES } from "@chronik-effect/core/record/RecordBatch.ts"
import { openRecords, type RecordReader } from "@chronik-effect/core/record/Records.ts"
import { decompress } from "@chronik-effect/platform/compression/Compression.ts"
import { nextSlice } from "@chronik-effect/platform/runtime/Slices.ts"
import { headerPrefix, type RecordPart, type SchemaHandle, schemaAt } from "@chronik-effect/schemas/records/Framing.ts"
import type { RegistryState } from "@chronik-effect/schemas/registry/RegistryState.ts"
import { aliasOf } from "@chronik-effect/schemas/registry/Settings.ts"
import { Effect } from "effect"
import { decompressInThread } from "../io/threads/CodecPool.ts"
import type { RegistryPort, SchemaRejection, SchemaVerdict } from "../network/RegistryPort.ts"
import type { SchemaLog } from "./SchemaLog.ts"

const INLINE_BYTES_MAX = 256 * 1024
/** The batch has passed the same limit before. */
const CONTENT_BYTES_MAX = 128 * 1024 * 1024
const RECORDS_PER_STEP = 20_000
const RECORD_ERRORS_MAX = 100
const CATCH_UP_MS = 5_000

/** Returns an error that makes the producer send the batch again. */
export const retriable = (reason: string): SchemaRejection => ({
  errorCode: ErrorCode.REQUEST_TIMED_OUT,
  message: `Cannot validate the schemas of the records, because ${reason}.`,
  recordErrors: []
})

/** Checks the records of one batch. */
class Scan {
  readonly errors: Array<RecordError> = []
  /** Whether an error could go away with a newer state. */
  hasUnknown = false
  readonly #state: RegistryState
  readonly #topic: string
  readonly #parts: ReadonlyArray<RecordPart>
  readonly #known = { key: new Set<SchemaHandle>(), value: new Set<SchemaHandle>() }

  constructor(state: RegistryState, topic: string, { validatesKeys, validatesValues }: TopicSettings) {
    this.#state = state
    this.#topic = topic
    this.#parts = [...(validatesKeys ? ["key" as const] : []), ...(validatesValues ? ["value" as const] : [])]
  }

  /** Checks some more records. Returns false when it is done. */
  advance(records: RecordReader): boolean {
    for (let left = RECORDS_PER_STEP; left > 0; left -= 1 + records.headersCount) {
      if (this.errors.length === RECORD_ERRORS_MAX || !records.next()) return false
      for (const part of this.#parts) {
        const message = this.#problem(records, part)
        if (message === undefined) continue
        this.errors.push({ batchIndex: records.index, message })
        break
      }
    }
    return true
  }

  get verdict(): SchemaVerdict {
    const [first] = this.errors
    return first && { errorCode: ErrorCode.INVALID_RECORD, message: first.message, recordErrors: this.errors }
  }

  #problem(records: RecordReader, part: RecordPart): string | undefined {
    const length = part === "key" ? records.keyLength : records.valueLength
    if (length < 0) return undefined
    const header = records.headersCount === 0 ? undefined : headerPrefix(records.headers(), part)
    const schema =
      header === undefined
        ? schemaAt(records.bytes, part === "key" ? records.keyStart : records.valueStart, length)
        : schemaAt(header, 0, header.length)
    if (schema !== undefined && this.#known[part].has(schema)) return undefined
    const named = `${this.#topic}-${part}`
    const subject = aliasOf(this.#state, named) ?? named
    if (schema === undefined)
      return `The record's ${part} has no schema id. Serialize it with a schema of the subject ${subject}.`
    const versions = typeof schema === "number" ? this.#state.withId(schema) : this.#state.withGuid(schema)
    if (versions.some((version) => version.subject === subject && !version.deleted))
      return void this.#known[part].add(schema)
    this.hasUnknown = true
    return `The record's ${part} has the schema id ${schema}, which is not registered for the subject ${subject}.`
  }
}

export const makeValidate = (log: SchemaLog): RegistryPort["validate"] => {
  const validateSlowly = Effect.fnUntraced(
    function* (topic: string, settings: TopicSettings, batch: Uint8Array) {
      const codec = codecId(batch, 0) as Codec
      const compressed = batch.subarray(HEADER_BYTES)
      const content =
        codec === Codec.NONE ? compressed : yield* decompressInThread(codec, compressed, CONTENT_BYTES_MAX)
      const records = () => openRecords(batch, 0, () => content, CONTENT_BYTES_MAX)
      for (let isCurrent = false; ; isCurrent = true) {
        const reader = records()
        if (reader instanceof CompressionFault) return retriable(reader.message)
        const { state, isLoaded } = log.replayed
        const scan = new Scan(state, topic, settings)
        while (scan.advance(reader)) yield* nextSlice
        if (isCurrent || (isLoaded && !scan.hasUnknown)) return scan.verdict
        yield* Effect.timeout(log.catchUp, CATCH_UP_MS)
      }
    },
    Effect.catchTags({
      CodecThreadFailed: ({ message }) => Effect.succeed(retriable(message)),
      TimeoutError: () => Effect.succeed(retriable("the topic _schemas is unavailable"))
    }),
    Effect.catchDefect((defect) =>
      Effect.as(Effect.logError("Schema validation failed", defect), retriable("of an internal error"))
    )
  )
  return (topic, settings, batch, budget) => {
    const { state, isLoaded } = log.replayed
    const records = isLoaded ? openRecords(batch, 0, decompress, INLINE_BYTES_MAX) : undefined
    if (records !== undefined && !(records instanceof CompressionFault)) {
      budget.inlineBytes -= Math.min(records.bytes.length, INLINE_BYTES_MAX)
      const scan = new Scan(state, topic, settings)
      if (!scan.advance(records) && !scan.hasUnknown) return scan.verdict
    }
    // The pause keeps the effect from completing in the caller's call.
    return Effect.andThen(nextSlice, validateSlowly(topic, settings, batch))
  }
}
