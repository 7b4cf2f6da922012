/** Mutations of the rules for expiry and deletion (docs/internals/timelines.md), and of the code that carries them out. */
import type { Mutation } from "../Mutation.ts"
import { defineMutation, mutationsByScene } from "./define.ts"

const EXPIRY = "core/src/archive/Expiry.ts"
const GARBAGE = "core/src/archive/Garbage.ts"
const FACTS = "transfer/src/archive/TimelineFacts.ts"
const sweep = (name: string): string => `server/src/archive/sweep/${name}.ts`

const RULE = "timelines"
const bySeeds = (name: string, file: string, find: string, replace: string): Mutation =>
  defineMutation(name, RULE, file, find, replace, { inTimelines: true, seedsMax: 8 })
const inScene = (name: string) => mutationsByScene(RULE)(`timelines: ${name}`)
const withStoppedCopy = inScene("a stopped copy keeps what its oldest point uses")
const inOpenClaim = inScene("an open claim keeps its parent's points and packs")
const inPausedSweep = inScene("a sweep sees a claim that was written while it paused")
const afterFullRestore = inScene("a fully restored timeline expires, and cannot be continued")
const afterEarlyRestore = inScene("a timeline with records that no restore has stays until it is retired")
const whenObjecting = inScene("an idle cluster objects to its retirement, whatever the other clocks show")

const DECISIONS: ReadonlyArray<Mutation> = [
  mutationsByScene(RULE)("a retired timeline keeps only what its stopped descendant uses")(
    "an expired timeline takes its shared packs along",
    GARBAGE,
    "!ancestors.includes(one)",
    "!hasExpired(lineage(all, owner)[0]!)"
  ),
  inScene("a copy whose first entry has expired keeps what its oldest checkpoint uses")(
    "a timeline's root is its newest checkpoint",
    FACTS,
    "checkpoints[0]]",
    "checkpoints.at(-1)]"
  ),
  withStoppedCopy("the sweeper marks only its own root", GARBAGE, "!ancestors.includes(one)", "one === all[0]"),
  withStoppedCopy("the sweeper deletes in a kept timeline", GARBAGE, "all.filter(hasExpired)", "all.slice(1)"),
  inScene("a restore inherits nothing from a point that expires before its claim")(
    "a timeline inherits from an expired point",
    FACTS,
    " || oldest.sequence > sequence",
    ""
  ),
  whenObjecting("a cluster has no time to object", EXPIRY, ">= objectionMs(old.terms ?? observer.terms)", ">= 0"),
  whenObjecting("an idle cluster does not object", EXPIRY, "uncanceled(own).length > 0 || ", ""),
  whenObjecting("no entry cancels a notice", EXPIRY, "sequence >= lastSequence(facts)", "true"),
  inScene("the parent of a copy stays")("a fork replaces its parent", EXPIRY, "child?.succeeds !== undefined && ", ""),
  afterEarlyRestore("a restore of an earlier point replaces its parent", EXPIRY, " && holdsAll(child)", ""),
  inScene("a restore that skips damage after its claim expires nothing")(
    "a restore with losses replaces its parent",
    EXPIRY,
    " || successor.hasSkipped",
    ""
  ),
  afterFullRestore("no restore counts as complete", EXPIRY, "return start.isComplete", "return false"),
  afterFullRestore("the shorter retention ends a timeline", EXPIRY, "Math.max(...[old.terms", "Math.min(...[old.terms"),
  inScene("a timeline without a document keeps what it uses")(
    "a timeline without a document keeps nothing",
    FACTS,
    "id === own.id)",
    "id === own.id || timeline.isUnreadable)"
  ),
  inScene("a sweep keeps an upload whose entry is late")(
    "the sweeper deletes uploads after its root",
    GARBAGE,
    "last: packsFrom - 1",
    "last: packsFrom"
  )
]

const SHELLS: ReadonlyArray<Mutation> = [
  inScene("a clock jump expires no point")(
    "the sweeper counts a clock jump",
    sweep("Sweeping"),
    "wallClock.doubt().doubtedMs",
    "() => 0"
  ),
  inScene("an unfinished restore expires nothing")(
    "a cluster without a point expires its predecessor",
    sweep("Sweeping"),
    "ownership.completeMs !== undefined",
    "ownership.completeMs !== null"
  ),
  inScene("older points stay while the newest one has losses")(
    "a sweep ignores the losses of the newest point",
    sweep("Sweeping"),
    "journal.hasLosses || ",
    ""
  ),
  inScene("a sweep deletes nothing once another cluster has written to its journal")(
    "a sweep ignores foreign entries",
    sweep("Sweeping"),
    "yield* inspectJournal(store, metadata, ownership)",
    ""
  ),
  inPausedSweep(
    "a sweep does not wait for late listings",
    sweep("Sweeping"),
    "Math.min(intervalMs / 4, SETTLE_MS_MAX)",
    "0"
  ),
  whenObjecting(
    "the wall clock measures the objection time",
    sweep("Sweeping"),
    "...parts,",
    "...parts, nowMs: wallMs,"
  ),
  inPausedSweep("the sweeper lists the timelines once", sweep("Sweeper"), "coversAll(others, again.slice(1))", "true"),
  inOpenClaim(
    "points expire during an open claim",
    sweep("Sweeper"),
    "problem === undefined ? yield*",
    "true ? yield*"
  ),
  inScene("an unreadable root keeps all that it may use")(
    "an unreadable root keeps nothing",
    sweep("Sweeper"),
    "return logs !== undefined",
    "return true"
  ),
  whenObjecting(
    "a timeline loses its journal at the first notice",
    sweep("Sweeper"),
    "others.filter(hasExpired)",
    "others.filter(({ notices }) => notices.length > 0)"
  ),
  inScene("a lost page keeps all that it may list")(
    "an unreadable page keeps nothing",
    sweep("Marking"),
    "window.markBelow(user, sealed)",
    ""
  ),
  bySeeds("the spare copies of pages stay", sweep("Marking"), ', keyOf(spareOf(timeline), "pages")]', "]"),
  withStoppedCopy("a root marks only its pages", sweep("Marking"), "|| !names.has(extent.pack)", ""),
  withStoppedCopy(
    "the root goes with the entries before it",
    sweep("Entries"),
    "name.sequence < end",
    "name.sequence <= end"
  ),
  afterFullRestore("a timeline expires without a fence", sweep("Entries"), "of [old.id, spareOf(old.id)]", "of []"),
  afterFullRestore("the sweeper deletes the fence", sweep("Entries"), "!isFence(name)", "true"),
  inScene("a cluster that returns before its fence keeps its timeline")(
    "a paused sweeper expires a continued timeline",
    sweep("Entries"),
    "=== lastSequence(old)",
    ">= 0"
  ),
  inScene("a retirement that is canceled before its fence has no effect")(
    "a sweeper misses a canceled retirement",
    sweep("Entries"),
    "if (isGivenUp(old) &&",
    "if (false &&"
  )
]

export const TIMELINE_MUTATIONS: ReadonlyArray<Mutation> = [...DECISIONS, ...SHELLS]
