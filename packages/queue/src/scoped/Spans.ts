/** Carries a trace from a job's sender to its handler and its hooks. */
import { parseTraceparent } from "@chronik-effect/core/base/Traceparent.ts"
import * as Effect from "effect/Effect"
import * as Tracer from "effect/Tracer"
import type { Job } from "../api/Types.ts"

const processSpans: WeakMap<Job, Tracer.Span> = new WeakMap()

const attributesOf = (topic: string): Record<string, string> => ({
  "messaging.system": "kafka",
  "messaging.destination.name": topic
})

/** Returns the sender's span. */
export function parentOf({ headers }: Job): Tracer.ExternalSpan | undefined {
  const parent = parseTraceparent(headers.traceparent ?? "")
  return (
    parent && Tracer.externalSpan({ traceId: parent.traceId, spanId: parent.parentSpanId, sampled: parent.sampled })
  )
}

/** `send` gets no header if tracing is disabled, because the span then has no valid ids. */
export const inSendSpan = <A, E>(
  topic: string,
  send: (headers: Readonly<Record<string, string>>) => Effect.Effect<A, E>
): Effect.Effect<A, E> =>
  Effect.useSpan(`send ${topic}`, { kind: "producer", attributes: attributesOf(topic) }, (span) => {
    const traceparent = `00-${span.traceId}-${span.spanId}-${span.sampled ? "01" : "00"}`
    return send(parseTraceparent(traceparent) === undefined ? {} : { traceparent })
  })

export function inProcessSpan<A, E, R>(topic: string, job: Job, work: Effect.Effect<A, E, R>): Effect.Effect<A, E, R> {
  const parent = parentOf(job)
  const options = { kind: "consumer", attributes: attributesOf(topic), parent, root: parent === undefined } as const
  return Effect.useSpan(`process ${topic}`, options, (span) => {
    processSpans.set(job, span)
    return Effect.withParentSpan(work, span)
  })
}

/** Runs a hook below the span of the job's handler, or else below that of its sender. */
export function inTraceOf<A, E, R>(job: Job | undefined, hook: Effect.Effect<A, E, R>): Effect.Effect<A, E, R> {
  const span = job && (processSpans.get(job) ?? parentOf(job))
  return span === undefined ? hook : Effect.withParentSpan(hook, span)
}
