/** Tells the committed batches of an archived log from its markers and its aborted or unfinished transactions. */
import type { ArchivedLog } from "@chronik-effect/core/archive/Catalog.ts"
import { assert } from "@chronik-effect/core/base/Assert.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { Stream } from "effect"
import type { ArchiveError } from "../archive/Documents.ts"
import type { ObjectStore, StoreError } from "../objects/ObjectStore.ts"
import { readExtents } from "./ExtentReader.ts"
import type { Losses } from "./Losses.ts"

/** Yields the batches of a verified extent, except the empty ones. */
export function* batchesOf(bytes: Uint8Array): Generator<Uint8Array> {
  for (let pos = 0; pos < bytes.length;) {
    const end = pos + RecordBatch.sizeInBytes(bytes, pos)
    assert(end >= pos + RecordBatch.HEADER_BYTES && end <= bytes.length, "an extent must have whole batches")
    if (RecordBatch.recordsCount(bytes, pos) > 0) yield bytes.subarray(pos, end)
    pos = end
  }
}

/** Emits the committed batches unchanged, in offset order per log. The first may start below the log's start offset. */
export const committedBatches = (
  store: ObjectStore,
  timeline: string,
  logs: ReadonlyArray<ArchivedLog>,
  losses?: Losses
): Stream.Stream<{ readonly log: ArchivedLog; readonly batch: Uint8Array }, ArchiveError | StoreError> =>
  readExtents(store, timeline, logs, losses).pipe(
    Stream.flattenIterable,
    Stream.flatMap(({ log, bytes, isCommitted }) =>
      Stream.fromIterable(
        [...batchesOf(bytes)]
          .filter((batch) => RecordBatch.endOffset(batch, 0) > log.startOffset && isCommitted(batch))
          .map((batch) => ({ log, batch }))
      )
    )
  )
