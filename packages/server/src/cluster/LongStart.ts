/** A node serves only once its cluster has registered it. Where that takes long, the log says what it waits for, once. */
import { Effect } from "effect"
import type { NodeConfigShape } from "../config/NodeConfig.ts"
import { PeerSwitch } from "../peer/PeerSwitch.ts"
import { Peers } from "../peer/Peers.ts"

/** Several times the longest pause between two attempts to connect. */
const PATIENCE_MS = 4_000

const named = (nodes: ReadonlyArray<number>): string => `${nodes.length === 1 ? "node" : "nodes"} ${nodes.join(", ")}`

/** Completes as `registered` does. */
export const explainLongStart = Effect.fnUntraced(function* (
  { nodeId, peers = [] }: NodeConfigShape,
  registered: Effect.Effect<void>
) {
  if ((yield* Effect.timeoutOption(registered, PATIENCE_MS))._tag === "Some") return
  const { isConnected } = yield* Peers
  const { senders } = yield* PeerSwitch
  const others = peers.map(({ node }) => node).filter((node) => node !== nodeId)
  const oneWay = others.filter((node) => isConnected(node) && !senders.has(node))
  const away = others.filter((node) => !isConnected(node))
  if (oneWay.length > 0) {
    yield* Effect.logWarning(
      `This node reaches ${named(oneWay)}, but is not reached from there, and does not serve. If its address has changed, restart every node whose --peer names the old one with the new one.`
    )
  } else if (away.length > 0) {
    yield* Effect.logInfo(`This node serves when a majority of the voters is there; still missing: ${named(away)}.`)
  }
  yield* registered
})
