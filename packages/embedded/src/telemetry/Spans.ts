/** Passes the broker's spans to the `Tracer` of the embedding program. */
import type { OpenSpan, SpanContext, SpanEnd, SpanSink } from "@chronik-effect/server/observe/Observer.ts"
import * as Context from "effect/Context"
import * as Exit from "effect/Exit"
import * as Option from "effect/Option"
import * as References from "effect/References"
import * as Tracer from "effect/Tracer"
import { makeFailureReport } from "./FailureReport.ts"

/** The program's span for each span that the broker holds. */
const spans = new WeakMap<SpanContext, Tracer.Span>()

/** Returns the program's view of a span that the broker refers to. */
export const spanOf = (context: SpanContext): Tracer.AnySpan => spans.get(context) ?? Tracer.externalSpan(context)

/** Stands in for a span that the program's tracer could not start. */
const DROPPED: OpenSpan = { traceId: "0".repeat(32), spanId: "0".repeat(16), sampled: false, end: () => {} }

const endSpan = (span: Tracer.Span, { endNanos, attributes, links, errorType }: SpanEnd): void => {
  for (const [key, value] of attributes) span.attribute(key, value)
  if (links.length > 0) span.addLinks(links.map((link) => ({ span: spanOf(link), attributes: {} })))
  span.end(endNanos, errorType === undefined ? Exit.void : Exit.fail(errorType))
}

/** Returns undefined if the program has no tracer of its own, or has turned tracing off. */
export const makeSpanSink = (context: Context.Context<never>, broker: string): SpanSink | undefined => {
  const tracer = Context.get(context, Tracer.Tracer)
  const isDefault = tracer === Context.get(Context.empty(), Tracer.Tracer)
  if (isDefault || !Context.get(context, References.TracerEnabled)) return undefined
  const annotations = Object.entries({
    ...Context.get(context, References.TracerSpanAnnotations),
    "chronik.broker": broker
  })
  const report = makeFailureReport(broker, "Tracer")
  const start: SpanSink = ({ name, kind, parent, startNanos }) => {
    const span = tracer.span({
      name,
      kind,
      parent: parent === undefined ? Option.none() : Option.some(spanOf(parent)),
      root: parent === undefined,
      startTime: startNanos,
      annotations: Context.empty(),
      links: [],
      sampled: true
    })
    for (const [key, value] of annotations) span.attribute(key, value)
    const end = (ended: SpanEnd) => {
      try {
        endSpan(span, ended)
      } catch (error) {
        report(error)
      }
    }
    const open = { traceId: span.traceId, spanId: span.spanId, sampled: span.sampled, end }
    spans.set(open, span)
    return open
  }
  return (started) => {
    try {
      return start(started)
    } catch (error) {
      report(error)
      return DROPPED
    }
  }
}
