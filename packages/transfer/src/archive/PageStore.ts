/** Writes and reads the pages of a catalog. Each page is stored twice, because many packs depend on it. */

import { slimExtents } from "@chronik-effect/core/archive/Catalog.ts"
import { ARCHIVE_FORMAT, type Extent, Page } from "@chronik-effect/core/archive/Format.ts"
import { seenThrough } from "@chronik-effect/core/archive/InheritedExtents.ts"
import { pageKeys } from "@chronik-effect/core/archive/Names.ts"
import { fitsPage, ownedBy, sealedExtent } from "@chronik-effect/core/archive/Pages.ts"
import { Effect } from "effect"
import type { ObjectStore, StoreError } from "../objects/ObjectStore.ts"
import { type ArchiveError, damaged, getDocument, orSpare, putDocument } from "./Documents.ts"

type Extents = Effect.Effect<ReadonlyArray<Extent>, ArchiveError | StoreError>

/** Reads one of the two copies of a page. */
export const readPageCopy = (store: ObjectStore, key: string, sealed: Extent): Extents =>
  Effect.flatMap(getDocument(store, key, Page), ({ name, extents }) => {
    if (name !== sealed.pack || !fitsPage(sealed, extents)) return damaged(store, key, "has another object's contents")
    const slim = slimExtents(extents, new Map())
    return Effect.succeed(sealed.timeline === undefined ? slim : seenThrough(sealed, ownedBy(sealed.timeline, slim)))
  })

/** Returns the extents that can replace `sealed` in a catalog of `timeline`. */
export const readPage = (store: ObjectStore, timeline: string, sealed: Extent): Extents => {
  const [key, spare] = pageKeys(timeline, sealed)
  return orSpare(readPageCopy(store, key, sealed), readPageCopy(store, spare, sealed))
}

/** Returns the sealed extent, after both copies were read back. */
export const writePage = Effect.fnUntraced(function* (
  store: ObjectStore,
  timeline: string,
  page: Page
): Effect.fn.Return<Extent, ArchiveError | StoreError> {
  const sealed = sealedExtent(timeline, page.name, page.extents)
  for (const key of pageKeys(timeline, sealed)) {
    yield* putDocument(store, ARCHIVE_FORMAT, key, page)
    yield* readPageCopy(store, key, sealed)
  }
  return sealed
})
