import { expect, it } from "vitest"
import type { Trace } from "../../src/admin/AdminApi.ts"
import { renderTrace } from "../../src/render/waterfall.ts"

const heading = (kind: "stage" | "pause") => {
  const spans = [
    { kind, name: "earlier", by: "", node: 1, fromMs: -50, toMs: 0 },
    { kind: "stage", name: "sync", by: "disk", node: 1, fromMs: 0, toMs: 20 }
  ]
  const trace = { api: "Produce", node: 1, atMs: 0, durationMs: 20, topic: null, endOffset: null, spans }
  return renderTrace(trace as unknown as Trace, (_, text) => text).split("\n")[0]
}

it("counts time in the socket buffer as latency, but not a stall that began before the request", () => {
  expect(heading("stage")).toMatch(/^Produce {2}70(\.0)? ms/)
  expect(heading("pause")).toMatch(/^Produce {2}20(\.0)? ms/)
})
