import { expect, it } from "vitest"
import { Meter } from "../../../src/commands/bench/Meter.ts"

it("reports each latency to within 0.1%", () => {
  const meter = new Meter(0, 0, 10_000)
  for (let ms = 1; ms <= 2_000; ms++) meter.done(0, ms, 1, 1)
  const { latency } = meter.result(10_000)
  const exact = { meanMs: 1_000.5, p50Ms: 1_000, p90Ms: 1_800, p95Ms: 1_900, p99Ms: 1_980, p999Ms: 1_998, maxMs: 2_000 }
  for (const name of Object.keys(exact) as Array<keyof typeof exact>)
    expect(Math.abs(latency[name] / exact[name] - 1), name).toBeLessThanOrEqual(0.001)
})

it("reports latencies of 0 without a response", () => {
  expect(new Set(Object.values(new Meter(0, 0, 1_000).result(1_000).latency))).toEqual(new Set([0]))
})
