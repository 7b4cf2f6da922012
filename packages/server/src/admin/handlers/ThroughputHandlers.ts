/** The admin handler that collects the traffic counters of all nodes. The console polls it, so it avoids a whole scrape. */
import { Effect } from "effect"
import { NodeConfig } from "../../config/NodeConfig.ts"
import { MetadataStore } from "../../metadata/MetadataStore.ts"
import { makeCallNode, type NoResponse } from "../traces/OtherNodes.ts"
import { makeOwnTraffic, type Totals } from "../traces/OwnTraffic.ts"

const TIMEOUT_MS = 2_000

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
