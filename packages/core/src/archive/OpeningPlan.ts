/** Decides what a new archiver does with what it finds (rules 1 to 3 in docs/internals/timelines.md). */
import { assert } from "../base/Assert.ts"
import type { Timeline } from "./Format.ts"
import type { Identity } from "./Homes.ts"
import type { EntryName } from "./Names.ts"

export type ForkOrigin = Exclude<Timeline["origin"], "restore" | "repair" | undefined>

/** The metadata names a timeline that has the tiers, or that the store has. */
export interface OwnJournal {
  readonly _tag: "Own"
  /** Set if an earlier archiver has begun to leave the timeline. */
  readonly forking: ForkOrigin | undefined
  readonly identity: Identity
  /** Whether the location has another name than before. It may still be the same store. */
  readonly isRelocated: boolean
  readonly wasReadOnly: boolean
  readonly wasRecovered: boolean
  readonly hasForeignEntries: boolean
}

export interface NoJournal {
  readonly _tag: "None"
  readonly hasTiers: boolean
  /**
   * - `unmounted`: it is an empty directory, which has had this cluster's archive.
   * - `source`: it has the timeline that the cluster was restored from.
   * - `abandoned`: the cluster was restored, and only earlier attempts at that have points.
   */
  readonly store: "empty" | "unmounted" | "source" | "abandoned" | "foreign"
}

export type OpeningPlan =
  | { readonly _tag: "Continue" | "Create" }
  | { readonly _tag: "Fork"; readonly origin: ForkOrigin }
  /** The plan needs the response of a second node. */
  | { readonly _tag: "Wait" }
  | { readonly _tag: "Reject"; readonly reason: "tiers" | "unmounted" | "foreign" }

export const isFork = (origin: Timeline["origin"]): origin is ForkOrigin =>
  origin !== undefined && origin !== "restore" && origin !== "repair"

/** `names` are the entries from the head's number on. The cluster's own archivers leave at most one entry after it. */
export const hasForeignEntries = (
  names: ReadonlyArray<Pick<EntryName, "sequence" | "writer">>,
  head: number,
  writers: ReadonlyArray<string>
): boolean => names.some(({ sequence, writer }) => sequence > head + 1 || !writers.includes(writer))

const originOf = (own: OwnJournal): ForkOrigin | undefined => {
  if (own.wasReadOnly) return "copy"
  if (own.identity === "copy") return own.isRelocated && !own.hasForeignEntries ? "move" : "copy"
  if (own.wasRecovered) return "recovery"
  return own.forking ?? (own.hasForeignEntries ? "conflict" : undefined)
}

const choose = (found: OwnJournal | NoJournal): OpeningPlan => {
  if (found._tag === "None") {
    const { hasTiers, store } = found
    if (hasTiers) return { _tag: "Reject", reason: "tiers" }
    return store === "unmounted" || store === "foreign" ? { _tag: "Reject", reason: store } : { _tag: "Create" }
  }
  if (found.identity === "unknown") return { _tag: "Wait" }
  const origin = originOf(found)
  return origin === undefined ? { _tag: "Continue" } : { _tag: "Fork", origin }
}

export const planOpening = (found: OwnJournal | NoJournal): OpeningPlan => {
  const plan = choose(found)
  if (plan._tag === "Continue") {
    assert(found._tag === "Own" && found.identity === "original", "only the original may continue a timeline")
    assert(!found.hasForeignEntries, "a cluster must not write after another cluster's entry")
    assert(found.forking === undefined, "a cluster must not return to a timeline that it has left")
  }
  if (plan._tag === "Fork") assert(found._tag === "Own", "a fork needs a parent")
  if (plan._tag === "Create") assert(found._tag === "None" && !found.hasTiers, "an empty timeline would lose the tiers")
  return plan
}
