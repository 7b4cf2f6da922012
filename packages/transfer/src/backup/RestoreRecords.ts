/**
 * Writes the records of each partition so that record N of the backup gets offset N.
 *
 * Because record N has offset N, the partition's end offset shows where to resume. However, a request from a killed
 * restore may still be appended after the next restore has read that offset. Every run therefore builds the same
 * batches. An imported batch names its offset. A produced one has the same producer id in every run, and the offset as
 * its sequence number, so that the broker recognizes the duplicate.
 */

import { forEachMerged } from "@chronik-effect/client/admin/MergedRequests.ts"
import { MERGED_MAX } from "@chronik-effect/client/admin/MergeRules.ts"
import { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import type { Appended, ProduceTarget } from "@chronik-effect/client/produce/Produce.ts"
import { produceBatches } from "@chronik-effect/client/produce/ProduceRequests.ts"
import { BatchBuilder } from "@chronik-effect/core/record/BatchBuilder.ts"
import { Codec } from "@chronik-effect/core/record/RecordBatch.ts"
import type { RecordReader } from "@chronik-effect/core/record/Records.ts"
import { compress } from "@chronik-effect/platform/compression/Compression.ts"
import { chunksOf } from "effect/Array"
import * as Effect from "effect/Effect"
import * as Result from "effect/Result"
import type * as Scope from "effect/Scope"
import { TransferError } from "../errors/TransferError.ts"
import { type ImportTarget, importBatches } from "../import/Importer.ts"
import { type Pace, UNPACED } from "../import/Pacing.ts"
import { openBatchFile, RecordCursor } from "./BatchFile.ts"
import { CONCURRENCY } from "./FetchBatches.ts"
import { sha256Of } from "./Manifest.ts"
import type { Progress } from "./Progress.ts"
import type { VerifiedPartition } from "./Verify.ts"

/** The maximum batch size before compression. A larger record gets its own batch. */
const BATCH_BYTES_MAX = 1_000_000
const SEQUENCES = 2 ** 31
/** The limits of the partitions that are produced or compared together: their open files, and the bytes that they read at a time. */
const PAGE_PARTITIONS_MAX = 128
const PAGE_BYTES_MAX = 32 * 1024 * 1024
const READ_BYTES_MAX = PAGE_BYTES_MAX / CONCURRENCY
/** A smaller partition shares its requests. A larger one fills them, and does not wait for others. */
const SMALL_BYTES = 256 * 1024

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

/** A partition, and the offset at which its restore continues. */
export interface Remainder<Target extends ProduceTarget = ProduceTarget> {
  readonly target: Target
  readonly saved: VerifiedPartition
  readonly offset: number
}

export interface Writing {
  readonly progress: Progress
  readonly messageBytesMax?: number
  readonly pace?: Pace
}

interface ReadyBatch extends ProduceTarget {
  readonly bytes: Uint8Array
  readonly offset: number
  readonly count: number
}

type Failure = ClientError | TransferError

/** Returns an effect that builds the partition's next batch, or returns undefined after the last one. */
const batchesOf = Effect.fnUntraced(function* (
  { target, saved, offset }: Remainder,
  { progress, messageBytesMax = BATCH_BYTES_MAX, pace = UNPACED }: Writing
): Effect.fn.Return<Effect.Effect<ReadyBatch | undefined, Failure>, never, Scope.Scope> {
  progress.advance(offset)
  if (offset === saved.records) return Effect.undefined
  const cursor = new RecordCursor(yield* openBatchFile(saved.file, "read"), saved.startOffset)
  yield* cursor.skipTo(offset)
  const producerId = producerIdOf(target, saved)
  const builder = new BatchBuilder()
  let record = cursor.next() ?? (yield* cursor.more())
  return Effect.gen(function* () {
    if (record === undefined) {
      if (cursor.index + 1 === saved.records) return undefined
      return yield* new TransferError({ _tag: "backup-changed", path: saved.file.path })
    }
    const baseOffset = cursor.index
    const { codec, next } = yield* fillBatch(builder, cursor, record, Math.min(messageBytesMax, BATCH_BYTES_MAX))
    record = next
    const place =
      "source" in target ? { baseOffset } : { producerId, producerEpoch: 0, baseSequence: baseOffset % SEQUENCES }
    const bytes = builder.finish({ codec, compress, ...place })
    yield* pace(bytes.length)
    return { ...target, bytes, offset: baseOffset, count: builder.count }
  })
})

export const isSmall = ({ bytes = SMALL_BYTES }: VerifiedPartition): boolean => bytes < SMALL_BYTES

/** After any other error, each further topic might only wait for its own timeout. */
export const concernsOneTopic = (error: Failure): boolean =>
  !(error instanceof ClientError) || (error.kind === "broker" && !error.retriable)

/** A partition, and how its topic is written. */
export interface Fill<Target extends ProduceTarget = ProduceTarget> extends Remainder<Target> {
  readonly writing: Writing
}

/** A partition of a closed topic. */
export type Import = Fill<ImportTarget>

/** The first error of each topic that is incomplete. */
export type TopicErrors = ReadonlyMap<string, Failure>

/** Runs a step of a topic unless that topic has failed, and notes the step's error. */
type Attempt = <A>(topic: string, step: Effect.Effect<A, Failure>) => Effect.Effect<A | undefined>

/** Fills a page of small partitions in rounds, each with the next batch of all of them. An error stops only its topic. */
const fillTogether = Effect.fnUntraced(function* <F extends Fill>(
  page: ReadonlyArray<F>,
  sendRound: (ready: ReadonlyArray<{ one: F; batch: ReadyBatch }>, attempt: Attempt) => Effect.Effect<unknown>
): Effect.fn.Return<TopicErrors, never, Scope.Scope> {
  const errors = new Map<string, Failure>()
  const attempt: Attempt = (topic, step) =>
    errors.has(topic)
      ? Effect.undefined
      : Effect.catch(step, (error) => Effect.sync(() => void errors.getOrInsert(topic, error)))
  const atATime = { concurrency: CONCURRENCY }
  const sources = yield* Effect.forEach(page, (one) => batchesOf(one, one.writing), atATime)
  while (true) {
    const batches = yield* Effect.forEach(page, ({ target }, at) => attempt(target.topic, sources[at]!), atATime)
    const ready = page.flatMap((one, at) =>
      batches[at] && !errors.has(one.target.topic) ? { one, batch: batches[at] } : []
    )
    if (ready.length === 0) return errors
    yield* sendRound(ready, attempt)
  }
}, Effect.scoped)

const send = (client: KafkaClient, { target, writing }: Import, { bytes, offset, count }: ReadyBatch) =>
  Effect.map(importBatches(client, target, [bytes], { offset, endOffset: offset + count }), () =>
    writing.progress.advance(count)
  )

/** Fills a page of small partitions of closed topics, with merged requests. */
export const importTogether = (client: KafkaClient, page: ReadonlyArray<Import>): Effect.Effect<TopicErrors> =>
  fillTogether(page, (ready, attempt) =>
    forEachMerged(ready, ({ one, batch }) => attempt(batch.topic, send(client, one, batch)))
  )

/** Fills the partitions of one closed topic. */
export const importPartitions = Effect.fnUntraced(function* (
  client: KafkaClient,
  imports: ReadonlyArray<Import>
): Effect.fn.Return<void, Failure> {
  const bySize = Map.groupBy(imports, ({ saved }) => isSmall(saved))
  for (const page of chunksOf(bySize.get(true) ?? [], MERGED_MAX)) {
    const [error] = (yield* importTogether(client, page)).values()
    if (error !== undefined) return yield* error
  }
  const fill = Effect.fnUntraced(function* (one: Import) {
    const next = yield* batchesOf(one, one.writing)
    for (let batch = yield* next; batch !== undefined; batch = yield* next) yield* send(client, one, batch)
  }, Effect.scoped)
  yield* Effect.forEach(bySize.get(false) ?? [], fill, { concurrency: CONCURRENCY, discard: true })
})

export function pagesOf<R extends Remainder>(remainders: ReadonlyArray<R>): ReadonlyArray<ReadonlyArray<R>> {
  const pages: Array<Array<R>> = []
  let bytes = Number.POSITIVE_INFINITY
  for (const remainder of remainders) {
    const own = Math.min(remainder.saved.bytes ?? READ_BYTES_MAX, READ_BYTES_MAX)
    if (bytes + own > PAGE_BYTES_MAX || pages.at(-1)!.length === PAGE_PARTITIONS_MAX) {
      pages.push([])
      bytes = 0
    }
    bytes += own
    pages.at(-1)!.push(remainder)
  }
  return pages
}

/** Fails if a batch has not got its offset, although it is stored by then. */
const checkOffsets = Effect.fnUntraced(function* (
  batches: ReadonlyArray<ReadyBatch>,
  results: ReadonlyArray<Appended>,
  progress: Progress
): Effect.fn.Return<void, TransferError> {
  for (const [at, { topic, partition, offset, count }] of batches.entries()) {
    const storedOffset = results[at]!.baseOffset
    if (storedOffset !== offset) {
      progress.isResumable = false
      return yield* new TransferError({ _tag: "other-producer-writing", topic, partition, offset, storedOffset })
    }
    progress.advance(count)
  }
})

/** Fills the partitions of an open topic, with the next batch of many of them in one request per leader. */
export function producePartitions(
  client: KafkaClient,
  remainders: ReadonlyArray<Remainder>,
  writing: Writing
): Effect.Effect<void, Failure> {
  const fill = Effect.fnUntraced(function* (page: ReadonlyArray<Remainder>) {
    const sources = yield* Effect.forEach(page, (one) => batchesOf(one, writing), { concurrency: CONCURRENCY })
    const next = Effect.map(Effect.all(sources, { concurrency: CONCURRENCY }), (all) => all.flatMap((one) => one ?? []))
    for (let batches = yield* next; batches.length > 0; batches = yield* next)
      yield* checkOffsets(batches, yield* produceBatches(client, batches), writing.progress)
  }, Effect.scoped)
  return Effect.forEach(pagesOf(remainders), fill, { discard: true })
}

/**
 * Fills a page of small partitions of open topics, with one request per leader and round. If a broker rejects a batch, each
 * topic repeats its own, which shows whose error that is. The broker recognizes the batches that it has stored.
 */
export const produceTogether = (client: KafkaClient, page: ReadonlyArray<Fill>): Effect.Effect<TopicErrors> =>
  fillTogether(
    page,
    Effect.fnUntraced(function* (ready, attempt) {
      const all = ready.map(({ batch }) => batch)
      const shared = yield* Effect.result(produceBatches(client, all))
      const resultsOf = (own: ReadonlyArray<ReadyBatch>): Effect.Effect<ReadonlyArray<Appended>, ClientError> => {
        if (Result.isSuccess(shared)) return Effect.succeed(own.map((batch) => shared.success[all.indexOf(batch)]!))
        return concernsOneTopic(shared.failure) ? produceBatches(client, own) : Effect.fail(shared.failure)
      }
      const { progress } = ready[0]!.one.writing
      yield* Effect.forEach(
        Map.groupBy(all, ({ topic }) => topic),
        ([topic, own]) =>
          attempt(
            topic,
            Effect.flatMap(resultsOf(own), (results) => checkOffsets(own, results, progress))
          ),
        { concurrency: "unbounded" }
      )
    })
  )
