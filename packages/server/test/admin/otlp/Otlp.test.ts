import { once } from "node:events"
import { createServer } from "node:http"
import type { AddressInfo } from "node:net"
import { json } from "node:stream/consumers"
import { parseTraceparent } from "@chronik-effect/core/base/Traceparent.ts"
import { Kafka, logLevel } from "kafkajs"
import { expect, it, vi } from "vitest"
import { ANY_PORT, startNode } from "../../../../../test/support/Site.ts"
import type { OtlpMetric } from "../../../src/admin/otlp/OtlpMetrics.ts"
import type { OtlpSpan } from "../../../src/admin/otlp/OtlpTraces.ts"

const PARENT = "00f067aa0ba902b7"
const idOf = (n: number): string => n.toString(16).padStart(32, "0")

it.each([
  [`00-${idOf(1)}-${PARENT}-01`, true],
  [`00-${idOf(1)}-${PARENT}-02`, false],
  [`01-${idOf(1)}-${PARENT}-03-more`, true],
  [`00-${idOf(1)}-${PARENT}-01-more`, undefined],
  [`ff-${idOf(1)}-${PARENT}-01`, undefined],
  [`00-${idOf(0)}-${PARENT}-01`, undefined],
  [`00-${idOf(1)}-0000000000000000-01`, undefined]
])("traceparent %s: sampled is %s", (text, sampled) => {
  expect(parseTraceparent(text)?.sampled).toBe(sampled)
})

interface Exported {
  readonly resourceSpans?: [{ scopeSpans: [{ spans: Array<OtlpSpan> }] }]
  readonly resourceMetrics?: [{ scopeMetrics: [{ metrics: Array<OtlpMetric> }] }]
}

it("exports 1,000 sampled traces of all partitions of a request, and counts without a unit", async () => {
  const spans: Array<OtlpSpan> = []
  const units = new Set<string | undefined>()
  const keys = new Set<string | undefined>()
  await using collector = createServer(async (request, response) => {
    const body = (await json(request)) as Exported
    keys.add(request.headers.authorization)
    spans.push(...(body.resourceSpans?.[0].scopeSpans[0].spans ?? []))
    for (const { unit } of body.resourceMetrics?.[0].scopeMetrics[0].metrics ?? []) units.add(unit)
    response.end("{}")
  })
  await once(collector.listen(0, "127.0.0.1"), "listening")
  const target = {
    url: `http://127.0.0.1:${(collector.address() as AddressInfo).port}/`,
    headers: { authorization: "Bearer key" },
    protocol: "http/json",
    gzip: false,
    timeoutMs: 60_000,
    periodMs: 100
  } as const
  const otlp = { traces: target, metrics: target, resource: {} }
  const node = await startNode({ admin: ANY_PORT, otlp, defaultPartitions: 2 })
  try {
    const producer = new Kafka({ brokers: [node.bootstrap], logLevel: logLevel.NOTHING }).producer()
    await producer.connect()
    // The first 400 are not sampled and must not take the slots of the others.
    const messages = Array.from({ length: 1_400 }, (_, i) => ({
      value: "x",
      partition: i % 2,
      headers: { traceparent: `00-${idOf(i + 1)}-${PARENT}-${i < 400 ? "00" : "01"}` }
    }))
    await producer.send({ topic: "orders", messages })
    await producer.disconnect()
    const joined = () => spans.filter(({ parentSpanId }) => parentSpanId === PARENT).map(({ traceId }) => traceId)
    await vi.waitFor(() => expect([joined().length, units.size > 0]).toEqual([1_000, true]), { timeout: 60_000 })
    expect(joined().sort()).toEqual(Array.from({ length: 1_000 }, (_, i) => idOf(401 + i)))
    expect([...units].sort()).toEqual(["", "By", "s"])
    expect([...keys]).toEqual(["Bearer key"])
  } finally {
    await node.close()
  }
})
