/**
 * Computes a node's load between two snapshots of its metrics: rates, and percentiles for that interval.
 *
 * Percentiles are as precise as the histograms, whose buckets are powers of two. Within a bucket, they are interpolated
 * linearly.
 */
import type { Metric } from "./NodeRpcs.ts"

export interface MetricsSnapshot {
  readonly atMs: number
  readonly metrics: ReadonlyArray<Metric>
}

type Sample = Metric["samples"][number]

export interface ApiLoad {
  readonly api: string
  readonly perSecond: number
  readonly p50Ms: number
  readonly p99Ms: number
}

export interface Load {
  readonly seconds: number
  readonly recordsInPerSecond: number
  readonly bytesInPerSecond: number
  readonly bytesOutPerSecond: number
  /** The APIs that received requests, busiest first. */
  readonly apis: ReadonlyArray<ApiLoad>
  readonly errorsPerSecond: number
  readonly connections: number
  readonly partitionsLed: number
  readonly underReplicated: number
  readonly offline: number
  /** The lag of each group that the node coordinates, largest first. `isPartial` marks a lower bound. */
  readonly lags: ReadonlyArray<{ readonly group: string; readonly records: number; readonly isPartial?: boolean }>
  readonly replicaLagRecords: number
  readonly loopDelayP99Ms: number
  readonly syncP50Ms: number
  readonly syncP99Ms: number
  readonly syncsPerSecond: number
  /** CPU usage as a fraction of one core. */
  readonly cpuShare: number
  readonly memoryBytes: number
}

const samplesOf = ({ metrics }: MetricsSnapshot, name: string): ReadonlyArray<Sample> =>
  metrics.find((metric) => metric.name === name)?.samples ?? []

const sumOf = (snapshot: MetricsSnapshot, name: string): number =>
  samplesOf(snapshot, name).reduce((sum, { value }) => sum + value, 0)

const isSame = (a: Sample, b: Sample): boolean =>
  Object.entries(a.labels).every(([name, value]) => b.labels[name] === value)

/** Returns the growth of a histogram since the earlier snapshot. */
const histogramDelta = (before: ReadonlyArray<Sample>, now: Sample): Sample => {
  const old = before.find((sample) => isSame(now, sample))
  if (old === undefined) return now
  const buckets = (now.buckets ?? []).map(({ atMost, count }, i) => ({
    atMost,
    count: count - (old.buckets?.[i]?.count ?? 0)
  }))
  return { labels: now.labels, value: now.value - old.value, sum: (now.sum ?? 0) - (old.sum ?? 0), buckets }
}

/** Returns a quantile in the histogram's unit, or 0 if the histogram is empty. */
export const quantile = ({ value: total, buckets = [] }: Sample, share: number): number => {
  if (total === 0) return 0
  const wanted = total * share
  let below = 0
  let from = 0
  for (const { atMost, count } of buckets) {
    if (count >= wanted && count > below) {
      return atMost === null ? from : from + ((atMost - from) * (wanted - below)) / (count - below)
    }
    below = count
    from = atMost ?? from
  }
  return from
}

/** Adds up each group's topics. */
function lagsOf(snapshot: MetricsSnapshot): Load["lags"] {
  const byGroup = (name: string) => Map.groupBy(samplesOf(snapshot, name), ({ labels }) => labels.group ?? "")
  const known = byGroup("chronik_group_lag_records")
  const unknown = byGroup("chronik_group_lag_unknown_partitions")
  // The metric does not say to which groups its omitted topics belong.
  const isCut = sumOf(snapshot, "chronik_group_lag_records_unnamed") > 0
  return Array.from(new Set([...known.keys(), ...unknown.keys()]), (group) => ({
    group,
    records: (known.get(group) ?? []).reduce((sum, { value }) => sum + value, 0),
    ...((isCut || unknown.has(group)) && { isPartial: true })
  })).sort((a, b) => b.records - a.records)
}

export const loadBetween = (before: MetricsSnapshot, now: MetricsSnapshot): Load => {
  const seconds = Math.max(0.001, (now.atMs - before.atMs) / 1_000)
  const rate = (name: string) => Math.max(0, sumOf(now, name) - sumOf(before, name)) / seconds
  const grown = (name: string) => samplesOf(now, name).map((sample) => histogramDelta(samplesOf(before, name), sample))
  const ms = (sample: Sample | undefined, share: number) => (sample === undefined ? 0 : 1_000 * quantile(sample, share))
  const apis = grown("chronik_request_duration_seconds")
    .filter(({ value }) => value > 0)
    .map((sample) => ({
      api: sample.labels.api ?? "",
      perSecond: sample.value / seconds,
      p50Ms: ms(sample, 0.5),
      p99Ms: ms(sample, 0.99)
    }))
  const [sync] = grown("chronik_wal_sync_seconds")
  const [loop] = grown("chronik_event_loop_delay_seconds")
  return {
    seconds,
    recordsInPerSecond: rate("chronik_in_records_total"),
    bytesInPerSecond: rate("chronik_in_bytes_total"),
    bytesOutPerSecond: rate("chronik_out_bytes_total"),
    apis: apis.sort((a, b) => b.perSecond - a.perSecond),
    errorsPerSecond: rate("chronik_request_errors_total"),
    connections: sumOf(now, "chronik_connections"),
    partitionsLed: sumOf(now, "chronik_partitions_led"),
    underReplicated: sumOf(now, "chronik_partitions_under_replicated"),
    offline: sumOf(now, "chronik_partitions_offline"),
    lags: lagsOf(now),
    replicaLagRecords: sumOf(now, "chronik_replica_lag_records_max"),
    loopDelayP99Ms: ms(loop, 0.99),
    syncP50Ms: ms(sync, 0.5),
    syncP99Ms: ms(sync, 0.99),
    syncsPerSecond: (sync?.value ?? 0) / seconds,
    cpuShare: rate("process_cpu_seconds_total"),
    memoryBytes: sumOf(now, "process_resident_memory_bytes")
  }
}
