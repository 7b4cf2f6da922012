/** Decides what a new timeline continues. Its document stores that, and nothing derives it again. */
import { lastSequence } from "@chronik-effect/core/archive/Expiry.ts"
import type { Start, Timeline } from "@chronik-effect/core/archive/Format.ts"
import { parseEntryName } from "@chronik-effect/core/archive/Names.ts"
import type { ForkOrigin } from "@chronik-effect/core/archive/OpeningPlan.ts"
import { assert } from "@chronik-effect/core/base/Assert.ts"
import type { MetadataImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { restoredPointOf } from "@chronik-effect/core/metadata/RestoreVariables.ts"
import type { RestoreSource } from "@chronik-effect/core/metadata/Variables.ts"
import { readHistory } from "@chronik-effect/transfer/archive/History.ts"
import { readLastWrite } from "@chronik-effect/transfer/archive/TimelineFacts.ts"
import type { ObjectStore } from "@chronik-effect/transfer/objects/ObjectStore.ts"
import { Effect } from "effect"
import type { JournalError, JournalParts } from "../journal/JournalWriter.ts"
import { type Ownership, ownershipsOf } from "../journal/Ownership.ts"

/** Why a cluster starts a timeline. */
export type Beginning =
  /** The store has nothing of this cluster. It may have been restored from another archive. */
  | { readonly _tag: "New" }
  /** The cluster was restored from `parent`. With `base`, it inherits the objects of that entry. */
  | { readonly _tag: "Restore"; readonly parent: string; readonly base?: string }
  /** The cluster's own timeline is damaged or gone, and the disks replace it. */
  | { readonly _tag: "Repair"; readonly left: Ownership }
  /** Another cluster may use the timeline too. With `inherits`, the fork keeps the objects of its last own entry. */
  | { readonly _tag: "Fork"; readonly left: Ownership; readonly origin: ForkOrigin; readonly inherits: boolean }

type Descent = Omit<Timeline, "id" | "clusterId" | "note">
type Reading<A> = Effect.fn.Return<A, JournalError>

const readStart = Effect.fnUntraced(function* (store: ObjectStore, parent: string, point: string): Reading<Start> {
  const name = parseEntryName(point)
  assert(name !== undefined, "a timeline must start at an entry")
  const history = yield* readHistory(store, parent, Number.POSITIVE_INFINITY)
  const { newest, missing } = history
  const lastWrite = (yield* readLastWrite(store, parent, history)) ?? newest
  const isComplete = lastWrite !== undefined && missing === undefined && lastWrite.sequence <= name.sequence
  return {
    point,
    parentHead: lastSequence(history),
    isComplete,
    ...(lastWrite?.sequence === 0 && { isParentUnwritten: true })
  }
})

/** A stored plan may lack the facts. Its timeline then gets no `start`. */
const withRestore = (
  start: Start,
  { timeline, ends, atMs = null, isNamed = false }: RestoreSource
): Pick<Descent, "start"> =>
  ends === undefined
    ? {}
    : { start: { ...start, restore: { timeline, ends, isNamed, ...(atMs !== null && { atMs }) } } }

const readDescent = Effect.fnUntraced(function* (
  store: ObjectStore,
  restored: RestoreSource | undefined,
  beginning: Beginning
): Reading<Descent> {
  switch (beginning._tag) {
    case "New":
      return restored ? withRestore({ point: restored.entry, parentHead: 0, isComplete: false }, restored) : {}
    case "Restore": {
      const { parent, base } = beginning
      const descent = { parent, origin: "restore", ...(base !== undefined && { base }) } as const
      if (restored?.timeline !== parent) return descent
      assert((base ?? restored.entry) === restored.entry, "a restored cluster must inherit from the restored point")
      const start = yield* readStart(store, parent, restored.entry)
      return {
        ...descent,
        ...(!restored.hasSkipped && { succeeds: start.parentHead }),
        ...withRestore(start, restored)
      }
    }
    case "Repair": {
      const { timeline: parent, head = "" } = beginning.left
      const listed = lastSequence(yield* readHistory(store, parent, Number.POSITIVE_INFINITY))
      return { parent, origin: "repair", succeeds: Math.max(listed, parseEntryName(head)?.sequence ?? 0) }
    }
    case "Fork": {
      const { left, origin, inherits } = beginning
      const { timeline: parent, head } = left
      assert(head !== undefined || !inherits, "a fork can inherit only from an entry")
      if (head === undefined) return { parent, origin }
      return { parent, origin, ...(inherits && { base: head }), start: yield* readStart(store, parent, head) }
    }
  }
})

/** Returns the document of a new timeline. */
export const documentOf = Effect.fnUntraced(function* (
  parts: JournalParts,
  image: MetadataImage,
  id: string,
  beginning: Beginning
): Reading<Timeline> {
  const { start, ...descent } = yield* readDescent(parts.store, restoredPointOf(image), beginning)
  const { parent, base, succeeds } = descent
  assert(succeeds === undefined || beginning._tag !== "Fork", "a fork must not replace its parent")
  // An earlier try may have sent its document already, and the parent may have gone on since.
  const kept = ownershipsOf(image).find(({ timeline }) => timeline === id)?.document
  const isSame = (one: Timeline): boolean => one.parent === parent && one.origin === descent.origin && one.base === base
  if (kept?.start !== undefined && isSame(kept) && (kept.succeeds === undefined || succeeds !== undefined)) return kept
  return { id, clusterId: image.clusterId, ...descent, ...(start !== undefined && { start }) }
})
