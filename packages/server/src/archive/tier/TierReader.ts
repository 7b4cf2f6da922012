/** Serves the records of tiers from downloaded chunks (docs/internals/tiered-storage.md). */

import { abortedBetween, inResponseOrder } from "@chronik-effect/core/archive/Aborted.ts"
import { extentAt, indexAfter } from "@chronik-effect/core/archive/Catalog.ts"
import type { Extent } from "@chronik-effect/core/archive/Format.ts"
import { hasRecords } from "@chronik-effect/core/metadata/Tiers.ts"
import { isEmptyBatch } from "@chronik-effect/core/record/EmptyBatches.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { type ObjectStore, StoreError } from "@chronik-effect/transfer/objects/ObjectStore.ts"
import { Deferred, Effect, FiberSet, type Scope } from "effect"
import type { Partition } from "../../replication/Partition.ts"
import { type CachedRead, type TieredLogs, TierUnavailable } from "../../replication/TieredLogs.ts"
import type { TierReads } from "../service/Archive.ts"
import { CatalogFollower, type FollowerParts } from "./CatalogFollower.ts"
import { bytesFrom, type Chunk } from "./Chunk.ts"
import { ChunkCache } from "./ChunkCache.ts"
import { DamagedChunks } from "./DamagedChunks.ts"
import { Downloads } from "./Downloads.ts"
import { PageCache } from "./PageCache.ts"
import { type LoaderParts, TierLoader } from "./TierLoader.ts"

/** A store notices a stalled request sooner, but not a response that trickles. */
const REQUEST_SECONDS_MAX = 180
const SPANS_MIN = 1_280
const CACHE_BYTES_PER_SPAN = 12 * 1024

export interface ReaderParts extends FollowerParts {
  readonly cacheBytes: number
  readonly onDamage?: LoaderParts["onDamage"]
  readonly nowMs: () => number
  readonly wallMs: () => number
}

const withDeadline = (store: ObjectStore): ObjectStore => {
  const message = `${store.location} did not respond within ${REQUEST_SECONDS_MAX} s. Check the store and the network.`
  const limited = Effect.timeoutOrElse({
    duration: REQUEST_SECONDS_MAX * 1_000,
    orElse: () => Effect.fail(new StoreError({ reason: "unavailable", message }))
  })
  return { ...store, get: (...args) => limited(store.get(...args)), list: (...args) => limited(store.list(...args)) }
}

/** Returns the batches from `from`, or the first offset that must be downloaded before the result can have a record. */
const gather = (
  { cache, pages, damagedChunks }: LoaderParts,
  log: Partition,
  root: ReadonlyArray<Extent>,
  from: number,
  end: number,
  maxBytes: number,
  minOneBatch: boolean
): CachedRead | number => {
  const read = { slices: [] as Array<Uint8Array>, bytes: 0, hasRecords: false, hasEmptyBatch: false, nextOffset: from }
  const used: Array<Chunk> = []
  const firstBatches = new Map<number, number>()
  let extents = root
  for (let isFull = false; !isFull && read.nextOffset < end;) {
    if (extentAt(extents, read.nextOffset)?.page !== undefined) {
      const passed = extents.slice(indexAfter(extents, from), indexAfter(extents, read.nextOffset))
      extents = passed.concat(pages.from(root, read.nextOffset))
    }
    const extent = extentAt(extents, read.nextOffset)
    const chunk = extent && cache.find(extent, read.nextOffset)
    if (chunk === undefined || !damagedChunks.admits(log, chunk, read.nextOffset)) {
      if (read.hasRecords) break
      for (const one of used) cache.use(one, from)
      return read.nextOffset
    }
    const bytes = bytesFrom(chunk, read.nextOffset)
    let pos = 0
    while (pos < bytes.length && read.nextOffset < end && damagedChunks.admits(log, chunk, read.nextOffset)) {
      const size = RecordBatch.sizeInBytes(bytes, pos)
      isFull = read.bytes + size > maxBytes && (read.hasRecords || !minOneBatch)
      if (isFull) break
      if (RecordBatch.isTransactional(bytes, pos) && !firstBatches.has(RecordBatch.producerId(bytes, pos)))
        firstBatches.set(RecordBatch.producerId(bytes, pos), read.nextOffset)
      read.hasRecords ||= RecordBatch.recordsCount(bytes, pos) > 0
      read.hasEmptyBatch ||= isEmptyBatch(size)
      read.nextOffset = RecordBatch.endOffset(bytes, pos)
      read.bytes += size
      pos += size
    }
    if (pos > 0) read.slices.push(bytes.subarray(0, pos))
    used.push(chunk)
  }
  for (const chunk of used) cache.use(chunk, read.nextOffset)
  return { ...read, aborted: () => inResponseOrder(abortedBetween(extents, from, read.nextOffset), from, firstBatches) }
}

/** Implements `TieredLogs.extents`. It keeps what it has opened, because the cache may evict one page for the next. */
const extentsOf = Effect.fnUntraced(function* (
  { follower, pages, cache }: LoaderParts,
  loader: TierLoader,
  log: Partition,
  offsets: ReadonlyArray<number>
): Effect.fn.Return<ReadonlyArray<Extent>, TierUnavailable> {
  let known: { readonly root: ReadonlyArray<Extent>; readonly opened: ReadonlyArray<Extent> } | undefined
  while (log.tier !== undefined && hasRecords(log.tier)) {
    const { timeline, startOffset, endOffset } = log.tier
    const root = follower.extents(timeline, log)
    if (root === undefined) {
      yield* Deferred.await(loader.catchUp(timeline).done)
      continue
    }
    if (extentAt(root, startOffset) === undefined || root.at(-1)!.endOffset < endOffset)
      return yield* new TierUnavailable({ message: `The archive lacks records of ${log.topic}-${log.partition}.` })
    const live = offsets.filter((offset) => offset >= startOffset && offset < endOffset)
    const opened: ReadonlyArray<Extent> = live.reduce(
      (all, offset) => pages.open(all, offset),
      known?.root === root ? known.opened : root
    )
    const offset = live.find((one) => extentAt(opened, one)!.page !== undefined)
    if (offset === undefined) return opened
    known = { root, opened }
    yield* Deferred.await(loader.load({ log, offset, maxBytes: 0, needsPages: true }).done)
    const found = extentAt(pages.open(opened, offset), offset)
    if (found?.page !== undefined && cache.find(found, offset) !== undefined)
      return yield* new TierUnavailable({
        message: `The archive has lost the page for offset ${offset} of ${log.name}.`
      })
  }
  return []
})

export const makeTierReader = Effect.fnUntraced(function* (
  parts: ReaderParts
): Effect.fn.Return<TieredLogs & { readonly totals: TierReads }, never, Scope.Scope> {
  const { cacheBytes } = parts
  const store = withDeadline(parts.store)
  const follower = new CatalogFollower({ ...parts, store })
  const cache = new ChunkCache(cacheBytes, parts.nowMs)
  const downloads = new Downloads(yield* FiberSet.makeRuntime(), parts.wallMs)
  const pages = new PageCache(store, Math.max(SPANS_MIN, cacheBytes / CACHE_BYTES_PER_SPAN))
  const damagedChunks = new DamagedChunks(store, cache, parts.nowMs)
  const shared = { onDamage: parts.onDamage, store, follower, cache, damagedChunks, pages, cacheBytes, downloads }
  const loader = new TierLoader(shared)
  const readCached =
    (readsAhead: boolean): TieredLogs["readCached"] =>
    (log, offset, end, maxBytes, minOneBatch) => {
      const { tier } = log
      const extents = tier && offset < tier.endOffset && follower.extents(tier.timeline, log)
      if (!extents) return offset
      const read = gather(shared, log, extents, offset, Math.min(end, tier.endOffset), maxBytes, minOneBatch)
      if (readsAhead && typeof read !== "number") loader.readAhead(log, extents, read.nextOffset)
      return read
    }
  return {
    totals: downloads.totals,
    readCached: readCached(true),
    request: (misses, isServed) => loader.request(misses, isServed),
    extents: (log, offsets = []) => extentsOf(shared, loader, log, offsets),
    read: Effect.fnUntraced(function* (log, offset, maxBytes) {
      while (true) {
        const read = readCached(false)(log, offset, Number.POSITIVE_INFINITY, maxBytes, true)
        if (typeof read !== "number")
          return { batches: Buffer.concat(read.slices), nextOffset: read.nextOffset, aborted: read.aborted() }
        yield* Deferred.await(loader.load({ log, offset: read, maxBytes }).done)
      }
    })
  }
})
