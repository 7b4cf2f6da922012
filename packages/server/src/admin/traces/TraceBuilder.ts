/**
 * Builds a trace from a request's row of timestamps in the flight recorder (`observe/Recorder`). A trace has the
 * request's stages, the concurrent work of the followers, any stalls, and a summary of what took the most time.
 */
import type { Trace, TraceSpan } from "@chronik-effect/core/admin/TraceRpcs.ts"
import { errorName } from "@chronik-effect/core/model/ErrorCode.ts"
import { apiName } from "@chronik-effect/core/protocol/ApiKeys.ts"
import { monotonicMicros } from "../../io/EventLoopTick.ts"
import type { Pauses } from "../../observe/Pauses.ts"
import type { Recorded } from "../../observe/Recorder.ts"
import { At } from "../../observe/Rows.ts"
import type { Partition } from "../../replication/Partition.ts"
import { stageSpans, stagesOf } from "./Stages.ts"
import { traceparentOf } from "./Traceparent.ts"

export interface TraceSources {
  readonly node: number
  readonly pauses: Pauses
  readonly partitionOf: (logId: number) => Partition | undefined
  readonly followersOf: (partition: Partition) => ReadonlyArray<number>
  readonly nowMs: () => number
}

/** A follower's timing of one write. */
export interface ReplicaPart {
  readonly node: number
  readonly writtenMs: number
  readonly durableMs: number
  readonly pauses: ReadonlyArray<{ readonly name: string; readonly fromMs: number; readonly toMs: number }>
}

const PAUSES: Readonly<Record<string, string>> = {
  "event-loop": "Event loop stall",
  "garbage-collection": "Garbage collection pause",
  disk: "Disk stall"
}

const pauseSpan = (name: string, node: number, fromMs: number, toMs: number): TraceSpan => ({
  name,
  by: name === "disk" ? "disk" : "process",
  text: PAUSES[name] ?? name,
  node,
  fromMs,
  toMs,
  kind: "pause"
})

const unreadSpan = (node: number, fromMs: number): TraceSpan => ({
  name: "unread",
  by: "event loop",
  text: "Socket queue (upper bound)",
  node,
  fromMs,
  toMs: 0,
  kind: "stage"
})

const msAfter = (row: Float64Array) => (micros: number) => (micros - row[At.received]!) / 1_000

/**
 * Returns the followers' spans. Clocks differ between nodes, so a follower's work is centered between the leader's
 * append and the follower's acknowledgment. The remaining time is split evenly between the two network hops.
 */
const replicaSpans = ({ row, acknowledged }: Recorded, parts: ReadonlyArray<ReplicaPart>): ReadonlyArray<TraceSpan> => {
  const ms = msAfter(row)
  const sentMs = ms(row[At.first]!)
  const acknowledgedAt = new Map(acknowledged.map(({ node, atMicros }) => [node, ms(atMicros)]))
  const reported = parts.flatMap(({ node, writtenMs, durableMs, pauses }): ReadonlyArray<TraceSpan> => {
    const acknowledgedMs = acknowledgedAt.get(node)
    const arrivedMs = sentMs + Math.max(0, ((acknowledgedMs ?? sentMs + durableMs) - sentMs - durableMs) / 2)
    const span = (name: string, by: string, text: string, fromMs: number, toMs: number): TraceSpan => ({
      name,
      by,
      text,
      node,
      fromMs: arrivedMs + fromMs,
      toMs: arrivedMs + toMs,
      kind: "replica"
    })
    return [
      span("write", "write-ahead log", `WAL queue on node ${node}`, 0, writtenMs),
      span("sync", "disk", `Waiting for fsync on node ${node}`, writtenMs, durableMs),
      ...pauses.map(({ name, fromMs, toMs }) => pauseSpan(name, node, arrivedMs + fromMs, arrivedMs + toMs))
    ]
  })
  const unreported = acknowledged.filter(({ node }) => !parts.some((part) => part.node === node))
  return [
    ...reported,
    ...unreported.map(
      ({ node, atMicros }): TraceSpan => ({
        name: "replicate",
        by: "network and disk",
        text: `Waiting for acknowledgment from node ${node}`,
        node,
        fromMs: sentMs,
        toMs: ms(atMicros),
        kind: "replica"
      })
    )
  ]
}

const lengthOf = ({ fromMs, toMs }: TraceSpan): number => toMs - fromMs
const overlap = (a: TraceSpan, b: TraceSpan): number =>
  Math.max(0, Math.min(a.toMs, b.toMs) - Math.max(a.fromMs, b.fromMs))
const longest = (spans: ReadonlyArray<TraceSpan>): TraceSpan | undefined =>
  spans.reduce<TraceSpan | undefined>((a, b) => (a === undefined || lengthOf(b) > lengthOf(a) ? b : a), undefined)

/** A stall is reported as the cause of a slow stage if it covers more than this fraction of the stage. */
const CAUSE_SHARE_MIN = 0.5

/**
 * Returns the main cause of a request's latency: the longest stage, or a stall that covers most of that stage. If the
 * request waited for a follower, the cause may be on that follower.
 */
const causeOf = (spans: ReadonlyArray<TraceSpan>, node: number): string => {
  const stage = longest(spans.filter(({ kind, name }) => kind === "stage" && name !== "wait"))
  if (stage === undefined) return "No measurable latency"
  const explains = (whole: TraceSpan) => (span: TraceSpan) => overlap(span, whole) > CAUSE_SHARE_MIN * lengthOf(whole)
  const here = spans.filter((span) => span.kind === "pause" && span.node === node)
  // Disk stalls are skipped, because the `sync` stage already means waiting for the disk.
  const pause = longest(here.filter(({ name }) => name !== "disk").filter(explains(stage)))
  if (pause !== undefined) return summaryOf(pause, ` on node ${node}`)
  if (stage.name !== "replicate") return summaryOf(stage, "")
  const replica = longest(spans.filter(({ kind }) => kind === "replica").filter(explains(stage)))
  if (replica === undefined) return summaryOf(stage, "")
  const there = spans.filter((span) => span.kind === "pause" && span.node === replica.node && span.name !== "disk")
  const stall = longest(there.filter(explains(replica)))
  return stall === undefined ? summaryOf(replica, "") : summaryOf(stall, ` on node ${replica.node}`)
}

const summaryOf = (span: TraceSpan, where: string): string => `${span.text}${where}: ${lengthOf(span).toFixed(1)} ms`

export const traceOf = (recorded: Recorded, parts: ReadonlyArray<ReplicaPart>, sources: TraceSources): Trace => {
  const { row, clientId } = recorded
  const { node, pauses, partitionOf, followersOf, nowMs } = sources
  const ms = msAfter(row)
  const received = row[At.received]!
  const ended = Math.max(row[At.responded]!, row[At.sent]!)
  const partition = row[At.logId]! < 0 ? undefined : partitionOf(row[At.logId]!)
  const place = partition === undefined ? "partition" : `${partition.topic}-${partition.partition}`
  const replicated = partition !== undefined && followersOf(partition).length > 0
  const stalled = row[At.stalled]!
  const spans = [
    ...(stalled === 0 ? [] : [unreadSpan(node, -stalled / 1_000)]),
    ...stageSpans(stagesOf(row, place, `client ${clientId ?? "(unnamed)"}`, replicated), received, node),
    ...replicaSpans(recorded, parts),
    ...pauses
      .between(received - stalled, ended)
      .map(({ kind, fromMicros, toMicros }) => pauseSpan(kind, node, ms(fromMicros), ms(toMicros)))
  ].sort((a, b) => a.fromMs - b.fromMs)
  const errorCode = row[At.errorCode]!
  const endOffset = row[At.endOffset]! < 0 ? null : row[At.endOffset]!
  return {
    id: `${node}-${row[At.sequence]}`,
    node,
    api: apiName(row[At.apiKey]!),
    atMs: nowMs() - (monotonicMicros() - received) / 1_000,
    durationMs: ms(ended),
    error: errorCode === 0 ? null : errorName(errorCode),
    clientId,
    correlationId: row[At.correlationId]!,
    topic: partition?.topic ?? null,
    partition: partition?.partition ?? null,
    endOffset,
    requestBytes: row[At.bytes]!,
    traceparent: partition === undefined || endOffset === null ? null : traceparentOf(partition, endOffset),
    cause: causeOf(spans, node),
    spans
  }
}
