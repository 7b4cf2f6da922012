/** Derives the conditions of a node as a member of its cluster: its former directory, and its connections to its peers. */
import { awaitingFormerDirectory, lossList } from "@chronik-effect/core/metadata/DirectoryChange.ts"
import { Effect } from "effect"
import { NodeConfig } from "../config/NodeConfig.ts"
import { MetadataStore } from "../metadata/MetadataStore.ts"
import { deriveConditions, NodeHealth } from "../observe/NodeHealth.ts"
import { Peers } from "../peer/Peers.ts"
import { ClusterHost } from "./ClusterHost.ts"
import { deriveAndLog } from "./HostConditions.ts"

/** Run it after the node has registered with its cluster. */
export const deriveMemberConditions = Effect.gen(function* () {
  const host = yield* ClusterHost
  const { acceptedLoss } = yield* NodeConfig
  const { image } = yield* MetadataStore
  const health = yield* NodeHealth
  const peers = yield* Peers
  yield* deriveAndLog(() => {
    const offline = awaitingFormerDirectory(image(), host)
    return offline.length === 0 ? [] : [{ _tag: "former-directory-needed", partitions: lossList(offline) }]
  })
  if (acceptedLoss !== undefined) yield* deriveAndLog(() => [{ _tag: "data-loss-accepted" }])
  // A node that is down is a condition of its own. Without a controller, this node cannot tell which nodes are running.
  const isRunning = (peer: number): boolean =>
    !health.has("no-controller") &&
    image()
      .liveBrokers()
      .some(({ nodeId }) => nodeId === peer)
  yield* deriveConditions(() => peers.outages().filter(({ _tag, peer }) => _tag === "peer-rejected" || isRunning(peer)))
})
