/**
 * Admin handlers for traces. They build traces on demand from the flight recorder (`observe/Recorder`), which has one
 * row of timestamps per request, and add the spans of other nodes.
 */
import { NotFound } from "@chronik-effect/core/admin/AdminErrors.ts"
import type { Input } from "@chronik-effect/core/admin/AdminRpcs.ts"
import type { Trace } from "@chronik-effect/core/admin/TraceRpcs.ts"
import { latencyMs, normalized } from "@chronik-effect/core/admin/TraceTime.ts"
import { Effect, Stream } from "effect"
import { monotonicMicros } from "../../io/EventLoopTick.ts"
import { MetadataStore } from "../../metadata/MetadataStore.ts"
import type { Recorded, Recorder } from "../../observe/Recorder.ts"
import { At, latencyMicros, startOf } from "../../observe/Rows.ts"
import { followLog } from "../Following.ts"
import { keyOf } from "./ApiFilter.ts"
import { inFlightHandlers } from "./InFlight.ts"
import type { CallNode, TraceCall } from "./OtherNodes.ts"
import { FOLLOWER_TIMEOUT_MS, replicaWrite, traceMaker } from "./TraceMaker.ts"

const LIMIT = 10
const LIMIT_MAX = 200

type TracesRequest = Input<"Traces">

/**
 * Returns the slowest requests in the recorder's ring of recent requests. The recorder keeps only a few slow requests
 * per minute beyond that ring, so in a minute with many slow requests the ring may have more.
 */
const slowestInRing = (recorder: Recorder, isWanted: (row: Float64Array) => boolean): ReadonlyArray<Recorded> => {
  const micros: Array<number> = []
  const measure = (row: Float64Array) => {
    if (isWanted(row)) micros.push(latencyMicros(row))
    return false
  }
  recorder.last(recorder.count, measure)
  const enough = micros.sort((a, b) => b - a)[LIMIT_MAX - 1] ?? Number.NEGATIVE_INFINITY
  return recorder.last(recorder.count, (row) => isWanted(row) && latencyMicros(row) >= enough)
}

/** Returns the recorded requests that match, in the given order. */
export const requestsOf = (
  recorder: Recorder,
  order: TracesRequest["order"],
  key: number | undefined,
  sinceMicros: number
): ReadonlyArray<Recorded> => {
  const isWanted = (row: Float64Array) =>
    row[At.received]! >= sinceMicros && (key === undefined || row[At.apiKey] === key)
  if (order === "last") return recorder.last(recorder.count, isWanted)
  const kept = recorder.kept(order === "failed" ? "failed" : "slow", key).filter(({ row }) => isWanted(row))
  return order === "failed"
    ? kept.sort((a, b) => startOf(b.row) - startOf(a.row))
    : [...new Set([...slowestInRing(recorder, isWanted), ...kept])].sort(
        (a, b) => latencyMicros(b.row) - latencyMicros(a.row)
      )
}

/** Casts to a non-empty array: there is one trace per row. */
const asNonEmpty = (traces: ReadonlyArray<Trace>) => traces as readonly [Trace, ...Array<Trace>]

/**
 * Fetches the traces of another node. Only that node's traces are kept, because an address may lead back to this node.
 */
const tracesOfNode = (callNode: CallNode, node: number, payload: TracesRequest): Effect.Effect<ReadonlyArray<Trace>> =>
  // The other node calls its own followers, and may wait for one that is down.
  callNode(node, { _tag: "Traces", payload }, 2 * FOLLOWER_TIMEOUT_MS).pipe(
    Effect.map((found) => found.filter((trace) => trace.node === node).map(normalized)),
    Effect.catchTag("NoResponse", (error) => Effect.as(Effect.logDebug("The traces of a node are missing", error), []))
  )

const sortTraces = (order: TracesRequest["order"], traces: ReadonlyArray<Trace>): ReadonlyArray<Trace> =>
  traces.toSorted(
    order === "last" || order === "failed" ? (a, b) => b.atMs - a.atMs : (a, b) => latencyMs(b) - latencyMs(a)
  )

export const traceHandlers = Effect.gen(function* () {
  const { image } = yield* MetadataStore
  const { sources, tracesOf } = yield* traceMaker
  const { recorder, callNode } = sources
  const followed = {
    listen: (listener: () => void) => recorder.listen(listener),
    next: () => recorder.count,
    from: (position: number) => recorder.last(Math.min(LIMIT_MAX, recorder.count - position)).toReversed()
  }
  const isOf = (topic: string | undefined) => (one: Recorded) =>
    topic === undefined || (one.row[At.logId]! >= 0 && sources.partitionOf(one.row[At.logId]!)?.topic === topic)
  const others = () =>
    [...image().brokers.values()].flatMap(({ nodeId, fenced }) => (nodeId === sources.node || fenced ? [] : [nodeId]))

  return {
    Traces: ({ everywhere = false, ...request }: TracesRequest) =>
      Effect.gen(function* () {
        const { order, api, topic, sinceMs = Number.POSITIVE_INFINITY } = request
        const limit = Math.min(LIMIT_MAX, Math.max(0, request.limit ?? LIMIT))
        const rows = requestsOf(recorder, order, yield* keyOf(api), monotonicMicros() - sinceMs * 1_000)
        const own = yield* tracesOf(rows.filter(isOf(topic)).slice(0, limit))
        if (!everywhere) return own
        const found = yield* Effect.forEach(others(), (node) => tracesOfNode(callNode, node, request), {
          concurrency: "unbounded"
        })
        return sortTraces(order, [...own, ...found.flat()]).slice(0, limit)
      }),
    FollowTraces: ({ slowerThanMs = 0, api, topic }: Input<"FollowTraces">) =>
      Stream.unwrap(
        Effect.map(keyOf(api), (key) =>
          followLog(followed, recorder.count).pipe(
            Stream.filter((one) => key === undefined || one.row[At.apiKey] === key),
            Stream.filter((one) => latencyMicros(one.row) >= slowerThanMs * 1_000),
            Stream.filter(isOf(topic)),
            Stream.mapArrayEffect((rows) => Effect.map(tracesOf(rows), asNonEmpty))
          )
        )
      ),
    ReplicaWrites: ({ node, writes }: Input<"ReplicaWrites">) =>
      node === sources.node
        ? Effect.succeed(writes.map((write) => replicaWrite(recorder, write)))
        : Effect.fail(new NotFound({ message: `This is node ${sources.node}, not node ${node}.` }))
  }
})

/** Responds to another node's call. */
export const tunnelHandler = Effect.gen(function* () {
  const { Traces, ReplicaWrites } = yield* traceHandlers
  const { ownInFlight } = yield* inFlightHandlers
  return (call: TraceCall): Effect.Effect<unknown, unknown> => {
    switch (call._tag) {
      case "Traces":
        return Traces(call.payload)
      case "ReplicaWrites":
        return ReplicaWrites(call.payload)
      case "OwnInFlight":
        return ownInFlight(call.payload)
      default:
        return Effect.fail(new NotFound({ message: "The call is from a newer release." }))
    }
  }
})
