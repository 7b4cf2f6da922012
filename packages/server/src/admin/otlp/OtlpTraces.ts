/** Holds the node's finished spans until the next export, and converts them to OpenTelemetry's format. */
import * as Hex from "effect/encoding/Hex"
import { OtlpResource, type OtlpTracer } from "effect/observability"
import type { SpanContext, SpanEnd, SpanSink, SpanStart } from "../../observe/Observer.ts"

export type OtlpSpan = OtlpTracer.ScopeSpan["spans"][number]

/** The number of spans that can wait for an export. It leaves room for all requests that one flush selects. */
export const QUEUED_MAX = 40_000
const KIND = { internal: 1, server: 2, client: 3, producer: 4, consumer: 5 }
const STATUS = { unset: 0, error: 2 } as const

const otlpSpanOf = ({ traceId, spanId }: SpanContext, start: SpanStart, end: SpanEnd): OtlpSpan => ({
  traceId,
  spanId,
  parentSpanId: start.parent?.spanId,
  name: start.name,
  kind: KIND[start.kind],
  startTimeUnixNano: String(start.startNanos),
  endTimeUnixNano: String(end.endNanos),
  attributes: OtlpResource.entriesToAttributes(end.attributes),
  droppedAttributesCount: 0,
  events: [],
  droppedEventsCount: 0,
  links: end.links.map(({ traceId, spanId }) => ({ traceId, spanId, attributes: [], droppedAttributesCount: 0 })),
  droppedLinksCount: 0,
  status: end.errorType === undefined ? { code: STATUS.unset } : { code: STATUS.error, message: end.errorType }
})

export class SpanQueue {
  #spans: Array<OtlpSpan> = []
  #dropped = 0

  readonly sink: SpanSink = (start) => {
    const context = { traceId: start.parent?.traceId ?? Hex.random(32), spanId: Hex.random(16), sampled: true }
    return {
      ...context,
      end: (end) => {
        if (this.#spans.length < QUEUED_MAX) this.#spans.push(otlpSpanOf(context, start, end))
        else this.#dropped++
      }
    }
  }

  /** Returns the spans that ended since the last call, and the number of those for which there was no room. */
  drain(): { readonly spans: Array<OtlpSpan>; readonly dropped: number } {
    const drained = { spans: this.#spans, dropped: this.#dropped }
    this.#spans = []
    this.#dropped = 0
    return drained
  }
}
