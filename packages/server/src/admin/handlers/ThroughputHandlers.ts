/** The admin handler that collects the traffic counters of all nodes. The console polls it, so it avoids a whole scrape. */
import { Effect } from "effect"
import { FOLLOWER_TIMEOUT_MS, makeCallNode } from "../traces/OtherNodes.ts"
import { makeOwnTraffic } from "../traces/OwnTraffic.ts"
import { makeAskNodes } from "./AllNodes.ts"

export const throughputHandlers = Effect.gen(function* () {
  const [ownTraffic, askNodes, callNode] = [yield* makeOwnTraffic, yield* makeAskNodes, yield* makeCallNode]
  const asked = askNodes({
    own: ownTraffic(),
    other: (node, ms) => callNode(node, { _tag: "OwnTraffic", payload: {} }, ms),
    timeoutMs: FOLLOWER_TIMEOUT_MS
  })
  return {
    Throughput: () =>
      Effect.map(asked, ({ nodes, missing }) => ({
        nodes: nodes.map(({ node, ...totals }) => ({ node, totals })).sort((a, b) => a.node - b.node),
        missing
      }))
  }
})
