/**
 * The cluster id of a node that has had peers, and now runs alone. A member stores its cluster's id in `cluster.json`,
 * and a standalone node in `node.json`. Both files get the same id, so that the node can switch in both directions.
 */
import { decodeSnapshot } from "@chronik-effect/core/metadata/Snapshot.ts"
import { Effect } from "effect"
import { NodeConfig } from "../config/NodeConfig.ts"
import { Disk } from "../io/disk/Disk.ts"
import * as SnapshotFile from "../metadata/SnapshotFile.ts"
import { clusterIdConflict, editNodeFile, NodeFileRejected } from "../storage/directory/NodeFile.ts"
import { NodeIdentity } from "../storage/directory/NodeIdentity.ts"
import { holdsMetadata, loadClusterFile, writeClusterFile } from "./ClusterFile.ts"

/** Returns whether the id in `node.json` outranks another one in `cluster.json`. */
const keepsId = Effect.fnUntraced(function* (directory: string, own: string) {
  // The node may have run alone under the id in `node.json`. If a snapshot has that id, or it is configured, it stays.
  const { snapshot } = SnapshotFile.make(yield* Disk, `${directory}/metadata`).newest()
  if (snapshot !== undefined) return decodeSnapshot(snapshot.payload).clusterId === own
  // A node that has only waited to be admitted has nothing of that cluster, which still runs under its id.
  return (yield* NodeConfig).clusterId === own || !(yield* holdsMetadata)
})

/** Returns a standalone node's cluster id. Run it once the metadata log has shown that the node is its only member. */
export const settleClusterId = Effect.fnUntraced(function* (directory: string) {
  const { clusterId: own } = yield* NodeIdentity
  const { clusterId: configured } = yield* NodeConfig
  const file = yield* loadClusterFile(directory)
  if (file === undefined) return own
  const isSettled = file.clusterId === own || file.recovering === true
  const clusterId = isSettled || (yield* keepsId(directory, own)) ? own : file.clusterId
  const reason = clusterIdConflict(clusterId, configured)
  if (reason !== undefined) return yield* new NodeFileRejected({ path: directory, reason })
  if (isSettled) return own
  if (clusterId === own) yield* writeClusterFile(directory, { ...file, clusterId })
  else yield* editNodeFile(directory, (node) => ({ ...node, clusterId }))
  return clusterId
})
