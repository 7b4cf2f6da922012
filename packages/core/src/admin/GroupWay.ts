/**
 * The part of a record's way after it became readable: each group's fetch and commit, and what lay between them.
 *
 * A Fetch request names no group. It counts for a group if a member has its client id and host. If members of several
 * groups have those, the fetches only bound the time.
 */
import { plural } from "../text/Plural.ts"
import type { Client, GroupFacts, LogFacts, Served, ThrottledReader } from "./WayFacts.ts"
import type { GroupWay, Way, WayTime, WayWait } from "./WayRpcs.ts"
import { isExact, passed, timeless, waitOf } from "./WayTimes.ts"

interface Sources extends Pick<Way, "offset" | "state" | "durable" | "readable"> {
  readonly logs: ReadonlyArray<LogFacts>
  readonly silentNodes: ReadonlyArray<number>
  readonly groups: ReadonlyArray<GroupFacts>
  readonly isVisible: (group: string) => boolean
  /** Why no node knows when the record became durable. */
  readonly whyUnknown: string
}

type Sighting = Served & { readonly node: number }

const OTHER_FETCHES_MAX = 10

const sightings = (logs: ReadonlyArray<LogFacts>, list: "fetches" | "acknowledgments"): ReadonlyArray<Sighting> =>
  logs
    .flatMap((log) => log[list].map((served) => ({ ...served, node: log.node })))
    .toSorted((a, b) => a.earliestMs - b.earliestMs)

const isOf = ({ shareGroup, clients }: GroupFacts, served: Served | ThrottledReader): boolean =>
  shareGroup === served.shareGroup &&
  (shareGroup !== null || clients.some(({ clientId, host }) => clientId === served.clientId && host === served.host))

const byClient = ({ clientId, host }: Client): string => `by client ${JSON.stringify(clientId)} at ${host}`

/** Returns why a node may have served a fetch that none has reported, if that is so. */
function whyFetchesLack({ durable, logs, silentNodes, whyUnknown }: Sources): string | undefined {
  if (durable.state === "pending") return undefined
  const { earliestMs } = durable
  if (silentNodes.length > 0 || earliestMs === null) return whyUnknown
  if (logs.some(({ hasMoreFetches }) => hasMoreFetches)) return "too many clients have fetched it"
  const forgetful = logs.find(({ fetchesSinceMs }) => fetchesSinceMs > earliestMs)
  return forgetful && `node ${forgetful.node} does not remember all fetches since then`
}

function fetchedOf(sources: Sources, group: GroupFacts, own: ReadonlyArray<Sighting>): WayTime {
  const [first] = own
  const lack = whyFetchesLack(sources)
  if (first === undefined) {
    if (lack !== undefined) return timeless("unknown", lack)
    const note = group.shareGroup === null ? "no fetch has the client ID and host of a member" : "it was not delivered"
    if (group.isDone && group.shareGroup === null) return timeless("unknown", `${note}, so it may have been skipped`)
    return timeless(
      group.isDone || sources.state === "deleted" || sources.state === "removed" ? "never" : "pending",
      note
    )
  }
  if (!sources.groups.some((other) => other !== group && own.some((served) => isOf(other, served)))) {
    if (lack === undefined) return passed(first, first.node, byClient(first))
    return passed({ latestMs: first.latestMs }, first.node, `${byClient(first)}, or earlier: ${lack}`)
  }
  const note = `several groups use the client ID ${JSON.stringify(first.clientId)} at ${first.host}; give each its own`
  const before = own.filter(({ earliestMs }) => earliestMs <= (group.commit?.latestMs ?? Number.POSITIVE_INFINITY))
  if (!group.isDone || before.length === 0 || lack !== undefined) return timeless("unknown", note)
  const latestMs = Math.max(...before.map((served) => served.latestMs))
  return passed({ earliestMs: first.earliestMs, latestMs }, first.node, note)
}

function committedOf(sources: Sources, group: GroupFacts): WayTime {
  const { isDone, commit, node, shareGroup } = group
  if (!isDone) return timeless("pending", "")
  if (shareGroup !== null) {
    const last = sightings(sources.logs, "acknowledgments").findLast((served) => isOf(group, served))
    if (last !== undefined) return passed(last, last.node, `acknowledged ${byClient(last)}`)
    return passed({}, null, whyFetchesLack(sources) ?? "it was skipped or given up, without an acknowledgment")
  }
  if (commit !== null)
    return passed(commit, node, commit.isFirst ? "the group had no offset in this partition before" : "")
  const note = `node ${node} does not remember the group's earlier commits`
  return passed({ latestMs: group.sinceMs }, node, note)
}

const overlap = (from: number, to: number, otherFrom: number, otherTo: number): number =>
  Math.max(0, Math.min(to, otherTo) - Math.max(from, otherFrom))

interface Progress {
  readonly fetched: WayTime
  readonly committed: WayTime
  /** The group's first fetch of the record, if it is certain. */
  readonly fetch: Served | undefined
}

/** Returns until when the group provably worked on earlier records, or had them yet to fetch. */
function backlogUntil(offset: number, group: GroupFacts, { fetched, fetch }: Progress): number {
  const hasBacklog = group.offsetThen !== null && group.offsetThen < offset
  if (hasBacklog && fetched.state === "pending" && !group.isDone) return group.nowMs
  const isBehind = Math.max(group.earlierMs ?? 0, fetch?.earlierMs ?? 0)
  return hasBacklog && fetch?.from != null && fetch.from < offset ? Math.max(isBehind, fetch.earliestMs) : isBehind
}

/** Returns when a rebalance began before which the group did nothing, as after a member's crash, or else 0. */
function idleUntil({ periods, movedMs, shareGroup }: GroupFacts, { fetched }: Progress): number {
  const fromMs = shareGroup === null ? (periods[0]?.fromMs ?? 0) : 0
  const isUnfetched = fetched.state === "pending" || (fetched.earliestMs ?? 0) > fromMs
  return isUnfetched && (movedMs ?? Number.POSITIVE_INFINITY) > fromMs ? fromMs : 0
}

/** Returns the throttle of the connection that fetched the record for the group, or that last fetched earlier ones. */
function throttleOf({ logs, groups }: Sources, group: GroupFacts, { fetched, fetch }: Progress) {
  const isCause = ({ hasRecord, servedMs }: ThrottledReader): boolean =>
    hasRecord ? servedMs === fetch?.earliestMs : fetched.state === "pending"
  return logs
    .flatMap(({ throttledReaders }) => throttledReaders)
    .filter((reader) => isCause(reader) && groups.every((one) => isOf(one, reader) === (one === group)))
    .toSorted((a, b) => b.servedMs - a.servedMs)[0]
}

/** Takes a throttle's time out of the waits for the fetch, starting with the last. */
function withThrottle(waits: ReadonlyArray<WayWait>, throttle: ThrottledReader | undefined): ReadonlyArray<WayWait> {
  if (throttle === undefined) return waits
  let leftMs = throttle.durationMs
  const shortened = waits.toReversed().map((wait) => {
    const takenMs = Math.min(leftMs, wait.durationMs!)
    leftMs -= takenMs
    return { ...wait, durationMs: wait.durationMs! - takenMs, isOngoing: wait.isOngoing && !throttle.isOngoing }
  })
  const { isOngoing, durationMs } = throttle
  const details = { cause: "quota", text: "a quota that throttled the consumer", isOngoing } as const
  return [...shortened.toReversed(), waitOf(durationMs - leftMs, { ...details, isLowerBound: waits[0]!.isLowerBound })]
}

function backlogText(offset: number, { offsetThen, movedMs, shareGroup }: GroupFacts): string {
  const ahead = offset - (offsetThen ?? offset)
  const text = `a backlog of ${ahead > 0 ? plural(ahead, "earlier offset") : "earlier records"}`
  return movedMs === null && shareGroup === null ? `${text}, without a commit in that time` : text
}

/** Divides the time from readable to committed. A rebalance or a lack of members takes precedence over the rest. */
function waitsOf(sources: Sources, group: GroupFacts, progress: Progress): Array<WayWait> {
  const { offset, durable, readable } = sources
  const { fetched, committed, fetch } = progress
  // Only a read_uncommitted consumer gets a record before it is readable.
  const isEarly =
    fetched.latestMs !== null &&
    (readable.earliestMs === null || (fetched.node === readable.node && fetched.latestMs < readable.earliestMs))
  const start = isEarly ? durable : readable
  const isPending = committed.state === "pending"
  const [fromMs, toMs] = [start.latestMs, isPending ? group.nowMs : committed.earliestMs]
  if (fromMs === null || toMs === null || fetched.state === "never") return []
  const clamped = (ms: number, leastMs: number): number => Math.min(toMs, Math.max(leastMs, ms))
  const knownMs = clamped(group.sinceMs, fromMs)
  const idleMs = clamped(idleUntil(group, progress), knownMs)
  const backlogMs = clamped(backlogUntil(offset, group, progress), idleMs)
  const fetchedMs = clamped(fetched.state === "pending" ? toMs : (fetched.earliestMs ?? 0), backlogMs)
  const within = (from: number, to: number, periods = group.periods): number =>
    periods.reduce((sum, period) => sum + overlap(from, to, period.fromMs, period.toMs ?? toMs), 0)
  const isLowerBound = !isExact(start) || !(isPending || isExact(committed))
  const lasting = isPending ? group.periods.find((period) => period.toMs === null) : undefined
  const inPeriods = (cause: WayWait["cause"], text: string): WayWait => {
    const periods = group.periods.filter(({ isRebalance }) => isRebalance === (cause === "rebalance"))
    const isOngoing = periods.some((period) => period === lasting)
    return waitOf(within(knownMs, toMs, periods), { cause, text, isLowerBound, isOngoing })
  }
  const between = (from: number, to: number, cause: WayWait["cause"], text: string): WayWait => {
    const isOngoing = isPending && to === toMs && lasting === undefined
    return waitOf(to - from - within(from, to), { cause, text, isLowerBound, isOngoing })
  }
  const untilFetch = [
    between(knownMs, idleMs, "consumer", "a consumer that committed nothing until the members changed"),
    between(idleMs, backlogMs, "backlog", backlogText(offset, group)),
    between(backlogMs, fetchedMs, "consumer", "the consumer to fetch it")
  ]
  const inFetch = offset - (fetch?.from ?? offset)
  const finish = `the consumer to ${fetched.earliestMs === null ? "fetch, handle" : "handle"} and commit it`
  return [
    waitOf(knownMs - fromMs, { cause: "unknown", text: `something that node ${group.node} does not remember` }),
    inPeriods("no-member", "a consumer: the group had no member"),
    inPeriods("rebalance", "a rebalance"),
    ...withThrottle(untilFetch, throttleOf(sources, group, progress)),
    between(fetchedMs, toMs, "consumer", inFetch > 0 ? `${finish}, after ${inFetch} earlier in the same fetch` : finish)
  ].filter(({ durationMs }) => durationMs! > 0)
}

export function groupWays(sources: Sources): Pick<Way, "groups" | "otherFetches"> {
  const fetches = sightings(sources.logs, "fetches")
  const others = fetches.filter(
    (served) => served.shareGroup === null && !sources.groups.some((group) => isOf(group, served))
  )
  const isForConsumers = sources.state !== "aborted" && sources.state !== "marker"
  const isEveryFetchKnown = whyFetchesLack(sources) === undefined
  const wayOf = (group: GroupFacts): GroupWay => {
    const own = fetches.filter((served) => isOf(group, served))
    const [fetched, committed] = [fetchedOf(sources, group, own), committedOf(sources, group)]
    const isCertain = fetched.earliestMs !== null && fetched.latestMs === own[0]?.latestMs
    // A reset, or a consumer that starts at the end, commits beyond a record that it has not waited for.
    // Another client's fetch may be that of the group only if the group has no known members.
    const isUnfetched = own.length === 0 && isEveryFetchKnown && (others.length === 0 || group.clients.length > 0)
    const mayBeSkipped = group.isDone && isUnfetched
    const progress = { fetched, committed, fetch: isCertain ? own[0] : undefined }
    const waits = isForConsumers && !mayBeSkipped ? waitsOf(sources, group, progress) : []
    return { group: group.group, fetched, committed, waits }
  }
  return {
    groups: sources.groups
      .filter(({ group }) => sources.isVisible(group))
      .toSorted((a, b) => (a.group < b.group ? -1 : 1))
      .map(wayOf),
    otherFetches: others.slice(0, OTHER_FETCHES_MAX).map((served) => passed(served, served.node, byClient(served)))
  }
}
