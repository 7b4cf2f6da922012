/** Computes the cluster's throughput from two samples of its nodes' counters. */
import type { Throughput } from "@chronik-effect/core/admin/ThroughputRpcs.ts"

type Nodes = (typeof Throughput.successSchema.Type)["nodes"]

const COUNTERS = ["recordsIn", "bytesIn", "bytesOut"] as const

export interface Rates extends Readonly<Record<(typeof COUNTERS)[number], number>> {
  /** The number of nodes that the rates include. */
  readonly nodes: number
  /** The upper bound of the bucket that has the p99, or undefined if there was no request. */
  readonly produceP99Ms: number | undefined
}

/** Returns rates per second. It leaves out a node that lacks one of the samples, or whose counters have restarted. */
export function ratesOf(before: Nodes, now: Nodes): Rates {
  const sums = { nodes: 0, recordsIn: 0, bytesIn: 0, bytesOut: 0 }
  const buckets = new Map<number, number>()
  for (const { node, totals } of now) {
    const then = before.find((one) => one.node === node)?.totals
    if (then === undefined || totals.clockMs <= then.clockMs || COUNTERS.some((name) => totals[name] < then[name]))
      continue
    sums.nodes++
    for (const name of COUNTERS) sums[name] += ((totals[name] - then[name]) * 1_000) / (totals.clockMs - then.clockMs)
    for (const [at, { atMostMs, requests }] of totals.produceDurations.entries()) {
      buckets.set(atMostMs, (buckets.get(atMostMs) ?? 0) + requests - (then.produceDurations[at]?.requests ?? 0))
    }
  }
  let rank = 0.99 * [...buckets.values()].reduce((sum, requests) => sum + requests, 0)
  for (const [atMostMs, requests] of buckets) {
    if (requests > 0 && requests >= rank) return { ...sums, produceP99Ms: atMostMs }
    rank -= requests
  }
  return { ...sums, produceP99Ms: undefined }
}
