/** Gets what is left of a damaged extent: all of it from the packs that it replaced, or else its intact batches. */
import {
  type ArchivedLog,
  type Catalog,
  extentAt,
  extentEndingAt,
  type LogName
} from "@chronik-effect/core/archive/Catalog.ts"
import type { Extent } from "@chronik-effect/core/archive/Format.ts"
import { isGap } from "@chronik-effect/core/archive/Gaps.ts"
import { resetEpochs } from "@chronik-effect/core/archive/InheritedExtents.ts"
import { packKey, sequenceOfPack } from "@chronik-effect/core/archive/Names.ts"
import { type Salvage, salvage } from "@chronik-effect/core/archive/Salvage.ts"
import { EMPTY_BYTES } from "@chronik-effect/core/base/Bytes.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { Effect, Semaphore } from "effect"
import { type ObjectStore, StoreError } from "../objects/ObjectStore.ts"
import { type ArchiveError, checkExtent, getExisting, readExtent } from "./Documents.ts"
import { ifIntact, listEntries, loadCatalog } from "./Journal.ts"
import { readPage } from "./PageStore.ts"
import { hasTimeline } from "./TimelineDocuments.ts"

type Read<A> = Effect.fn.Return<A, ArchiveError | StoreError>

/** Copies the batches that `sources` have for the extent's offsets to the start of `target`, and returns their size. */
const overlay = Effect.fnUntraced(function* (
  store: ObjectStore,
  timeline: string,
  sources: ReadonlyArray<Extent>,
  extent: Extent,
  target: Uint8Array
): Read<number> {
  let length = 0
  for (const source of sources) {
    if (source.endOffset <= extent.baseOffset || source.baseOffset >= extent.endOffset) continue
    if (source.page !== undefined) {
      const listed = yield* readPage(store, timeline, source)
      length += yield* overlay(store, timeline, listed, extent, target.subarray(length))
      continue
    }
    let bytes = yield* readExtent(store, timeline, source)
    // The merge has done the same.
    resetEpochs(source, bytes)
    while (bytes.length > 0 && RecordBatch.endOffset(bytes, 0) <= extent.baseOffset)
      bytes = bytes.subarray(RecordBatch.sizeInBytes(bytes, 0))
    bytes = bytes.subarray(0, target.length - length)
    target.set(bytes, length)
    length += bytes.length
  }
  return length
})

/** A merge from a disk may end with records that the catalog before it lacks. */
const sharesEdge = (log: ArchivedLog, { baseOffset, endOffset }: Extent): boolean =>
  extentEndingAt(log, endOffset) !== undefined || extentAt(log.extents, baseOffset)?.baseOffset === baseOffset

/** A restore gives topics new ids, so an inherited extent's log is guessed from its offsets. */
const formerLogs = (catalog: Catalog | undefined, log: LogName, extent: Extent): ReadonlyArray<ArchivedLog> =>
  (catalog?.logs ?? [])
    .filter(({ partition }) => partition === log.partition)
    .filter((one) => one.topicId === log.topicId || (extent.timeline && sharesEdge(one, extent)))

/** Returns nothing for an object that is gone, or that is another pack. */
const readRemains = Effect.fnUntraced(function* (
  store: ObjectStore,
  timeline: string,
  extent: Extent
): Read<Uint8Array> {
  const get = (position: number, bytes: number) =>
    ifIntact(getExisting(store, packKey(timeline, extent), { position, bytes }))
  const outage = (problem: string) => new StoreError({ reason: "unavailable", message: `${store.location} ${problem}` })
  const read = extent.page === undefined ? get(extent.position, extent.bytes) : Effect.undefined
  let found = yield* read
  // The timeline of a read-only restore is not in the store.
  const owner = extent.timeline ?? timeline
  if (found === undefined && !(yield* hasTimeline(store, timeline)) && !(yield* hasTimeline(store, owner)))
    return yield* outage(`lacks the timeline ${timeline}. Check the location and the store, and mount its disk.`)
  // The store may have recovered just before that check.
  found ??= yield* read
  if (extent.page !== undefined && (yield* ifIntact(readPage(store, timeline, extent))) !== undefined)
    return yield* outage(`returns the page ${extent.pack} only at times. Check the store, and try again.`)
  if (found === undefined) return EMPTY_BYTES
  // A truncation beyond the extent would not have damaged it.
  return found.length < extent.bytes || (yield* get(extent.packBytes - 1, 2))?.length === 1 ? found : EMPTY_BYTES
})

/** Fails if the store does not respond or denies a read, because that says nothing about the extent. */
export type Rescue = (
  timeline: string,
  log: LogName,
  extent: Extent
) => Effect.Effect<Salvage, ArchiveError | StoreError>

/** The extents take turns, and those of one pack share the catalog from before its upload. */
export const makeRescue = (store: ObjectStore): Rescue => {
  let former: { readonly pack: string; readonly catalog: Catalog | undefined } | undefined
  /** A waiting consumer asks for the same extent every second. */
  const searched = new WeakSet<Extent>()
  const catalogBefore = Effect.fnUntraced(function* (owner: string, pack: string): Read<Catalog | undefined> {
    if (former?.pack === pack) return former.catalog
    // Two older catalogs may not fit into memory.
    former = undefined
    const sequence = Math.max(0, (sequenceOfPack(pack) ?? 0) - 1)
    const [name] = yield* listEntries(store, owner, "journal", sequence, sequence)
    former = { pack, catalog: name && (yield* ifIntact(loadCatalog(store, owner, name)))?.catalog }
    return former.catalog
  })
  const rescue = Effect.fnUntraced(function* (timeline: string, log: LogName, extent: Extent): Read<Salvage> {
    if (isGap(extent)) return salvage(extent, EMPTY_BYTES)
    const found = yield* readRemains(store, timeline, extent)
    if (extent.page !== undefined) return salvage(extent, found)
    const isExact = (bytes: Uint8Array) => Effect.isSuccess(checkExtent(store, timeline, extent, bytes))
    // The first download may have been damaged on its way.
    if (yield* isExact(found)) return { bytes: found, lost: [] }
    if (searched.has(extent)) return salvage(extent, found)
    const owner = extent.timeline ?? timeline
    for (const { extents } of formerLogs(yield* catalogBefore(owner, extent.pack), log, extent)) {
      const bytes = new Uint8Array(extent.bytes)
      bytes.set(found)
      yield* ifIntact(overlay(store, owner, extents, extent, bytes))
      // Only the checksum proves that these are the same records, and not those that an unclean election has replaced.
      if (yield* isExact(bytes)) return { bytes, lost: [] }
    }
    searched.add(extent)
    return salvage(extent, found)
  })
  const turn = Semaphore.makeUnsafe(1)
  return (...args) => turn.withPermit(rescue(...args))
}
