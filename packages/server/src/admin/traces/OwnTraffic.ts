/** Reads this node's traffic counters, for its own admin port and for other nodes. */
import type { TrafficTotals } from "@chronik-effect/core/admin/ThroughputRpcs.ts"
import { apiName } from "@chronik-effect/core/protocol/ApiKeys.ts"
import { Effect } from "effect"
import { monotonicMicros } from "../../io/process/EventLoopTick.ts"
import { type MeasureSet, Measures } from "../../observe/Measures.ts"
import { Partitions } from "../../replication/Partitions.ts"

export type Totals = typeof TrafficTotals.Type

/** Runs without a pause, because a partition that is removed in between would be counted twice or not at all. */
function totalsOf(measures: MeasureSet, partitions: Partitions["Service"]): Totals {
  let [recordsIn, bytesIn] = [measures.pastRecords, measures.pastBytes]
  for (const partition of partitions.all()) {
    recordsIn += partition.appendedRecords
    bytesIn += partition.appendedBytes
  }
  const micros = measures.requests().find(([key]) => apiName(key) === "Produce")?.[1]
  const produceDurations =
    micros === undefined
      ? []
      : Array.from(micros.counts, (requests, at) => ({ atMostMs: 2 ** (micros.lowestLog2 + at) / 1_000, requests }))
  return { clockMs: monotonicMicros() / 1_000, recordsIn, bytesIn, bytesOut: measures.fetchedBytes, produceDurations }
}

export const makeOwnTraffic = Effect.gen(function* () {
  const [measures, partitions] = [yield* Measures, yield* Partitions]
  return (): Effect.Effect<Totals> => Effect.sync(() => totalsOf(measures, partitions))
})
