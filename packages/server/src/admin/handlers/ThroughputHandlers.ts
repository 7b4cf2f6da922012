/** The admin handler that collects the traffic counters of all nodes. The console polls it, so it avoids a whole scrape. */
import type { TrafficTotals } from "@chronik-effect/core/admin/ThroughputRpcs.ts"
import { apiName } from "@chronik-effect/core/protocol/ApiKeys.ts"
import { Effect } from "effect"
import { NodeConfig } from "../../config/NodeConfig.ts"
import { monotonicMicros } from "../../io/process/EventLoopTick.ts"
import { MetadataStore } from "../../metadata/MetadataStore.ts"
import { type MeasureSet, Measures } from "../../observe/Measures.ts"
import { Partitions } from "../../replication/Partitions.ts"
import { makeCallNode, type NoResponse } from "../traces/OtherNodes.ts"

const TIMEOUT_MS = 2_000

type Totals = typeof TrafficTotals.Type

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

export const throughputHandlers = Effect.gen(function* () {
  const { nodeId } = yield* NodeConfig
  const { image } = yield* MetadataStore
  const [ownTraffic, callNode] = [yield* makeOwnTraffic, yield* makeCallNode]
  const ask = (node: number): Effect.Effect<Totals, NoResponse> =>
    node === nodeId ? ownTraffic() : callNode(node, { _tag: "OwnTraffic", payload: {} }, TIMEOUT_MS)
  return {
    Throughput: Effect.fnUntraced(function* () {
      const all = yield* Effect.forEach(
        [...new Set([nodeId, ...image().brokers.keys()])].sort((a, b) => a - b),
        (node) =>
          Effect.match(ask(node), {
            onSuccess: (totals) => ({ node, totals }),
            onFailure: ({ message }) => ({ node, problem: message })
          }),
        { concurrency: "unbounded" }
      )
      return { nodes: all.filter((one) => "totals" in one), missing: all.filter((one) => "problem" in one) }
    })
  }
})
