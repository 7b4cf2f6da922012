/**
 * Turns requests from the flight recorder into spans of the node's `Tracer`, with their true times. A request is a
 * server span, and its stages are child spans.
 *
 * Produce and Fetch have no live span. A flush selects a bounded number of them: requests that carry a sampled
 * `traceparent`, a random sample, and the slowest, failed and newest requests. Any other request takes part in that
 * selection only if its live span was not sampled, so no request is exported twice.
 */
import type { Trace, TraceSpan } from "@chronik-effect/core/admin/TraceRpcs.ts"
import { Prng } from "@chronik-effect/core/base/Prng.ts"
import { parseTraceparent } from "@chronik-effect/core/base/Traceparent.ts"
import { Clock, Context, Effect, Exit, Layer, Option, type Scope, Semaphore, Tracer } from "effect"
import { Preselected } from "../../observe/NodeTracer.ts"
import { FlightRecorder, type Recorded, type Recorder } from "../../observe/Recorder.ts"
import { RequestSpans } from "../../observe/RequestSpans.ts"
import { At, latencyMicros, startOf } from "../../observe/Rows.ts"
import { ERROR_TYPE } from "../../observe/Spans.ts"
import { Partitions } from "../../replication/Partitions.ts"
import { traceMaker } from "../traces/TraceMaker.ts"
import { sampleOf } from "./Sample.ts"
import { collectTracedRequests, TRACED_MAX } from "./TracedRequests.ts"
import { makeWarner } from "./Warner.ts"

/** The number of slowest, of failed and of newest requests per flush. */
const SELECTED_MAX = 50
const OVERFLOW =
  `Records carried more than ${TRACED_MAX} sampled traces between two exports, and the spans of the rest were ` +
  "dropped. Lower the producers' sampling rate or OTEL_BSP_SCHEDULE_DELAY."
const PRESELECTED = Context.make(Preselected, true)

/** Converts to nanoseconds. A number can hold microseconds since the epoch exactly, but not nanoseconds. */
const nanosOf = (ms: number): bigint => BigInt(Math.round(ms * 1_000)) * 1_000n

const lengthMs = ({ fromMs, toMs }: TraceSpan): number => toMs - fromMs

const sequenceOf = ({ row }: Recorded): number => row[At.sequence]!

const startSpan = (
  tracer: Tracer.Tracer,
  name: string,
  kind: Tracer.SpanKind,
  parent: Tracer.AnySpan | undefined,
  startTime: bigint
): Tracer.Span =>
  tracer.span({
    name,
    kind,
    parent: Option.fromUndefinedOr(parent),
    root: parent === undefined,
    startTime,
    annotations: PRESELECTED,
    links: [],
    sampled: true
  })

const endSpan = (span: Tracer.Span, endTime: bigint, attributes: Readonly<Record<string, unknown>>): void => {
  for (const [key, value] of Object.entries(attributes)) span.attribute(key, value)
  span.end(endTime, Exit.void)
}

/** Adds the stages and the attributes of a trace to its request's span, and ends the span. */
const completeRequest = (tracer: Tracer.Tracer, request: Tracer.Span, trace: Trace): void => {
  const { startTime } = request.status
  // On a busy host, a request overlaps hundreds of stalls. The longest of each kind stands for the others.
  const rows = Map.groupBy(request.sampled ? trace.spans : [], (span) =>
    span.kind === "pause" ? `${span.node} ${span.name}` : span
  )
  for (const row of rows.values()) {
    const { name, node, by, kind, text, fromMs, toMs } = row.reduce((a, b) => (lengthMs(b) > lengthMs(a) ? b : a))
    endSpan(startSpan(tracer, name, "internal", request, startTime + nanosOf(fromMs)), startTime + nanosOf(toMs), {
      "chronik.node": node,
      "chronik.by": by,
      "chronik.kind": kind,
      "chronik.text": text,
      ...(kind === "pause" && {
        "chronik.count": row.length,
        "chronik.total_ms": row.reduce((sum, span) => sum + lengthMs(span), 0)
      })
    })
  }
  endSpan(request, startTime + nanosOf(trace.durationMs), {
    "messaging.system": "kafka",
    "messaging.destination.name": trace.topic,
    "messaging.destination.partition.id": trace.partition?.toString(),
    "messaging.client.id": trace.clientId,
    "chronik.api": trace.api,
    "chronik.trace": trace.id,
    "chronik.cause": trace.cause,
    [ERROR_TYPE]: trace.error
  })
}

/** The producer's span. That of an unsampled trace is never exported, so the request then becomes a trace of its own. */
const parentOf = ({ traceparent }: Trace): Tracer.AnySpan | undefined => {
  const context = parseTraceparent(traceparent ?? "")
  return context?.sampled ? Tracer.externalSpan({ ...context, spanId: context.parentSpanId }) : undefined
}

/** Hands a finished request to the tracer. */
export const replayRequest = (tracer: Tracer.Tracer, trace: Trace): void => {
  const name = trace.topic === null ? trace.api : `${trace.api} ${trace.topic}`
  completeRequest(tracer, startSpan(tracer, name, "server", parentOf(trace), nanosOf(trace.atMs)), trace)
}

/**
 * Hands over the wait that followed a response, for a throttled client or a slow reader. The recorder has a second row
 * for such a request. Only the wait is new in that row, so the rest is left out.
 */
const replayWait = (tracer: Tracer.Tracer, trace: Trace, { row }: Recorded): void => {
  const skippedMs = (row[At.responded]! - startOf(row)) / 1_000
  const spans = trace.spans
    .filter(({ toMs }) => toMs > skippedMs)
    .map((span) => ({ ...span, fromMs: Math.max(0, span.fromMs - skippedMs), toMs: span.toMs - skippedMs }))
  const wait = startSpan(tracer, "wait after response", "internal", parentOf(trace), nanosOf(trace.atMs + skippedMs))
  completeRequest(tracer, wait, { ...trace, durationMs: trace.durationMs - skippedMs, error: null, spans })
}

/** Returns the slowest, the failed and the newest of the wanted requests. A request can occur more than once. */
const notableRequests = (recorder: Recorder, isWanted: (row: Float64Array) => boolean): ReadonlyArray<Recorded> => {
  // Rank the ring by its raw rows first, because reading a row in full costs much more.
  const ring: Array<{ readonly sequence: number; readonly micros: number; readonly failed: boolean }> = []
  recorder.last(recorder.count, (row) => {
    if (isWanted(row)) {
      ring.push({ sequence: row[At.sequence]!, micros: latencyMicros(row), failed: row[At.errorCode] !== 0 })
    }
    return false
  })
  const rankings = [ring, ring.filter(({ failed }) => failed), ring.toSorted((a, b) => b.micros - a.micros)]
  const chosen = new Set(rankings.flatMap((ranking) => ranking.slice(0, SELECTED_MAX)).map(({ sequence }) => sequence))
  const candidates = [
    ...recorder.last(recorder.count, (row) => chosen.has(row[At.sequence]!)),
    ...[...recorder.kept("slow"), ...recorder.kept("failed")].filter(({ row }) => isWanted(row))
  ]
  const newest = [...new Map(candidates.map((one) => [sequenceOf(one), one])).values()].sort(
    (a, b) => sequenceOf(b) - sequenceOf(a)
  )
  return [
    newest,
    newest.filter(({ row }) => row[At.errorCode] !== 0),
    newest.toSorted((a, b) => latencyMicros(b.row) - latencyMicros(a.row))
  ].flatMap((ranking) => ranking.slice(0, SELECTED_MAX))
}

const untilStopped = <A extends { readonly stop: () => void }>(start: () => A): Effect.Effect<A, never, Scope.Scope> =>
  Effect.acquireRelease(Effect.sync(start), ({ stop }) => Effect.sync(stop))

const make = Effect.fnUntraced(function* (share: number) {
  const tracer = yield* Tracer.Tracer
  const { tracesOf } = yield* traceMaker
  const recorder = yield* FlightRecorder
  const partitions = yield* Partitions
  const random = new Prng(yield* Clock.currentTimeMillis)
  const traced = yield* untilStopped(() => collectTracedRequests(recorder, partitions))
  const sample = yield* untilStopped(() => sampleOf(recorder, share, random))
  const flushes = yield* Semaphore.make(1)
  const warn = makeWarner()
  /** The requests since the last flush that had a sampled live span. The tracer's rate limit bounds their number. */
  const live = new Set<number>()
  let flushedCount = recorder.count

  const select = () => {
    const { found, overflowed } = traced.drain()
    const joined = new Set(found.map(({ recorded }) => sequenceOf(recorded)))
    const isWanted = (row: Float64Array) => {
      const sequence = row[At.sequence]!
      return sequence >= flushedCount && !live.has(sequence) && !joined.has(sequence)
    }
    const sampled = sample.drain().filter(({ row }) => isWanted(row))
    const selected = recorder.count === flushedCount ? [] : [...sampled, ...notableRequests(recorder, isWanted)]
    flushedCount = recorder.count
    live.clear()
    return { found, overflowed, others: [...new Map(selected.map((one) => [sequenceOf(one), one])).values()] }
  }
  const flush = Effect.gen(function* () {
    const { found, overflowed, others } = select()
    if (overflowed) yield* warn(OVERFLOW)
    const traces = yield* tracesOf([...found.map(({ recorded }) => recorded), ...others])
    const replay = (trace: Trace, recorded: Recorded) =>
      recorded.row[At.released] === 0 ? replayRequest(tracer, trace) : replayWait(tracer, trace, recorded)
    for (const [i, { recorded, traceparent, partition }] of found.entries()) {
      replay({ ...traces[i]!, traceparent, topic: partition.topic, partition: partition.partition }, recorded)
    }
    for (const [i, recorded] of others.entries()) replay(traces[found.length + i]!, recorded)
  })
  return RequestSpans.of({
    complete: (span) => {
      const rows = recorder.last(1)
      for (const row of rows) live.add(sequenceOf(row))
      return Effect.map(tracesOf(rows), ([trace]) => trace && completeRequest(tracer, span, trace))
    },
    flush: flushes.withPermit(flush)
  })
})

/** `share` is the fraction of all requests in the random sample. */
export const layer = (share: number) => Layer.effect(RequestSpans, make(share))
