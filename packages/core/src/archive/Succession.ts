/**
 * Decides which cluster was production, from what each timeline has stored at its start. The numbered rules are those of
 * docs/internals/timelines.md, "Succession". A fact that an older format lacks counts as a write or as a lack.
 *
 * Each timeline gets a `Role`. A writer and the attempts that stand in for it form a `Branch`. Two branches are compared
 * by their `Precedence`, and the branch that supersedes all others is production.
 *
 * The facts come from the store, so they may contradict each other: a parent may be absent or its own descendant, and two
 * branches may supersede each other. None of that is an error. Whatever the facts are:
 * - A timeline that is known to have no point is not in the line of succession.
 * - A timeline that was retired or has expired is neither in that line, nor a rival.
 * - There are no rivals, or at least two. An operator is never asked to choose the only candidate.
 */
import { assert } from "../base/Assert.ts"
import { holdsAll, isGivenUp, parentHeadOf } from "./Expiry.ts"
import type { LastWrite, Timeline } from "./Format.ts"
import { type EntryName, parseEntryName } from "./Names.ts"
import type { Notice } from "./Notices.ts"
import { isFork } from "./OpeningPlan.ts"

/** A timeline's document, and what its journal shows. */
export interface Member extends Timeline {
  readonly isUnreadable?: true
  readonly notices: ReadonlyArray<Notice>
  readonly head?: EntryName
  /** The oldest entry that has not expired. */
  readonly first: EntryName | undefined
  /** The newest point. */
  readonly newest?: EntryName
  /** The number of a missing entry, which may have been a point. */
  readonly missing?: number | undefined
  /** That of the newest point. Undefined if it is unknown. */
  readonly lastWrite?: LastWrite | undefined
}

export const mayHavePoint = ({ newest, missing }: Pick<Member, "newest" | "missing">): boolean =>
  (newest ?? missing) !== undefined

/** Returns whether the timeline is a restore or a fork that has taken no writes. */
export const isAttempt = ({ start, lastWrite }: Pick<Member, "start" | "lastWrite">): boolean =>
  start !== undefined && lastWrite?.sequence === 0

/** Returns whether the timeline is an attempt to restore `source`, which is in another archive. */
export const isAttemptFrom = (one: Member, source: string): boolean =>
  isAttempt(one) && one.start?.restore?.timeline === source

/** Returns the timeline and its ancestors, newest first. */
export const lineageOf = <A extends Timeline>(timeline: A, all: ReadonlyArray<A>): ReadonlyArray<A> => {
  const others = all.filter((other) => other !== timeline)
  const parent = others.find(({ id }) => id === timeline.parent)
  return parent === undefined ? [timeline] : [timeline, ...lineageOf(parent, others)]
}

const childrenOf = <A extends Timeline>(parent: A, all: ReadonlyArray<A>): ReadonlyArray<A> =>
  all.filter((one) => one.parent === parent.id)

const isUsable = (one: Member): boolean => mayHavePoint(one) && !isGivenUp(one)

/** What a timeline counts as (rule 1). */
type Role =
  /** It has taken writes, and can be restored. */
  | "writer"
  /** It has taken writes, but only its descendants still have them. */
  | "gone-writer"
  /** A fork after a conflict. The parent's last entries may be those of a clone, so it counts even without a point. */
  | "possible-original"
  /** A restore or a fork without writes, which can be restored. */
  | "attempt"
  /** It cannot be restored, and nothing shows that it has taken a write. */
  | "empty"

const roleOf = (one: Member, all: ReadonlyArray<Member>): Role => {
  if (one.origin === "conflict" && !isGivenUp(one)) return "possible-original"
  if (isUsable(one)) return isAttempt(one) ? "attempt" : "writer"
  // Its own entries no longer tell, but each child has stored what it found.
  const hadWrites = childrenOf(one, all).some(({ start }) => start?.isParentUnwritten !== true)
  return hadWrites ? "gone-writer" : "empty"
}

/** Returns whether the parent's entry came after the child's start. Before format 3, only times tell. */
const isAfterStart = (entry: LastWrite | undefined, child: Member, startMs = child.first?.timeMs): boolean => {
  const parentHead = parentHeadOf(child)
  if (parentHead !== undefined) return (entry?.sequence ?? 0) > parentHead
  return (entry?.timeMs ?? 0) > (startMs ?? Number.POSITIVE_INFINITY)
}

/** Returns whether the parent's cluster went on after the child's had started. */
export const hasOutlived = (parent: Member, child: Member): boolean => isAfterStart(parent.head, child)

/** Returns the time of the point with which a timeline began, or 0 if that is unknown. */
const pointMsOf = (one: Member | undefined): number => parseEntryName(one?.start?.point ?? "")?.timeMs ?? 0

/** Returns the attempt that has the most: the newest complete one, or else the one with the latest point. */
const bestAttempt = <A extends Member>(attempts: ReadonlyArray<A>): A | undefined => {
  const headOf = (one: A): number => parentHeadOf(one) ?? 0
  // An attempt was complete at its start. A sibling that saw more of the parent shows that it may no longer be.
  const isComplete = (one: A): boolean => holdsAll(one) && attempts.every((other) => headOf(other) <= headOf(one))
  return attempts.findLast(isComplete) ?? attempts.toSorted((a, b) => pointMsOf(a) - pointMsOf(b)).at(-1)
}

/** Returns whether the timeline is an attempt, or an empty link to one. */
const leadsToAttempt = (one: Member, all: ReadonlyArray<Member>): boolean => {
  const role = roleOf(one, all)
  if (role === "empty") return childrenOf(one, all).some((child) => leadsToAttempt(child, all))
  return role === "attempt"
}

/** Returns whether an attempt can take its parent's place (rule 2). */
const mayStandIn = (child: Member, parent: Member): boolean => {
  // Even an incomplete attempt has more than a parent that is gone.
  if (!isUsable(parent)) return true
  return holdsAll(child) && !hasOutlived(parent, child)
}

/** A timeline that has taken writes, and the attempts that continue it without a loss. */
interface Branch<A> {
  readonly writer: A
  /** Those of them that have points, newest first. */
  readonly line: ReadonlyArray<A>
}

const branchOf = <A extends Member>(writer: A, all: ReadonlyArray<A>): Branch<A> => {
  const lineFrom = (one: A): ReadonlyArray<A> => {
    const attempts = childrenOf(one, all).filter((child) => leadsToAttempt(child, all))
    const next = bestAttempt(attempts.filter((child) => mayStandIn(child, one)))
    return next === undefined ? [one] : [...lineFrom(next), one]
  }
  return { writer, line: lineFrom(writer).filter(isUsable) }
}

const branchesOf = <A extends Member>(all: ReadonlyArray<A>): ReadonlyArray<Branch<A>> => {
  const branches = all.flatMap((one) => {
    const role = roleOf(one, all)
    if (role === "attempt" || role === "empty") return []
    const branch = branchOf(one, all)
    // Writes that no point has any more cannot be chosen.
    return role === "gone-writer" && branch.line.length === 0 ? [] : [branch]
  })
  if (branches.length > 0) return branches
  // No writer is left, so the best of the attempts that lack a parent takes a writer's place.
  const roots = all.filter((one) => !all.some(({ id }) => id === one.parent))
  const root = bestAttempt(roots.filter((one) => leadsToAttempt(one, all)))
  return root === undefined ? [] : [branchOf(root, all)]
}

const newestOf = <A>({ writer, line }: Branch<A>): A => line[0] ?? writer

/** Before format 3, a timeline with a parent has no `origin`. */
const isRestore = ({ origin, parent, start }: Member): boolean =>
  origin === "restore" || (origin === undefined && (parent ?? start) !== undefined)

/** A copy may be stale, and may start without anyone's decision to give up the original. */
const isCopy = ({ origin }: Member): boolean => isFork(origin) && origin !== "recovery"

/** Returns whether the copy began with all of its parent's records. */
const isWholeCopy = (copy: Member, parent: Member): boolean => {
  if (copy.start !== undefined || copy.origin === "conflict") return holdsAll(copy)
  // Before format 4, a copy has stored only its base, so the parent must still show that it has no later point.
  if (parent.newest === undefined) return false
  return parent.newest.sequence <= (parseEntryName(copy.base ?? "")?.sequence ?? 0)
}

/** Returns whether `child` has taken over from its parent (rule 3). Entry numbers decide, because two clocks may differ. */
const hasTakenOver = (child: Member, parent: Member, startMs: number | undefined): boolean => {
  // Nobody has decided to give up the records that a stale copy lacks.
  if (isCopy(child) && !isWholeCopy(child, parent)) return false
  // A parent that is gone has no entry to show that it went on. One that still runs may be production, even without writes.
  return !isUsable(parent) || !isAfterStart(parent.head, child, startMs)
}

/** Returns a time by which the cluster had begun. */
const begunByMs = ({ first, lastWrite }: Member, child: Member | undefined): number => {
  // All its entries have expired, but its child has stored the name of one.
  if (first === undefined) return pointMsOf(child)
  // Its first entries may have expired, and its last write may be among them. The time 0 means that there is no write.
  return Math.min(first.timeMs, lastWrite?.timeMs || Number.POSITIVE_INFINITY)
}

/** Returns the last sign of a cluster's life. A writer that is gone had ended before its successor's start. */
const endedByMs = (one: Member, { line }: Branch<Member>): number =>
  isUsable(one)
    ? Math.max(one.head?.timeMs ?? Number.POSITIVE_INFINITY, one.lastWrite?.timeMs ?? 0)
    : (line.at(-1)?.first?.timeMs ?? Number.POSITIVE_INFINITY)

/** Returns the time by which the last restore among `some` had begun. They are part of the lineage `path`. */
const lastRestoreMs = (some: ReadonlyArray<Member>, path: ReadonlyArray<Member>): number =>
  Math.max(0, ...some.filter(isRestore).map((one) => begunByMs(one, path[path.indexOf(one) - 1])))

/** Returns the least time of a write that `own` takes from now on. With it, no restore in `all` seems to come later. */
export const writeFloorMs = (all: ReadonlyArray<Member>, own: Timeline): number => {
  const shared = new Set(lineageOf(own, all).map(({ id }) => id))
  const isOther = ({ id }: Member): boolean => !shared.has(id)
  return Math.max(0, ...all.map((one) => lineageOf(one, all)).map((path) => lastRestoreMs(path.filter(isOther), path)))
}

/** Why one branch supersedes another (rule 4). */
type Precedence =
  /** Its lineage has taken over from the other's writer, or from an attempt that stands in for that. */
  | "takeover"
  /** Its lineage has a restore that began after the other's last entry, by the times of both clusters. */
  | "later-restore"
  /** It does not supersede the other, which need not supersede it either. */
  | "none"

const precedenceOf = (a: Branch<Member>, b: Branch<Member>, all: ReadonlyArray<Member>): Precedence => {
  const lineage = lineageOf(a.writer, all)
  // A restored cluster is production before its first write too, so what descends from it must take over from it.
  const left = lineage.find((one) => b.line.includes(one)) ?? b.writer
  // What both descend from cannot put them in order.
  const shared = lineageOf(left, all)
  const own = lineage.filter((one) => !shared.includes(one))
  const child = own.find(({ parent }) => parent === left.id)
  if (child !== undefined && hasTakenOver(child, left, (child.first ?? a.writer.first)?.timeMs)) return "takeover"
  // A child that has not taken over gets no second chance from its clock.
  const others = own.filter((one) => one !== child)
  return lastRestoreMs(others, lineageOf(newestOf(a), all)) > endedByMs(left, b) ? "later-restore" : "none"
}

const supersedes = (a: Branch<Member>, b: Branch<Member>, all: ReadonlyArray<Member>): boolean =>
  precedenceOf(a, b, all) !== "none"

/** Returns the timelines to offer if none of the branches supersedes all others (rule 5). */
const rivalsAmong = <A extends Member>(branches: ReadonlyArray<Branch<A>>, all: ReadonlyArray<A>): ReadonlyArray<A> => {
  const open = branches.filter((b) => !branches.some((a) => a !== b && supersedes(a, b, all)))
  // A single open branch has not superseded all others, so it must not look like the only choice.
  return (open.length > 1 ? open : branches).map(newestOf)
}

export interface Succession<A> {
  /** The timelines with points, newest first. Each has superseded those after it, and all rivals. */
  readonly line: ReadonlyArray<A>
  /** The earlier timelines among which only an operator can choose, because none has superseded the others. */
  readonly rivals: ReadonlyArray<A>
}

/** `all` is sorted by the time of each timeline's start. */
export const successionOf = <A extends Member>(all: ReadonlyArray<A>): Succession<A> => {
  const line: Array<A> = []
  let rest = branchesOf(all)
  while (true) {
    const last = rest.findLast((a) => rest.every((b) => a === b || supersedes(a, b, all)))
    if (last === undefined) break
    line.push(...last.line)
    rest = rest.filter((one) => one !== last)
  }
  const rivals = rivalsAmong(rest, all)
  assert(line.every(mayHavePoint), "a timeline without a point must not be production")
  assert(![...line, ...rivals].some(isGivenUp), "a timeline that was given up must not be chosen or offered")
  assert(rivals.length !== 1, "a rival must have another one")
  return { line, rivals }
}

/** Returns the timelines because of which a restore without flags would not get what timeline `id` has. */
export const competitorsOf = <A extends Member>(all: ReadonlyArray<A>, id: string): ReadonlyArray<A> => {
  const branches = branchesOf(all)
  const own = branches.find(({ line }) => line.some((one) => one.id === id))
  if (own !== undefined) return branches.filter((one) => one !== own && !supersedes(own, one, all)).map(newestOf)
  // That a restore passes over an incomplete attempt for its own source is no news.
  const sources = all.filter((one) => one.id === id).flatMap((one) => lineageOf(one, all))
  const isOpen = (b: Branch<A>): boolean => !branches.some((a) => supersedes(a, b, all))
  return branches.filter((one) => isOpen(one) && !sources.includes(one.writer)).map(newestOf)
}

/** What `serve --restore-from` was asked for, and the point that it has chosen. */
export interface Repetition {
  readonly atMs: number | undefined
  readonly isNamed: boolean
  readonly timeline: string
  readonly point: string
}

/** Returns whether the timeline may have been restored with the same settings. Before format 4, its base is all to go by. */
export const mayRepeat = (one: Member, { atMs, isNamed, timeline, point }: Repetition): boolean => {
  const restore = one.start?.restore
  if (restore !== undefined)
    return restore.atMs === atMs && restore.isNamed === isNamed && (!isNamed || restore.timeline === timeline)
  // Its settings are lost, so they may have been any.
  if (one.isUnreadable) return true
  // Only a restore of the chosen timeline can have had these settings.
  if (one.parent !== timeline || one.origin === "repair" || isFork(one.origin)) return false
  // The newest point changes over time, whereas one time always chooses the same point.
  return atMs === undefined || (one.base ?? point) === point
}
