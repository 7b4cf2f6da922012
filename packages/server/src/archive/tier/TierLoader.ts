/**
 * Decides what to download, and how much of it. With memory to spare, it reads whole extents, and reads ahead. Without,
 * each reader gets one download of the size that it asked for, so readers do not evict each other's chunks.
 */
import { extentAt } from "@chronik-effect/core/archive/Catalog.ts"
import type { Extent } from "@chronik-effect/core/archive/Format.ts"
import { type DamagedRange, rangeOf } from "@chronik-effect/core/archive/KnownDamage.ts"
import { packKey } from "@chronik-effect/core/archive/Names.ts"
import type { ReadableBytes } from "@chronik-effect/core/purgatory/ByteWait.ts"
import { freeBuffer } from "@chronik-effect/platform/memory/HeapGarbage.ts"
import { type ArchiveError, damaged, isDamage } from "@chronik-effect/transfer/archive/Documents.ts"
import type { ObjectStore, StoreError } from "@chronik-effect/transfer/objects/ObjectStore.ts"
import { Deferred, Effect, Semaphore } from "effect"
import type { Partition } from "../../replication/Partition.ts"
import type { TierMiss } from "../../replication/TieredLogs.ts"
import type { CatalogFollower } from "./CatalogFollower.ts"
import { downloadBytes, verifyChunk } from "./Chunk.ts"
import { type ChunkCache, extentKey } from "./ChunkCache.ts"
import type { DamagedChunks } from "./DamagedChunks.ts"
import type { Download, Downloads } from "./Downloads.ts"
import type { PageCache } from "./PageCache.ts"

const REQUESTS_MAX = 16
const QUEUED_MAX = 1_024
const CHUNK_BYTES_MIN = 64 * 1024
const CHUNK_BYTES = 1024 * 1024

export interface LoaderParts {
  readonly store: ObjectStore
  readonly follower: CatalogFollower
  readonly cache: ChunkCache
  readonly damagedChunks: DamagedChunks
  readonly pages: PageCache
  readonly cacheBytes: number
  readonly downloads: Downloads
  readonly onDamage?: ((range: DamagedRange) => void) | undefined
}

interface Place extends Omit<TierMiss, "maxBytes"> {
  /** Whether the reader needs the whole pages that contain the offset, and not just its extent. */
  readonly needsPages?: boolean
}

const packedBytes = ({ page, bytes }: Extent): number => (page === undefined ? bytes : 0)

export class TierLoader {
  readonly #parts: LoaderParts
  readonly #requests = Semaphore.makeUnsafe(REQUESTS_MAX)
  /** Batches that exceed their share of the memory take turns. */
  readonly #largeBatch = Semaphore.makeUnsafe(1)

  constructor(parts: LoaderParts) {
    this.#parts = parts
  }

  get #spareBytes(): number {
    const { cache, downloads } = this.#parts
    return downloads.count < REQUESTS_MAX ? cache.spareBytes() - downloads.bytes : 0
  }

  /** Implements `TieredLogs.request`. */
  request(misses: ReadonlyArray<TierMiss>, isServed: boolean): ReadonlyArray<ReadableBytes> {
    const { downloads } = this.#parts
    const known = misses.map((miss) => downloads.get(this.#keyOf(miss)))
    let needsOne = !isServed && downloads.count < QUEUED_MAX && known.every((one) => one?.state !== "running")
    // Small extents share the size of that one download, so that a full cache does not make them take turns.
    const bytesMax = needsOne ? downloads.bytes + Math.min(CHUNK_BYTES, this.#parts.cacheBytes / REQUESTS_MAX) : 0
    for (const [index, miss] of misses.entries()) {
      if (known[index] !== undefined) continue
      const extent = this.#extentOf(miss)
      const fits = typeof extent === "object" && downloads.bytes + packedBytes(extent) <= bytesMax
      const isGranted = needsOne || (fits && downloads.count < REQUESTS_MAX)
      if (!isGranted && this.#spareBytes < this.#parts.cacheBytes / 4) break
      known[index] = this.load(miss, misses.length)
      needsOne = false
    }
    return [...new Set(known)].flatMap((one) => one?.waiters ?? [])
  }

  /** Downloads the catalog, the pages or the batches that a read lacks. `sharers` is the number of reads that divide the spare memory. */
  load(miss: TierMiss & Place, sharers = 1): Download {
    const { log, maxBytes } = miss
    const extent = this.#extentOf(miss)
    if (extent === "outdated") return this.catchUp(log.tier!.timeline)
    if (extent === undefined) {
      const message = "The catalog lacks that offset. Run `chronik-effect archive verify`."
      return this.#parts.downloads.start(this.#keyOf(miss), describe(miss), 0, Effect.fail({ message }))
    }
    const asked = Math.min(Math.max(maxBytes, CHUNK_BYTES_MIN), CHUNK_BYTES)
    const share = Math.floor((this.#spareBytes - this.#parts.cacheBytes / 2) / 2 / sharers)
    return this.#start(miss, extent, Math.max(asked, share))
  }

  catchUp(timeline: string): Download {
    const work = Effect.gen(() => this.#parts.follower.catchUp(timeline))
    return this.#parts.downloads.start(timeline, "the catalog", 0, work)
  }

  /** Downloads what follows `from`, while a third of the memory and half of the requests stay free. */
  readAhead(log: Partition, extents: ReadonlyArray<Extent>, from: number): void {
    const { cache, pages, cacheBytes, downloads } = this.#parts
    let offset = from
    for (let count = 0; count < REQUESTS_MAX; count++) {
      const extent = pages.find(extents, offset)
      if (extent === undefined) return
      for (let chunk = cache.find(extent, offset); chunk; chunk = cache.find(extent, offset)) offset = chunk.end.offset
      if (offset >= log.localStartOffset || downloads.count >= REQUESTS_MAX / 2) return
      if (offset < extent.endOffset && downloads.get(extentKey(extent)) === undefined) {
        const bytes = Math.min(packedBytes(extent) - cache.boundary(extent, offset).position, cacheBytes / 4)
        if (this.#spareBytes - bytes < cacheBytes / 3) return
        this.#start({ log, offset }, extent, bytes)
      }
      if (extent.page !== undefined) return
      offset = extent.endOffset
    }
  }

  #extentOf({ log, offset, needsPages }: Place): Extent | "outdated" | undefined {
    if (log.tier === undefined || offset >= log.tier.endOffset) return undefined
    const extents = this.#parts.follower.extents(log.tier.timeline, log)
    if (extents === undefined) return "outdated"
    const { pages } = this.#parts
    return needsPages ? extentAt(pages.open(extents, offset), offset) : pages.find(extents, offset)
  }

  #keyOf(miss: Place): string {
    const extent = this.#extentOf(miss)
    return extent === "outdated" ? miss.log.tier!.timeline : extent === undefined ? miss.log.name : extentKey(extent)
  }

  #start(place: Place, extent: Extent, bytes: number): Download {
    const { log, offset } = place
    const { timeline } = log.tier!
    const key = extentKey(extent)
    const { follower, pages, damagedChunks } = this.#parts
    const rescue = (error: ArchiveError | StoreError): Effect.Effect<void, ArchiveError | StoreError> => {
      if (!isDamage(error) && error.reason !== "missing") return Effect.fail(error)
      this.#parts.onDamage?.({ ...rangeOf(timeline, log, extent), baseOffset: offset, endOffset: offset + 1 })
      return Effect.gen(() => damagedChunks.load(error.message, timeline, log, extent, offset))
    }
    const batches = extent.page ? Effect.void : Effect.gen(() => this.#download(timeline, extent, offset, bytes))
    const work = batches.pipe(
      // A reader finds a chunk through its extent, which may have been evicted while the download was queued.
      Effect.andThen(() => {
        const root = follower.extents(timeline, log) ?? []
        return extent.page || pages.find(root, offset)?.page ? pages.load(timeline, root, offset) : Effect.void
      }),
      this.#requests.withPermits(1),
      // A merge or a repair may have replaced the extent.
      Effect.catch((error) =>
        Effect.flatMap(Deferred.await(this.catchUp(timeline).done), () =>
          this.#keyOf(place) === key ? rescue(error) : Effect.void
        )
      )
    )
    return this.#parts.downloads.start(key, describe(place), Math.min(bytes, packedBytes(extent)), work)
  }

  /** Reads from the nearest known boundary until a chunk contains `offset`. */
  *#download(
    timeline: string,
    extent: Extent,
    offset: number,
    size: number
  ): Effect.fn.Return<void, StoreError | ArchiveError> {
    const { store, cache, downloads } = this.#parts
    const key = packKey(timeline, extent)
    cache.makeRoom(downloads.bytes)
    for (let start = cache.boundary(extent, offset); ;) {
      const bytes = downloadBytes(extent, start, start.offset < offset ? Math.max(size, CHUNK_BYTES) : size)
      const get = store.get(key, { position: extent.position + start.position, bytes })
      const found = yield* bytes > size + CHUNK_BYTES * 2 ? this.#largeBatch.withPermit(get) : get
      downloads.totals.bytes += found.length
      const chunk = found.length === bytes ? verifyChunk(extent, start, found) : undefined
      if (chunk === undefined) return yield* damaged(store, key, "has other contents than were uploaded")
      if (chunk.end.offset > offset) return cache.add(extent, chunk)
      freeBuffer(found)
      start = chunk.end
    }
  }
}

const describe = ({ log, offset }: Place): string => `offset ${offset} of ${log.topic}-${log.partition}`
