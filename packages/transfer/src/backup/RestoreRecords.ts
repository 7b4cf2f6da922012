/**
 * Writes the records of one partition so that record N of the backup gets offset N, and compares a partition with its
 * backup.
 *
 * Because record N has offset N, the partition's end offset shows where to resume. However, a request from a killed
 * restore may still be appended after the next restore has read that offset. Every run therefore builds the same
 * batches. An imported batch names its offset. A produced one has the same producer id in every run, and the offset as
 * its sequence number, so that the broker recognizes the duplicate.
 */

import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { recordsOf } from "@chronik-effect/client/consume/Fetch.ts"
import { type ProduceTarget, produceLane } from "@chronik-effect/client/produce/Produce.ts"
import { BatchBuilder } from "@chronik-effect/core/record/BatchBuilder.ts"
import { Codec } from "@chronik-effect/core/record/RecordBatch.ts"
import type { RecordReader } from "@chronik-effect/core/record/Records.ts"
import { compress } from "@chronik-effect/platform/compression/Compression.ts"
import * as Effect from "effect/Effect"
import type * as Scope from "effect/Scope"
import { TransferError } from "../errors/TransferError.ts"
import { type ImportTarget, importBatches } from "../import/Importer.ts"
import { type Pace, UNPACED } from "../import/Pacing.ts"
import { openBatchFile, RecordCursor } from "./BatchFile.ts"
import { fetchBatches } from "./FetchBatches.ts"
import { sha256Of } from "./Manifest.ts"
import type { Progress } from "./Progress.ts"
import type { VerifiedPartition } from "./Verify.ts"

/** The maximum batch size before compression. A larger record gets its own batch. */
const BATCH_BYTES_MAX = 1_000_000
const SEQUENCES = 2 ** 31
const ACKS_ALL = -1

/** Returns a producer id in [2^52, 2^53), far from the ids that clusters allocate upward from 0. */
const producerIdOf = (target: ProduceTarget, saved: VerifiedPartition): number =>
  2 ** 52 + Number.parseInt(sha256Of([target.topicId, saved.sha256]).slice(0, 13), 16)

/**
 * Fills the builder, starting with the cursor's current record. Returns the first record that does not fit, and the codec
 * of the first compressed record.
 */
const fillBatch = Effect.fnUntraced(function* (
  builder: BatchBuilder,
  cursor: RecordCursor,
  first: RecordReader,
  bytesMax: number
): Effect.fn.Return<{ readonly codec: Codec; readonly next: RecordReader | undefined }> {
  let next: RecordReader | undefined = first
  let codec: Codec = Codec.NONE
  builder.reset()
  do {
    if (codec === Codec.NONE) codec = cursor.codec
    builder.appendEncoded(next.timestamp, next.content())
    next = cursor.next() ?? (yield* cursor.more())
  } while (next !== undefined && builder.sizeInBytes + next.sizeInBytes <= bytesMax)
  return { codec, next }
})

/** Fails if the batch does not get the offset, although it is stored by then. */
const produceAt = Effect.fnUntraced(function* (
  client: KafkaClient,
  target: ProduceTarget,
  bytes: Uint8Array,
  offset: number,
  progress: Progress
): Effect.fn.Return<void, ClientError | TransferError> {
  const { topic, partition } = target
  const { baseOffset: storedOffset } = yield* client.atLeader(topic, partition, (connection) =>
    Effect.flatMap(produceLane(connection, target, ACKS_ALL, client.timeoutMs), (lane) => lane.produce(bytes))
  )
  if (storedOffset === offset) return
  progress.isResumable = false
  return yield* new TransferError({ _tag: "other-producer-writing", topic, partition, offset, storedOffset })
})

/** Imports the records if the target has a source, and otherwise produces them. */
export const writePartition = Effect.fnUntraced(function* (
  client: KafkaClient,
  target: ProduceTarget | ImportTarget,
  saved: VerifiedPartition,
  offset: number,
  progress: Progress,
  messageBytesMax: number = BATCH_BYTES_MAX,
  pace: Pace = UNPACED
): Effect.fn.Return<void, ClientError | TransferError, Scope.Scope> {
  progress.advance(offset)
  if (offset === saved.records) return
  const cursor = new RecordCursor(yield* openBatchFile(saved.file, "read"), saved.startOffset)
  yield* cursor.skipTo(offset)
  const producerId = producerIdOf(target, saved)
  const builder = new BatchBuilder()
  for (let record = cursor.next() ?? (yield* cursor.more()); record !== undefined;) {
    const baseOffset = cursor.index
    const { codec, next } = yield* fillBatch(builder, cursor, record, Math.min(messageBytesMax, BATCH_BYTES_MAX))
    record = next
    const place =
      "source" in target ? { baseOffset } : { producerId, producerEpoch: 0, baseSequence: baseOffset % SEQUENCES }
    const bytes = builder.finish({ codec, compress, ...place })
    yield* pace(bytes.length)
    yield* "source" in target
      ? importBatches(client, target, [bytes], { offset: baseOffset, endOffset: baseOffset + builder.count })
      : produceAt(client, target, bytes, baseOffset, progress)
    progress.advance(builder.count)
  }
  if (cursor.index + 1 !== saved.records) {
    return yield* Effect.fail(new TransferError({ _tag: "backup-changed", path: saved.file.path }))
  }
}, Effect.scoped)

/** Counts the records in [startOffset, endOffset) of the partition. Returns undefined if one differs from the backup's. */
export const countEqual = Effect.fnUntraced(function* (
  client: KafkaClient,
  target: ProduceTarget,
  saved: VerifiedPartition,
  { startOffset, endOffset }: { readonly startOffset: number; readonly endOffset: number },
  progress: Progress
): Effect.fn.Return<number | undefined, ClientError, Scope.Scope> {
  const cursor = new RecordCursor(yield* openBatchFile(saved.file, "read"), saved.startOffset)
  let count = 0
  for (let offset = startOffset; offset < endOffset;) {
    const { batches, nextOffset } = yield* fetchBatches(client, target, offset, endOffset)
    for (const batch of batches) {
      const found = recordsOf(batch, 0)
      if (!("next" in found)) return yield* found
      while (found.next()) {
        if (found.offset < offset) continue
        if (cursor.index + 1 < found.offset) yield* cursor.skipTo(found.offset)
        const expected = cursor.next() ?? (yield* cursor.more())
        if (expected === undefined || !isSameRecord(expected, found)) return undefined
        count++
      }
    }
    progress.advance(nextOffset - offset)
    offset = nextOffset
  }
  return count
}, Effect.scoped)

const isSameRecord = (a: RecordReader, b: RecordReader): boolean =>
  a.timestamp === b.timestamp && Buffer.compare(a.content(), b.content()) === 0
