/** Finds the offsets that a backup must copy, to have every record that was acknowledged before it. */

import { END, PARTITIONS_PER_REQUEST, readOffsets, START } from "@chronik-effect/client/admin/LogOffsets.ts"
import { awaitStableOffsets } from "@chronik-effect/client/admin/StableOffsets.ts"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { readNext } from "@chronik-effect/client/consume/RangeReader.ts"
import type { ProduceTarget } from "@chronik-effect/client/produce/Produce.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import * as Effect from "effect/Effect"
import { TransferError } from "../errors/TransferError.ts"
import { BATCH_READ } from "./FetchBatches.ts"
import type { SavedPartition } from "./Manifest.ts"

const AT_A_TIME = { concurrency: 16 } as const

/**
 * Waits for the transactions that are open now, because a committed one may still lack its marker. Later transactions do
 * not prolong the wait. Fails if one outlasts the client's timeout, unless nothing behind it is committed.
 */
export const stableRangesOf = Effect.fnUntraced(function* (
  client: KafkaClient,
  sources: ReadonlyArray<ProduceTarget>
): Effect.fn.Return<ReadonlyArray<SavedPartition>, ClientError | TransferError> {
  const logs = yield* readOffsets(
    client,
    sources,
    { start: START, end: END },
    { partitionsMax: PARTITIONS_PER_REQUEST }
  )
  const awaited = sources.map((source, at) => ({ ...source, end: logs[at]!.end }))
  const stable = yield* awaitStableOffsets(client, awaited, client.timeoutMs)
  const rangeOf = Effect.fnUntraced(function* (source: ProduceTarget, at: number) {
    const [{ topic, partition }, { start, end }, offset] = [source, logs[at]!, stable[at]!]
    if (!(yield* isUndecided(client, source, offset, end)))
      return yield* new TransferError({ _tag: "transaction-open", topic, partition, offset })
    return { startOffset: start, endOffset: offset }
  })
  return yield* Effect.forEach(sources, rangeOf, AT_A_TIME)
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
