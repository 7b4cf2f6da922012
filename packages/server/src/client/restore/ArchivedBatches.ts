/** Tells the committed batches of an archived log from its markers and its aborted or unfinished transactions. */
import type { ArchivedLog } from "@chronik-effect/core/archive/Catalog.ts"
import { assert } from "@chronik-effect/core/base/Assert.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { Stream } from "effect"
import type { ArchiveError } from "../archive/Documents.ts"
import type { ObjectStore, StoreError } from "../objects/ObjectStore.ts"
import { readExtents } from "./ExtentReader.ts"

/** Yields the batches of a verified extent, except the empty ones. */
export function* batchesOf(bytes: Uint8Array): Generator<Uint8Array> {
  for (let pos = 0; pos < bytes.length; ) {
    const end = pos + RecordBatch.sizeInBytes(bytes, pos)
    assert(end >= pos + RecordBatch.HEADER_BYTES && end <= bytes.length, "an extent must have whole batches")
    if (RecordBatch.recordsCount(bytes, pos) > 0) yield bytes.subarray(pos, end)
    pos = end
  }
}

/** Returns a test for whether a batch has committed records. It must get the log's batches in offset order. */
export const committedIn = ({ extents, committing = [] }: ArchivedLog): ((batch: Uint8Array) => boolean) => {
  const unfinished = (extents.at(-1)?.open ?? [])
    .filter(({ producerId }) => !committing.includes(producerId))
    .map((open) => ({ ...open, lastOffset: Number.POSITIVE_INFINITY }))
  const newestFirst = [...extents.flatMap(({ aborted = [] }) => aborted), ...unfinished].sort(
    (a, b) => b.firstOffset - a.firstOffset
  )
  const byProducer = Map.groupBy(newestFirst, ({ producerId }) => producerId)
  return (batch) => {
    if (RecordBatch.isControl(batch, 0)) return false
    if (!RecordBatch.isTransactional(batch, 0)) return true
    const offset = RecordBatch.lastOffset(batch, 0)
    const aborted = byProducer.get(RecordBatch.producerId(batch, 0)) ?? []
    while (aborted.length > 0 && aborted.at(-1)!.lastOffset < offset) aborted.pop()
    return aborted.length === 0 || offset < aborted.at(-1)!.firstOffset
  }
}

/** Emits the committed batches unchanged, in offset order per log. The first may start below the log's start offset. */
export const committedBatches = (
  store: ObjectStore,
  timeline: string,
  logs: ReadonlyArray<ArchivedLog>
): Stream.Stream<{ readonly log: ArchivedLog; readonly batch: Uint8Array }, ArchiveError | StoreError> =>
  Stream.suspend(() => {
    const tests = new Map(logs.map((log) => [log, committedIn(log)]))
    return readExtents(store, timeline, logs).pipe(
      Stream.flattenIterable,
      Stream.flatMap(({ log, bytes }) =>
        Stream.fromIterable(
          [...batchesOf(bytes)]
            .filter((batch) => RecordBatch.endOffset(batch, 0) > log.startOffset && tests.get(log)!(batch))
            .map((batch) => ({ log, batch }))
        )
      )
    )
  })
