/** Mutations of how copies, snapshots and recovered nodes leave their original's timeline. */
import type { Mutation } from "../Mutation.ts"
import { defineMutation, mutationsByScene } from "./define.ts"

const RULE = "fork"
const server = (name: string): string => `server/src/archive/${name}.ts`
const core = (name: string): string => `core/src/archive/${name}.ts`
const OWNERSHIPS = "core/src/metadata/Ownerships.ts"

const bySeeds = (name: string, file: string, find: string, replace: string): Mutation =>
  defineMutation(name, RULE, file, find, replace, { sets: ["forks=true", "voters=1", "mergeInterval=2"], seedsMax: 20 })
const inScene = mutationsByScene(RULE)
const whenStopped = inScene("a copy of a cluster cannot delete the tier of its stopped original")
const whenStale = inScene("a stale survivor keeps its tier after its last point has expired")
const inCrashes = inScene("a fork that crashes at each of its writes leaves one timeline and no open claim")

export const FORK_MUTATIONS: ReadonlyArray<Mutation> = [
  bySeeds(
    "a fork looks for inherited packs in its own folder",
    server("timeline/Inheritance"),
    "ownedBy(parent, log.extents)",
    "log.extents"
  ),
  bySeeds(
    "a fork leaves its tiers in the old timeline",
    OWNERSHIPS,
    "hasBegun ? currentTimeline(variables, next) : timeline",
    "timeline"
  ),
  bySeeds(
    "a snapshot does not fork at foreign entries",
    server("journal/Ownership"),
    "hasForeign: hasForeignEntries(",
    "hasForeign: false && hasForeignEntries("
  ),
  whenStopped("a copied directory does not fork", core("Homes"), "isSamePlace(before, home) ?", "true ?"),
  inScene("a restore asks if a copy lacks the last records of its stopped original")(
    "a restore prefers the fork of a copy",
    core("Succession"),
    "isCopy(child) && !isWholeCopy(child, parent)",
    "false"
  ),
  inScene("an idle original keeps its tier when a block-level snapshot takes its timeline")(
    "an idle original does not fork",
    server("rounds/CopyWatch"),
    "yield* inspectJournal(store, metadata, journal.ownership)",
    ""
  ),
  inScene("a snapshot that is one expired entry behind its original forks")(
    "a snapshot does not fork at a later checkpoint",
    server("timeline/Opening"),
    "sequence + 1)).length > 0",
    "sequence + 1)).length < 0"
  ),
  inScene("a cluster that moves to new disks one node at a time keeps its timeline")(
    "one new disk makes a cluster fork",
    core("Homes"),
    'if (all.includes("original")) return "original"',
    ""
  ),
  inScene("a recovered node cannot delete the tier of a majority that returns")(
    "a recovered node does not fork",
    OWNERSHIPS,
    ", wasRecovered: true",
    ""
  ),
  inScene("a read-only snapshot changes nothing, and forks when it may write")(
    "a rehearsal does not fork when it may write",
    core("OpeningPlan"),
    'if (own.wasReadOnly) return "copy"',
    ""
  ),
  inScene("late copies split the extents that their original has merged")(
    "a fork inherits the records above its tier",
    server("timeline/ForkBase"),
    "last.endOffset === endOffset",
    "true"
  ),
  inScene("late copies split the extents that their original has merged")(
    "a fork forgets the aborts of a split extent",
    core("TierSource"),
    "...(ended.length > 0 && { aborted: ended }),",
    ""
  ),
  whenStale(
    "a fork keeps offsets that its parent has deleted",
    server("timeline/Fork"),
    "yield* advance(parts, image, journal, advanced)",
    ""
  ),
  inCrashes("each attempt to fork leaves a claim", server("timeline/Fork"), "isFree ? earlier : wanted", "wanted"),
  inCrashes(
    "tiers move to a fork that has no entry",
    OWNERSHIPS,
    " && ownershipOf(variables, next)?.head !== undefined",
    ""
  )
]
