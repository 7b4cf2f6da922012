/**
 * Keeps the pages that were used most recently, and opens sealed extents with them. The pages above a thousand readers
 * would not fit, so it also keeps **spans**: the few extents around a reader's offset.
 */
import { extentAt, indexAfter } from "@chronik-effect/core/archive/Catalog.ts"
import type { Extent } from "@chronik-effect/core/archive/Format.ts"
import { withOpened } from "@chronik-effect/core/archive/Pages.ts"
import type { ArchiveError } from "@chronik-effect/transfer/archive/Documents.ts"
import { readPage } from "@chronik-effect/transfer/archive/PageStore.ts"
import type { ObjectStore, StoreError } from "@chronik-effect/transfer/objects/ObjectStore.ts"
import { Array as Arrays, Effect } from "effect"

/** Enough for all levels of all concurrent downloads. A page takes about 40 kB of heap, and a span 3 kB. */
const PAGES_MAX = 64
const SPAN_EXTENTS = 16

type Extents = ReadonlyArray<Extent>

interface Span {
  readonly extents: Extents
  /** Stands for what follows within the catalog's sealed extent. It has only transactions, and cannot be opened. */
  readonly rest: Extents
}

/** The extents of an inherited page name their timeline, so they differ from those that its own timeline has read. */
const keyOf = ({ timeline = "", pack }: Extent): string => timeline + pack

const moveToEnd = <K, V>(map: Map<K, V>, key: K, value: V): void => {
  map.delete(key)
  map.set(key, value)
}

/** `opened` has the extents of `sealed` from the span's first one on. */
const spanOf = (sealed: Extent, opened: Extents): Span => {
  const [extents, later] = Arrays.span(opened, ({ page }, index) => page === undefined && index < SPAN_EXTENTS)
  const baseOffset = extents.at(-1)!.endOffset
  const aborted = later.flatMap((one) => one.aborted?.filter(({ firstOffset }) => firstOffset < baseOffset) ?? [])
  return { extents, rest: later.length === 0 ? [] : [{ ...sealed, baseOffset, aborted }] }
}

export class PageCache {
  readonly #store: ObjectStore
  readonly #spansMax: number
  /** Both start with the least recently used. */
  readonly #pages = new Map<string, Extents>()
  readonly #spanKeys = new Map<Span, string>()
  /** By the key of the catalog's sealed extent. */
  readonly #spans = new Map<string, ReadonlyArray<Span>>()

  constructor(store: ObjectStore, spansMax: number) {
    this.#store = store
    this.#spansMax = spansMax
  }

  /** Opens the pages that contain `offset`, as far as they are in memory. */
  open(extents: Extents, offset: number): Extents {
    const extent = extentAt(extents, offset)
    const listed = extent?.page && this.#pages.get(keyOf(extent))
    if (listed === undefined) return extents
    moveToEnd(this.#pages, keyOf(extent!), listed)
    return withOpened(extents, extent!, this.open(listed, offset))
  }

  /** Returns the catalog's extent that contains `offset`. It is sealed only if a page must be downloaded. */
  find(root: Extents, offset: number): Extent | undefined {
    const extent = extentAt(root, offset)
    return extent?.page === undefined ? extent : this.#within(extent, offset)[0]
  }

  /** Returns the result of `find`, followed by extents that have the outcomes of its open transactions. */
  from(root: Extents, offset: number): Extents {
    const index = indexAfter(root, offset)
    return this.#within(root[index]!, offset).concat(root.slice(index + 1))
  }

  /** Downloads the missing pages that contain `offset`. Afterward, all of them are in memory at once. */
  load(timeline: string, root: Extents, offset: number): Effect.Effect<void, ArchiveError | StoreError> {
    const descent = Effect.gen(() => this.#descend(timeline, root, offset))
    return Effect.map(descent, () => void this.find(root, offset))
  }

  *#descend(timeline: string, extents: Extents, offset: number): Effect.fn.Return<void, ArchiveError | StoreError> {
    const extent = extentAt(extents, offset)
    if (extent?.page === undefined) return
    const listed = this.#pages.get(keyOf(extent)) ?? (yield* readPage(this.#store, timeline, extent))
    const keep = Effect.sync(() => {
      moveToEnd(this.#pages, keyOf(extent), listed)
      if (this.#pages.size > PAGES_MAX) this.#pages.delete(this.#pages.keys().next().value!)
    })
    yield* Effect.ensuring(
      Effect.gen(() => this.#descend(timeline, listed, offset)),
      keep
    )
  }

  /** Returns what stands for the part of `sealed` from the extent at `offset` on. */
  #within(sealed: Extent, offset: number): Extents {
    const key = keyOf(sealed)
    const tailOf = (extents: Extents): Extents => extents.slice(indexAfter(extents, offset))
    const known = this.#spans.get(key) ?? []
    let span = known.find(({ extents }) => extentAt(extents, offset) !== undefined)
    if (span === undefined) {
      const opened = tailOf(this.open([sealed], offset))
      if (opened[0]!.page !== undefined) return opened
      span = spanOf(sealed, opened)
      this.#spans.set(key, [span, ...known])
    }
    moveToEnd(this.#spanKeys, span, key)
    if (this.#spanKeys.size > this.#spansMax) this.#evictSpan()
    return tailOf(span.extents).concat(span.rest)
  }

  #evictSpan(): void {
    const [span, key] = this.#spanKeys.entries().next().value!
    const others = this.#spans.get(key)!.filter((one) => one !== span)
    if (others.length === 0) this.#spans.delete(key)
    else this.#spans.set(key, others)
    this.#spanKeys.delete(span)
  }
}
