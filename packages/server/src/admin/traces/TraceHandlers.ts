/**
 * Admin handlers for traces. They build traces on demand from the flight recorder (`observe/Recorder`), which has one
 * row of timestamps per request, and add the spans of other nodes.
 */
import { NotFound } from "@chronik-effect/core/admin/AdminErrors.ts"
import type { Input } from "@chronik-effect/core/admin/AdminRpcs.ts"
import { TRACES_MAX } from "@chronik-effect/core/admin/ClientFilter.ts"
import type { Trace } from "@chronik-effect/core/admin/TraceRpcs.ts"
import { gapsBefore, rankOf } from "@chronik-effect/core/admin/TraceTime.ts"
import type { PayloadOf } from "@chronik-effect/core/peer/RequestRpcs.ts"
import { Effect, Stream } from "effect"
import { monotonicMicros } from "../../io/process/EventLoopTick.ts"
import { MetadataStore } from "../../metadata/MetadataStore.ts"
import { followLog } from "../../observe/Following.ts"
import type { RowFilter } from "../../observe/Recorder.ts"
import { At, endOf } from "../../observe/Rows.ts"
import { keyOf } from "./ApiFilter.ts"
import { inFlightHandlers } from "./InFlight.ts"
import { followNodes, tracesOfNode } from "./RemoteTraces.ts"
import { filterOf, gapsOf, requestsOf } from "./Search.ts"
import { replicaWrite, traceMaker } from "./TraceMaker.ts"

const LIMIT = 10

type TracesRequest = Input<"Traces">

/** Casts to a non-empty array: there is one trace per row. */
const asNonEmpty = (traces: ReadonlyArray<Trace>) => traces as readonly [Trace, ...Array<Trace>]

const sortTraces = ({ order = "slowest", api }: TracesRequest, traces: ReadonlyArray<Trace>): ReadonlyArray<Trace> =>
  traces.toSorted(order === "slowest" ? (a, b) => rankOf(b, api) - rankOf(a, api) : (a, b) => b.atMs - a.atMs)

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
  const followedOf = (filter: Input<"FollowTraces">) =>
    Effect.map(keyOf(filter.api), (key) => filterOf({ ...filter, key }))
  return {
    sources,
    search: Effect.fnUntraced(function* ({ limit = LIMIT, ...request }: TracesRequest) {
      const search = { ...request, key: yield* keyOf(request.api) }
      const { node, nowMs, hasRestarted } = sources
      const nowMicros = monotonicMicros()
      const gaps = gapsOf(recorder, search, { node, nowMicros, nowMs: nowMs(), hasRestarted: hasRestarted() })
      const rows = requestsOf(recorder, search, nowMicros)
      return { traces: yield* tracesOf(rows.slice(0, Math.min(TRACES_MAX, Math.max(0, limit)))), gaps }
    }),
    follow: (filter: Input<"FollowTraces">) =>
      Stream.unwrap(
        Effect.map(followedOf(filter), (isWanted) =>
          followLog(logOf(isWanted), recorder.count).pipe(
            Stream.mapArrayEffect((rows) => Effect.map(tracesOf(rows), asNonEmpty))
          )
        )
      ),
    since: Effect.fnUntraced(function* (
      { position, followedMs, ...filter }: PayloadOf<"NewTraces">,
      receivedMicros: number
    ) {
      const isWanted = yield* followedOf(filter)
      const { count } = recorder
      // The count starts again when the node restarts.
      const first = position > count ? 0 : position
      const isNew: RowFilter = (row, client, topic) =>
        row[At.sequence]! >= first && endOf(row) >= receivedMicros - followedMs * 1_000 && isWanted(row, client, topic)
      // On a busy node, a slow request may have left the ring since the last call.
      const rows = new Set([
        ...recorder.kept("slow").filter(({ row, clientId, topic }) => isNew(row, clientId, topic)),
        ...recorder.last(count - first, isNew)
      ])
      const ordered = [...rows].sort((a, b) => a.row[At.sequence]! - b.row[At.sequence]!)
      return { traces: yield* tracesOf(ordered.slice(-TRACES_MAX)), position: count }
    })
  }
})

export const traceHandlers = Effect.gen(function* () {
  const { image } = yield* MetadataStore
  const { sources, search, follow } = yield* ownTraces
  const { recorder, callNode } = sources
  const others = () => [...image().brokers.keys()].filter((node) => node !== sources.node)
  const withNodes = Effect.fnUntraced(function* (nodes: ReadonlyArray<number>, request: TracesRequest) {
    const [own, found] = yield* Effect.all(
      [
        search(request),
        Effect.forEach(nodes, (node) => tracesOfNode(sources, node, request), { concurrency: "unbounded" })
      ],
      { concurrency: "unbounded" }
    )
    const limit = Math.max(0, request.limit ?? LIMIT)
    const traces = sortTraces(
      request,
      [own, ...found].flatMap(({ traces }) => traces)
    ).slice(0, limit)
    const gaps = [own, ...found].flatMap(({ gaps = [] }) => gaps)
    return {
      traces,
      gaps: gapsBefore(gaps, traces[limit - 1], request),
      missing: found.flatMap(({ missing }) => missing)
    }
  })

  return {
    Traces: ({ everywhere = false, ...request }: TracesRequest) => {
      if (!everywhere) return Effect.map(search(request), ({ traces }) => traces)
      const live = others().filter((node) => image().brokers.get(node)?.fenced === false)
      return Effect.map(withNodes(live, request), ({ traces }) => traces.slice(0, TRACES_MAX))
    },
    FollowTraces: follow,
    ClusterTraces: ({ oneNode, ...request }: Input<"ClusterTraces">) => withNodes(oneNode ? [] : others(), request),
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
  const { since, search } = yield* ownTraces
  return { Traces, ReplicaWrites, ownInFlight, since, search }
})
