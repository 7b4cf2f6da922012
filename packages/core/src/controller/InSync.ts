/**
 * In-sync sets: what leaders report becomes the image's. It informs clients and breaks ties of elections, and is never the
 * safety of a commit.
 *
 * The last report is kept while its epoch and config version are current (rule 30). A fenced node is removed from it: the node
 * may miss records while it is away, so only a new report from the leader brings it back. The same holds for a follower whose
 * disk is full or stalled, which leaves the set without waiting for a report.
 */
import { countedReplicas, mayBeInSync } from "../metadata/Replicas.ts"
import { isSick } from "../metadata/SickNodes.ts"
import { failureOf } from "./Failures.ts"
import type { Tracked } from "./PartitionTable.ts"
import type { Work } from "./Work.ts"

/** One command at a time for a partition, so that a later report is never overtaken by an earlier one. */
export const reviewInSync = (work: Work, tracked: Tracked): void => {
  const isSickFollower = (node: number) =>
    node !== tracked.image.leader && (isSick(work.image.brokers, node) || failureOf(work, tracked, node) !== undefined)
  if (tracked.image.isr.some(isSickFollower)) tracked.inSync ??= tracked.image.isr
  if (tracked.inSync === undefined) return
  // As `replay` would: a set that it cut down would be proposed for ever.
  const may = countedReplicas(tracked.image).filter((replica) => mayBeInSync(work.image.brokers, replica))
  const isr = tracked.inSync.filter((node) => !isSickFollower(node) && may.some((replica) => replica.node === node))
  tracked.inSync = isr
  if (tracked.reporting) return
  const { isr: committed } = tracked.image
  if (isr.length === committed.length && isr.every((node) => committed.includes(node))) return
  tracked.reporting = true
  work.propose("InSync", tracked, { isr })
}
