import { loadBetween, type MetricsSnapshot, quantile } from "@chronik-effect/core/admin/Load.ts"
import { expect, it } from "vitest"

const histogram = (name: string, labels: Readonly<Record<string, string>>, ...counts: ReadonlyArray<number>) => ({
  name,
  kind: "histogram" as const,
  help: "",
  samples: [
    {
      labels,
      value: counts.at(-1)!,
      sum: 1,
      buckets: counts.map((count, i) => ({ atMost: i === counts.length - 1 ? null : 0.001 * 2 ** i, count }))
    }
  ]
})

const look = (atMs: number, records: number, ...counts: ReadonlyArray<number>): MetricsSnapshot => ({
  atMs,
  metrics: [
    { name: "chronik_in_records_total", kind: "counter", help: "", samples: [{ labels: {}, value: records }] },
    histogram("chronik_request_duration_seconds", { api: "Produce" }, ...counts)
  ]
})

it("is the difference between two samples, in time and count", () => {
  const load = loadBetween(look(1_000, 100, 100, 100, 100), look(3_000, 500, 100, 150, 200))
  expect(load).toMatchObject({ seconds: 2, recordsInPerSecond: 200 })
  // Of 100 new samples, none took up to 1 ms and half took up to 2 ms. The rest are only known to be slower.
  expect(load.apis).toEqual([{ api: "Produce", perSecond: 50, p50Ms: 2, p99Ms: 2 }])
})

it("reports nothing without activity, or for a node that has just started", () => {
  expect(loadBetween(look(0, 5, 7, 7, 7), look(1_000, 5, 7, 7, 7)).apis).toEqual([])
  expect(loadBetween({ atMs: 0, metrics: [] }, look(1_000, 5, 7, 7, 7)).apis).toMatchObject([{ perSecond: 7 }])
  expect(quantile({ labels: {}, value: 0, buckets: [{ atMost: 1, count: 0 }] }, 0.5)).toBe(0)
})
