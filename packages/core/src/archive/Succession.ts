/**
 * Decides which cluster was production, from what each timeline has stored at its start
 * (docs/internals/timelines.md, "Succession"). A fact that an older format lacks counts as a write or as a lack.
 */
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

const isUsable = (one: Member): boolean => mayHavePoint(one) && !isGivenUp(one)

/** Returns whether the parent's entry came after the child's start. Before format 3, only times tell. */
const isAfterStart = (entry: LastWrite | undefined, child: Member, startMs = child.first?.timeMs): boolean => {
  const parentHead = parentHeadOf(child)
  if (parentHead !== undefined) return (entry?.sequence ?? 0) > parentHead
  return (entry?.timeMs ?? 0) > (startMs ?? Number.POSITIVE_INFINITY)
}

/** Returns whether the parent's cluster went on after the child's had started. */
export const hasOutlived = (parent: Member, child: Member): boolean => isAfterStart(parent.head, child)

/** Returns the attempt that has the most: the newest complete one, or else the one with the latest point. */
const bestAttempt = <A extends Member>(attempts: ReadonlyArray<A>): A | undefined => {
  const pointMs = ({ start }: A): number => parseEntryName(start?.point ?? "")?.timeMs ?? 0
  const headOf = (one: A): number => parentHeadOf(one) ?? 0
  // An attempt was complete at its start. A sibling that saw more of the parent shows that it may no longer be.
  const isComplete = (one: A): boolean => holdsAll(one) && attempts.every((other) => headOf(other) <= headOf(one))
  return attempts.findLast(isComplete) ?? attempts.toSorted((a, b) => pointMs(a) - pointMs(b)).at(-1)
}

/** A timeline that has taken writes, and the attempts that continue it without a loss. */
interface Branch<A> {
  readonly writer: A
  /** Those of them that have points, newest first. */
  readonly line: ReadonlyArray<A>
}

const branchesOf = <A extends Member>(all: ReadonlyArray<A>): ReadonlyArray<Branch<A>> => {
  const childrenOf = (parent: A): ReadonlyArray<A> => all.filter((one) => one.parent === parent.id)
  // After a conflict, the parent's last entries may be those of a clone, and this cluster may be the original.
  const mayBeOriginal = (one: A): boolean => one.origin === "conflict" && !isGivenUp(one)
  // The writes of a timeline that is gone live on in its descendants.
  const isWriter = (one: A): boolean =>
    mayBeOriginal(one) ||
    (isUsable(one) ? !isAttempt(one) : childrenOf(one).some(({ start }) => start?.isParentUnwritten !== true))
  const leadsToPoint = (one: A): boolean => !isWriter(one) && (isUsable(one) || childrenOf(one).some(leadsToPoint))
  const attemptsAfter = (one: A): ReadonlyArray<A> => {
    const standsIn = (child: A): boolean => !isUsable(one) || (holdsAll(child) && !hasOutlived(one, child))
    const next = bestAttempt(childrenOf(one).filter(leadsToPoint).filter(standsIn))
    return next === undefined ? [] : [...attemptsAfter(next), next]
  }
  const branchOf = (writer: A): Branch<A> => ({ writer, line: [...attemptsAfter(writer), writer].filter(isUsable) })
  const written = all.filter(isWriter).map(branchOf)
  const branches = written.filter(({ writer, line }) => line.length > 0 || mayBeOriginal(writer))
  if (branches.length > 0) return branches
  const root = bestAttempt(all.filter((one) => !all.some(({ id }) => id === one.parent) && leadsToPoint(one)))
  return root === undefined ? [] : [branchOf(root)]
}

/** Returns the last entry that may have been a write. That of a writer that is gone came before its successor's start. */
const lastWriteIn = ({ writer, line }: Branch<Member>): LastWrite | undefined =>
  isUsable(writer) ? (writer.lastWrite ?? writer.head) : line.at(-1)?.first

const newestOf = <A>({ writer, line }: Branch<A>): A => line[0] ?? writer

/** Before format 3, a timeline with a parent has no `origin`. */
const isRestore = ({ origin, parent, start }: Member): boolean =>
  origin === "restore" || (origin === undefined && (parent ?? start) !== undefined)

/** A copy may be stale, and may start without anyone's decision to give up the original. */
const isCopy = ({ origin }: Member): boolean => isFork(origin) && origin !== "recovery"

/** Returns whether the copy began with all of its parent's records. Before format 4, it has stored only its base. */
const isWholeCopy = (copy: Member, parent: Member): boolean =>
  copy.start === undefined && copy.origin !== "conflict"
    ? (parent.newest?.sequence ?? Number.POSITIVE_INFINITY) <= (parseEntryName(copy.base ?? "")?.sequence ?? 0)
    : holdsAll(copy)

/** Returns whether `child` has taken over from the writer. Entry numbers decide, because two clocks may differ. */
const hasTakenOver = (child: Member, from: Branch<Member>, startMs: number | undefined): boolean => {
  const { writer } = from
  if (isCopy(child) && !isWholeCopy(child, writer)) return false
  return !isUsable(writer) || !isAfterStart(isCopy(child) ? writer.head : lastWriteIn(from), child, startMs)
}

/** Returns a time by which the cluster had begun. Its first entries may have expired, or all of them. */
const begunByMs = ({ first, lastWrite }: Member, child: Member | undefined): number =>
  first === undefined
    ? (parseEntryName(child?.start?.point ?? "")?.timeMs ?? 0)
    : Math.min(first.timeMs, lastWrite?.timeMs || Number.POSITIVE_INFINITY)

const endedByMs = (branch: Branch<Member>): number => lastWriteIn(branch)?.timeMs ?? Number.POSITIVE_INFINITY

/** Returns the time by which the last restore among `some` had begun. They are part of the lineage `path`. */
const lastRestoreMs = (some: ReadonlyArray<Member>, path: ReadonlyArray<Member>): number =>
  Math.max(0, ...some.filter(isRestore).map((one) => begunByMs(one, path[path.indexOf(one) - 1])))

/** Returns the least time of a write that `own` takes from now on. With it, no restore in `all` seems to come later. */
export const writeFloorMs = (all: ReadonlyArray<Member>, own: Timeline): number => {
  const shared = new Set(lineageOf(own, all).map(({ id }) => id))
  const isOther = ({ id }: Member): boolean => !shared.has(id)
  return Math.max(0, ...all.map((one) => lineageOf(one, all)).map((path) => lastRestoreMs(path.filter(isOther), path)))
}

/** Returns whether `a` has taken over from `b`, or goes back to a restore that began after the last write of `b`. */
const supersedes = (a: Branch<Member>, b: Branch<Member>, all: ReadonlyArray<Member>): boolean => {
  const shared = lineageOf(b.writer, all)
  const path = lineageOf(newestOf(a), all)
  const own = lineageOf(a.writer, all).filter((one) => !shared.includes(one))
  const child = own.find(({ parent }) => parent === b.writer.id)
  if (child !== undefined && hasTakenOver(child, b, (child.first ?? a.writer.first)?.timeMs)) return true
  const others = own.filter((one) => one !== child)
  return lastRestoreMs(others, path) > endedByMs(b)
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
  for (let rest = branchesOf(all); ; ) {
    const isSuperseded = (b: Branch<A>): boolean => rest.some((a) => a !== b && supersedes(a, b, all))
    const last = rest.findLast((a) => rest.every((b) => a === b || supersedes(a, b, all)))
    if (last === undefined) {
      const open = rest.filter((one) => !isSuperseded(one))
      return { line, rivals: (open.length > 1 ? open : rest).map(newestOf) }
    }
    line.push(...last.line)
    rest = rest.filter((one) => one !== last)
  }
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
  if (one.isUnreadable) return true
  if (one.parent !== timeline || one.origin === "repair" || isFork(one.origin)) return false
  return atMs === undefined || (one.base ?? point) === point
}
