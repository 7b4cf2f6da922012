/** The admin handlers that collect the load, metrics, fibers and events of all nodes. */
import type { Input } from "@chronik-effect/core/admin/AdminRpcs.ts"
import { Effect } from "effect"
import { NodeConfig } from "../../config/NodeConfig.ts"
import { FOLLOWER_TIMEOUT_MS, makeCallNode } from "../traces/OtherNodes.ts"
import { makeAskNodes } from "./AllNodes.ts"
import { checkKinds } from "./EventHandlers.ts"
import { ownViews } from "./OwnViews.ts"

const VIEWS = { sinceFormat: 21, timeoutMs: FOLLOWER_TIMEOUT_MS }
/** For its groups' lag, the other node asks others in turn, and may wait for one that is down. */
const METRICS_TIMEOUT_MS = 2 * FOLLOWER_TIMEOUT_MS

export const wholeClusterHandlers = Effect.gen(function* () {
  const [{ nodeId }, views] = [yield* NodeConfig, yield* ownViews]
  const [askNodes, callNode] = [yield* makeAskNodes, yield* makeCallNode]
  return {
    ClusterLoad: ({ oneNode }: Input<"ClusterLoad">) =>
      askNodes({
        ...VIEWS,
        oneNode,
        own: views.OwnLoad(),
        other: (node, ms) => callNode(node, { _tag: "OwnLoad", payload: {} }, ms)
      }),
    ClusterMetrics: ({ oneNode, ...payload }: Input<"ClusterMetrics">) =>
      askNodes({
        ...VIEWS,
        timeoutMs: METRICS_TIMEOUT_MS,
        oneNode,
        own: views.OwnMetrics(payload),
        other: (node, ms) => callNode(node, { _tag: "OwnMetrics", payload }, ms)
      }),
    ClusterFibers: ({ oneNode, ...payload }: Input<"ClusterFibers">) =>
      askNodes({
        ...VIEWS,
        oneNode,
        own: views.OwnFibers(payload),
        other: (node, ms) => callNode(node, { _tag: "OwnFibers", payload }, ms)
      }),
    ClusterEvents: ({ oneNode, kinds, last = 0, after }: Input<"ClusterEvents">) => {
      const payloadOf = (node: number) => ({ kinds, last, after: after?.find((one) => one.node === node) })
      const asked = askNodes({
        ...VIEWS,
        oneNode,
        own: views.OwnEvents(payloadOf(nodeId)),
        other: (node, ms) => callNode(node, { _tag: "OwnEvents", payload: payloadOf(node) }, ms)
      })
      return Effect.andThen(checkKinds(kinds), asked)
    }
  }
})
