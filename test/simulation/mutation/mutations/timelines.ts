/** Mutations of the rules for expiry and deletion (docs/internals/timelines.md). */
import type { Mutation } from "../Mutation.ts"
import { defineMutation } from "./define.ts"

const EXPIRY = "core/src/archive/Expiry.ts"
const GARBAGE = "core/src/archive/Garbage.ts"
const FACTS = "transfer/src/archive/TimelineFacts.ts"
const sweep = (name: string): string => `server/src/archive/sweep/${name}.ts`

const of = (rule: number, name: string, file: string, find: string, replace: string): Mutation =>
  defineMutation(name, `timeline rule ${rule}`, file, find, replace, { inTimelines: true, seedsMax: 300 })

export const TIMELINE_MUTATIONS: ReadonlyArray<Mutation> = [
  defineMutation(
    "an expired timeline takes its shared packs along",
    "timeline rule 7",
    GARBAGE,
    "!ancestors.includes(one)",
    "!hasExpired(lineage(all, owner)[0]!)",
    {
      scene: "a retired timeline keeps only what its stopped descendant uses"
    }
  ),
  of(1, "a timeline's root is its newest checkpoint", FACTS, "checkpoints[0]]", "checkpoints.at(-1)]"),
  of(2, "a timeline inherits from an expired point", FACTS, " || oldest.sequence > sequence", ""),
  of(3, "a timeline expires without a fence", sweep("Entries"), "of [old.id, spareOf(old.id)]", "of []"),
  of(3, "the sweeper deletes the fence", sweep("Entries"), "!isFence(name)", "true"),
  of(4, "a paused sweeper expires a continued timeline", sweep("Entries"), "=== lastSequence(old)", ">= 0"),
  of(4, "a cluster has no time to object", EXPIRY, ">= objectionMs(old.terms ?? observer.terms)", ">= 0"),
  of(4, "an idle cluster does not object", EXPIRY, "uncanceled(own).length > 0 || ", ""),
  of(4, "no entry cancels a notice", EXPIRY, "sequence >= lastSequence(facts)", "true"),
  of(4, "a fork replaces its parent", EXPIRY, "document.succeeds ?? -1", "document.succeeds ?? Infinity"),
  of(4, "the shorter retention ends a timeline", EXPIRY, "Math.max(...[old.terms", "Math.min(...[old.terms"),
  of(
    4,
    "the timeline of an older release is replaced",
    FACTS,
    "newest?.terms",
    "newest?.terms ?? { retentionMs: 400, lagMaxMs: 200 }"
  ),
  of(7, "the sweeper marks only its own root", GARBAGE, "!ancestors.includes(one)", "one === all[0]"),
  of(7, "the sweeper lists the timelines once", sweep("Sweeper"), "coversAll(others, again.slice(1))", "true"),
  of(
    7,
    "a walk skips a page at the window's edge",
    "core/src/archive/Reach.ts",
    "first <= range.last",
    "first < range.last"
  ),
  of(7, "the full pass stays at its first window", "core/src/archive/SweepPlan.ts", "0 : done.last + 1", "0 : 0"),
  of(8, "the sweeper ignores an open claim", GARBAGE, "root === undefined &&", "false &&"),
  of(8, "an unreadable root keeps nothing", sweep("Sweeper"), "return logs !== undefined", "return true"),
  of(8, "an unreadable page keeps nothing", sweep("Marking"), "window.markBelow(user, sealed)", ""),
  of(
    8,
    "a timeline without a document keeps nothing",
    FACTS,
    "id === own.id)",
    "id === own.id || timeline.isUnreadable)"
  ),
  of(8, "the sweeper deletes uploads after its root", GARBAGE, "last: packsFrom - 1", "last: packsFrom"),
  of(8, "the sweeper deletes in a kept timeline", GARBAGE, "all.filter(hasExpired)", "all.slice(1)")
]
