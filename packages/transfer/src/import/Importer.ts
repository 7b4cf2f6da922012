/** Writes the batches of another log to a partition, at the same offsets. It knows nothing about archives. */

import { isKnownToLack } from "@chronik-effect/client/admin/Permitted.ts"
import { tellsPermissions } from "@chronik-effect/client/admin/QuietCalls.ts"
import { brokerError, type ClientError, clientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { Connection } from "@chronik-effect/client/connection/Connection.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { atEveryLeader } from "@chronik-effect/client/connection/Leaders.ts"
import type { ProduceTarget } from "@chronik-effect/client/produce/Produce.ts"
import { concatBytes, EMPTY_BYTES, writeInt16, writeInt32, writeInt64 } from "@chronik-effect/core/base/Bytes.ts"
import { ZERO_UUID } from "@chronik-effect/core/base/Uuid.ts"
import { fillerBatch } from "@chronik-effect/core/log/CleanBatch.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { toAny } from "@chronik-effect/core/protocol/codec/Destination.ts"
import { ImportBatchesApi } from "@chronik-effect/core/protocol/private/ImportBatches.ts"
import { BatchBuilder } from "@chronik-effect/core/record/BatchBuilder.ts"
import { markerRecord } from "@chronik-effect/core/record/ControlRecord.ts"
import { IMPORT_BATCHES_MAX } from "@chronik-effect/core/record/Import.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { onCluster, onTopic } from "@chronik-effect/core/security/Denial.ts"
import { Effect } from "effect"

const REQUEST_BYTES = 1024 * 1024
const FILLER_OFFSETS_MAX = 2 ** 31 - 1

export interface ImportTarget extends ProduceTarget {
  /** The topic's `import.source`. */
  readonly source: string
}

/** Changes the batch in place. Its producer id may belong to another producer in the new cluster. */
export const withoutProducer = (batch: Uint8Array, isVerified = false): Uint8Array => {
  if (RecordBatch.producerId(batch, 0) === RecordBatch.NO_PRODUCER_ID && !RecordBatch.isTransactional(batch, 0))
    return batch
  const wasIntact = isVerified || RecordBatch.verifyCrc(batch, 0)
  writeInt16(batch, RecordBatch.ATTRIBUTES_AT, RecordBatch.attributes(batch, 0) & ~RecordBatch.TRANSACTIONAL_FLAG)
  writeInt64(batch, RecordBatch.PRODUCER_ID_AT, RecordBatch.NO_PRODUCER_ID)
  writeInt16(batch, RecordBatch.PRODUCER_EPOCH_AT, RecordBatch.NO_PRODUCER_EPOCH)
  writeInt32(batch, RecordBatch.BASE_SEQUENCE_AT, RecordBatch.NO_SEQUENCE)
  // A damaged batch keeps a wrong checksum, so that the broker rejects it.
  if (wasIntact) RecordBatch.updateCrc(batch, 0)
  return batch
}

const builder = new BatchBuilder()

/**
 * Returns what replaces a marker or an aborted batch: a commit marker without a producer, over its offsets from
 * `floor` on. A filler would not do, because KafkaJS does not move past a response that has only empty batches.
 */
export const placeholderFor = (batch: Uint8Array, floor = 0): Uint8Array => {
  const baseOffset = Math.max(floor, RecordBatch.baseOffset(batch, 0))
  builder.reset()
  const largest = RecordBatch.maxTimestamp(batch, 0)
  const timestamp = Number.isSafeInteger(largest) ? largest : RecordBatch.NO_TIMESTAMP
  builder.appendAt(RecordBatch.lastOffset(batch, 0) - baseOffset, { ...markerRecord(true, 0), timestamp })
  return builder.finish({ baseOffset, control: true })
}

/** Copies the batches only if they are not adjacent in memory. */
const joined = (batches: ReadonlyArray<Uint8Array>): Uint8Array => {
  const { buffer, byteOffset } = batches[0] ?? EMPTY_BYTES
  let length = 0
  for (const batch of batches) {
    if (batch.buffer !== buffer || batch.byteOffset !== byteOffset + length) return concatBytes(batches)
    length += batch.length
  }
  return new Uint8Array(buffer, byteOffset, length)
}

/** Sends one import request, and returns the committed end of the log. */
export const requestImport = Effect.fnUntraced(function* (
  connection: Connection,
  { topic, topicId, partition, source }: ImportTarget,
  batches: ReadonlyArray<Uint8Array>,
  timeoutMs: number
): Effect.fn.Return<number, ClientError> {
  const records = joined(batches)
  // A leader that cannot commit must leave time for a retry at its successor.
  const request = { topicId, partition, source, records, timeoutMs: Math.ceil(timeoutMs / 3) }
  const { errorCode: code, errorMessage, endOffset } = yield* connection.request(ImportBatchesApi, request)
  if (code === ErrorCode.NONE) return endOffset
  const error = brokerError(code, `Writing to ${topic}-${partition}`, errorMessage, [
    onTopic("WRITE", topic),
    onCluster("ALTER")
  ])
  const isOvertaken = code === ErrorCode.OFFSET_OUT_OF_RANGE
  return yield* error.with({ retriable: error.retriable || isOvertaken })
})

/** Each partition is imported at its own pace. `MergedRequests.ts` joins the requests of concurrent imports. */
const atTarget = (
  client: KafkaClient,
  target: ImportTarget,
  attempt: (connection: Connection) => Effect.Effect<number, ClientError>
): Effect.Effect<number, ClientError> =>
  Effect.map(
    atEveryLeader(client, [target], { call: (at) => Effect.map(attempt(at), (end) => [end]) }),
    ([end]) => end!
  )

/** Returns the offset at which an import continues. */
export const importedEnd = (client: KafkaClient, target: ImportTarget): Effect.Effect<number, ClientError> =>
  atTarget(client, target, (at) => requestImport(at, target, [], client.timeoutMs))

/** Returns the batches of one request that continues at `offset`, with a filler for each gap. */
const nextRequest = (
  batches: ReadonlyArray<Uint8Array>,
  offset: number,
  endOffset: number
): ReadonlyArray<Uint8Array> => {
  const request: Array<Uint8Array> = []
  let index = batches.findLastIndex((batch) => RecordBatch.endOffset(batch, 0) <= offset) + 1
  for (let next = offset, bytes = 0; next < endOffset && request.length < IMPORT_BATCHES_MAX;) {
    const gapEnd = index < batches.length ? RecordBatch.baseOffset(batches[index]!, 0) : endOffset
    const batch =
      gapEnd > next
        ? fillerBatch(next, Math.min(gapEnd, next + FILLER_OFFSETS_MAX), RecordBatch.NO_LEADER_EPOCH)
        : batches[index++]!
    bytes += batch.length
    if (bytes > REQUEST_BYTES && request.length > 0) break
    request.push(batch)
    next = RecordBatch.endOffset(batch, 0)
  }
  return request
}

/**
 * Extends a log that has reached `offset` to at least `endOffset`, and returns its new end. `batches` must include every
 * batch in that range, in order.
 */
export const importBatches = Effect.fnUntraced(function* (
  client: KafkaClient,
  target: ImportTarget,
  batches: ReadonlyArray<Uint8Array>,
  { offset, endOffset }: { readonly offset: number; readonly endOffset: number }
): Effect.fn.Return<number, ClientError> {
  const { topic, partition } = target
  /** Undefined after a failed request, of which any part may have been appended. */
  let end: number | undefined = offset
  const attempt = Effect.fnUntraced(function* (connection: Connection): Effect.fn.Return<number, ClientError> {
    const from = end ?? (yield* requestImport(connection, target, [], client.timeoutMs))
    if (from < offset)
      return yield* clientError("protocol", `${topic}-${partition} has lost the imported records from offset ${from}.`)
    end = undefined
    return yield* requestImport(connection, target, nextRequest(batches, from, endOffset), client.timeoutMs)
  })
  while (end < endOffset) end = yield* atTarget(client, target, attempt)
  return end
})

/** Fails unless the user may import. Unless the node confirms that, this sends an import for no topic, which fails either way. */
export const requireImportAccess = (client: KafkaClient, topic: string): Effect.Effect<void, ClientError> =>
  client.at(
    toAny(),
    Effect.fnUntraced(function* (at) {
      if (tellsPermissions(at) && !(yield* isKnownToLack(client, onCluster("ALTER")))) return
      yield* Effect.catchIf(
        requestImport(at, { topic, topicId: ZERO_UUID, partition: 0, source: "" }, [], client.timeoutMs),
        ({ kind, code }) => kind === "broker" && code !== ErrorCode.CLUSTER_AUTHORIZATION_FAILED,
        () => Effect.void
      )
    })
  )
