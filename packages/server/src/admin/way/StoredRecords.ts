/** Reads single records with the caller's permissions, including aborted records and transaction markers. */
import { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { recordsOf } from "@chronik-effect/client/consume/Fetch.ts"
import { readNext } from "@chronik-effect/client/consume/RangeReader.ts"
import type { StoredRecord } from "@chronik-effect/core/admin/Way.ts"
import { parseTraceparent } from "@chronik-effect/core/base/Traceparent.ts"
import type { Work } from "@chronik-effect/core/base/Work.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import type { RecordHeader } from "@chronik-effect/core/record/Records.ts"
import { inSlices } from "@chronik-effect/platform/runtime/Slices.ts"
import { Effect, identity } from "effect"

export const READ_UNCOMMITTED = 0
const RECORDS_PER_STEP = 1_024
const HEADER_BYTES_MAX = 256

export interface RecordPlace {
  readonly topic: string
  readonly topicId: string
  readonly partition: number
  readonly offset: number
}

/** Returns the valid `traceparent` headers. */
export const traceparentsIn = (headers: ReadonlyArray<RecordHeader>): ReadonlyArray<string> =>
  headers
    .filter(({ key, value }) => key === "traceparent" && value !== null && value.length <= HEADER_BYTES_MAX)
    .map(({ value }) => new TextDecoder().decode(value!))
    .filter((text) => parseTraceparent(text) !== undefined)

function* recordIn(batch: Uint8Array, offset: number): Work<StoredRecord | "absent" | ClientError> {
  const reader = recordsOf(batch, 0)
  if (reader instanceof ClientError) return reader
  while (reader.next() && reader.offset <= offset) {
    if (reader.index % RECORDS_PER_STEP === 0) yield
    if (reader.offset < offset) continue
    return {
      timestampMs: reader.timestamp,
      isLogAppendTime: RecordBatch.isLogAppendTime(batch, 0),
      isMarker: RecordBatch.isControl(batch, 0),
      leaderEpoch: RecordBatch.partitionLeaderEpoch(batch, 0),
      transactionalProducer: RecordBatch.isTransactional(batch, 0) ? RecordBatch.producerId(batch, 0) : -1,
      traceparent: traceparentsIn(reader.headers())[0] ?? null
    }
  }
  return "absent"
}

export const readStored = Effect.fnUntraced(function* (
  client: KafkaClient,
  { offset, ...place }: RecordPlace
): Effect.fn.Return<StoredRecord | "absent", ClientError> {
  const options = { maxBytes: 1, isolationLevel: READ_UNCOMMITTED, skipsGap: true, replace: identity }
  const { batches } = yield* readNext(client, { ...place, from: offset, end: offset + 1 }, options)
  const found = batches[0] === undefined ? "absent" : yield* inSlices(recordIn(batches[0], offset))
  return found instanceof ClientError ? yield* found : found
})
