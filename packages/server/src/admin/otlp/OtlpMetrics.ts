/**
 * Converts the metrics of `/metrics` to OpenTelemetry's format. The names stay the same, so a dashboard works with
 * either.
 */
import { type OtlpMetrics, OtlpResource } from "effect/observability"
import type { Family, Sample } from "../../observe/MetricPage.ts"

type ScopeMetrics = OtlpMetrics.MetricsData["resourceMetrics"][number]["scopeMetrics"][number]
export type OtlpMetric = ScopeMetrics["metrics"][number]

/** Cumulative temporality: sums since the start, not since the last export. */
const CUMULATIVE = 2

/**
 * Returns the UCUM unit. Counts have none, because Prometheus appends `_ratio` to the name of a gauge whose unit is
 * "1".
 */
const unitOf = (name: string): string => {
  if (/_seconds(_total)?$/.test(name)) return "s"
  return /_bytes(_total)?$/.test(name) ? "By" : ""
}

interface Timestamps {
  readonly startTimeUnixNano: string
  readonly timeUnixNano: string
}

const attributesOf = ({ labels }: Sample) => OtlpResource.entriesToAttributes(Object.entries(labels))

/** Converts cumulative Prometheus buckets to per-bucket counts. The last bucket has no bound. */
const histogramPoint = (sample: Sample, timestamps: Timestamps) => {
  const buckets = sample.buckets ?? []
  return {
    ...timestamps,
    attributes: attributesOf(sample),
    count: sample.value,
    sum: sample.sum ?? 0,
    bucketCounts: buckets.map(({ count }, i) => count - (buckets[i - 1]?.count ?? 0)),
    explicitBounds: buckets.slice(0, -1).map(({ atMost }) => atMost)
  }
}

export function otlpMetricOf({ name, kind, help, samples }: Family, timestamps: Timestamps): OtlpMetric {
  const common = { name, description: help, unit: unitOf(name) }
  if (kind === "histogram") {
    const dataPoints = samples.map((sample) => histogramPoint(sample, timestamps))
    return { ...common, histogram: { aggregationTemporality: CUMULATIVE, dataPoints } }
  }
  const dataPoints = samples.map((sample) => ({
    ...timestamps,
    attributes: attributesOf(sample),
    asDouble: sample.value
  }))
  if (kind === "gauge") return { ...common, gauge: { dataPoints } }
  return { ...common, sum: { aggregationTemporality: CUMULATIVE, isMonotonic: true, dataPoints } }
}
