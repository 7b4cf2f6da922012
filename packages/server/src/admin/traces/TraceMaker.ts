/**
 * Turns recorded requests into traces, with the timings that the followers report.
 *
 * A request's trace is built once and then kept for as long as the flight recorder keeps the request. It therefore
 * stays the same when a follower restarts, a topic is deleted or a ring buffer is overwritten.
 */
import type { Input } from "@chronik-effect/core/admin/AdminRpcs.ts"
import type { Trace } from "@chronik-effect/core/admin/TraceRpcs.ts"
import { startsOf } from "@chronik-effect/core/metadata/Incarnation.ts"
import { Clock, Effect } from "effect"
import { NodeConfig } from "../../config/NodeConfig.ts"
import { monotonicMicros } from "../../io/process/EventLoopTick.ts"
import { MetadataStore } from "../../metadata/MetadataStore.ts"
import { FlightRecorder, type Recorded, type Recorder } from "../../observe/Recorder.ts"
import { At, startOf } from "../../observe/Rows.ts"
import { Partitions } from "../../replication/Partitions.ts"
import { remoteEntriesOf } from "./MetadataTimes.ts"
import { withNeighbors } from "./Neighbors.ts"
import { type CallNode, FOLLOWER_TIMEOUT_MS, makeCallNode, microsBefore } from "./OtherNodes.ts"
import { indexByLogId } from "./PartitionIndex.ts"
import type { Sources } from "./Sources.ts"
import { type ReplicaPart, traceOf } from "./TraceBuilder.ts"

/** The newest data format of the first release that has these calls. */
const WORK_FORMAT = 21

type Write = Input<"ReplicaWrites">["writes"][number]

/** The admin port, the peer port and the exporter each have their own maker, and must return the same traces. */
const built = new WeakMap<Recorded, Trace>()

/** Returns this node's timing of a write that it replicated as a follower. */
export const replicaWrite = (recorder: Recorder, { stream, endOffset, ageMs = 0 }: Write) => {
  const write = recorder.replicatedWrite(stream, endOffset, microsBefore(ageMs))
  if (write === undefined) return null
  const ms = (micros: number) => (micros - write.row[At.received]!) / 1_000
  return {
    writtenMs: ms(write.row[At.second]!),
    durableMs: ms(write.row[At.responded]!),
    pauses: recorder
      .pausesOf(write)
      .map(({ kind, fromMicros, toMicros }) => ({ name: kind, fromMs: ms(fromMicros), toMs: ms(toMicros) }))
  }
}

/** Fetches the timings of the followers that acknowledged these requests, with one call per node. */
const partsOf = Effect.fnUntraced(function* (requests: ReadonlyArray<Recorded>, callNode: CallNode) {
  const now = monotonicMicros()
  const wanted = requests.flatMap((request) =>
    request.acknowledged.map(({ node, atMicros }) => ({
      request,
      node,
      write: { stream: request.row[At.logId]!, endOffset: request.row[At.endOffset]!, ageMs: (now - atMicros) / 1_000 }
    }))
  )
  const parts = new Map(requests.map((request): [Recorded, Array<ReplicaPart>] => [request, []]))
  yield* Effect.forEach(
    Map.groupBy(wanted, ({ node }) => node),
    ([node, asked]) =>
      callNode(
        node,
        { _tag: "ReplicaWrites", payload: { node, writes: asked.map(({ write }) => write) } },
        FOLLOWER_TIMEOUT_MS
      ).pipe(
        Effect.map((response) =>
          asked.forEach(({ request }, i) => {
            if (response[i] != null) parts.get(request)!.push({ node, ...response[i] })
          })
        ),
        Effect.catchTag("NoResponse", (error) => Effect.logDebug("A trace lacks the timings of a follower", error))
      ),
    { concurrency: "unbounded", discard: true }
  )
  return parts
})

export const tracesFrom = Effect.fnUntraced(function* (
  sources: Sources,
  requests: ReadonlyArray<Recorded>
): Effect.fn.Return<ReadonlyArray<Trace>> {
  const unbuilt = requests.filter((request) => !built.has(request))
  const [parts, entries] = yield* Effect.all(
    [partsOf(unbuilt, sources.callNode), remoteEntriesOf(unbuilt, sources.node, sources.callNode)],
    { concurrency: "unbounded" }
  )
  const traces = yield* withNeighbors(
    sources,
    unbuilt.map((request) => ({
      trace: traceOf(request, parts.get(request) ?? [], sources, entries.get(request)),
      startMicros: startOf(request.row),
      waitedForWal: request.waits.some(({ isForWal }) => isForWal)
    }))
  )
  // Another call may have built a trace while this one waited for the other nodes.
  for (const [i, request] of unbuilt.entries()) built.getOrInsert(request, traces[i]!)
  return requests.map((request) => built.get(request)!)
})

export const traceMaker = Effect.gen(function* () {
  const { nodeId: node } = yield* NodeConfig
  const { image } = yield* MetadataStore
  const partitions = yield* Partitions
  const clock = yield* Clock.Clock
  const sources: Sources = {
    node,
    recorder: yield* FlightRecorder,
    partitionOf: indexByLogId(partitions),
    isReplicated: ({ topicId, partition }) =>
      (image().topicById(topicId)?.partitions[partition]?.replicas.length ?? 0) > 1,
    nowMs: () => clock.currentTimeMillisUnsafe(),
    callNode: yield* makeCallNode,
    isCurrent: (other) => (image().brokers.get(other)?.newestFormat ?? 0) >= WORK_FORMAT,
    leadersOf: (topic) =>
      [
        ...new Set(
          image()
            .topic(topic)
            ?.partitions.map(({ leader }) => leader)
        )
      ].filter((id) => id >= 0),
    hasRestarted: () => {
      const own = image().brokers.get(node)
      return own === undefined || startsOf(own.incarnation) > 1
    }
  }
  return { sources, tracesOf: (requests: ReadonlyArray<Recorded>) => tracesFrom(sources, requests) }
})
