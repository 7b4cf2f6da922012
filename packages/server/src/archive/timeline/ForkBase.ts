/** Finds what a fork inherits: the catalog of the cluster's own last entry, and tiers from later entries if it needs them. */

import { abortedBetween } from "@chronik-effect/core/archive/Aborted.ts"
import { type ArchivedLog, Catalog, extentAt, indexAfter, logKey } from "@chronik-effect/core/archive/Catalog.ts"
import { withOutcomes } from "@chronik-effect/core/archive/InheritedExtents.ts"
import type { EntryName } from "@chronik-effect/core/archive/Names.ts"
import { withOpened } from "@chronik-effect/core/archive/Pages.ts"
import { extentBelow, tierSource } from "@chronik-effect/core/archive/TierSource.ts"
import { booleanOf } from "@chronik-effect/core/config/ConfigDefinition.ts"
import { TIERED } from "@chronik-effect/core/config/TierConfigs.ts"
import { hasRecords, type PartitionTier } from "@chronik-effect/core/metadata/Tiers.ts"
import { pace } from "@chronik-effect/platform/runtime/Slices.ts"
import { type ArchiveError, readExtent } from "@chronik-effect/transfer/archive/Documents.ts"
import { readHistory } from "@chronik-effect/transfer/archive/History.ts"
import { ifIntact, loadCatalog, loadIntactPart } from "@chronik-effect/transfer/archive/Journal.ts"
import { readPage } from "@chronik-effect/transfer/archive/PageStore.ts"
import { isRetained, readEnds } from "@chronik-effect/transfer/archive/TimelineFacts.ts"
import type { ObjectStore, StoreError } from "@chronik-effect/transfer/objects/ObjectStore.ts"
import { Effect } from "effect"
import { coversTier } from "../journal/TierCoverage.ts"

type Reading<A> = Effect.fn.Return<A, ArchiveError | StoreError>

interface Version {
  readonly name: EntryName
  readonly catalog: Catalog
  /** By id, whether each topic is tiered. */
  readonly topics: ReadonlyMap<string, boolean>
}

export interface Parent {
  readonly id: string
  /** The catalog of the cluster's own last entry, as far as it is intact. */
  readonly own: Catalog | undefined
  readonly hasExpired: boolean
  /** Oldest first: that entry or the oldest retained one, and the newest one. */
  readonly versions: ReadonlyArray<Version>
  /** Set if the cluster uploads nothing, so that only the parent shows how a tier's last transactions end. */
  readonly decidesOutcomes?: true
}

/** The tier of a partition, which may be empty. `localOffset` is set if the metadata may be older than the disk. */
export interface StaleTier extends PartitionTier {
  readonly localOffset?: number | undefined
}

export interface ForkBase {
  readonly logs: ReadonlyArray<ArchivedLog>
  /** The tiers that must advance, because the cluster has missed a deletion or an offload. */
  readonly advanced: ReadonlyArray<{ readonly before: PartitionTier; readonly after: PartitionTier }>
  readonly lacking: ReadonlyArray<PartitionTier>
}

export const readParent = Effect.fnUntraced(function* (
  store: ObjectStore,
  id: string,
  head: EntryName
): Reading<Parent> {
  const versions: Array<Version> = []
  const load = (name: EntryName) => Effect.map(ifIntact(loadCatalog(store, id, name)), (loaded) => loaded?.catalog)
  const add = (name: EntryName, catalog: Catalog | undefined): void => {
    if (catalog === undefined || catalog.isEmpty) return
    const topics = catalog.state.topics.map((one) => [one.topicId, booleanOf(one.configs[TIERED] ?? "")] as const)
    versions.push({ name, catalog, topics: new Map(topics) })
  }
  const hasExpired = !(yield* isRetained(store, id, head))
  const base = hasExpired ? (yield* readEnds(store, id)).root?.name : head
  // An incomplete listing can make the entry seem expired, and what an earlier one lacks was not deleted.
  if (base === undefined || (hasExpired && (base.sequence <= head.sequence || !(yield* isRetained(store, id, base)))))
    return { id, own: undefined, hasExpired, versions }
  const own = hasExpired ? undefined : ((yield* load(head)) ?? (yield* loadIntactPart(store, id, head)))
  add(base, own ?? (yield* load(base)))
  const newest = (yield* readHistory(store, id, Number.POSITIVE_INFINITY)).head
  if (newest !== undefined && newest.sequence > base.sequence) add(newest, yield* load(newest))
  return { id, own, hasExpired, versions }
})

/** The records above `endOffset` may be another cluster's, and a merge may have joined them to those below. */
const logBelow = Effect.fnUntraced(function* (
  store: ObjectStore,
  { id: timeline, decidesOutcomes }: Parent,
  { topicId, partition, startOffset, extents: all }: ArchivedLog,
  endOffset: number
): Reading<ArchivedLog | undefined> {
  let [extents, last] = [all, extentAt(all, endOffset - 1)!]
  while (last.page !== undefined && (last.endOffset > endOffset || last.open !== undefined)) {
    extents = withOpened(extents, last, yield* readPage(store, timeline, last))
    last = extentAt(extents, endOffset - 1)!
  }
  const below = extents.slice(indexAfter(extents, startOffset), indexAfter(extents, endOffset - 1))
  const part =
    last.endOffset === endOffset
      ? last
      : extentBelow(last, below.at(-1), yield* readExtent(store, timeline, last), endOffset)
  if (part === undefined) return undefined
  below.push(decidesOutcomes ? withOutcomes(part, abortedBetween(extents, endOffset - 1, endOffset)) : part)
  return { topicId, partition, startOffset, extents: below }
})

/** Returns the tier as it is in the parent, up to `endOffset`. Without `log`, all those records were deleted. */
const findTier = Effect.fnUntraced(function* (
  store: ObjectStore,
  parent: Parent,
  tier: PartitionTier,
  endOffset: number
): Reading<{ readonly after: PartitionTier; readonly log?: ArchivedLog } | undefined> {
  const { versions, hasExpired } = parent
  const grows = endOffset > tier.endOffset
  const logs = versions.map(({ catalog, topics }) => (topics.has(tier.topicId) ? catalog.log(tier) : undefined))
  const source = tierSource({ startOffset: tier.startOffset, endOffset, hasExpired, grows }, logs)
  if (source._tag !== "Found")
    return source._tag === "Deleted" ? { after: { ...tier, startOffset: endOffset, endOffset } } : undefined
  // Records that left the disk of an untiered topic were deleted.
  if (grows && !versions[source.index]!.topics.get(tier.topicId)) return undefined
  const log = yield* logBelow(store, parent, logs[source.index]!, endOffset)
  if (log === undefined) return undefined
  const { epoch } = log.extents.at(-1)!
  if (!grows && epoch !== tier.epoch) return undefined
  return { log, after: { ...tier, startOffset: source.startOffset, endOffset, epoch } }
})

export const findBase = Effect.fnUntraced(function* (
  store: ObjectStore,
  parent: Parent,
  tiers: ReadonlyArray<StaleTier>
): Reading<ForkBase> {
  const { id, own } = parent
  const logs = new Map(own?.logs.map((log) => [logKey(log), log]))
  const advanced: Array<ForkBase["advanced"][number]> = []
  const lacking: Array<PartitionTier> = []
  const find = Effect.fnUntraced(function* ({ localOffset = 0, ...before }: StaleTier) {
    yield* pace
    const grown = localOffset > before.endOffset ? yield* findTier(store, parent, before, localOffset) : undefined
    if (grown === undefined && (!hasRecords(before) || (own !== undefined && coversTier(id, own, before)))) return
    const found = grown ?? (yield* findTier(store, parent, before, before.endOffset))
    if (found === undefined) return void lacking.push(before)
    const { after, log } = found
    if (log !== undefined) logs.set(logKey(log), log)
    if (after.startOffset > before.startOffset || after.endOffset > before.endOffset) advanced.push({ before, after })
  })
  yield* Effect.forEach(tiers, find, { concurrency: 4, discard: true })
  return { logs: [...logs.values()], advanced, lacking }
})

/** Returns the tiers of a read-only cluster whose last entry has expired, because no fork has kept that entry's packs. */
export const loadIfExpired = Effect.fnUntraced(function* (
  store: ObjectStore,
  timeline: string,
  head: EntryName,
  tiers: ReadonlyArray<PartitionTier>
): Reading<Catalog | undefined> {
  if (yield* isRetained(store, timeline, head)) return undefined
  const { logs } = yield* findBase(
    store,
    { ...(yield* readParent(store, timeline, head)), decidesOutcomes: true },
    tiers
  )
  const catalog = new Catalog()
  catalog.apply({ name: "", packsFrom: 0, logs })
  return catalog
})
