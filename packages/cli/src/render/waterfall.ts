/** Renders a trace for the terminal: one line per stage, with a bar that shows its position in time. */
import type { Trace, TraceSpan } from "../admin/AdminApi.ts"
import type { Paint } from "./paint.ts"

const BAR = 36
const WIDTH_BY = 24

export const milliseconds = (ms: number): string =>
  ms >= 1_000 ? `${(ms / 1_000).toFixed(2)} s` : `${ms.toFixed(ms < 10 ? 2 : 1)} ms`

const clock = (ms: number): string => new Date(ms).toISOString().slice(11, 23)

/**
 * Returns the span's bar, `BAR` characters wide. At least one character is filled, so that short stages are visible.
 */
const barOf = ({ fromMs, toMs, kind }: TraceSpan, startMs: number, wholeMs: number): string => {
  const place = (ms: number) => Math.round(((ms - startMs) / wholeMs) * BAR)
  const from = Math.min(BAR - 1, Math.max(0, place(fromMs)))
  const to = Math.min(BAR, Math.max(from + 1, place(toMs)))
  const sign = { stage: "█", replica: "▓", pause: "░" }[kind]
  return " ".repeat(from) + sign.repeat(to - from) + " ".repeat(BAR - to)
}

const nameOf = (span: TraceSpan, node: number): string => {
  if (span.kind === "stage") return span.name
  return `  ${span.kind === "pause" ? "! " : ""}${span.name}${span.node === node ? "" : ` @${span.node}`}`
}

export function renderTrace(trace: Trace, paint: Paint): string {
  const { spans, node } = trace
  const startMs = Math.min(0, ...spans.map(({ fromMs }) => fromMs))
  const endMs = Math.max(trace.durationMs, ...spans.filter(({ kind }) => kind === "stage").map(({ toMs }) => toMs))
  const wholeMs = Math.max(0.001, endMs - startMs)
  // A stall can begin long before the request arrives. It widens the chart, but does not count as the request's time.
  const requestMs = endMs - Math.min(0, ...spans.filter(({ kind }) => kind === "stage").map(({ fromMs }) => fromMs))
  const place = trace.topic === null ? "" : ` ${trace.topic}-${trace.partition}`
  const offset = trace.endOffset === null ? "" : ` up to offset ${trace.endOffset - 1}`
  const width = Math.max(12, ...spans.map((span) => nameOf(span, node).length))
  const lines = spans.map((span) => {
    const length = milliseconds(span.toMs - span.fromMs).padStart(9)
    const by = span.by.length > WIDTH_BY ? `${span.by.slice(0, WIDTH_BY - 1)}…` : span.by.padEnd(WIDTH_BY)
    const line = `  ${nameOf(span, node).padEnd(width)}  ${by}  ${length}  |${barOf(span, startMs, wholeMs)}|`
    return span.kind === "pause" ? paint("yellow", line) : span.kind === "replica" ? paint("dim", line) : line
  })
  return [
    `${paint("bold", `${trace.api}${place}  ${milliseconds(requestMs)}`)}${offset}  ${clock(trace.atMs)}  node ${node}  client ${trace.clientId ?? "(unnamed)"}`,
    ...(trace.error === null ? [] : [`  ${paint("red", trace.error)}`]),
    `  ${trace.cause}`,
    ...lines,
    ...(trace.traceparent === null ? [] : [`  traceparent ${trace.traceparent}`])
  ].join("\n")
}
