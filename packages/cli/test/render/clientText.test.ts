/** Clients choose their ids and group names, so these must not control the operator's terminal. */

import { plain } from "@chronik-effect/platform/terminal/Paint.ts"
import { expect, it } from "vitest"
import { renderInFlight } from "../../src/render/inFlight.ts"
import { renderTable } from "../../src/render/table.ts"
import { renderTrace } from "../../src/render/waterfall.ts"

const RAW = "a\u001b[2J\nb"
const ESCAPED = "a\\u{1b}[2J\\u{a}b"
const request = { node: 1, api: "JoinGroup", correlationId: 0, topic: null, partition: null } as const

it("escapes control characters in a table, and aligns the escaped text", () => {
  expect(renderTable([{ title: "GROUP" }, { title: "LAG" }], [[RAW, "1"]])).toEqual([
    `${"GROUP".padEnd(ESCAPED.length)}  LAG`,
    `${ESCAPED}  1`
  ])
})

it("escapes control characters in a trace", () => {
  const text = renderTrace(
    {
      ...request,
      ...{ id: "1", atMs: 0, durationMs: 20, error: null, endOffset: null, requestBytes: 1, traceparent: null },
      latencyMs: 20,
      clientId: RAW,
      cause: RAW,
      spans: [{ kind: "stage", name: "send", text: "", by: RAW, node: 1, fromMs: 0, toMs: 20 }]
    },
    plain
  ).join("\n")
  expect(text.split("\n")).toEqual(new Array(3).fill(expect.stringContaining(ESCAPED)))
})

it("does not let one long client id widen the list of requests in flight", () => {
  const wait = { ageMs: 1, stage: "send", heldBy: "connection", waitsFor: "the client", nodes: [], intended: false }
  const requests = [{ ...request, ...wait, clientId: "x".repeat(500) }]
  expect(renderInFlight({ requests, omitted: 0, nodes: [] }, plain).join("\n")).toMatch(/ {2}x{63}… {2}send/)
})
