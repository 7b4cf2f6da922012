/**
 * Mirrors the broker's metrics in the metric registry of the embedding program.
 *
 * The broker reports totals, and a `Metric` accepts only single observations. The series are therefore put into the
 * registry directly, as read-only entries.
 */
import type { Family, Sample } from "@chronik-effect/server/observe/MetricPage.ts"
import * as Context from "effect/Context"
import * as Metric from "effect/Metric"

const TYPES = { counter: "Counter", gauge: "Gauge", histogram: "Histogram" } as const

/** The broker keeps no minimum or maximum, so the bounds of the outermost buckets in use stand in for them. */
const histogramOf = ({ value, sum = 0, buckets = [] }: Sample): Metric.HistogramState => {
  const first = buckets.findIndex(({ count }) => count > 0)
  const last = buckets.find(({ count }) => count === value)?.atMost ?? 0
  return {
    buckets: buckets.map(({ atMost, count }) => [atMost, count]),
    count: value,
    sum,
    min: buckets[first - 1]?.atMost ?? 0,
    max: value === 0 ? 0 : Number.isFinite(last) ? last : sum
  }
}

const stateOf = (kind: Family["kind"], sample: Sample) => {
  if (kind === "histogram") return histogramOf(sample)
  return kind === "gauge" ? { value: sample.value } : { count: sample.value, incremental: true }
}

const ignore = (): void => {}

/** Returns a function that replaces all series of one broker. An empty list removes them. */
export const makeMetricMirror = (
  context: Context.Context<never>,
  broker: string
): ((families: ReadonlyArray<Family>) => void) => {
  const registry = Context.get(context, Metric.MetricRegistry)
  const common = { ...Context.get(context, Metric.CurrentMetricAttributes), broker }
  let registered = new Set<string>()
  return (families) => {
    const keys = new Set<string>()
    for (const { name, kind, help, samples } of families) {
      for (const sample of samples) {
        const labels = Object.entries(sample.labels).map(([label, value]) => [label, String(value)] as const)
        const attributes = { ...common, ...Object.fromEntries(labels) }
        const key = `${name}${JSON.stringify(attributes)}`
        const hooks = { get: () => stateOf(kind, sample), update: ignore, modify: ignore }
        registry.set(key, { id: name, type: TYPES[kind], description: help, attributes, hooks })
        keys.add(key)
      }
    }
    for (const key of registered) if (!keys.has(key)) registry.delete(key)
    registered = keys
  }
}
