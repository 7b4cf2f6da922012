import type { Trace, TraceSpan } from "@chronik-effect/admin/api/AdminApi.ts"
import { foldSameWaits } from "@chronik-effect/core/admin/TraceTime.ts"
import { plain } from "@chronik-effect/platform/terminal/Paint.ts"
import { expect, it } from "vitest"
import { renderTrace } from "../../src/render/waterfall.ts"

const span = (kind: TraceSpan["kind"], name: string, fromMs: number, toMs: number): TraceSpan => ({
  kind,
  name,
  text: "",
  by: "process",
  node: 1,
  fromMs,
  toMs
})

/** Returns a trace of 20 ms. */
const traceWith = (spans: ReadonlyArray<TraceSpan>, more: Partial<Trace> = {}): Trace => ({
  id: "1",
  node: 1,
  api: "Produce",
  atMs: 0,
  durationMs: 20,
  latencyMs: 20,
  error: null,
  clientId: null,
  correlationId: 0,
  topic: null,
  partition: null,
  endOffset: null,
  requestBytes: 15_000_000,
  traceparent: null,
  cause: "",
  spans,
  ...more
})

const SYNC = span("stage", "sync", 0, 20)
const linesOf = (trace: Trace) => renderTrace(trace, plain)

it("heads a fetch with the latency by which it is ranked", () => {
  const fetch = traceWith([span("stage", "wait", 0, 18), span("stage", "read", 18, 20)], { api: "Fetch", latencyMs: 2 })
  expect(linesOf(fetch)[0]).toMatch(/^Fetch {2}2.00 ms plus a long poll of 18.0 ms/)
})

it("shows repeated stalls in one row", () => {
  const stalls = [0, 7, 14].map((fromMs) => span("pause", "event-loop", fromMs, fromMs + 5))
  expect(linesOf(traceWith([SYNC, ...stalls])).filter((line) => line.includes("!"))).toEqual([
    expect.stringMatching(/3 times +15.0 ms {2}\|░+ +░+ +░+ +\|/)
  ])
})

it("folds the requests that had the same cause at the same time", () => {
  const at = (atMs: number, node: number) => traceWith([], { atMs, causeSpan: { name: "replicate", node } })
  const traces = [at(0, 3), at(5, 3), at(5, 2), at(50, 3)]
  expect(foldSameWaits(traces).map(({ others }) => others)).toEqual([1, 0, 0])
})

it("folds by the span of the cause, whatever its words are", () => {
  const at = (cause: string, node: number) => traceWith([], { cause, causeSpan: { name: "sync", node } })
  expect(foldSameWaits([at("a", 2), at("b", 2), at("a", 3)]).map(({ others }) => others)).toEqual([1, 0])
})
