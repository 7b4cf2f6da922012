/** Derives the conditions of a node's host, settings and peers, which no other component owns. */
import { conditionOf } from "@chronik-effect/core/conditions/Conditions.ts"
import type { NodeReason } from "@chronik-effect/core/conditions/NodeConditions.ts"
import { clientAuthOf } from "@chronik-effect/core/config/ListenerConfig.ts"
import { awaitingFormerDirectory, lossList } from "@chronik-effect/core/metadata/DirectoryChange.ts"
import { directoryWithoutSync } from "@chronik-effect/platform/files/DirectorySync.ts"
import { MEMORY, MEMORY_BYTES_MIN } from "@chronik-effect/platform/memory/MemoryBudgets.ts"
import { shellWord } from "@chronik-effect/platform/terminal/ShellWord.ts"
import { Clock, Effect } from "effect"
import { usesSasl } from "../config/Listeners.ts"
import { NodeConfig, type NodeConfigShape } from "../config/NodeConfig.ts"
import { isOpenToAll } from "../io/disk/FileAccess.ts"
import { hasWeakSync } from "../io/disk/FileSyncs.ts"
import { MetadataStore } from "../metadata/MetadataStore.ts"
import { deriveConditions, NodeHealth } from "../observe/NodeHealth.ts"
import { Peers } from "../peer/Peers.ts"
import { ClusterHost } from "./ClusterHost.ts"

/** A container runtime may round the limit down to whole pages, or count in megabytes. */
const MEMORY_SHARE_MIN = 0.95

/** Derives the conditions, and logs those that already hold. */
const deriveAndLog = (source: () => ReadonlyArray<NodeReason>) =>
  Effect.andThen(
    deriveConditions(source),
    Effect.suspend(() => Effect.forEach(source(), (reason) => Effect.logWarning(conditionOf(reason).message)))
  )

const restrictsClients = ({ broker, listeners }: NodeConfigShape): boolean =>
  Boolean(broker.text("authorizer.class.name")) ||
  listeners.some((listener) => usesSasl(listener.protocol) || clientAuthOf(broker, listener) !== "none")

function* hostConditions(config: NodeConfigShape): Iterable<NodeReason> {
  const { dataDir, durability, gate } = config
  const unsynced = directoryWithoutSync()
  if (unsynced !== undefined) yield { _tag: "sync-unsupported", by: "file-system", directory: unsynced }
  if (durability === "durable" && hasWeakSync()) yield { _tag: "sync-unsupported", by: "runtime" }
  if (MEMORY.totalBytes < MEMORY_SHARE_MIN * MEMORY_BYTES_MIN)
    yield { _tag: "memory-low", bytes: MEMORY.totalBytes, bytesMin: MEMORY_BYTES_MIN }
  // An older release may have created the directory with these permissions, and no release changes them.
  if (durability !== "ephemeral" && restrictsClients(config) && isOpenToAll(dataDir, "wal"))
    yield { _tag: "directory-exposed", directory: dataDir, command: `chmod o-rwx ${shellWord(dataDir)}` }
  if (gate?.isReady === false && gate.failure !== undefined) yield { _tag: "apply-failing", ...gate.failure }
}

/** Run it after the startup has bound its ports and created files. Only an attempt shows that a directory cannot be synced. */
export const deriveHostConditions = Effect.gen(function* () {
  const config = yield* NodeConfig
  yield* deriveAndLog(() => [...hostConditions(config)])
  if (config.liveStores.inUse.size === 0) return
  const { certificateConditions } = yield* Effect.promise(() => import("../network/CertificateConditions.ts"))
  const clock = yield* Clock.Clock
  yield* deriveAndLog(() => certificateConditions(config.liveStores, clock.currentTimeMillisUnsafe()))
})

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
