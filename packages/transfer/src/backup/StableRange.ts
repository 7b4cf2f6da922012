/** Finds the offsets of a partition that a backup must copy, to have every record that was acknowledged before it. */

import { END, offsetsOf, START } from "@chronik-effect/client/admin/LogOffsets.ts"
import { lastStableOffset } from "@chronik-effect/client/admin/TopicAdmin.ts"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { readNext } from "@chronik-effect/client/consume/RangeReader.ts"
import type { ProduceTarget } from "@chronik-effect/client/produce/Produce.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import * as Effect from "effect/Effect"
import * as Schedule from "effect/Schedule"
import { TransferError } from "../errors/TransferError.ts"
import { BATCH_READ } from "./FetchBatches.ts"
import type { SavedPartition } from "./Manifest.ts"

const TRANSACTION_POLL_MS = 100

/**
 * Waits for the transactions that are open now, because a committed one may still lack its marker. Later transactions do
 * not prolong the wait. Fails if one outlasts the client's timeout, unless nothing behind it is committed.
 */
export const stableRangeOf = Effect.fnUntraced(function* (
  client: KafkaClient,
  source: ProduceTarget
): Effect.fn.Return<SavedPartition, ClientError | TransferError> {
  const { topic, partition } = source
  const queries = { startOffset: START, highWatermark: END }
  const { startOffset, highWatermark } = yield* offsetsOf(client, { topic, partition }, queries)
  const endOffset = yield* Effect.repeat(lastStableOffset(client, topic, partition), {
    while: (offset) => offset < highWatermark,
    schedule: Schedule.spaced(TRANSACTION_POLL_MS),
    times: Math.ceil(client.timeoutMs / TRANSACTION_POLL_MS)
  })
  if (!(yield* isUndecided(client, source, endOffset, highWatermark)))
    return yield* new TransferError({ _tag: "transaction-open", topic, partition, offset: endOffset })
  return { startOffset, endOffset }
})

/** Returns whether all offsets of the range are records of transactions, without a marker that has ended one. */
const isUndecided = Effect.fnUntraced(function* (
  client: KafkaClient,
  source: ProduceTarget,
  start: number,
  end: number
): Effect.fn.Return<boolean, ClientError> {
  for (let from = start; from < end;) {
    const page = yield* readNext(client, { ...source, from, end }, { ...BATCH_READ, isolationLevel: 0 })
    // A read leaves out the markers, so each one is a gap.
    for (const batch of page.batches) {
      if (!RecordBatch.isTransactional(batch, 0) || RecordBatch.baseOffset(batch, 0) > from) return false
      from = RecordBatch.endOffset(batch, 0)
    }
    if (from < page.nextOffset) return false
  }
  return true
})
