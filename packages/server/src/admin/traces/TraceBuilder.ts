/**
 * Builds a trace from a request's row of timestamps in the flight recorder (`observe/Recorder`). A trace has the
 * request's stages, the concurrent work of the followers, any stalls, and a summary of what took the most time.
 *
 * Every span lies within the request. What is no longer known is left out or marked as unexplained.
 */
import type { Trace, TraceSpan } from "@chronik-effect/core/admin/TraceRpcs.ts"
import { clipped } from "@chronik-effect/core/admin/TraceTime.ts"
import { errorName } from "@chronik-effect/core/model/ErrorCode.ts"
import { apiName } from "@chronik-effect/core/protocol/ApiKeys.ts"
import { monotonicMicros } from "../../io/process/EventLoopTick.ts"
import type { Acknowledged } from "../../observe/Acknowledgments.ts"
import type { Recorded, Recorder } from "../../observe/Recorder.ts"
import { At, endOf, latencyMicros, startOf } from "../../observe/Rows.ts"
import type { Partition } from "../../replication/Partition.ts"
import { causeOf, EXPLAINED_SHARE_MIN, pauseSpan } from "./Cause.ts"
import { changeSpans, type RemoteEntry } from "./MetadataSpans.ts"
import { stageSpans } from "./Stages.ts"
import { traceparentOf } from "./Traceparent.ts"

export interface TraceSources {
  readonly node: number
  readonly recorder: Recorder
  readonly partitionOf: (logId: number) => Partition | undefined
  readonly isReplicated: (partition: Partition) => boolean
  readonly nowMs: () => number
}

/** A follower's timing of one write. */
export interface ReplicaPart {
  readonly node: number
  readonly writtenMs: number
  readonly durableMs: number
  readonly pauses: ReadonlyArray<{ readonly name: string; readonly fromMs: number; readonly toMs: number }>
}

/**
 * Returns the spans of one follower, from the leader's append or hold to the follower's acknowledgment. The nodes' clocks
 * differ, so only the length of the follower's work is known. The work is drawn as late as it can have happened, after
 * the time that it does not explain. If it explains less than half, the whole wait is one span.
 */
const followerSpans = (
  node: number,
  sentMs: number,
  acknowledgedMs: number,
  part: ReplicaPart | undefined
): ReadonlyArray<TraceSpan> => {
  const span = (name: string, by: string, text: string, fromMs: number, toMs: number): TraceSpan => ({
    name,
    by,
    text,
    node,
    fromMs,
    toMs,
    kind: "replica"
  })
  const waitedMs = acknowledgedMs - sentMs
  // A write that took longer than the whole wait is a different write.
  if (part === undefined || part.durableMs > waitedMs) {
    return [span("replicate", "unexplained", `Waiting for node ${node}`, sentMs, acknowledgedMs)]
  }
  if (part.durableMs <= EXPLAINED_SHARE_MIN * waitedMs) {
    const text = `Waiting for node ${node}, mostly for its process or the network`
    return [span("replicate", "process or network", text, sentMs, acknowledgedMs)]
  }
  const arrivedMs = Math.max(sentMs, acknowledgedMs - part.durableMs)
  const writtenMs = Math.min(acknowledgedMs, arrivedMs + part.writtenMs)
  return [
    span("unexplained", "process or network", `Unexplained wait for node ${node}`, sentMs, arrivedMs),
    span("write", "write-ahead log", `WAL queue on node ${node}`, arrivedMs, writtenMs),
    span("sync", "disk", `Waiting for fsync on node ${node}`, writtenMs, acknowledgedMs),
    ...clipped(part.pauses, part.durableMs).map(({ name, fromMs, toMs }) =>
      pauseSpan(name, node, arrivedMs + fromMs, arrivedMs + toMs)
    )
  ]
}

/** Builds a trace. Its sources change over time, so use `traceMaker`, which builds each request's trace only once. */
export const traceOf = (
  recorded: Recorded,
  parts: ReadonlyArray<ReplicaPart>,
  sources: TraceSources,
  remote: ReadonlyMap<number, RemoteEntry> = new Map()
): Trace => {
  const { row, clientId, acknowledged } = recorded
  const { node, recorder, partitionOf, isReplicated, nowMs } = sources
  const ms = (micros: number) => (micros - startOf(row)) / 1_000
  const durationMs = ms(endOf(row))
  const partition = row[At.logId]! < 0 ? undefined : partitionOf(row[At.logId]!)
  const place = partition === undefined ? "partition" : `${partition.topic}-${partition.partition}`
  const replicated = acknowledged.length > 0 || (partition !== undefined && isReplicated(partition))
  const partOf = (follower: number) => parts.find((part) => part.node === follower)
  const spansOf = ({ node, atMicros, heldUntilMicros }: Acknowledged): ReadonlyArray<TraceSpan> => {
    const fromMs = ms(row[At.first]!)
    const toMs = heldUntilMicros === undefined ? fromMs : ms(heldUntilMicros)
    const text = `Waiting for the other followers, while node ${node} was spare`
    const hold: TraceSpan = { name: "spare", by: "replicator", text, node, fromMs, toMs, kind: "replica" }
    return [...(toMs > fromMs ? [hold] : []), ...followerSpans(node, toMs, ms(atMicros), partOf(node))]
  }
  const change = recorded.change && changeSpans(recorded.change, { self: node, endMicros: endOf(row), remote, ms })
  const spans = clipped(
    [
      ...stageSpans(recorded, place, replicated, node),
      ...acknowledged.flatMap(spansOf),
      ...(change?.spans ?? []),
      ...recorder
        .pausesOf(recorded)
        .map(({ kind, fromMicros, toMicros }) => pauseSpan(kind, node, ms(fromMicros), ms(toMicros)))
    ],
    durationMs
  ).toSorted((a, b) => a.fromMs - b.fromMs)
  const errorCode = row[At.errorCode]!
  const endOffset = row[At.endOffset]! < 0 ? null : row[At.endOffset]!
  const atMs = nowMs() - (monotonicMicros() - startOf(row)) / 1_000
  return {
    // The sequence number starts again when the node restarts.
    id: `${node}-${row[At.sequence]}-${Math.floor(atMs).toString(36)}`,
    node,
    api: apiName(row[At.apiKey]!),
    atMs,
    durationMs,
    latencyMs: latencyMicros(row) / 1_000,
    error: errorCode === 0 ? null : errorName(errorCode),
    ...(row[At.answerCode] !== 0 && { answer: errorName(row[At.answerCode]!) }),
    clientId,
    correlationId: row[At.correlationId]!,
    topic: partition?.topic ?? recorded.topic,
    partition: partition?.partition ?? null,
    endOffset,
    requestBytes: row[At.bytes]!,
    ...(!Number.isNaN(row[At.recordAge]) && { recordAgeMs: row[At.recordAge]! }),
    traceparent: partition === undefined || endOffset === null ? null : traceparentOf(partition, endOffset),
    ...causeOf(spans, errorCode === 0 ? (change?.lastVoter ?? acknowledged.at(-1)?.node) : undefined),
    spans
  }
}
