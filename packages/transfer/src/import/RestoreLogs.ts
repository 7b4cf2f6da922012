/** Copies the logs of archived topics into a cluster, with their offsets (docs/internals/restore.md). */
import { forEachMerged } from "@chronik-effect/client/admin/MergedRequests.ts"
import { deleteRecordsBelow } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { type ClientError, clientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import {
  type ArchivedLog,
  bytesOf,
  type Catalog,
  endOffsetOf,
  isContiguous
} from "@chronik-effect/core/archive/Catalog.ts"
import type { ArchivedTopic } from "@chronik-effect/core/archive/ClusterState.ts"
import { IMPORT_SOURCE } from "@chronik-effect/core/config/TopicConfig.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { countGarbage } from "@chronik-effect/platform/memory/HeapGarbage.ts"
import { Effect, Stream } from "effect"
import { type ArchiveError, damaged } from "../archive/Documents.ts"
import type { Warn } from "../errors/Findings.ts"
import type { ObjectStore, StoreError } from "../objects/ObjectStore.ts"
import { batchesOf } from "./ArchivedBatches.ts"
import { type ReadExtent, readExtents } from "./ExtentReader.ts"
import { type ImportTarget, importBatches, importedEnd, placeholderFor, withoutProducer } from "./Importer.ts"
import { setImportSources } from "./ImportState.ts"
import type { Losses } from "./Losses.ts"
import { makePace, UNPACED } from "./Pacing.ts"
import type { Point } from "./Point.ts"
import { sourceOf } from "./RestoreSource.ts"

export interface Target {
  readonly topic: ArchivedTopic
  /** The topic's name in the cluster. */
  readonly name: string
  /** Whether it is tiered there. */
  readonly isTiered?: boolean
  /** By partition, the end of an extent below which nothing is read. If the new log ends lower, it gets empty batches. */
  readonly firstOffsets?: ReadonlyArray<number> | undefined
}

export interface RestoreProgress {
  /** The values add up to the size of the archived logs. */
  readonly advance: (bytes: number) => void
  readonly warn: Warn
}

/** Concurrent requests share an fsync. */
const CONCURRENT = { concurrency: 128 } as const
/** The batches in flight, for all logs together. A small batch takes many times its size in memory. */
const BATCHES_MAX = 4_096
const BATCH_GARBAGE_BYTES = 1_024

export { pointOfSource, sourceOf } from "./RestoreSource.ts"

export const logsOf = (catalog: Catalog, { topicId, partitions }: ArchivedTopic): ReadonlyArray<ArchivedLog> =>
  Array.from({ length: partitions }, (_, partition) => catalog.log({ topicId, partition }))

interface Copy {
  readonly log: ArchivedLog
  readonly target: ImportTarget
  readonly firstOffset: number
  /** The end of the new log. */
  offset: number
}

const write = Effect.fnUntraced(function* (
  client: KafkaClient,
  copy: Copy,
  extents: ReadonlyArray<ReadExtent>,
  batchesMax: number
): Effect.fn.Return<void, ClientError> {
  const batches: Array<Uint8Array> = []
  const send = (endOffset: number) =>
    importBatches(client, copy.target, batches.splice(0), { offset: copy.offset, endOffset })
  for (const { bytes, isCommitted } of extents) {
    for (const batch of batchesOf(bytes)) {
      const endOffset = RecordBatch.endOffset(batch, 0)
      if (endOffset <= Math.max(copy.firstOffset, copy.offset)) continue
      // An earlier run may have imported the first of the batches that are now lost.
      batches.push(isCommitted(batch) ? withoutProducer(batch) : placeholderFor(batch, copy.offset))
      countGarbage(BATCH_GARBAGE_BYTES)
      if (batches.length >= batchesMax) copy.offset = yield* send(endOffset)
    }
  }
  copy.offset = yield* send(extents.at(-1)!.extent.endOffset)
})

const finish = Effect.fnUntraced(function* (
  client: KafkaClient,
  copies: ReadonlyArray<Copy>
): Effect.fn.Return<void, ClientError> {
  yield* forEachMerged(copies, ({ target, offset, firstOffset }) =>
    importBatches(client, target, [], { offset, endOffset: firstOffset })
  )
  const trimmed = copies.filter(({ log }) => log.startOffset > 0)
  yield* forEachMerged(
    Map.groupBy(trimmed, ({ target }) => target.topic),
    ([topic, own]) =>
      deleteRecordsBelow(
        client,
        topic,
        own.map(({ log }) => ({ partition: log.partition, offset: log.startOffset }))
      )
  )
  const ends = yield* forEachMerged(copies, ({ target }) => importedEnd(client, target))
  for (const [at, { log, target }] of copies.entries()) {
    if (ends[at] === endOffsetOf(log)) continue
    const name = `${target.topic}-${target.partition}`
    return yield* clientError("protocol", `${name} ends at offset ${ends[at]} instead of ${endOffsetOf(log)}.`)
  }
})

/** Fills topics whose `import.source` is `sourceOf(point, topic)`. It continues where an earlier call stopped. */
export const copyLogs = Effect.fnUntraced(function* (
  client: KafkaClient,
  store: ObjectStore,
  point: Point,
  targets: ReadonlyArray<Target>,
  progress?: RestoreProgress,
  losses?: Losses
): Effect.fn.Return<void, ClientError | ArchiveError | StoreError> {
  const copies: Array<Copy> = []
  let pace = UNPACED
  const placed = yield* forEachMerged(targets, ({ name }) => client.retry(() => client.placement(name, true)))
  for (const [at, { topic, name, isTiered, firstOffsets }] of targets.entries()) {
    const { topicId } = placed[at]!
    if (isTiered)
      pace = makePace(client, { topic: name, topicId }, (message, reason) => progress?.warn(message, reason))
    for (const log of logsOf(point.catalog, topic)) {
      if (!isContiguous(log)) return yield* damaged(store, `${topic.name}-${log.partition}`, "has a gap")
      const target = { topic: name, topicId, partition: log.partition, source: sourceOf(point, topic) }
      const firstOffset = Math.max(log.startOffset, firstOffsets?.[log.partition] ?? 0)
      copies.push({ log, target, firstOffset, offset: 0 })
    }
  }
  const resume = Effect.fnUntraced(function* (copy: Copy) {
    copy.offset = yield* importedEnd(client, copy.target)
    // Only reading everything again tells what an earlier run has skipped.
    const startOffset = Math.max(copy.firstOffset, losses?.skips ? 0 : copy.offset)
    return [{ ...copy.log, startOffset }, copy] as const
  })
  const remaining = new Map<ArchivedLog, Copy>(yield* forEachMerged(copies, resume))
  const windows = readExtents(store, point.timeline, [...remaining.keys()], losses, (bytes) => progress?.advance(bytes))
  yield* Stream.runForEach(windows, (window) => {
    const byCopy = Map.groupBy(window, ({ log }) => remaining.get(log)!)
    const batchesMax = BATCHES_MAX / Math.min(byCopy.size, CONCURRENT.concurrency)
    const bytes = bytesOf(window.map(({ extent }) => extent))
    return pace(bytes).pipe(
      Effect.andThen(Effect.forEach(byCopy, ([copy, extents]) => write(client, copy, extents, batchesMax), CONCURRENT)),
      Effect.map(() => progress?.advance(bytes))
    )
  })
  yield* finish(client, copies)
})

/**
 * Opens filled topics to clients. A topic that was archived in the middle of its own restore stays unfinished, and a
 * mirrored one stays mirrored.
 */
export const openTopics = (client: KafkaClient, targets: ReadonlyArray<Target>): ReturnType<typeof setImportSources> =>
  setImportSources(
    client,
    targets.map(({ topic, name }) => [name, topic.configs[IMPORT_SOURCE]])
  )
