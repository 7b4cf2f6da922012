/**
 * A node's side of the review of its data directory (`core/metadata/DirectoryChange`): what it claims, and how it stops
 * if the cluster objects.
 *
 * Only a directory that is known to be an outdated copy is marked as unusable. Every other rejection leaves the directory
 * as it is, so that it can be used once the cause is gone.
 */
import {
  type DirectoryClaim,
  historyOf,
  type Objection,
  reviewDirectory
} from "@chronik-effect/core/metadata/DirectoryChange.ts"
import { replayAll } from "@chronik-effect/core/node/KnownHistory.ts"
import { Data, Effect } from "effect"
import { NodeConfig, type NodeConfigShape } from "../config/NodeConfig.ts"
import { MetadataStore } from "../metadata/MetadataStore.ts"
import type { SharedStore } from "../metadata/SharedStore.ts"
import { ClusterBootstrap } from "./ClusterBootstrap.ts"
import { type ClusterFile, NodeRejected, writeClusterFile } from "./ClusterFile.ts"
import { ClusterHost } from "./ClusterHost.ts"

/** Running on this directory could lose records. */
export class DirectoryRejected extends Data.TaggedError("DirectoryRejected")<{
  readonly directory: string
  readonly reason: string
}> {
  override get message() {
    return `The cluster does not accept the data directory ${this.directory}. ${this.reason}`
  }
}

/**
 * The node has last registered from another directory. A node that is starting starts over with a start count above
 * `starts`, so only a node that was already serving exits with this error.
 */
export class DirectoryReplaced extends Data.TaggedError("DirectoryReplaced")<{
  readonly directory: string
  readonly starts: number
}> {
  override get message() {
    return (
      "Another process has registered with this node's ID and another data directory. If that was a mistake, stop " +
      `that process and start this node again: the cluster then takes ${this.directory} back.`
    )
  }
}

/** The node has registered a new peer address, and starts over with a start count above `starts`. */
export class NodeMoved extends Data.TaggedError("NodeMoved")<{ readonly starts: number }> {}

/** How long a rejected node tries to read the current metadata. An outdated copy never gets it. */
const CURRENT_MS = 1_000

/** Returns this node's claim. */
export const makeClaim = Effect.fnUntraced(function* ({ log }: SharedStore) {
  const { node, directoryId, incarnation } = yield* ClusterHost
  const { durability, acceptedLoss = [] } = yield* NodeConfig
  const history = historyOf(replayAll((yield* MetadataStore).image(), log.entryAt), { node, directoryId })
  const isEphemeral = durability === "ephemeral"
  return { directoryId, incarnation, ...history, acceptedLoss, isEphemeral } satisfies DirectoryClaim
})

/** Sets or clears the flags that keep a node from starting on the directory. */
export const markDirectory = Effect.fnUntraced(function* (
  directory: string,
  mark: Pick<ClusterFile, "refused" | "removed">
) {
  const { clusterId } = yield* ClusterBootstrap
  // Only warn if the mark cannot be written. The node must still stop, and nothing else would stop a node that the
  // cluster no longer talks to.
  yield* Effect.catch(writeClusterFile(directory, { clusterId, voters: [], ...mark }), ({ message }) =>
    Effect.logWarning(`Cannot mark ${directory} as unusable. Do not start a node on it again. ${message}`)
  )
})

/** Returns the error with which the node stops after an objection. */
export const errorFor = (directory: string, objection: Objection): DirectoryReplaced | DirectoryRejected =>
  objection._tag === "Behind"
    ? new DirectoryReplaced({ directory, starts: objection.starts })
    : new DirectoryRejected({ directory, reason: objection.reason })

/**
 * Returns the error with which the node stops after the cluster has refused its incarnation. The controller
 * refuses the heartbeats of every directory with a low start count, perhaps before it reviews it. The node then does the review itself.
 */
export const errorForRefusal = Effect.fnUntraced(function* (directory: string, claim: DirectoryClaim) {
  const { node } = yield* ClusterHost
  const { image, shared } = yield* MetadataStore
  const wasRegistered = claim.registeredAs !== null || image().brokers.get(node)?.directoryId === claim.directoryId
  // Mark the directory before waiting. If the process were killed first, its next start could pass for the newest.
  if (wasRegistered) yield* markDirectory(directory, { refused: true })
  let isCurrent = yield* shared!.awaitCurrent(CURRENT_MS)
  while (!isCurrent && !wasRegistered) isCurrent = yield* shared!.awaitCurrent(CURRENT_MS)
  const objection = isCurrent ? reviewDirectory(image(), node, claim) : undefined
  yield* markDirectory(directory, objection === undefined ? { refused: true } : {})
  return objection === undefined ? new NodeRejected({ directory }) : errorFor(directory, objection)
})

/** Warns that the node has replaced its former directory. */
export const warnAboutReplacement = (
  { nodeId, durability }: NodeConfigShape,
  directory: string
): Effect.Effect<void> =>
  durability === "ephemeral"
    ? Effect.void
    : Effect.logWarning(
        `Node ${nodeId} last ran on another data directory than ${directory}, and copies what it lacks from the other ` +
          "nodes. If this is the wrong directory, stop the node and start it on the right one."
      )
