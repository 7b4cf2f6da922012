/** Decides when restore points and whole timelines expire (docs/internals/timelines.md). */
import { assert } from "../base/Assert.ts"
import { JUMP_MS_MIN } from "../log/ClockJumps.ts"
import { type ExpiryTime, mayExpire } from "../model/Expiry.ts"
import type { LastWrite, Terms, Timeline } from "./Format.ts"
import { type EntryName, parseEntryName } from "./Names.ts"
import type { Notice } from "./Notices.ts"

const SWEEP_INTERVAL_MS_MAX = 3_600_000

/** What the store shows of a timeline. */
export interface TimelineFacts {
  readonly id: string
  /** Undefined if both copies are lost or damaged. */
  readonly document: Timeline | undefined
  readonly notices: ReadonlyArray<Notice>
  /** The newest entry that is not a fence. */
  readonly head?: EntryName | undefined
  /** Those of the newest entry. Undefined if it is unreadable, or older than format 3. */
  readonly terms?: Terms | undefined
  /** From the newest entry too. */
  readonly lastWrite?: LastWrite | undefined
  readonly hasSkipped?: boolean | undefined
  /** The oldest catalog. No later one uses another timeline's object that this one does not use. */
  readonly root?: Root | undefined
}

export interface Root {
  readonly folder: "journal" | "checkpoints"
  readonly name: EntryName
}

export type TimelineState = "kept" | Notice["kind"]

/** The cluster that decides. */
export interface Observer {
  readonly timeline: string
  readonly terms: Terms
  readonly hasPoint: boolean
  readonly time: ExpiryTime
  /** For how long this process has known of a notice, by the monotonic clock. */
  readonly watchedMs: (timeline: string, notice: Notice) => number
}

export const retentionOf = ({ retentionMs }: Terms): number =>
  retentionMs < 0 ? Number.POSITIVE_INFINITY : retentionMs

export const sweepIntervalMs = (terms: Terms): number => Math.min(retentionOf(terms) / 8, SWEEP_INTERVAL_MS_MAX)

/** A running cluster finds a notice with its next sweep, and cancels it with its next round. This is twice that time. */
export const objectionMs = (terms: Terms): number => 2 * (sweepIntervalMs(terms) + terms.lagMaxMs)

/** A clock that was once behind must not expire the points before that moment, and one that was ahead must not keep all. */
export const oldestNeeded = (
  checkpoints: ReadonlyArray<EntryName>,
  retentionMs: number,
  time: ExpiryTime
): EntryName | undefined => {
  const past = checkpoints.filter(({ timeMs }) => timeMs < time.nowMs + JUMP_MS_MIN)
  const end = past.findIndex(({ timeMs }) => !mayExpire(time, retentionMs, timeMs))
  return (end < 0 ? past : past.slice(0, end)).findLast(({ kind }) => kind === "point")
}

type Noticed = Pick<TimelineFacts, "notices" | "head">

export const lastSequence = ({ head }: Pick<TimelineFacts, "head">): number => head?.sequence ?? 0

const uncanceled = (facts: Noticed): ReadonlyArray<Notice> =>
  facts.notices.filter(({ kind, sequence }) => kind === "expired" || sequence >= lastSequence(facts))

/** A retirement beyond the journal's end shows that the listing is incomplete, and may lack the entry that canceled it. */
export const activeNotices = (facts: Noticed): ReadonlyArray<Notice> =>
  uncanceled(facts).filter(({ kind, sequence }) => kind !== "retired" || sequence <= lastSequence(facts))

export const stateOf = (facts: Noticed): TimelineState => {
  const kinds = activeNotices(facts).map(({ kind }) => kind)
  return (["expired", "retired", "replaced"] as const).find((kind) => kinds.includes(kind)) ?? "kept"
}

export const hasExpired = (facts: Noticed): boolean => stateOf(facts) === "expired"

export const isGivenUp = (facts: Noticed): boolean => hasExpired(facts) || stateOf(facts) === "retired"

/** Returns the timeline and its known ancestors, newest first. */
export const lineage = (all: ReadonlyArray<TimelineFacts>, id: string | undefined): ReadonlyArray<TimelineFacts> => {
  const found = all.find((one) => one.id === id)
  const others = all.filter((one) => one !== found)
  return found === undefined ? [] : [found, ...lineage(others, found.document?.parent)]
}

/** Returns the number of the parent's newest entry at the timeline's start, if its format has stored that. */
export const parentHeadOf = ({ start, succeeds }: Timeline): number | undefined => start?.parentHead ?? succeeds

/** Returns whether a timeline is known to have begun with all that its parent had. Format 3 knows only entry numbers. */
export const holdsAll = ({ start, origin, base, succeeds }: Timeline): boolean => {
  if (start !== undefined) return start.isComplete
  if (origin === "repair") return true
  const point = parseEntryName(base ?? "")
  return point !== undefined && succeeds !== undefined && point.sequence >= succeeds
}

/** Returns whether `parent` has no entry since the start of its child. */
export const follows = (child: Timeline | undefined, parent: Pick<TimelineFacts, "id" | "head">): boolean =>
  child?.parent === parent.id && (parentHeadOf(child) ?? -1) >= lastSequence(parent)

/** Returns whether the child was restored with all that `parent` has. A fork replaces nothing: its original may return. */
export const replaces = (child: Timeline | undefined, parent: Pick<TimelineFacts, "id" | "head">): boolean =>
  child?.succeeds !== undefined && follows(child, parent) && holdsAll(child)

/** Returns the state that tells what will happen. A stored notice may also stem from a restore of an earlier point. */
export const stateAmong = (
  documents: ReadonlyArray<Timeline | undefined>,
  one: Noticed & Pick<TimelineFacts, "id">
): TimelineState =>
  stateOf(one) === "replaced" && !documents.some((child) => replaces(child, one)) ? "kept" : stateOf(one)

/** Returns whether a running cluster must write an entry, to show that its timeline is still in use. */
export const mustObject = (all: ReadonlyArray<TimelineFacts>, own: TimelineFacts): boolean =>
  uncanceled(own).length > 0 || all.some(({ document }) => follows(document, own))

/**
 * Returns for how long `old` stays after its `replaced` notice, or undefined if it is not the observer's to replace.
 * A cluster without terms was promised that its timeline stays, and its release may be unable to object.
 */
export const keptForMs = (
  all: ReadonlyArray<TimelineFacts>,
  { timeline, terms }: Pick<Observer, "timeline" | "terms">,
  old: TimelineFacts
): number | undefined => {
  const successor = lineage(all, timeline).find(({ document }) => replaces(document, old))
  if (successor === undefined || successor.hasSkipped || old.terms === undefined) return undefined
  // A release before format 4 cannot read an archive with such a timeline, so its running cluster could not object.
  const hasFormat4 = all.some(({ document, lastWrite }) => (lastWrite ?? document?.start) !== undefined)
  if (hasFormat4 && old.lastWrite === undefined && stateOf(old) !== "replaced") return undefined
  // Only the successor's own cluster and its entries of format 4 show that its restore has skipped nothing.
  const isKnown = successor.terms !== undefined && (successor.id === timeline || successor.lastWrite !== undefined)
  if (!isKnown && stateOf(old) !== "replaced") return undefined
  return Math.max(...[old.terms, successor.terms ?? terms, terms].map(retentionOf))
}

/** Returns the kind of the notice that the observer must now give to `old`. */
export const nextNotice = (
  all: ReadonlyArray<TimelineFacts>,
  observer: Observer,
  old: TimelineFacts
): "replaced" | "expired" | undefined => {
  const line = lineage(all, observer.timeline)
  assert(line.length > 0 && old.id !== observer.timeline, "a cluster judges only other timelines than its own")
  if (hasExpired(old) || !observer.hasPoint || mustObject(all, line[0]!)) return undefined
  const notices = activeNotices(old)
  const isUnanswered = (notice: Notice): boolean =>
    observer.watchedMs(old.id, notice) >= objectionMs(old.terms ?? observer.terms)
  if (notices.some((notice) => notice.kind === "retired" && isUnanswered(notice))) return "expired"
  const keptMs = keptForMs(all, observer, old)
  if (keptMs === undefined) return undefined
  // The notice of an earlier rehearsal must not shorten the time.
  const own = notices.filter(({ kind, by }) => kind === "replaced" && line.some(({ id }) => id === by))
  const { time } = observer
  if (own.every(({ timeMs }) => timeMs + time.doubtedMs(timeMs) > time.nowMs + JUMP_MS_MIN)) return "replaced"
  return own.some((notice) => isUnanswered(notice) && mayExpire(time, keptMs, notice.timeMs)) ? "expired" : undefined
}
