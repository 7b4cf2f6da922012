/**
 * Admin handlers for traces. They build traces on demand from the flight recorder (`observe/Recorder`), which has one
 * row of timestamps per request, and add the spans of other nodes.
 */
import { InvalidInput, NotFound } from "@chronik-effect/core/admin/AdminErrors.ts"
import type { Trace } from "@chronik-effect/core/admin/TraceRpcs.ts"
import { latencyMs } from "@chronik-effect/core/admin/TraceTime.ts"
import { apis } from "@chronik-effect/core/protocol/ApiKeys.ts"
import { Effect, Stream } from "effect"
import { NodeConfig } from "../../config/NodeConfig.ts"
import { monotonicMicros } from "../../io/EventLoopTick.ts"
import { MetadataStore } from "../../metadata/MetadataStore.ts"
import { Measures } from "../../observe/Measures.ts"
import type { Pauses } from "../../observe/Pauses.ts"
import { FlightRecorder, type Recorded, type Recorder } from "../../observe/Recorder.ts"
import { At } from "../../observe/Rows.ts"
import { Partitions } from "../../replication/Partitions.ts"
import { followLog } from "../Following.ts"
import { type CallNode, makeCallNode } from "./OtherNodes.ts"
import { type ReplicaPart, type TraceSources, traceOf } from "./TraceBuilder.ts"

const LIMIT = 10
const LIMIT_MAX = 200

interface FollowRequest {
  readonly api?: string | undefined
  readonly topic?: string | undefined
  readonly slowerThanMs?: number | undefined
}

export interface TracesRequest extends Omit<FollowRequest, "slowerThanMs"> {
  readonly order?: "slowest" | "last" | "failed" | undefined
  readonly sinceMs?: number | undefined
  readonly limit?: number | undefined
  readonly everywhere?: boolean | undefined
}

export interface WritesRequest {
  readonly node: number
  readonly writes: ReadonlyArray<{ readonly stream: number; readonly endOffset: number }>
}

/** Returns the key of an API name, ignoring case. */
const keyOf = (api: string | undefined): Effect.Effect<number | undefined, InvalidInput> => {
  if (api === undefined) return Effect.succeed(undefined)
  const found = [...apis.values()].find(({ name }) => name.toLowerCase() === api.toLowerCase())
  if (found !== undefined) return Effect.succeed(found.key)
  const message = `Unknown API "${api}". Use one of Kafka's API names, such as Produce, Fetch or CreateTopics.`
  return Effect.fail(new InvalidInput({ message }))
}

export const latencyMicros = (row: Float64Array): number => {
  // The long poll of a Fetch does not count, because the client asked for it.
  const waited = row[At.apiKey] === 1 ? row[At.second]! - row[At.first]! : 0
  return Math.max(row[At.responded]!, row[At.sent]!) - row[At.received]! + row[At.stalled]! - waited
}

/**
 * Removes duplicates. The recorder may keep a request twice: when its response was ready, and when the client had read
 * the response.
 */
const deduplicate = (all: ReadonlyArray<Recorded>): Array<Recorded> => {
  const last = new Map<number, Recorded>()
  for (const one of all) {
    const known = last.get(one.row[At.sequence]!)
    if (known === undefined || one.row[At.sent]! > known.row[At.sent]!) last.set(one.row[At.sequence]!, one)
  }
  return [...last.values()]
}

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

const rowsOf = (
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
    ? deduplicate(kept).sort((a, b) => b.row[At.received]! - a.row[At.received]!)
    : deduplicate([...slowestInRing(recorder, isWanted), ...kept]).sort(
        (a, b) => latencyMicros(b.row) - latencyMicros(a.row)
      )
}

/** Fetches the followers' timings for these requests, with one call per node. */
const partsOf = (
  rows: ReadonlyArray<Recorded>,
  sources: Sources
): Effect.Effect<ReadonlyArray<ReadonlyArray<ReplicaPart>>> =>
  Effect.gen(function* () {
    const wanted = rows.flatMap(({ row }, at) => {
      const partition = row[At.address]! < 0 ? undefined : sources.partitionOf(row[At.logId]!)
      const followers = partition === undefined ? [] : sources.followersOf(partition)
      return followers.map((node) => ({ at, node, stream: row[At.logId]!, endOffset: row[At.endOffset]! }))
    })
    const parts: Array<Array<ReplicaPart>> = rows.map(() => [])
    yield* Effect.forEach(
      Map.groupBy(wanted, ({ node }) => node),
      ([node, request]) =>
        Effect.map(
          sources.callNode(node, {
            _tag: "ReplicaWrites",
            payload: { node, writes: request.map(({ stream, endOffset }) => ({ stream, endOffset })) }
          }),
          (response) =>
            response?.forEach((part, i) => {
              if (part !== null) parts[request[i]!.at]!.push({ node, ...part })
            })
        ),
      { concurrency: "unbounded", discard: true }
    )
    return parts
  })

/** Casts to a non-empty array: there is one trace per row. */
const asNonEmpty = (traces: ReadonlyArray<Trace>) => traces as readonly [Trace, ...Array<Trace>]

interface Sources extends TraceSources {
  readonly callNode: CallNode
  readonly others: () => ReadonlyArray<number>
}

const replicaWrite = (recorder: Recorder, pauses: Pauses, stream: number, endOffset: number) => {
  const row = recorder.replicatedRow(stream, endOffset)
  if (row === undefined || row[At.third] === 0) return null
  const received = row[At.received]!
  const ms = (micros: number) => (micros - received) / 1_000
  return {
    writtenMs: ms(row[At.second]!),
    durableMs: ms(row[At.third]!),
    pauses: pauses
      .between(received, row[At.third]!)
      .map(({ kind, fromMicros, toMicros }) => ({ name: kind, fromMs: ms(fromMicros), toMs: ms(toMicros) }))
  }
}

/**
 * Fetches the traces of the other nodes. Only traces of the node that was called are kept, because an address may lead
 * back to this node.
 */
const tracesOfOtherNodes = (
  { callNode, others }: Sources,
  request: TracesRequest
): Effect.Effect<ReadonlyArray<Trace>> =>
  Effect.map(
    Effect.forEach(
      others(),
      (node) =>
        Effect.map(callNode(node, { _tag: "Traces", payload: request }), (found) =>
          (found ?? []).filter((trace) => trace.node === node)
        ),
      { concurrency: "unbounded" }
    ),
    (found) => found.flat()
  )

const sortTraces = (order: TracesRequest["order"], traces: ReadonlyArray<Trace>): ReadonlyArray<Trace> =>
  traces.toSorted(
    order === "last" || order === "failed" ? (a, b) => b.atMs - a.atMs : (a, b) => latencyMs(b) - latencyMs(a)
  )

const makeSources = Effect.gen(function* () {
  const { nodeId: node } = yield* NodeConfig
  const { pauses } = yield* Measures
  const { image } = yield* MetadataStore
  const partitions = yield* Partitions
  const clock = yield* Effect.clockWith(Effect.succeed)
  const sources: Sources = {
    node,
    pauses,
    partitionOf: (stream) => [...partitions.all()].find((partition) => partition.logId === stream),
    nowMs: () => clock.currentTimeMillisUnsafe(),
    callNode: yield* makeCallNode,
    others: () =>
      [...image().brokers.values()].flatMap(({ nodeId, fenced }) => (nodeId === node || fenced ? [] : [nodeId])),
    followersOf: ({ topicId, partition }) =>
      (image().topicById(topicId)?.partitions[partition]?.replicas ?? []).filter((other) => other !== node)
  }
  return sources
})

/** Builds traces from rows, including the spans of other nodes. */
export const traceMaker = Effect.gen(function* () {
  const sources = yield* makeSources
  const tracesOf = (rows: ReadonlyArray<Recorded>): Effect.Effect<ReadonlyArray<Trace>> =>
    Effect.map(partsOf(rows, sources), (parts) => rows.map((row, at) => traceOf(row, parts[at]!, sources)))
  return { sources, tracesOf }
})

export const traceHandlers = Effect.gen(function* () {
  const recorder = yield* FlightRecorder
  const { sources, tracesOf } = yield* traceMaker
  const followed = {
    listen: (listener: () => void) => recorder.listen(listener),
    next: () => recorder.count,
    from: (position: number) => recorder.last(Math.min(LIMIT_MAX, recorder.count - position)).toReversed()
  }
  const isOf = (topic: string | undefined) => (one: Recorded) =>
    topic === undefined || (one.row[At.logId]! >= 0 && sources.partitionOf(one.row[At.logId]!)?.topic === topic)

  return {
    Traces: ({ everywhere = false, ...request }: TracesRequest) =>
      Effect.gen(function* () {
        const { order, api, topic, sinceMs = Number.POSITIVE_INFINITY } = request
        const limit = Math.min(LIMIT_MAX, Math.max(0, request.limit ?? LIMIT))
        const rows = rowsOf(recorder, order, yield* keyOf(api), monotonicMicros() - sinceMs * 1_000)
        const own = yield* tracesOf(rows.filter(isOf(topic)).slice(0, limit))
        return everywhere
          ? sortTraces(order, [...own, ...(yield* tracesOfOtherNodes(sources, request))]).slice(0, limit)
          : own
      }),
    FollowTraces: ({ slowerThanMs = 0, api, topic }: FollowRequest) =>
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
    ReplicaWrites: ({ node, writes }: WritesRequest) =>
      node === sources.node
        ? Effect.succeed(
            writes.map(({ stream, endOffset }) => replicaWrite(recorder, sources.pauses, stream, endOffset))
          )
        : Effect.fail(new NotFound({ message: `This is node ${sources.node}, not node ${node}.` }))
  }
})
