/**
 * Admin handlers for traces. They build traces on demand from the flight recorder (`observe/Recorder`), which has one
 * row of timestamps per request, and add the spans of other nodes.
 */
import { NotFound } from "@chronik-effect/core/admin/AdminErrors.ts"
import type { Input } from "@chronik-effect/core/admin/AdminRpcs.ts"
import { isClient, TRACES_MAX } from "@chronik-effect/core/admin/ClientFilter.ts"
import type { Trace } from "@chronik-effect/core/admin/TraceRpcs.ts"
import type { PayloadOf } from "@chronik-effect/core/peer/RequestRpcs.ts"
import { Effect, Stream } from "effect"
import { monotonicMicros } from "../../io/process/EventLoopTick.ts"
import { MetadataStore } from "../../metadata/MetadataStore.ts"
import { followLog } from "../../observe/Following.ts"
import type { Recorded, Recorder, RowFilter } from "../../observe/Recorder.ts"
import { At, endOf, latencyMicros, startOf } from "../../observe/Rows.ts"
import { keyOf } from "./ApiFilter.ts"
import { inFlightHandlers } from "./InFlight.ts"
import { followNodes, tracesOfNode } from "./RemoteTraces.ts"
import { replicaWrite, traceMaker } from "./TraceMaker.ts"

const LIMIT = 10

type TracesRequest = Input<"Traces">

/**
 * Returns the slowest requests in the recorder's ring of recent requests. The recorder keeps only a few slow requests
 * per minute beyond that ring, so in a minute with many slow requests the ring may have more.
 */
const slowestInRing = (recorder: Recorder, isWanted: RowFilter): ReadonlyArray<Recorded> => {
  const micros: Array<number> = []
  const measure: RowFilter = (row, client) => {
    if (isWanted(row, client)) micros.push(latencyMicros(row))
    return false
  }
  recorder.last(recorder.count, measure)
  const enough = micros.sort((a, b) => b - a)[TRACES_MAX - 1] ?? Number.NEGATIVE_INFINITY
  return recorder.last(recorder.count, (row, client) => isWanted(row, client) && latencyMicros(row) >= enough)
}

/** Returns the recorded requests that match, in the given order. */
export const requestsOf = (
  recorder: Recorder,
  order: TracesRequest["order"],
  key: number | undefined,
  sinceMicros: number,
  matches: RowFilter = () => true
): ReadonlyArray<Recorded> => {
  const isWanted: RowFilter = (row, client) =>
    row[At.received]! >= sinceMicros && (key === undefined || row[At.apiKey] === key) && matches(row, client)
  if (order === "last") return recorder.last(recorder.count, isWanted)
  const kept = recorder
    .kept(order === "failed" ? "failed" : "slow", key)
    .filter(({ row, clientId }) => isWanted(row, clientId))
  return order === "failed"
    ? kept.sort((a, b) => startOf(b.row) - startOf(a.row))
    : [...new Set([...slowestInRing(recorder, isWanted), ...kept])].sort(
        (a, b) => latencyMicros(b.row) - latencyMicros(a.row)
      )
}

/** Casts to a non-empty array: there is one trace per row. */
const asNonEmpty = (traces: ReadonlyArray<Trace>) => traces as readonly [Trace, ...Array<Trace>]

const sortTraces = (order: TracesRequest["order"], traces: ReadonlyArray<Trace>): ReadonlyArray<Trace> =>
  traces.toSorted(
    order === "last" || order === "failed" ? (a, b) => b.atMs - a.atMs : (a, b) => b.latencyMs - a.latencyMs
  )

/** This node's own traces. */
const ownTraces = Effect.map(traceMaker, ({ sources, tracesOf }) => {
  const { recorder } = sources
  const logOf = (isWanted: RowFilter) => ({
    listen: (listener: () => void) => recorder.listen(listener),
    next: () => recorder.count,
    from: (position: number) =>
      recorder
        .last(recorder.count - position, isWanted)
        .slice(0, TRACES_MAX)
        .toReversed()
  })
  const isOf = (topic: string | undefined, row: Float64Array) =>
    topic === undefined || (row[At.logId]! >= 0 && sources.partitionOf(row[At.logId]!)?.topic === topic)
  const filterOf = ({ slowerThanMs = 0, api, topic, clientId }: Input<"FollowTraces">) =>
    Effect.map(
      keyOf(api),
      (key): RowFilter =>
        (row, client) =>
          (key === undefined || row[At.apiKey] === key) &&
          latencyMicros(row) >= slowerThanMs * 1_000 &&
          isOf(topic, row) &&
          isClient(clientId, client)
    )
  return {
    sources,
    recent: Effect.fnUntraced(function* ({
      order,
      api,
      topic,
      clientId,
      sinceMs = Number.POSITIVE_INFINITY,
      limit = LIMIT
    }: TracesRequest) {
      const matches: RowFilter = (row, client) => isOf(topic, row) && isClient(clientId, client)
      const rows = requestsOf(recorder, order, yield* keyOf(api), monotonicMicros() - sinceMs * 1_000, matches)
      return yield* tracesOf(rows.slice(0, Math.min(TRACES_MAX, Math.max(0, limit))))
    }),
    follow: (filter: Input<"FollowTraces">) =>
      Stream.unwrap(
        Effect.map(filterOf(filter), (isWanted) =>
          followLog(logOf(isWanted), recorder.count).pipe(
            Stream.mapArrayEffect((rows) => Effect.map(tracesOf(rows), asNonEmpty))
          )
        )
      ),
    since: Effect.fnUntraced(function* (
      { position, followedMs, ...filter }: PayloadOf<"NewTraces">,
      receivedMicros: number
    ) {
      const isWanted = yield* filterOf(filter)
      const { count } = recorder
      // The count starts again when the node restarts.
      const first = position > count ? 0 : position
      const isNew: RowFilter = (row, client) =>
        row[At.sequence]! >= first && endOf(row) >= receivedMicros - followedMs * 1_000 && isWanted(row, client)
      // On a busy node, a slow request may have left the ring since the last call.
      const rows = new Set([
        ...recorder.kept("slow").filter(({ row, clientId }) => isNew(row, clientId)),
        ...recorder.last(count - first, isNew)
      ])
      const ordered = [...rows].sort((a, b) => a.row[At.sequence]! - b.row[At.sequence]!)
      return { traces: yield* tracesOf(ordered.slice(-TRACES_MAX)), position: count }
    })
  }
})

export const traceHandlers = Effect.gen(function* () {
  const { image } = yield* MetadataStore
  const { sources, recent, follow } = yield* ownTraces
  const { recorder, callNode } = sources
  const others = () => [...image().brokers.keys()].filter((node) => node !== sources.node)
  const withNodes = Effect.fnUntraced(function* (nodes: ReadonlyArray<number>, request: TracesRequest) {
    const [own, found] = yield* Effect.all(
      [
        recent(request),
        Effect.forEach(nodes, (node) => tracesOfNode(callNode, node, request), { concurrency: "unbounded" })
      ],
      { concurrency: "unbounded" }
    )
    const all = sortTraces(request.order, [...own, ...found.flatMap(({ traces }) => traces)])
    return {
      traces: all.slice(0, Math.max(0, request.limit ?? LIMIT)),
      missing: found.flatMap(({ missing }) => missing)
    }
  })

  return {
    Traces: ({ everywhere = false, ...request }: TracesRequest) => {
      if (!everywhere) return recent(request)
      const live = others().filter((node) => image().brokers.get(node)?.fenced === false)
      return Effect.map(withNodes(live, request), ({ traces }) => traces.slice(0, TRACES_MAX))
    },
    FollowTraces: follow,
    ClusterTraces: (request: Input<"ClusterTraces">) => withNodes(others(), request),
    FollowClusterTraces: (filter: Input<"FollowTraces">) => followNodes(follow(filter), callNode, others, filter),
    ReplicaWrites: ({ node, writes }: Input<"ReplicaWrites">) =>
      node === sources.node
        ? Effect.succeed(writes.map((write) => replicaWrite(recorder, write)))
        : Effect.fail(new NotFound({ message: `This is node ${sources.node}, not node ${node}.` }))
  }
})

/** The handlers of other nodes' calls. */
export const peerHandlers = Effect.gen(function* () {
  const { Traces, ReplicaWrites } = yield* traceHandlers
  const { ownInFlight } = yield* inFlightHandlers
  const { since } = yield* ownTraces
  return { Traces, ReplicaWrites, ownInFlight, since }
})
