/** Logs the reason for a slow startup, whenever it changes. A node serves clients only after its cluster has registered it. */
import { nodeList } from "@chronik-effect/core/text/Plural.ts"
import { Effect } from "effect"
import type { NodeConfigShape } from "../config/NodeConfig.ts"
import { MetadataLog } from "../metadata/MetadataLog.ts"
import { PeerSwitch } from "../peer/PeerSwitch.ts"
import { Peers } from "../peer/Peers.ts"

/**
 * How long startup may take before the reason is logged: several times the longest pause between two attempts to
 * connect.
 */
const LOG_DELAY_MS = 4_000

interface Reason {
  readonly level: "Info" | "Warn"
  readonly message: string
}

const warning = (message: string): Reason => ({ level: "Warn", message })

const findReason = Effect.fnUntraced(function* ({ nodeId, peers = [] }: NodeConfigShape) {
  const { isConnected } = yield* Peers
  const { senders } = yield* PeerSwitch
  const { voters } = (yield* MetadataLog).quorum().configuration
  const listed = peers.map(({ node }) => node)
  // A new directory knows no voters yet.
  const needed = voters.length === 0 ? listed : voters.map(({ node }) => node)
  const others = needed.filter((node) => node !== nodeId).sort((a, b) => a - b)
  const oneWay = others.filter((node) => isConnected(node) && !senders.has(node))
  const down = others.filter((node) => !isConnected(node))
  const changed = voters.filter(
    ({ node, directoryId }) => (senders.get(node)?.directoryId ?? directoryId) !== directoryId
  )
  if (changed.length > 0) {
    return warning(
      `The data directory of ${nodeList(changed.map(({ node }) => node))} is not the one that this node knows. The ` +
        "cluster needs a majority of the directories that its voters last used. Check --data-dir and the volumes."
    )
  }
  if (voters.length === 0 && down.length === 0 && oneWay.length === 0) {
    return warning(
      "This node's data directory is new, and no controller has admitted it yet. A new node needs " +
        '"chronik-effect cluster add-node". If existing nodes have started on new directories, the cluster may have ' +
        "lost its majority: start them on their previous directories."
    )
  }
  const unlisted = down.filter((node) => !listed.includes(node))
  const advice =
    unlisted.length === 0
      ? ""
      : ` Add ${nodeList(unlisted)} to --peer. If the other voters are lost for good, see "chronik-effect cluster recover".`
  const waiting =
    down.length === 0 ? "" : ` Still waiting for ${nodeList(down)}, which this node cannot reach.${advice}`
  if (oneWay.length > 0) {
    return warning(
      `This node can connect to ${nodeList(oneWay)} but receives no connection in return, so it cannot serve clients ` +
        "yet. If its address has changed, the other nodes follow it within a minute, or log why they do not. " +
        `Otherwise, check their --peer lists and the firewall.${waiting}`
    )
  }
  const message =
    down.length > 0
      ? `This node will serve clients when a majority of the voters is up, and it reaches their controller.${waiting}`
      : "This node is connected to all voters, and will serve clients when a controller has registered it. That takes " +
        "several fsyncs on each voter, so slow disks delay it."
  return { level: "Info", message } satisfies Reason
})

/** Waits for `registered`, and logs the reason if that takes long. */
export const explainSlowStartup = Effect.fnUntraced(function* (
  config: NodeConfigShape,
  registered: Effect.Effect<void>
) {
  let logged = ""
  while ((yield* Effect.timeoutOption(registered, LOG_DELAY_MS))._tag === "None") {
    const { level, message } = yield* findReason(config)
    if (message !== logged) yield* Effect.logWithLevel(level)(message)
    logged = message
  }
})
