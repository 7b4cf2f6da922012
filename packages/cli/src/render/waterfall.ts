/** Renders a trace for the terminal: one line per stage, with a bar that shows its position in time. */

import type { Trace, TraceSpan } from "@chronik-effect/admin/api/AdminApi.ts"
import { intendedWaitText, recordAgeText } from "@chronik-effect/core/admin/TraceTime.ts"
import { printable } from "@chronik-effect/core/base/Printable.ts"
import { plural } from "@chronik-effect/core/text/Plural.ts"
import { elapsedText, sizeText } from "@chronik-effect/core/text/Units.ts"
import type { Paint } from "@chronik-effect/platform/terminal/Paint.ts"

const BAR = 36
const WIDTH_BY = 24

const clock = (ms: number): string => new Date(ms).toISOString().slice(11, 23)

/** Returns a row's bar, `BAR` characters wide. Each span fills at least one character, so that it is visible. */
const barOf = (row: ReadonlyArray<TraceSpan>, wholeMs: number): string => {
  const place = (ms: number) => Math.round((ms / wholeMs) * BAR)
  const bar: Array<string> = new Array(BAR).fill(" ")
  for (const { fromMs, toMs, kind } of row) {
    const from = Math.min(BAR - 1, place(fromMs))
    bar.fill({ stage: "█", replica: "▓", pause: "░" }[kind], from, Math.max(from + 1, place(toMs)))
  }
  return bar.join("")
}

const nameOf = (span: TraceSpan, node: number): string => {
  if (span.kind === "stage") return span.name
  return `  ${span.kind === "pause" ? "! " : ""}${span.name}${span.node === node ? "" : ` @${span.node}`}`
}

/** Starts with the latency by which requests are ranked, so that a list of the slowest requests reads as sorted. */
const headingOf = (trace: Trace, paint: Paint): string => {
  const place =
    trace.topic === null ? "" : ` ${printable(trace.topic)}${trace.partition === null ? "" : `-${trace.partition}`}`
  const waited = intendedWaitText(trace, elapsedText)
  const polled = waited === undefined ? "" : ` plus ${waited}`
  const offset = trace.endOffset === null ? "" : ` up to offset ${trace.endOffset - 1}`
  return [
    paint("bold", `${trace.api}${place}  ${elapsedText(trace.latencyMs)}`) + polled + offset,
    sizeText(trace.requestBytes),
    clock(trace.atMs),
    `node ${trace.node}`,
    `client ${printable(trace.clientId ?? "(unnamed)")}`
  ].join("  ")
}

/** Renders a `normalized` trace. `others` is the number of further requests with the same cause at the same time. */
export function renderTrace(trace: Trace, paint: Paint, others = 0): ReadonlyArray<string> {
  const { spans, node } = trace
  const width = Math.max(12, ...spans.map((span) => nameOf(span, node).length))
  // Repeated stalls of one kind share a row.
  const rows = Map.groupBy(spans, (span) => (span.kind === "pause" ? nameOf(span, node) : span))
  const lines = [...rows.values()].map((row) => {
    const span = row[0]!
    const length = elapsedText(row.reduce((sum, { fromMs, toMs }) => sum + toMs - fromMs, 0)).padStart(9)
    const who = printable(row.length === 1 ? span.by : `${span.by}, ${row.length} times`)
    const by = who.length > WIDTH_BY ? `${who.slice(0, WIDTH_BY - 1)}…` : who.padEnd(WIDTH_BY)
    const line = `  ${nameOf(span, node).padEnd(width)}  ${by}  ${length}  |${barOf(row, trace.durationMs)}|`
    return span.kind === "pause" ? paint("yellow", line) : span.kind === "replica" ? paint("dim", line) : line
  })
  const age = recordAgeText(trace.recordAgeMs, elapsedText)
  return [
    headingOf(trace, paint),
    ...(trace.error === null ? [] : [`  ${paint("red", trace.error)}`]),
    ...(trace.answer === undefined ? [] : [`  ${trace.answer} (an answer, not a failure)`]),
    `  ${printable(trace.cause)}`,
    ...lines,
    ...(age === undefined ? [] : [`  ${age}`]),
    ...(trace.traceparent === null ? [] : [`  traceparent ${trace.traceparent}`]),
    ...(others === 0 ? [] : [`  and ${plural(others, `more ${trace.api} request`)} with this cause at the same time`])
  ]
}
