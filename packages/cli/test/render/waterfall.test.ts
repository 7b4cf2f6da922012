import { expect, it } from "vitest"
import type { Trace } from "../../src/admin/AdminApi.ts"
import { plain } from "../../src/render/paint.ts"
import { renderTrace } from "../../src/render/waterfall.ts"

const heading = (kind: "stage" | "pause") => {
  const trace: Trace = {
    id: "1",
    node: 1,
    api: "Produce",
    atMs: 0,
    durationMs: 20,
    error: null,
    clientId: null,
    correlationId: 0,
    topic: null,
    partition: null,
    endOffset: null,
    requestBytes: 0,
    traceparent: null,
    cause: "",
    spans: [
      { kind, name: "earlier", text: "", by: "", node: 1, fromMs: -50, toMs: 0 },
      { kind: "stage", name: "sync", text: "", by: "disk", node: 1, fromMs: 0, toMs: 20 }
    ]
  }
  return renderTrace(trace, plain).split("\n")[0]
}

it("counts time in the socket buffer as latency, but not a stall that began before the request", () => {
  expect(heading("stage")).toMatch(/^Produce {2}70(\.0)? ms/)
  expect(heading("pause")).toMatch(/^Produce {2}20(\.0)? ms/)
})
