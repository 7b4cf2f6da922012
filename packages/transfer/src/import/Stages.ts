/** Divides logs into stages of extents in packs. It opens pages only as they are due, and for a few logs at a time. */
import { type ArchivedLog, bytesOf } from "@chronik-effect/core/archive/Catalog.ts"
import type { Extent } from "@chronik-effect/core/archive/Format.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { Effect, Option, Stream } from "effect"
import type { ArchiveError } from "../archive/Documents.ts"
import { ifIntact } from "../archive/Journal.ts"
import { readPage } from "../archive/PageStore.ts"
import type { ObjectStore, StoreError } from "../objects/ObjectStore.ts"

/** Each of these logs holds one page per level in memory. */
const PAGED_LOGS_MAX = 16

export interface LogPart {
  readonly log: ArchivedLog
  /** An extent is still sealed only if its page is damaged. */
  readonly extents: ReadonlyArray<Extent>
  /** Returns whether a batch of these extents has committed records. It must get the batches in offset order. */
  readonly isCommitted: (batch: Uint8Array) => boolean
}

interface Cursor {
  readonly log: ArchivedLog
  rest: ReadonlyArray<Extent>
}

/** The test is right up to the first sealed extent, because a sealed extent lists the aborts that began before it. */
const committedIn = ({ log: { committing = [] }, rest }: Cursor): LogPart["isCommitted"] => {
  const unfinished = (rest.at(-1)?.open ?? [])
    .filter(({ producerId }) => !committing.includes(producerId))
    .map((open) => ({ ...open, lastOffset: Number.POSITIVE_INFINITY }))
  const newestFirst = [...rest.flatMap(({ aborted = [] }) => aborted), ...unfinished].sort(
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

const isSealed = ({ page }: Extent): boolean => page !== undefined

/** `onPassed` gets the size of the extents that end at or below their log's start, which are left out. */
export const stagesOf = (
  store: ObjectStore,
  timeline: string,
  logs: ReadonlyArray<ArchivedLog>,
  onPassed?: (bytes: number) => void
): Stream.Stream<ReadonlyArray<LogPart>, ArchiveError | StoreError> => {
  const live = ({ startOffset }: ArchivedLog, extents: ReadonlyArray<Extent>): ReadonlyArray<Extent> => {
    const kept = extents.filter(({ endOffset }) => endOffset > startOffset)
    onPassed?.(bytesOf(extents) - bytesOf(kept))
    return kept
  }
  const take = Effect.fnUntraced(function* (cursor: Cursor): Effect.fn.Return<LogPart, ArchiveError | StoreError> {
    const { log } = cursor
    while (cursor.rest[0]?.page !== undefined) {
      const listed = yield* ifIntact(readPage(store, timeline, cursor.rest[0]))
      if (listed === undefined) break
      cursor.rest = [...live(log, listed), ...cursor.rest.slice(1)]
    }
    const next = cursor.rest.findIndex((extent, i) => i > 0 && isSealed(extent))
    const part = { log, extents: next < 0 ? cursor.rest : cursor.rest.slice(0, next), isCommitted: committedIn(cursor) }
    cursor.rest = cursor.rest.slice(part.extents.length)
    return part
  })
  return Stream.suspend(() => {
    const cursors: ReadonlyArray<Cursor> = logs.map((log) => ({ log, rest: live(log, log.extents) }))
    return Stream.paginate(cursors, (unfinished) => {
      const paged = unfinished.filter(({ rest }) => rest.some(isSealed))
      const due = paged.length > 0 ? paged.slice(0, PAGED_LOGS_MAX) : cursors
      const next = paged.length > 0 ? Option.some(paged) : Option.none()
      return Effect.map(Effect.forEach(due, take, { concurrency: PAGED_LOGS_MAX }), (stage) => [[stage], next] as const)
    })
  })
}
