/**
 * Startup of a cluster member whose write-ahead log, checkpoint or metadata is damaged.
 *
 * The node asks the cluster whether the other nodes have all of its data (`core/metadata/Rebuild`). If they do, it
 * moves its files aside and rejoins the same cluster with an empty directory (`storage/directory/DamagedFiles`). If
 * not, the files stay and startup fails.
 */
import type { Obstacle } from "@chronik-effect/core/metadata/Rebuild.ts"
import type { PeerAddress } from "@chronik-effect/core/peer/PeerMessage.ts"
import { Clock, Data, Effect, Schedule } from "effect"
import { MetadataUnreadable } from "../metadata/RaftRecovery.ts"
import { Peers } from "../peer/Peers.ts"
import { replaceNodeFile } from "../storage/directory/NodeFile.ts"
import { NodeIdentity } from "../storage/directory/NodeIdentity.ts"
import { CheckpointLost } from "../storage/manifest/Checkpoint.ts"
import { WalCorrupt } from "../storage/wal/Wal.ts"
import { SelfIdentity } from "./ClusterBootstrap.ts"
import { readClusterFile, writeClusterFile } from "./ClusterFile.ts"
import { type RebuildResponse, requestRebuildPlan } from "./RebuildPlans.ts"
import { writeRebuildNote } from "./RebuildProgress.ts"

export class RebuildRejected extends Data.TaggedError("RefillRefused")<{
  readonly damage: string
  readonly reason: string
}> {
  override get message() {
    return (
      `${this.damage} This node cannot be rebuilt from the cluster, so its files stay in place. ${this.reason} ` +
      '"chronik-effect salvage" copies its intact records to a directory that starts as a single node.'
    )
  }
}

/**
 * How long to wait for the cluster's approval. It is long enough for the other nodes to start after a power failure.
 */
const TIMEOUT_MS = 30_000
const PAUSE_MS = 200

const waiting = (reason: string): Obstacle => ({ reason, isFinal: false })
const NO_CONTROLLER = waiting(
  "No controller has responded. Check that a majority of the voters, not counting this node, is up and runs " +
    "this release, and that --peer lists them. Then start this node again."
)

/**
 * Describes the damage that an error proves. Returns undefined for an error that proves none, such as an operating
 * system error or an unknown format.
 */
export const damageOf = (error: unknown): string | undefined => {
  if (error instanceof WalCorrupt || error instanceof MetadataUnreadable) return error.damage
  return error instanceof CheckpointLost ? error.damage : undefined
}

/**
 * Replaces the damaged directory once the cluster agrees. This needs the directory lock and the peer port, so the
 * failed startup must have released both.
 */
export const abandonDirectory = Effect.fnUntraced(function* (
  directory: string,
  configured: ReadonlyArray<PeerAddress>,
  damage: string
) {
  const identity = yield* NodeIdentity
  const { nodeId: node, directoryId } = identity
  const file = yield* readClusterFile(directory, node)
  const clusterId = file?.clusterId ?? identity.clusterId
  const own = yield* SelfIdentity
  own.current = { ...own.current, clusterId, holdsMetadata: true, founders: undefined }
  const links = yield* Peers
  links.setClusterId(clusterId)
  yield* Effect.logWarning(`${damage} Checking whether this node can be rebuilt from the other nodes.`)
  const { offset, streams } = yield* awaitApproval(configured, damage)
  // Write a cluster file if there is none, so that the emptied node joins its cluster instead of creating a new one.
  // The file is missing on a node that started out standalone.
  if (file === undefined) yield* writeClusterFile(directory, { clusterId, voters: [{ node, directoryId }] })
  yield* writeRebuildNote(directory, directoryId, { damage, clusterId, offset, streams })
  yield* replaceNodeFile(directory, identity)
  yield* Effect.logWarning(
    "The other nodes have all records. This node is moving its files aside and will rejoin with an empty disk."
  )
})

const awaitApproval = Effect.fnUntraced(function* (configured: ReadonlyArray<PeerAddress>, damage: string) {
  const { nodeId, directoryId } = yield* NodeIdentity
  const links = yield* Peers
  const startNanos = yield* Clock.monotonicTimeNanos
  const peers = new Map(configured.map((peer) => [peer.node, peer]))
  /** The time on the controller's clock when it first responded, for each term. */
  const firstResponseMs = new Map<number, number>()
  const isConfirmed = ({ control }: RebuildResponse): boolean => {
    if (control === null) return false
    return control.confirmedMs > firstResponseMs.getOrInsert(control.term, control.nowMs)
  }
  const ask = Effect.gen(function* () {
    const others = [...peers.values()].filter(({ node }) => node !== nodeId)
    links.reach(others)
    const asked = yield* Effect.forEach(others, ({ node }) => requestRebuildPlan(node, directoryId), {
      concurrency: "unbounded"
    })
    const responses = asked.filter((response) => response !== undefined)
    for (const peer of responses.flatMap(({ peers }) => peers)) peers.getOrInsert(peer.node, peer)
    const controller = responses.find(isConfirmed)
    const obstacle = controller === undefined ? NO_CONTROLLER : obstacleOf(controller, responses)
    if (obstacle === null) return controller!
    const waitedMs = Number((yield* Clock.monotonicTimeNanos) - startNanos) / 1e6
    if (obstacle.isFinal || waitedMs >= TIMEOUT_MS)
      return yield* new RebuildRejected({ damage, reason: obstacle.reason })
    return undefined
  })
  const approval = yield* Effect.repeat(ask, { while: (one) => one === undefined, schedule: Schedule.spaced(PAUSE_MS) })
  // The schedule never ends, so only an approval ends the repetition.
  return approval!
})

const obstacleOf = (controller: RebuildResponse, responses: ReadonlyArray<RebuildResponse>): Obstacle | null => {
  for (const source of controller.sources) {
    const response = responses.find(({ node }) => node === source)
    if (response === undefined) {
      return waiting(
        `Node ${source} has not confirmed that its replicas are healthy. Check that it runs this release and can be reached, then start this node again.`
      )
    }
    // Keep waiting instead of giving up, because the source node's metadata may be older than the controller's.
    if (response.obstacle !== null) return waiting(response.obstacle.reason)
  }
  return controller.obstacle
}
