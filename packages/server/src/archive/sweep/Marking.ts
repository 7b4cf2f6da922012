/** Lists one window of packs and pages, and marks those that a catalog uses. */

import { type ArchivedLog, slimExtents } from "@chronik-effect/core/archive/Catalog.ts"
import type { Root } from "@chronik-effect/core/archive/Expiry.ts"
import type { Extent } from "@chronik-effect/core/archive/Format.ts"
import type { Candidate, PackUse, Window } from "@chronik-effect/core/archive/Garbage.ts"
import { keyOf, sequenceOfPack, spareOf } from "@chronik-effect/core/archive/Names.ts"
import { mayUse, type ObjectRange } from "@chronik-effect/core/archive/Pages.ts"
import { isLive } from "@chronik-effect/core/archive/Reach.ts"
import type { ArchiveError } from "@chronik-effect/transfer/archive/Documents.ts"
import { forEachObject } from "@chronik-effect/transfer/archive/Journal.ts"
import { scanLogs } from "@chronik-effect/transfer/archive/TimelineFacts.ts"
import { walk } from "@chronik-effect/transfer/archive/Walk.ts"
import type { ObjectStore, StoreError } from "@chronik-effect/transfer/objects/ObjectStore.ts"
import { Effect } from "effect"

/** Returns the start of `wanted`, with about `objectsMax` per folder. Names that the archive never writes are left out. */
export const listWindow = Effect.fnUntraced(function* (
  store: ObjectStore,
  wanted: ObjectRange,
  objectsMax: number
): Effect.fn.Return<{ range: ObjectRange; stored: ReadonlyArray<Candidate> }, StoreError> {
  const { timeline, first } = wanted
  let { last } = wanted
  const listed: Array<Candidate> = []
  for (const prefix of [keyOf(timeline, "packs"), keyOf(timeline, "pages"), keyOf(spareOf(timeline), "pages")]) {
    const lengthMax = listed.length + objectsMax
    yield* forEachObject(store, prefix, first, (name, { key }) => {
      const sequence = sequenceOfPack(name)
      if (sequence === undefined) return undefined
      if (sequence > last) return "stop"
      if (listed.push({ key, name, sequence }) >= lengthMax) last = sequence
      return undefined
    })
  }
  return { range: { timeline, first, last }, stored: listed.filter(({ sequence }) => sequence <= last) }
})

/** Returns the size of the packs in these ranges, which must not overlap. */
export const packBytesIn = Effect.fnUntraced(function* (
  store: ObjectStore,
  ranges: ReadonlyArray<ObjectRange>
): Effect.fn.Return<number, StoreError> {
  let total = 0
  for (const { timeline, first, last } of ranges)
    yield* forEachObject(store, keyOf(timeline, "packs"), first, (name, { bytes }) => {
      if ((sequenceOfPack(name) ?? first) > last) return "stop"
      total += bytes
      return undefined
    })
  return total
})

/** Returns the parts of a stored catalog that may use an object in the range, with few extents per pack. */
export const readRoot = Effect.fnUntraced(function* (
  store: ObjectStore,
  user: string,
  root: Root,
  range: ObjectRange
): Effect.fn.Return<ReadonlyArray<ArchivedLog>, ArchiveError | StoreError> {
  const parts: Array<ArchivedLog> = []
  const names = new Map<string, string>()
  yield* scanLogs(store, user, root, (log) => {
    const extents = log.extents.filter(
      (extent) =>
        isLive(log, extent) && (extent.page !== undefined || !names.has(extent.pack)) && mayUse(user, extent, range)
    )
    if (extents.length > 0) parts.push({ ...log, extents: slimExtents(extents, names) })
  })
  return parts
})

/** Returns the error of an unreadable page, if there was one. */
export const markLogs = Effect.fnUntraced(function* (
  store: ObjectStore,
  window: Window,
  user: string,
  logs: ReadonlyArray<ArchivedLog>,
  use?: PackUse
): Effect.fn.Return<ArchiveError | undefined, ArchiveError | StoreError> {
  let unreadable: ArchiveError | undefined
  yield* walk(store, user, logs, {
    range: window.range,
    visit: (extent) => {
      window.mark(user, extent)
      return void use?.add(extent)
    },
    onUnreadable: (error, sealed) =>
      Effect.sync(() => {
        window.markBelow(user, sealed)
        unreadable = error
      })
  })
  return unreadable
})

/** Passes the live extents of the packs to `free`, and returns whether it has accepted all. */
export const freePacks = Effect.fnUntraced(function* (
  store: ObjectStore,
  user: string,
  logs: ReadonlyArray<ArchivedLog>,
  { range, packs }: { readonly range: ObjectRange; readonly packs: ReadonlySet<string> },
  free: (log: ArchivedLog, extent: Extent) => boolean
): Effect.fn.Return<boolean, ArchiveError | StoreError> {
  let isAccepted = true
  const visit = (extent: Extent, log: ArchivedLog): undefined => {
    if (packs.has(extent.pack)) isAccepted &&= free(log, extent)
  }
  if (packs.size > 0) yield* walk(store, user, logs, { range, visit, onUnreadable: Effect.fail })
  return isAccepted
})
