/**
 * Assembles a record's way from what the nodes remember. It never estimates: a time is exact, a bound, or missing with
 * the reason.
 */
import { nodeList } from "../text/Plural.ts"
import { groupWays } from "./GroupWay.ts"
import type { GroupFacts, LogFacts } from "./WayFacts.ts"
import type { Way, WayTime, WayWait } from "./WayRpcs.ts"
import { isExact, passed, timeless, waitBetween, waitOf } from "./WayTimes.ts"

/** What the log itself says about the record. */
export interface StoredRecord {
  readonly timestampMs: number
  readonly isLogAppendTime: boolean
  readonly isMarker: boolean
  readonly leaderEpoch: number
  /** -1 unless it is part of a transaction. */
  readonly transactionalProducer: number
  readonly traceparent: string | null
}

export interface LogSources {
  readonly offset: number
  /** `absent` if the log has no record at the offset, and undefined if it was not read. */
  readonly record: StoredRecord | "absent" | undefined
  /** The facts of the nodes that responded. */
  readonly logs: ReadonlyArray<LogFacts>
  readonly silentNodes: ReadonlyArray<number>
}

export interface WaySources extends LogSources, Pick<Way, "topic" | "partition" | "gaps"> {
  /** The transaction that begins at `holdingOffset`. */
  readonly transaction: { readonly producerId: number; readonly transactionalId: string | null } | undefined
  readonly groups: ReadonlyArray<GroupFacts>
  /** Whether the caller may see a group. */
  readonly isVisible: (group: string) => boolean
}

const recordIn = ({ record }: LogSources): StoredRecord | undefined => (record === "absent" ? undefined : record)

/** A leader that was replaced may not know it yet. */
export const leaderIn = (logs: ReadonlyArray<LogFacts>): LogFacts | undefined =>
  logs.filter(({ leader }) => leader !== null).toSorted((a, b) => b.leader!.leaderEpoch - a.leader!.leaderEpoch)[0]

/** Finds the append of this record. After a truncation, another record has had the same offset in an older epoch. */
function appendIn(sources: LogSources) {
  const epoch = recordIn(sources)?.leaderEpoch
  return sources.logs
    .flatMap((log) => log.stored.map((stored) => ({ log, stored })))
    .filter(({ stored }) => epoch === undefined || stored.leaderEpoch === epoch)
    .toSorted((a, b) => b.stored.leaderEpoch - a.stored.leaderEpoch)[0]
}

/** Returns the first node that has a fact: the one that stored the record, and then the leader. */
const witness = (sources: LogSources, fact: "durable" | "stable"): LogFacts | undefined =>
  [appendIn(sources)?.log, leaderIn(sources.logs)].find((log) => log?.[fact] != null)

function whyUnknown(sources: LogSources): string {
  const { node, leader } = leaderIn(sources.logs) ?? {}
  if (sources.silentNodes.length > 0) return `${nodeList(sources.silentNodes)} gave no facts`
  if (leader == null) return "the partition has no leader"
  if (leader.isFromEarlierRun) return `node ${node} has restarted since then`
  if ((recordIn(sources)?.leaderEpoch ?? leader.leaderEpoch) < leader.leaderEpoch)
    return "the leader has changed, and no node remembers it"
  return "it was too long ago, or no produce request wrote it"
}

function stateOf(sources: LogSources): Way["state"] {
  const { offset, record } = sources
  const leader = leaderIn(sources.logs)?.leader
  if (leader != null && offset < leader.startOffset) return "deleted"
  if (leader != null && offset >= leader.highWatermark) return "uncommitted"
  if (record === "absent") return "removed"
  if (record?.isMarker) return "marker"
  if (leader == null || record === undefined) return "unknown"
  if (leader.abortedProducers.includes(record.transactionalProducer)) return "aborted"
  return offset >= leader.stableOffset ? "held" : "readable"
}

/** A node's times are off by up to this much from its own wall clock. */
const AHEAD_MS_MIN = 20

const UNREAD: Readonly<Record<string, string>> = {
  deleted: "the record is deleted",
  removed: "the log no longer has a record at this offset",
  uncommitted: "the record cannot be read yet"
}

function createdOf(sources: LogSources, stored: WayTime): WayTime {
  const record = recordIn(sources)
  if (record === undefined) return timeless("unknown", UNREAD[stateOf(sources)] ?? "the record could not be read")
  if (record.isMarker) return timeless("unknown", "a transaction marker has no producer's timestamp")
  if (record.isLogAppendTime) return timeless("unknown", "LogAppendTime has replaced the producer's timestamp")
  if (record.timestampMs < 0) return timeless("unknown", "the record has no timestamp")
  const isAhead = stored.latestMs !== null && record.timestampMs > stored.latestMs + AHEAD_MS_MIN
  const note = `its timestamp, by the producer's clock${isAhead ? ", which is later than the leader's" : ""}`
  return passed({ earliestMs: record.timestampMs, latestMs: record.timestampMs }, null, note)
}

function storedOf(sources: LogSources): WayTime {
  const [append, record] = [appendIn(sources), recordIn(sources)]
  if (append !== undefined) return passed(append.stored, append.log.node, `by node ${append.log.node}`)
  if (!record?.isLogAppendTime) return passed({}, null, whyUnknown(sources))
  return passed({ earliestMs: record.timestampMs, latestMs: record.timestampMs }, null, "its LogAppendTime")
}

function durableOf(sources: LogSources): WayTime {
  if (stateOf(sources) === "uncommitted") return timeless("pending", "no quorum has it on disk")
  const [log, leading] = [witness(sources, "durable"), leaderIn(sources.logs)]
  if (log === undefined) {
    if (leading === undefined) return timeless(recordIn(sources) ? "passed" : "unknown", whyUnknown(sources))
    return passed({ latestMs: leading.leader!.durableByMs }, leading.node, whyUnknown(sources))
  }
  const storer = appendIn(sources)?.log
  // A new leader commits again what the old one may have committed before.
  const isOwn = storer !== undefined || recordIn(sources)?.leaderEpoch === log.leader?.leaderEpoch
  if (!isOwn) return passed({ latestMs: log.durable!.latestMs }, log.node, whyUnknown(sources))
  if (storer !== undefined && storer !== log) return passed(log.durable!, log.node, `under the new leader ${log.node}`)
  return passed(log.durable!, log.node, leading?.leader?.replicas === 1 ? "on disk" : "on a quorum's disks")
}

/** Returns when the record became readable. Its groups' waits begin then. */
export function readableOf(sources: LogSources): WayTime {
  const [state, durable, log] = [stateOf(sources), durableOf(sources), witness(sources, "stable")]
  if (state === "aborted") return timeless("never", "its transaction was aborted, so read_committed consumers skip it")
  if (state === "marker") return timeless("never", "it is a transaction marker, which consumers skip")
  if (state === "held") return timeless("pending", "read_committed consumers stop at an open transaction")
  if (log !== undefined) return passed(log.stable!, log.node, "for read_committed consumers")
  if (durable.state === "pending") return timeless("pending", "")
  // The node that saw it become durable would also know of a transaction, if it still leads or follows.
  if (durable.earliestMs === null) return timeless(state === "readable" ? "passed" : "unknown", durable.note)
  return { ...durable, note: "" }
}

/** Returns where the transaction began that holds the record back, or that released it. */
export function holdingOffset(sources: LogSources): number | undefined {
  if (stateOf(sources) === "held") return leaderIn(sources.logs)!.leader!.stableOffset
  return witness(sources, "stable")?.stable?.firstOffset ?? undefined
}

const PRODUCER = "the producer or its network (linger, retries or a full buffer), if its timestamp is its send time"

/** Splits the time before the append into the parts of the producer, a quota and the leader. */
function waitsToStore(sources: LogSources, created: WayTime, stored: WayTime): ReadonlyArray<WayWait> {
  const append = appendIn(sources)
  if (append === undefined) return []
  const { node, throttled } = append.log
  const { earliestMs, heldMs } = append.stored
  const isLowerBound = !isExact(stored)
  const createdMs = created.latestMs ?? Number.POSITIVE_INFINITY
  // A stall may have begun before the record existed.
  const leaderMs = createdMs <= earliestMs ? Math.min(heldMs, earliestMs - createdMs) : heldMs
  const arrivedMs = earliestMs - leaderMs
  const quotaMs = throttled ? Math.min(throttled.toMs, arrivedMs) - Math.max(throttled.fromMs, createdMs) : 0
  const waits: Array<WayWait> = []
  if (createdMs <= earliestMs)
    waits.push(
      waitOf(arrivedMs - createdMs - Math.max(0, quotaMs), { cause: "producer", text: PRODUCER, isLowerBound })
    )
  if (quotaMs > 0) waits.push(waitOf(quotaMs, { cause: "quota", text: "a quota that throttled the producer" }))
  const text = `node ${node} to read and append it, at most`
  return [...waits, waitOf(leaderMs, { cause: "leader", nodes: [node], text })]
}

function waitToCommit(sources: LogSources, stored: WayTime, durable: WayTime, nowMs: number): ReadonlyArray<WayWait> {
  const [leading, log] = [leaderIn(sources.logs), witness(sources, "durable")]
  const wait = (cause: WayWait["cause"], nodes: ReadonlyArray<number>, text: string): ReadonlyArray<WayWait> => [
    waitBetween(stored, durable, nowMs, { cause, nodes, text })
  ]
  if (durable.state === "pending") {
    const { node, leader } = leading!
    return leader!.lacking.length === 0
      ? wait("disk", [node], `the disk of node ${node}`)
      : wait("replica", leader!.lacking, `a replica: no acknowledgment from ${nodeList(leader!.lacking)}`)
  }
  if (log === undefined || stored.latestMs === null || durable.earliestMs === null) return []
  const { by } = log.durable!
  if (stored.node !== null && stored.node !== log.node)
    return wait("leader", [log.node], `a new leader, node ${log.node}`)
  if (by === null) return wait("replica", [], "a quorum of replicas")
  return by === log.node
    ? wait("disk", [by], `the disk of node ${by}`)
    : wait("replica", [by], `a replica: node ${by} completed the quorum`)
}

function waitForTransaction(sources: WaySources, durable: WayTime, readable: WayTime, nowMs: number): Array<WayWait> {
  const isHeld = stateOf(sources) === "held" || (readable.state === "passed" && witness(sources, "stable"))
  if (!isHeld) return []
  const { producerId, transactionalId = null } = sources.transaction ?? {}
  const ofProducer = producerId === undefined ? "a transaction" : `the transaction of producer ${producerId}`
  const name = transactionalId === null ? ofProducer : `the transaction ${JSON.stringify(transactionalId)}`
  const isOther = producerId !== undefined && producerId !== recordIn(sources)?.transactionalProducer
  const text = isOther ? `${name}, which began earlier in the partition` : name
  return [waitBetween(durable, readable, nowMs, { cause: "transaction", transactionalId, text })]
}

export function assembleWay(sources: WaySources): Way {
  const { topic, partition, offset, logs, gaps } = sources
  const [stored, durable, readable] = [storedOf(sources), durableOf(sources), readableOf(sources)]
  const created = createdOf(sources, stored)
  const nowMs = leaderIn(logs)?.nowMs ?? 0
  const state = stateOf(sources)
  const hasMoreFetches = logs.some((log) => log.hasMoreFetches)
  return {
    topic,
    partition,
    offset,
    state,
    traceparent: recordIn(sources)?.traceparent ?? null,
    created,
    stored,
    durable,
    readable,
    waits: [
      ...waitsToStore(sources, created, stored),
      ...waitToCommit(sources, stored, durable, nowMs),
      ...waitForTransaction(sources, durable, readable, nowMs)
    ],
    ...groupWays({ ...sources, state, durable, readable, whyUnknown: whyUnknown(sources) }),
    gaps: hasMoreFetches ? [...gaps, "More clients have fetched the record than a node lists."] : gaps
  }
}
