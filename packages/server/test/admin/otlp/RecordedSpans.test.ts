import type { Trace, TraceSpan } from "@chronik-effect/core/admin/TraceRpcs.ts"
import { Tracer } from "effect"
import { expect, it } from "vitest"
import { replayRequest } from "../../../src/admin/otlp/RecordedSpans.ts"

it("exports one span for the stalls of one kind on one node", () => {
  const stall = (node: number, fromMs: number, toMs: number): TraceSpan => ({
    name: "event-loop",
    kind: "pause",
    text: "",
    by: "",
    node,
    fromMs,
    toMs
  })
  const trace: Partial<Trace> = { atMs: 0, durationMs: 50, spans: [stall(1, 0, 5), stall(1, 10, 30), stall(2, 0, 7)] }
  const spans: Array<Tracer.Span> = []
  replayRequest(
    Tracer.make({ span: (options) => spans[spans.push(new Tracer.NativeSpan(options)) - 1]! }),
    trace as Trace
  )
  expect(
    spans
      .slice(1)
      .map(({ status, attributes }) => [
        status.startTime,
        attributes.get("chronik.count"),
        attributes.get("chronik.total_ms")
      ])
  ).toEqual([
    [10_000_000n, 2, 25],
    [0n, 1, 7]
  ])
})
