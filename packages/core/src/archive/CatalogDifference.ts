/**
 * Reduces two catalogs to the extents in which they differ, without holding either. It gets the parts of the newer one,
 * of the older one, and of the newer one again. It may miss some extents, which the sweeper's full pass then finds.
 */
import { type ArchivedLog, logKey, slimExtents } from "./Catalog.ts"
import type { Extent } from "./Format.ts"

/** Only a catalog without pages has more extents. */
const INDEXED_MAX = 200_000
const DIFFERENT_MAX = 50_000

/** FNV-1a, cut to a small integer, which takes no memory of its own. */
const hashOf = ({ pack, position }: Extent): number => {
  let hash = 0x811c_9dc5 ^ position
  for (let i = 0; i < pack.length; i++) hash = Math.imul(hash ^ pack.charCodeAt(i), 0x0100_0193)
  return hash >>> 2
}

type Versions = readonly [before: ArchivedLog, after: ArchivedLog]

export class CatalogDifference {
  /** For each extent of the newer catalog, whether the older one has it too. */
  readonly #isShared = new Map<number, boolean>()
  readonly #starts = new Map<string, number>()
  readonly #logs = new Map<string, { readonly log: ArchivedLog; older: Array<Extent>; newer: Array<Extent> }>()
  readonly #names = new Map<string, string>()
  #count = 0

  get isEmpty(): boolean {
    return this.#logs.size === 0
  }

  index(part: ArchivedLog): void {
    this.#starts.set(logKey(part), part.startOffset)
    if (this.#isShared.size <= INDEXED_MAX) for (const extent of part.extents) this.#isShared.set(hashOf(extent), false)
  }

  addOlder(part: ArchivedLog): void {
    const [key, start] = [logKey(part), this.#startOf(part)]
    const different = part.extents.filter((extent) => {
      if (Math.max(extent.baseOffset, part.startOffset) < start) return true
      const hash = hashOf(extent)
      if (!this.#isShared.has(hash)) return this.#isShared.size <= INDEXED_MAX
      this.#isShared.set(hash, true)
      return false
    })
    if (different.length === 0) return
    const { older } = this.#logs.getOrInsert(key, { log: { ...part, extents: [] }, older: [], newer: [] })
    this.#keep(older, different)
  }

  addNewer(part: ArchivedLog): void {
    const known = this.#logs.get(logKey(part))
    if (known === undefined) return
    const end = known.older.reduce((last, { endOffset }) => Math.max(last, endOffset), 0)
    const different = part.extents.filter((one) => one.baseOffset < end && !this.#isShared.get(hashOf(one)))
    this.#keep(known.newer, different)
  }

  logs(): ReadonlyArray<Versions> {
    const sorted = (extents: Array<Extent>) => extents.sort((a, b) => a.baseOffset - b.baseOffset)
    return Array.from(this.#logs.values(), ({ log, older, newer }) => [
      { ...log, extents: sorted(older) },
      { ...log, startOffset: this.#startOf(log), extents: sorted(newer) }
    ])
  }

  /** A deleted log has no live offset. */
  #startOf(log: ArchivedLog): number {
    return this.#starts.get(logKey(log)) ?? Number.POSITIVE_INFINITY
  }

  #keep(list: Array<Extent>, extents: ReadonlyArray<Extent>): void {
    this.#count += extents.length
    if (this.#count <= DIFFERENT_MAX) list.push(...slimExtents(extents, this.#names))
  }
}
