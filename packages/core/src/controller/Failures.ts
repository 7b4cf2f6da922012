/**
 * Replicas that have reported a failure (`node/ReplicaFailure`). Like all evidence it is volatile: a node repeats it to a new
 * controller, and after its own restart. It ends when the replica leaves the partition.
 */
import type { PartitionReport } from "./Messages.ts"
import type { Tracked } from "./PartitionTable.ts"
import type { Work } from "./Work.ts"

/** `damaged`: it answers promises and acknowledges when needed. `stopped`: it does neither, like a disk that was lost. */
export type FailureState = "damaged" | "stopped"

export interface Failed {
  readonly state: FailureState
  /** Of the process that reported it. */
  readonly incarnation: number | undefined
  readonly sinceMs: number
}

export const failureOf = ({ image }: Work, { failed }: Tracked, node: number): FailureState | undefined => {
  const found = failed?.get(node)
  return found?.incarnation === image.brokers.get(node)?.incarnation ? found?.state : undefined
}

/** Returns whether the report is news. Under another config version it may describe a log that has been replaced since. */
export const noteFailure = (
  work: Work,
  tracked: Tracked,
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
