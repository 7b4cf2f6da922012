/**
 * Tracking of replicas that have reported a failure (`node/ReplicaFailure`). Like all reported state, a failure is
 * volatile: the node reports it again to a new controller and after its own restart. It is cleared when the replica
 * leaves the partition.
 */

import type { ControllerContext } from "./ControllerContext.ts"
import type { PartitionReport } from "./Messages.ts"
import type { FailureState, TrackedPartition } from "./PartitionTable.ts"

export const failureOf = (
  { image }: ControllerContext,
  { failed }: TrackedPartition,
  node: number
): FailureState | undefined => {
  const found = failed?.get(node)
  return found?.incarnation === image.brokers.get(node)?.incarnation ? found?.state : undefined
}

/**
 * Records a failure report and returns whether it changed anything. A failure reported under another config version is
 * ignored, because the log may have been replaced since.
 */
export const recordFailure = (
  work: ControllerContext,
  tracked: TrackedPartition,
  node: number,
  { configVersion }: PartitionReport,
  state: FailureState | "repaired"
): boolean => {
  if (state === "repaired") return tracked.failed?.delete(node) === true
  if (configVersion !== tracked.image.configVersion || failureOf(work, tracked, node) === state) return false
  tracked.failed ??= new Map()
  tracked.failed.set(node, { state, incarnation: work.image.brokers.get(node)?.incarnation, sinceMs: work.nowMs })
  return true
}
