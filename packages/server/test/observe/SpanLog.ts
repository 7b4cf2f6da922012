/** Collects the finished spans of one or more nodes. Tests only. */
import type { Observer, SpanContext, SpanEnd, SpanSink, SpanStart } from "../../src/observe/Observer.ts"

export type LoggedSpan = SpanContext & SpanStart & SpanEnd

export class SpanLog {
  readonly spans: Array<LoggedSpan> = []
  #ids = 0

  readonly sink: SpanSink = (start) => {
    const spanId = (++this.#ids).toString(16).padStart(16, "0")
    const context = { traceId: start.parent?.traceId ?? spanId.repeat(2), spanId, sampled: true }
    return { ...context, end: (end) => void this.spans.push({ ...context, ...start, ...end }) }
  }

  readonly observer: Observer = { spans: this.sink, sample: 0, log: undefined, metrics: undefined, attached: () => {} }

  named(name: string): ReadonlyArray<LoggedSpan> {
    return this.spans.filter((span) => span.name === name)
  }
}
