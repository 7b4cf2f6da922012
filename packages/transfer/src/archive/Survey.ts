/** Looks for missing and truncated packs in listings. Its work is bounded, so it sees only a part of a large tier. */

import type { ArchivedLog } from "@chronik-effect/core/archive/Catalog.ts"
import type { Extent } from "@chronik-effect/core/archive/Format.ts"
import { type DamagedRange, KnownDamage, rangeOf } from "@chronik-effect/core/archive/KnownDamage.ts"
import { keyOf } from "@chronik-effect/core/archive/Names.ts"
import { isLive } from "@chronik-effect/core/archive/Reach.ts"
import { pace } from "@chronik-effect/platform/runtime/Slices.ts"
import { Effect } from "effect"
import type { ObjectStore, StoreError } from "../objects/ObjectStore.ts"
import type { ArchiveError } from "./Documents.ts"
import { ifIntact } from "./Journal.ts"
import { readPage } from "./PageStore.ts"

const PAGES_MAX = 64
const LISTINGS_MAX = 32
/** These are looked up even after the listings for the oldest packs are used up. */
const NEWEST_PACKS = 8
const COLD_READS = 16
const CONCURRENT_PAGES = 8

export interface Survey {
  /** A listing can be late, so a read should confirm these. */
  readonly ranges: ReadonlyArray<DamagedRange>
  /** Whether every pack was looked up. */
  readonly isComplete: boolean
}

export interface Wanted {
  isRequired: boolean
  /** Undefined until the pack was looked up, and 0 if it is missing. */
  storedBytes?: number
  isCold?: boolean
}

/** Returns whether the object exists. Fails if the store denies reads of it. */
export const checkReadable = (store: ObjectStore, key: string): Effect.Effect<boolean, StoreError> =>
  Effect.catch(Effect.as(store.get(key, { position: 0, bytes: 1 }), true), (error) =>
    error.reason === "missing" ? Effect.succeed(false) : Effect.fail(error)
  )

/** Fills in `packs`, by name. Most stored packs belong only to older points, so the listing skips ahead. */
export const lookUp = Effect.fnUntraced(function* (
  store: ObjectStore,
  prefix: string,
  packs: ReadonlyMap<string, Wanted>
): Effect.fn.Return<void, StoreError> {
  const names = [...packs.keys()].sort()
  let [listed, listings, hasMore] = ["", 0, true]
  for (const [index, name] of names.entries()) {
    const wanted = packs.get(name)!
    const isRequired = wanted.isRequired || index >= names.length - NEWEST_PACKS
    while (hasMore && listed < name && (isRequired || listings++ < LISTINGS_MAX)) {
      const before = name.slice(0, -1)
      // biome-ignore lint/complexity/useMathMinMax: These are strings.
      const page = yield* store.list(prefix, prefix + (listed > before ? listed : before))
      for (const { key, bytes, isCold = false } of page.objects) {
        listed = key.slice(prefix.length)
        if (packs.has(listed)) Object.assign(packs.get(listed)!, { storedBytes: bytes, isCold })
      }
      hasMore = page.hasMore
    }
    if (!hasMore || listed >= name) wanted.storedBytes ??= 0
  }
})

/** Lifecycle rules begin with the oldest objects. Not every cold object is listed as cold, and some can be read. */
const checkColdest = (store: ObjectStore, prefix: string, packs: ReadonlyMap<string, Wanted>) => {
  const names = [...packs.keys()].sort()
  const cold = names.filter((name) => packs.get(name)!.isCold)
  const sample = new Set([names[0]!, ...cold.slice(0, COLD_READS / 2), ...cold.slice(-COLD_READS / 2)])
  return Effect.forEach(sample, (name) => checkReadable(store, prefix + name))
}

/** Fails if packs cannot be read. All extents that end after `requiredAfter` are looked up, whatever that takes. */
export const survey = Effect.fnUntraced(function* (
  store: ObjectStore,
  timeline: string,
  logs: ReadonlyArray<ArchivedLog>,
  requiredAfter: (log: ArchivedLog) => number = () => Number.POSITIVE_INFINITY
): Effect.fn.Return<Survey, ArchiveError | StoreError> {
  const damage = new KnownDamage()
  const owners = new Map<string, Map<string, Wanted>>()
  const parts = [...logs]
  let pages = 0
  const open = (log: ArchivedLog, sealed: Extent) =>
    Effect.map(ifIntact(readPage(store, timeline, sealed)), (extents) => {
      if (extents === undefined) damage.add(rangeOf(timeline, log, sealed))
      else parts.push({ ...log, extents: extents.filter((one) => isLive(log, one)) })
    })
  for (const log of parts) {
    const after = requiredAfter(log)
    for (const { page, timeline: owner = timeline, pack, endOffset } of log.extents) {
      if (page !== undefined) continue
      const packs = owners.getOrInsertComputed(owner, () => new Map())
      if (!packs.get(pack)?.isRequired) packs.set(pack, { isRequired: endOffset > after })
    }
    const opened = log.extents.filter(({ page }) => page !== undefined && pages++ < PAGES_MAX)
    yield* Effect.forEach(opened, (sealed) => open(log, sealed), { concurrency: CONCURRENT_PAGES })
    yield* pace
  }
  for (const [owner, packs] of owners) yield* lookUp(store, keyOf(owner, "packs"), packs)
  for (const [owner, packs] of owners) yield* checkColdest(store, keyOf(owner, "packs"), packs)
  let isComplete = pages <= PAGES_MAX
  for (const log of parts) {
    for (const extent of log.extents.filter(({ page }) => page === undefined)) {
      const { storedBytes } = owners.get(extent.timeline ?? timeline)!.get(extent.pack)!
      if (storedBytes === undefined) isComplete = false
      else if (storedBytes < extent.position + extent.bytes) damage.add(rangeOf(timeline, log, extent))
    }
    yield* pace
  }
  return { ranges: damage.ranges, isComplete }
})

/** Of the extents with which the logs start, returns the one in the oldest pack. Inherited packs are the oldest. */
export const oldestPack = (timeline: string, logs: ReadonlyArray<ArchivedLog>): DamagedRange | undefined => {
  const isOlder = (a: Extent, b: Extent) => (!a.timeline === !b.timeline ? a.pack < b.pack : !b.timeline)
  let oldest: readonly [ArchivedLog, Extent] | undefined
  for (const log of logs) {
    const first = log.extents.find(({ page }) => page === undefined)
    if (first !== undefined && (oldest === undefined || isOlder(first, oldest[1]))) oldest = [log, first]
  }
  return oldest && rangeOf(timeline, ...oldest)
}
