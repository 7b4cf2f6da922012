/** Carries a trace from a job's sender to its handler and its hooks, and names the job in their spans and logs. */
import { parseTraceparent } from "@chronik-effect/core/base/Traceparent.ts"
import * as Effect from "effect/Effect"
import * as Exit from "effect/Exit"
import * as Option from "effect/Option"
import * as Tracer from "effect/Tracer"
import type { Job } from "../api/Types.ts"

/** What a worker reads. */
export interface Reader {
  readonly topic: string
  readonly group: string
}

const WATCHED_SPANS_MAX = 64

/** The handler's spans, by the signal of its attempt. Those that have finished are dropped from time to time. */
const watchedSpans: WeakMap<AbortSignal, Array<Tracer.Span>> = new WeakMap()
const processSpans: WeakMap<AbortSignal, Tracer.Span> = new WeakMap()

export const attributesOf = (topic: string): Record<string, string> => ({
  "messaging.system": "kafka",
  "messaging.destination.name": topic
})

/** Returns the sender's span. */
export function parentOf({ headers }: Pick<Job, "headers">): Tracer.ExternalSpan | undefined {
  const parent = parseTraceparent(headers.traceparent ?? "")
  return (
    parent && Tracer.externalSpan({ traceId: parent.traceId, spanId: parent.parentSpanId, sampled: parent.sampled })
  )
}

/** `send` gets no header if tracing is disabled, because the span then has no valid ids. */
export const inSendSpan = <A, E>(
  topic: string,
  send: (headers: Readonly<Record<string, string>>, span: Tracer.Span) => Effect.Effect<A, E>
): Effect.Effect<A, E> =>
  Effect.useSpan(`send ${topic}`, { kind: "producer", attributes: attributesOf(topic) }, (span) => {
    const traceparent = `00-${span.traceId}-${span.spanId}-${span.sampled ? "01" : "00"}`
    return send(parseTraceparent(traceparent) === undefined ? {} : { traceparent }, span)
  })

/** Adds the job's id, group and attempt to every log line and span of an effect. */
function annotated<A, E, R>(
  group: string,
  { id, attempt }: Job,
  effect: Effect.Effect<A, E, R>
): Effect.Effect<A, E, R> {
  const annotations = { "job.id": id, "job.group": group, "job.attempt": attempt }
  return effect.pipe(Effect.annotateLogs(annotations), Effect.annotateSpans(annotations))
}

export const processSpanName = (signal: AbortSignal): string | undefined => processSpans.get(signal)?.name

const isUnfinished = ({ status }: Tracer.Span): boolean => status._tag === "Started" || Exit.hasInterrupts(status.exit)

/** Returns a tracer that also remembers the spans of an attempt. */
const watching = (tracer: Tracer.Tracer, signal: AbortSignal): Tracer.Tracer => ({
  context: tracer.context?.bind(tracer),
  span: (options) => {
    const span = tracer.span(options)
    const all = watchedSpans.get(signal) ?? []
    const kept = all.length < 2 * WATCHED_SPANS_MAX ? all : all.filter(isUnfinished).slice(-WATCHED_SPANS_MAX)
    kept.push(span)
    watchedSpans.set(signal, kept)
    return span
  }
})

/** Returns the innermost spans of an attempt that are open or were interrupted. Each has its name, and its parents' names. */
export function unfinishedSpans(signal: AbortSignal): ReadonlyArray<ReadonlyArray<string>> {
  const spans = watchedSpans.get(signal)?.filter(isUnfinished) ?? []
  const parentIn = ({ parent }: Tracer.Span) => spans.find((one) => one === Option.getOrUndefined(parent))
  const namesOf = (span: Tracer.Span | undefined): Array<string> =>
    span ? [span.name, ...namesOf(parentIn(span))] : []
  const parents = new Set(spans.map(parentIn))
  return spans.filter((span) => !parents.has(span)).map(namesOf)
}

export function inProcessSpan<A, E, R>(
  { topic, group }: Reader,
  job: Job,
  work: Effect.Effect<A, E, R>
): Effect.Effect<A, E, R> {
  const parent = parentOf(job)
  const attributes = { ...attributesOf(topic), "messaging.message.id": job.id, "messaging.consumer.group.name": group }
  const options = { kind: "consumer", attributes, parent, root: parent === undefined } as const
  const traced = Effect.useSpan(`process ${topic}`, options, (span) => {
    processSpans.set(job.signal, span)
    const watched = Effect.flatMap(Effect.tracer, (tracer) => Effect.withTracer(work, watching(tracer, job.signal)))
    return Effect.withParentSpan(watched, span)
  })
  return annotated(group, job, traced)
}

/** Runs a hook below the span of the job's handler, or else below that of its sender. */
export function inTraceOf<A, E, R>(
  { group }: Reader,
  job: Job | undefined,
  hook: Effect.Effect<A, E, R>
): Effect.Effect<A, E, R> {
  if (job === undefined) return hook
  const span = processSpans.get(job.signal) ?? parentOf(job)
  return annotated(group, job, span === undefined ? hook : Effect.withParentSpan(hook, span))
}
