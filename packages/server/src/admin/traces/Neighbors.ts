/**
 * Names the client whose work a request waited behind, from the `WorkHistory` of the node at which it waited.
 *
 * The wait is the span of the trace's cause. A client is named only if all of this holds:
 * 1. The span is a wait for a node's process or disk, and lasted at least 20 ms.
 * 2. The client's work overlapped it, and was at least two thirds of what the node did then.
 * 3. That work accounts for over half of the wait. Only stored bytes account for a wait for the disk.
 * 4. It is not the request's own client and topic.
 *
 * A follower knows only the topic of what it stores. The topic's leaders are asked who wrote to it at that time.
 */
import type { Trace, TraceNeighbor, TraceSpan } from "@chronik-effect/core/admin/TraceRpcs.ts"
import { plural } from "@chronik-effect/core/text/Plural.ts"
import { sizeText } from "@chronik-effect/core/text/Units.ts"
import { Effect } from "effect"
import { monotonicMicros } from "../../io/process/EventLoopTick.ts"
import { costOf, type NodeWork, type Work } from "../../observe/WorkHistory.ts"
import { causeWaitOf, EXPLAINED_SHARE_MIN, explainedCause } from "./Cause.ts"
import type { Sources } from "./Sources.ts"

const WAIT_MS_MIN = 20
const MAIN_SHARE_MIN = 2 / 3
/** A follower may store a batch this much later than its leader. */
const FOLLOWER_LAG_MICROS = 2_000_000
/** Both rounds of calls, and the one for the followers' timings, end before the caller's own timeout. */
const ROUND_TIMEOUT_MS = 900

/** A trace, and its start on this node's clock. */
export interface Started {
  readonly trace: Trace
  readonly startMicros: number
  readonly waitedForWal: boolean
}

interface Interval {
  readonly node: number
  readonly fromMicros: number
  readonly toMicros: number
}

/** Returns the work in each interval, with one call per node. It lacks the intervals of a node that cannot tell. */
const workIn = Effect.fnUntraced(function* (sources: Sources, intervals: ReadonlyArray<Interval>) {
  const found = new Map<Interval, NodeWork>()
  yield* Effect.forEach(
    Map.groupBy(intervals, ({ node }) => node),
    ([node, asked]) => {
      if (node === sources.node) {
        for (const one of asked) found.set(one, sources.recorder.work.between(one.fromMicros, one.toMicros))
      }
      if (node === sources.node || !sources.isCurrent(node)) return Effect.void
      const now = monotonicMicros()
      const ages = asked.map((one) => ({
        fromAgeMs: (now - one.fromMicros) / 1_000,
        toAgeMs: (now - one.toMicros) / 1_000
      }))
      return sources.callNode(node, { _tag: "NodeWork", payload: { intervals: ages } }, ROUND_TIMEOUT_MS).pipe(
        Effect.map((response) => response.map((work, i) => found.set(asked[i]!, work))),
        Effect.catchTag("NoResponse", (error) => Effect.logDebug("A trace lacks the work of a node", error))
      )
    },
    { concurrency: "unbounded", discard: true }
  )
  return found
})

const sumOf = (shares: ReadonlyArray<Work>, of: (share: Work) => number): number =>
  shares.reduce((sum, share) => sum + of(share), 0)
const costOfShare = ({ requests, storedBytes, readBytes }: Work): number => costOf(requests, storedBytes + readBytes)

/** Returns the key whose shares weigh at least two thirds of `whole`, and those shares. */
const mainOf = <Key>(
  shares: ReadonlyArray<Work>,
  keyOf: (share: Work) => Key,
  weigh: (share: Work) => number,
  whole: number
) => [...Map.groupBy(shares, keyOf)].find(([, own]) => sumOf(own, weigh) >= MAIN_SHARE_MIN * whole)

/** Returns the client that wrote most of a topic's batches, if the leaders' own bytes add up to the copied ones. */
function writerOf({ topic, storedBytes }: Work, leaders: ReadonlyArray<NodeWork>): string | undefined {
  const writes = leaders
    .flatMap(({ shares }) => shares)
    .filter((one) => one.topic === topic && one.clientId !== undefined)
  const stored = (one: Work) => one.storedBytes
  return mainOf(writes, ({ clientId }) => clientId, stored, Math.max(storedBytes, sumOf(writes, stored)))?.[0]
}

function neighborOf(
  trace: Trace,
  wait: Interval & { readonly isDisk: boolean },
  work: NodeWork
): TraceNeighbor | undefined {
  const ownerOf = ({ clientId, topic }: Work) => (clientId === undefined ? `topic ${topic}` : `client ${clientId}`)
  const own = mainOf(work.shares, ownerOf, costOfShare, work.costMicros)?.[1]
  if (own === undefined) return undefined
  const storedBytes = sumOf(own, (one) => one.storedBytes)
  const covered = sumOf(own, (one) => one.coveredMicros)
  const accounted = wait.isDisk ? Math.min(covered, costOf(0, storedBytes)) : covered
  if (accounted <= EXPLAINED_SHARE_MIN * (wait.toMicros - wait.fromMicros)) return undefined
  const clientId = own[0]!.clientId ?? null
  const topic = mainOf(own, (one) => one.topic, costOfShare, sumOf(own, costOfShare))?.[0] ?? null
  // Unless the ids or the topics are known to differ, the work may be the client's own.
  const isOther =
    (clientId !== null && clientId !== (trace.clientId ?? "")) ||
    (topic !== null && trace.topic !== null && topic !== trace.topic)
  if (!isOther) return undefined
  const [requests, readBytes] = [sumOf(own, (one) => one.requests), sumOf(own, (one) => one.readBytes)]
  return { node: wait.node, clientId, topic, requests, storedBytes, readBytes }
}

function withNeighbor(trace: Trace, span: TraceSpan, behind: TraceNeighbor): Trace {
  const { node, clientId, topic, requests, storedBytes, readBytes } = behind
  const bytes = Math.max(storedBytes, readBytes)
  const did =
    costOf(requests, 0) > costOf(0, bytes)
      ? `served ${plural(requests, "request")}`
      : `${storedBytes >= readBytes ? "stored" : "read"} ${sizeText(bytes)}`
  const whom =
    clientId === null
      ? `of topic ${topic}, as a follower`
      : `for client ${clientId || "(unnamed)"}${topic === null ? "" : ` (topic ${topic})`}`
  const cause = explainedCause(trace, span)
  return { ...trace, cause: `${cause}. Meanwhile, node ${node} ${did} ${whom}`, behind }
}

const isCopy = ({ clientId }: Work): boolean => clientId === undefined

/** Returns the traces in the same order, each with the client that it waited behind, if there is one. */
export const withNeighbors = Effect.fnUntraced(function* (sources: Sources, started: ReadonlyArray<Started>) {
  const waits = started.map(({ trace, startMicros, waitedForWal }) => {
    const found = causeWaitOf(trace, waitedForWal)
    if (found === undefined || found.span.toMs - found.span.fromMs < WAIT_MS_MIN) return undefined
    const { node, fromMs, toMs }: TraceSpan = found.span
    return {
      node,
      fromMicros: startMicros + fromMs * 1_000,
      toMicros: startMicros + toMs * 1_000,
      ...found
    }
  })
  const work = yield* workIn(
    sources,
    waits.filter((wait) => wait !== undefined)
  )
  const atLeaders = new Map(
    [...work].map(([wait, { shares }]) => {
      const leaders = new Set(shares.filter(isCopy).flatMap(({ topic }) => sources.leadersOf(topic!)))
      leaders.delete(wait.node)
      const [fromMicros, toMicros] = [wait.fromMicros - FOLLOWER_LAG_MICROS, wait.toMicros]
      return [wait, [...leaders].map((node) => ({ node, fromMicros, toMicros }))]
    })
  )
  const written = yield* workIn(sources, [...atLeaders.values()].flat())
  return started.map(({ trace }, i) => {
    const wait = waits[i]
    const done = wait && work.get(wait)
    if (wait === undefined || done === undefined) return trace
    const leaders = atLeaders.get(wait)!.flatMap((interval) => written.get(interval) ?? [])
    const shares = done.shares.map((one) => (isCopy(one) ? { ...one, clientId: writerOf(one, leaders) } : one))
    const behind = neighborOf(trace, wait, { ...done, shares })
    return behind === undefined ? trace : withNeighbor(trace, wait.span, behind)
  })
})
