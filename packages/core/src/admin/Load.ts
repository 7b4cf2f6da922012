/**
 * Computes the load of nodes between two snapshots of their metrics: rates, and percentiles for that interval.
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

/** The metrics that a load is computed from. */
export const LOAD_METRICS: ReadonlyArray<string> = [
  ..."in_records_total in_bytes_total out_bytes_total request_errors_total request_duration_seconds".split(" "),
  ..."connections partitions_led partitions_under_replicated partitions_offline replica_lag_records_max".split(" "),
  ..."group_lag_records group_lag_unknown_partitions group_lag_records_unnamed".split(" "),
  ..."wal_sync_seconds event_loop_delay_seconds".split(" ")
]
  .map((name) => `chronik_${name}`)
  .concat("process_cpu_seconds_total", "process_resident_memory_bytes")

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

const secondsBetween = (before: MetricsSnapshot, now: MetricsSnapshot): number =>
  Math.max(0.001, (now.atMs - before.atMs) / 1_000)

export const loadBetween = (before: MetricsSnapshot, now: MetricsSnapshot): Load => {
  const seconds = secondsBetween(before, now)
  const rate = (name: string) => Math.max(0, sumOf(now, name) - sumOf(before, name)) / seconds
  const grown = (name: string) => samplesOf(now, name).map((sample) => histogramDelta(samplesOf(before, name), sample))
  const ms = (sample: Sample | undefined, share: number) => (sample === undefined ? 0 : 1_000 * quantile(sample, share))
  const [sync] = grown("chronik_wal_sync_seconds")
  const [loop] = grown("chronik_event_loop_delay_seconds")
  return {
    seconds,
    recordsInPerSecond: rate("chronik_in_records_total"),
    bytesInPerSecond: rate("chronik_in_bytes_total"),
    bytesOutPerSecond: rate("chronik_out_bytes_total"),
    apis: apisOf([[before, now]]),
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

type Pair = readonly [before: MetricsSnapshot, now: MetricsSnapshot]

/** Adds up the nodes' histograms of each API, as rates, because the nodes' intervals differ. */
function apisOf(pairs: ReadonlyArray<Pair>): ReadonlyArray<ApiLoad> {
  const name = "chronik_request_duration_seconds"
  const grown = pairs.flatMap(([before, now]) =>
    samplesOf(now, name).map((sample) => ({
      ...histogramDelta(samplesOf(before, name), sample),
      seconds: secondsBetween(before, now)
    }))
  )
  const active = grown.filter(({ value }) => value > 0)
  return Array.from(
    Map.groupBy(active, ({ labels }) => labels.api ?? ""),
    ([api, samples]) => {
      const rate = (of: (sample: Sample) => number) => samples.reduce((sum, one) => sum + of(one) / one.seconds, 0)
      const buckets = (samples[0]!.buckets ?? []).map(({ atMost }, i) => ({
        atMost,
        count: rate((sample) => sample.buckets?.[i]?.count ?? 0)
      }))
      const all = { labels: {}, value: rate(({ value }) => value), buckets }
      return { api, perSecond: all.value, p50Ms: 1_000 * quantile(all, 0.5), p99Ms: 1_000 * quantile(all, 0.99) }
    }
  ).sort((a, b) => b.perSecond - a.perSecond)
}

/** Returns the total of several nodes. The percentiles of the disk and the event loop are those of the worst node. */
export function loadOfAll(pairs: ReadonlyArray<Pair>): Load {
  const loads = pairs.map(([before, now]) => loadBetween(before, now))
  type Figure = Exclude<keyof Load, "apis" | "lags">
  const sum = (name: Figure): number => loads.reduce((total, load) => total + load[name], 0)
  const max = (name: Figure): number => Math.max(0, ...loads.map((load) => load[name]))
  // While its coordinator moves, two nodes can report a group.
  const lags = loads.flatMap((load) => load.lags).sort((a, b) => b.records - a.records)
  return {
    seconds: max("seconds"),
    recordsInPerSecond: sum("recordsInPerSecond"),
    bytesInPerSecond: sum("bytesInPerSecond"),
    bytesOutPerSecond: sum("bytesOutPerSecond"),
    apis: apisOf(pairs),
    errorsPerSecond: sum("errorsPerSecond"),
    connections: sum("connections"),
    partitionsLed: sum("partitionsLed"),
    underReplicated: sum("underReplicated"),
    offline: sum("offline"),
    lags: Array.from(Map.groupBy(lags, ({ group }) => group).values(), ([largest]) => largest!),
    replicaLagRecords: max("replicaLagRecords"),
    loopDelayP99Ms: max("loopDelayP99Ms"),
    syncP50Ms: max("syncP50Ms"),
    syncP99Ms: max("syncP99Ms"),
    syncsPerSecond: sum("syncsPerSecond"),
    cpuShare: sum("cpuShare"),
    memoryBytes: sum("memoryBytes")
  }
}
