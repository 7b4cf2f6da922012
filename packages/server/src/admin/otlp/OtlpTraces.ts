/**
 * Converts traces to OpenTelemetry's format: the request is a server span, and its stages are child spans.
 *
 * If a record carries a sampled `traceparent`, its request joins the producer's trace.
 */
import type { Trace, TraceSpan } from "@chronik-effect/core/admin/TraceRpcs.ts"
import { OtlpResource, type OtlpTracer } from "effect/observability"
import { nonce } from "../../io/Secret.ts"
import { parseTraceparent } from "../traces/Traceparent.ts"

export type OtlpSpan = OtlpTracer.ScopeSpan["spans"][number]

const KIND = { internal: 1, server: 2 }
const STATUS = { unset: 0, error: 2 } as const
const SPAN_ID_BYTES = 8

const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString("hex")
const spanId = (): string => hex(nonce().subarray(0, SPAN_ID_BYTES))

/** Formats a time as nanoseconds. A number can hold microseconds exactly, but not nanoseconds. */
export const nanosOf = (atMs: number): string => `${Math.round(atMs * 1_000)}000`

const attributesOf = (values: Readonly<Record<string, unknown>>) =>
  OtlpResource.entriesToAttributes(Object.entries(values).filter(([, value]) => value !== null))

const NOTHING_ELSE = { droppedAttributesCount: 0, events: [], droppedEventsCount: 0, links: [], droppedLinksCount: 0 }

export function otlpSpansOf(trace: Trace): ReadonlyArray<OtlpSpan> {
  const context = parseTraceparent(trace.traceparent ?? "")
  // The parent span of an unsampled trace is never exported, so the request becomes a trace of its own.
  const parent = context?.sampled === true ? context : undefined
  const root: OtlpSpan = {
    ...NOTHING_ELSE,
    traceId: parent?.traceId ?? hex(nonce()),
    spanId: spanId(),
    parentSpanId: parent?.parentSpanId,
    name: trace.topic === null ? trace.api : `${trace.api} ${trace.topic}`,
    kind: KIND.server,
    startTimeUnixNano: nanosOf(trace.atMs),
    endTimeUnixNano: nanosOf(trace.atMs + trace.durationMs),
    attributes: attributesOf({
      "messaging.system": "kafka",
      "messaging.destination.name": trace.topic,
      "messaging.destination.partition.id": trace.partition === null ? null : String(trace.partition),
      "messaging.client.id": trace.clientId,
      "chronik.api": trace.api,
      "chronik.trace": trace.id,
      "chronik.cause": trace.cause,
      "error.type": trace.error
    }),
    status: trace.error === null ? { code: STATUS.unset } : { code: STATUS.error, message: trace.error }
  }
  return [root, ...trace.spans.map((span) => stageOf(span, trace, root))]
}

const stageOf = (span: TraceSpan, trace: Trace, root: OtlpSpan): OtlpSpan => ({
  ...NOTHING_ELSE,
  traceId: root.traceId,
  spanId: spanId(),
  parentSpanId: root.spanId,
  name: span.name,
  kind: KIND.internal,
  startTimeUnixNano: nanosOf(trace.atMs + span.fromMs),
  endTimeUnixNano: nanosOf(trace.atMs + span.toMs),
  attributes: attributesOf({
    "chronik.node": span.node,
    "chronik.by": span.by,
    "chronik.kind": span.kind,
    "chronik.text": span.text
  }),
  status: { code: STATUS.unset }
})
