/**
 * Tells what lies beyond a group's offset in a local log, and since when.
 *
 * **Bounds** Only a log with transactions is ever read, and only to get past markers and aborted records. The result is
 * remembered, so that an offset at rest costs no further read, and its markers stay known after they have expired.
 */
import type { LogFacts } from "@chronik-effect/core/model/GroupPartitionState.ts"
import type { DescribeBacklogsRequest } from "@chronik-effect/core/protocol/private/DescribeBacklogs.ts"
import * as Batch from "@chronik-effect/core/record/RecordBatch.ts"
import { pace } from "@chronik-effect/platform/runtime/Slices.ts"
import { Effect } from "effect"
import { logAssertion } from "../actor/Assertions.ts"
import type { Partition } from "../replication/Partition.ts"
import { releaseRead } from "../share/PartitionLog.ts"

export type BacklogQuery = DescribeBacklogsRequest["backlogs"][number]

const REMEMBERED_MAX = 256
const READS_MAX = 2_000
export const SEARCH_TIMEOUT_MS = 500

/** No record lies between a search's first offset and `next`. */
interface Search {
  next: number
  isFound: boolean
}

const searches = new WeakMap<Partition, Map<number, Search>>()

/** A copy of old records may have reached this node at any time, so it does not count as new. */
const earlierEndOf = (log: Partition, { offset, earlierMs }: BacklogQuery): number =>
  Math.max(log.arrivals.endAt(earlierMs), offset < 0 ? log.copiedEnd : 0)

/** Returns what is known without a read, or undefined if the log needs no search. */
function searchOf(log: Partition, query: BacklogQuery): Search | undefined {
  const { transactions } = log.store.producers
  const from = query.offset < 0 ? earlierEndOf(log, query) : query.offset
  if (transactions.isEmpty || !query.searches || from >= log.highWatermark) return undefined
  const known = searches.get(log) ?? new Map<number, Search>()
  const search = known.get(from) ?? { next: from, isFound: false }
  known.delete(from)
  searches.set(log, known.set(from, search))
  if (known.size > REMEMBERED_MAX) known.delete(known.keys().next().value!)
  if (search.next === transactions.lastMarker && search.next < log.highWatermark) search.next++
  return search
}

const needsRead = (log: Partition, { next, isFound }: Search): boolean =>
  !isFound && next >= log.localStartOffset && next < log.lastStableOffset

/** Returns the facts without their history if `search` has yet to find the next record. */
export function backlogIn(log: Partition, query: BacklogQuery, nowMs: number): LogFacts {
  const { arrivals, logStartOffset: start, lastStableOffset: stable, highWatermark: end } = log
  const producerId = stable < end ? log.store.producers.transactions.producerAt(stable) : undefined
  const search = searchOf(log, query)
  if (search !== undefined && needsRead(log, search)) return { start, stable, end, producerId }
  const earlierEnd = earlierEndOf(log, query)
  const next = search?.next ?? (query.offset < 0 ? earlierEnd : query.offset)
  // A consumer at the end of an idle log watches it, instead of reading it with each fetch.
  const fetches = log.leads
    ? { startMs: log.epochStartMs, atEndMs: log.isWatched ? nowMs : log.endFetchedMs }
    : undefined
  const nextMs = arrivals.timeOf(Math.max(next, start))
  const stableMs = arrivals.timeOf(stable)
  const { startMs, lastMs } = arrivals
  return { start, stable, end, producerId, history: { startMs, earlierEnd, next, nextMs, stableMs, lastMs, fetches } }
}

const readOn = Effect.fnUntraced(function* (log: Partition, search: Search) {
  const { transactions } = log.store.producers
  const from = search.next
  const warm = log.read(from, log.lastStableOffset, 1, true)
  const read = warm.cold === undefined ? warm : yield* log.store.readCold(warm.cold)
  const hasRecord = (bytes: Uint8Array): boolean => {
    for (let at = 0; at < bytes.length; at += Batch.sizeInBytes(bytes, at)) {
      if (Batch.isControl(bytes, at) || Batch.recordsCount(bytes, at) === 0) continue
      if (!Batch.isTransactional(bytes, at)) return true
      if (!transactions.isAborted(Batch.producerId(bytes, at), Batch.baseOffset(bytes, at))) return true
    }
    return false
  }
  const isPassed = read.nextOffset > from && !read.slices.some(hasRecord)
  // Another caller may have moved the same search during a cold read. What lies at `from` then says nothing about `next`.
  if (isPassed) search.next = Math.max(search.next, read.nextOffset)
  else if (search.next === from) search.isFound = true
  releaseRead(read)
})

/** Reads the logs that `backlogIn` needs, as far as the limits allow. The next call continues. */
export const searchBacklogs = Effect.fnUntraced(
  function* (wanted: Iterable<readonly [Partition, BacklogQuery]>) {
    let reads = 0
    for (const [log, query] of wanted) {
      yield* pace
      const search = searchOf(log, query)
      while (search !== undefined && needsRead(log, search)) {
        if (reads++ >= READS_MAX) return
        const isRead = yield* readOn(log, search).pipe(
          Effect.as(true),
          Effect.catchCause((cause) =>
            logAssertion(cause).pipe(
              Effect.andThen(Effect.logDebug(`Cannot search ${log.name} for a record.`, cause)),
              Effect.as(false)
            )
          )
        )
        if (!isRead) break
        yield* pace
      }
    }
  },
  Effect.timeoutOption(SEARCH_TIMEOUT_MS),
  Effect.asVoid
)
