/**
 * In-sync set updates: copies the sets that leaders report into the metadata image. The in-sync set informs clients and
 * breaks ties in elections. The safety of a commit never depends on it.
 *
 * The last report is kept while its epoch and config version are current (rule 30). A fenced node is removed from the
 * set because it may miss records while it is down, and only a new report from the leader adds the node back. A
 * follower whose disk is full or stalled is also removed without waiting for a report.
 */
import { countedReplicas, mayBeInSync } from "../metadata/Replicas.ts"
import { isUnhealthy } from "../metadata/UnhealthyNodes.ts"
import type { ControllerContext } from "./ControllerContext.ts"
import { failureOf } from "./Failures.ts"
import type { TrackedPartition } from "./PartitionTable.ts"

/**
 * Proposes the reported in-sync set if it has changed. Each partition has one command in flight at most, so that an
 * earlier report never overwrites a later one.
 */
export const reviewInSync = (work: ControllerContext, tracked: TrackedPartition): void => {
  const isUnhealthyFollower = (node: number) =>
    node !== tracked.image.leader &&
    (isUnhealthy(work.image.brokers, node) || failureOf(work, tracked, node) !== undefined)
  if (tracked.image.isr.some(isUnhealthyFollower)) tracked.inSync ??= tracked.image.isr
  if (tracked.inSync === undefined) return
  // Filter as `replay` does. Otherwise a set that `replay` shrinks would be proposed forever.
  const eligible = countedReplicas(tracked.image).filter((replica) => mayBeInSync(work.image.brokers, replica))
  const isr = tracked.inSync.filter(
    (node) => !isUnhealthyFollower(node) && eligible.some((replica) => replica.node === node)
  )
  tracked.inSync = isr
  if (tracked.reporting) return
  const { isr: committed } = tracked.image
  if (isr.length === committed.length && isr.every((node) => committed.includes(node))) return
  tracked.reporting = true
  work.propose("InSync", tracked, { isr })
}
