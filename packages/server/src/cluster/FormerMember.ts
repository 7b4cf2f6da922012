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
import { loadClusterFile, writeClusterFile } from "./ClusterFile.ts"

/** Returns a standalone node's cluster id. Run it once the metadata log has shown that the node is its only member. */
export const settleClusterId = Effect.fnUntraced(function* (directory: string) {
  const { clusterId: own } = yield* NodeIdentity
  const { clusterId: configured } = yield* NodeConfig
  const file = yield* loadClusterFile(directory)
  if (file === undefined || file.recovering === true || file.clusterId === own) return own
  // Older releases ran alone under the id in `node.json`. If they have stored it in a snapshot, it stays.
  const { snapshot } = SnapshotFile.make(yield* Disk, `${directory}/metadata`).newest()
  const stored = snapshot === undefined ? configured : decodeSnapshot(snapshot.payload).clusterId
  if (stored === own) return yield* Effect.as(writeClusterFile(directory, { ...file, clusterId: own }), own)
  const { clusterId } = file
  const reason = clusterIdConflict(clusterId, configured)
  yield* editNodeFile(directory, (node) => ({ ...node, clusterId }))
  return reason === undefined ? clusterId : yield* new NodeFileRejected({ path: directory, reason })
})
