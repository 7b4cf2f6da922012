/** The ways in which one replica can fail, and what a failed replica may still do (`docs/replication.md`, "A replica that fails"). */
import type { PartitionImage } from "../metadata/MetadataImage.ts"
import { majorityOf } from "../metadata/Replicas.ts"

/**
 * From the least to the most severe.
 *
 * - `damaged`: some records cannot be read, but the replica knows where its log ends. It answers promises, and it keeps working
 *   while the other replicas need it.
 * - `broken`: its code threw an exception, so its memory cannot be trusted. It stops. After a restart it counts as `damaged`.
 * - `incomplete`: its log may end before a position that it acknowledged. It stops, and a restart does not change that.
 */
export const FAILURE_KINDS = ["damaged", "broken", "incomplete"] as const

export interface ReplicaFailure {
  readonly kind: (typeof FAILURE_KINDS)[number]
  /** Complete sentences. */
  readonly reason: string
}

/** A later failure replaces an earlier one only if it is more severe. */
export const isWorse = (failure: ReplicaFailure, before: ReplicaFailure | undefined): boolean =>
  before === undefined || FAILURE_KINDS.indexOf(failure.kind) > FAILURE_KINDS.indexOf(before.kind)

/** `defect`: what was thrown. */
export const brokenBy = (defect: unknown): ReplicaFailure => ({
  kind: "broken",
  reason: `An internal error occurred: ${String(defect).replace(/\.$/, "")}.`
})

/** Whether the replica takes no part in its partition. The only replica runs with an incomplete log: no better one exists. */
export const mustStop = (failure: ReplicaFailure | undefined, { replicas, adding }: PartitionImage): boolean =>
  failure?.kind === "broken" || (failure?.kind === "incomplete" && replicas.length - adding.length > 1)

/** Whether the other in-sync replicas are a majority, so that the partition commits without acknowledgements from `node`. */
export const isSpare = ({ replicas, adding, isr }: PartitionImage, node: number): boolean =>
  isr.filter((other) => other !== node).length >= majorityOf(replicas.length - adding.length)

/** The leader has proven it. */
export const forgot = (offset: number): ReplicaFailure => ({
  kind: "incomplete",
  reason: `The log lacks records up to offset ${offset} that this replica had acknowledged: the data directory was restored from a snapshot, or the disk lost synced writes.`
})
