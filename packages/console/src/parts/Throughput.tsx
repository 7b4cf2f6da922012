/**
 * The throughput and latency tiles for the connected node. They are computed from the growth of the node's counters
 * between two samples.
 */
import { useRef } from "preact/hooks"
import type { Success } from "../api/Calls.ts"
import { useCall } from "../api/Hooks.ts"
import { bytes, formatDuration, short } from "../Format.ts"
import { Chart, useHistory } from "./Chart.tsx"

const POLL_MS = 2_000

type Metrics = Success<"Metrics">
type Sample = Metrics["metrics"][number]["samples"][number]

const samplesOf = (
  snapshot: Metrics,
  name: string,
  labels: Readonly<Record<string, string>> = {}
): ReadonlyArray<Sample> =>
  (snapshot.metrics.find((metric) => metric.name === name)?.samples ?? []).filter((sample) =>
    Object.entries(labels).every(([label, value]) => sample.labels[label] === value)
  )

const sumOf = (snapshot: Metrics, name: string): number =>
  samplesOf(snapshot, name).reduce((sum, { value }) => sum + value, 0)

/** Returns a counter's rate per second, or undefined for the first sample. */
export function rateOf(before: Metrics | undefined, now: Metrics, name: string): number | undefined {
  if (before === undefined || now.atMs <= before.atMs) return undefined
  return Math.max(0, ((sumOf(now, name) - sumOf(before, name)) / (now.atMs - before.atMs)) * 1_000)
}

/**
 * Estimates a quantile of the values that a histogram recorded between two samples. Returns the upper bound of the
 * quantile's bucket, in the metric's unit.
 */
export function quantileOf(
  before: Metrics | undefined,
  now: Metrics,
  name: string,
  labels: Readonly<Record<string, string>>,
  quantile: number
): number | undefined {
  const [then] = before === undefined ? [] : samplesOf(before, name, labels)
  const [sample] = samplesOf(now, name, labels)
  if (sample?.buckets === undefined || before === undefined) return undefined
  const grown = sample.buckets.map(({ atMost, count }, i) => ({
    atMost,
    count: count - (then?.buckets?.[i]?.count ?? 0)
  }))
  const all = grown.at(-1)!.count
  if (all <= 0) return undefined
  const found = grown.find(({ count }) => count >= all * quantile)!
  return found.atMost ?? grown.at(-2)?.atMost ?? undefined
}

/** Returns the previous sample. */
function usePrevious(snapshot: Metrics | undefined): Metrics | undefined {
  const kept = useRef<{ now: Metrics | undefined; before: Metrics | undefined }>({ now: undefined, before: undefined })
  if (snapshot !== undefined && snapshot !== kept.current.now)
    kept.current = { now: snapshot, before: kept.current.now }
  return kept.current.before
}

interface TileProps {
  readonly name: string
  readonly value: number | undefined
  readonly atMs: number
  readonly text: (value: number) => string
}

function Tile({ name, value, atMs, text }: TileProps) {
  const points = useHistory(`pulse ${name}`, value, atMs)
  const shown = value ?? points.at(-1)?.value
  return (
    <div>
      <h2>{name}</h2>
      <p>{shown === undefined ? "–" : text(shown)}</p>
      <Chart points={points} label={`${name} over time`} text={text} height={36} isSmall />
    </div>
  )
}

export function Throughput() {
  const { value: inbound, error } = useCall("Metrics", { search: "chronik_in_" }, POLL_MS)
  const { value: outbound } = useCall("Metrics", { search: "chronik_out_bytes" }, POLL_MS)
  const { value: requests } = useCall("Metrics", { search: "chronik_request_duration" }, POLL_MS)
  const [inboundBefore, outboundBefore, requestsBefore] = [
    usePrevious(inbound),
    usePrevious(outbound),
    usePrevious(requests)
  ]
  const p99 =
    requests && quantileOf(requestsBefore, requests, "chronik_request_duration_seconds", { api: "Produce" }, 0.99)
  const rate = (before: Metrics | undefined, now: Metrics | undefined, name: string) => now && rateOf(before, now, name)
  const perSecond = (unit: (value: number) => string) => (value: number) => `${unit(value)}/s`
  if (error?.tag === "Forbidden") return null
  return (
    <section class="pulse" aria-label="This node's throughput">
      <Tile
        name="Records in"
        value={rate(inboundBefore, inbound, "chronik_in_records_total")}
        atMs={inbound?.atMs ?? 0}
        text={perSecond(short)}
      />
      <Tile
        name="Bytes in"
        value={rate(inboundBefore, inbound, "chronik_in_bytes_total")}
        atMs={inbound?.atMs ?? 0}
        text={perSecond(bytes)}
      />
      <Tile
        name="Bytes out"
        value={rate(outboundBefore, outbound, "chronik_out_bytes_total")}
        atMs={outbound?.atMs ?? 0}
        text={perSecond(bytes)}
      />
      <Tile
        name="Produce p99"
        value={p99 === undefined ? undefined : p99 * 1_000}
        atMs={requests?.atMs ?? 0}
        text={formatDuration}
      />
    </section>
  )
}
