/** Which replicas of a partition can vote and lead, and how many promises an election needs. `Elections.ts` lists the rules. */
import { countedReplicas, leaderReplica, majorityOf } from "../metadata/Replicas.ts"
import { isUnhealthy, isWritableWithout } from "../metadata/UnhealthyNodes.ts"
import type { ReplicaId } from "../replication/AppendRequest.ts"
import type { ControllerContext } from "./ControllerContext.ts"
import { failureOf } from "./Failures.ts"
import type { Promised } from "./LeaderSelection.ts"
import type { Election, TrackedPartition } from "./PartitionTable.ts"

export class Electorate {
  readonly #work: ControllerContext
  readonly #isDraining: (nodeId: number) => boolean
  readonly #isGivenUp: (replica: ReplicaId) => boolean

  constructor(
    work: ControllerContext,
    isDraining: (nodeId: number) => boolean,
    /** Returns whether the replica's disk is considered lost for good. */
    isGivenUp: (replica: ReplicaId) => boolean
  ) {
    this.#work = work
    this.#isGivenUp = isGivenUp
    this.#isDraining = isDraining
  }

  /**
   * Returns whether the partition has no valid leader. A leader is invalid if it is unregistered, fenced or on another
   * disk (rule 18). A leader that has restarted since its election is also invalid, because it may have sent records to
   * followers and then lost them (rule 19).
   */
  leaderIsLost(tracked: TrackedPartition): boolean {
    const leader = leaderReplica(tracked.image)
    return leader === null || !this.#isLive(tracked, leader) || this.hasRestarted(tracked)
  }

  hasRestarted(tracked: TrackedPartition): boolean {
    const { leader, electedAt } = tracked.image
    const registeredAt = this.#work.image.brokers.get(leader)?.registeredAt
    return registeredAt !== undefined && electedAt <= registeredAt
  }

  /** Returns the counted replicas that can vote: their node is up and has the disk that the image records for them. */
  liveReplicas(tracked: TrackedPartition): ReadonlyArray<ReplicaId> {
    return countedReplicas(tracked.image).filter((replica) => this.#isLive(tracked, replica))
  }

  /** Returns whether the replica will never respond again. */
  isLost(tracked: TrackedPartition, replica: ReplicaId): boolean {
    return this.#isGivenUp(replica) || failureOf(this.#work, tracked, replica.node) === "stopped"
  }

  /**
   * Returns whether to skip a node with a full or stalled disk. Such a node leads only if there is no healthy majority,
   * to keep the partition readable.
   */
  isSkipped(tracked: TrackedPartition, node: number): boolean {
    return isUnhealthy(this.#work.image.brokers, node) && this.hasHealthyMajorityWithout(tracked, node)
  }

  hasHealthyMajorityWithout(tracked: TrackedPartition, without: number): boolean {
    const isHealthy = (node: number) => failureOf(this.#work, tracked, node) === undefined
    return isWritableWithout(this.#work.image.brokers, tracked.image, (node) => node === without || !isHealthy(node))
  }

  /**
   * Returns how many promises an election needs: normally a majority (rule 26). If too many replicas are lost for good,
   * fewer promises are enough, provided that they overlap every majority. With two replicas, one promise is enough: the
   * survivor has every committed record, and the other replica cannot commit alone. This exception does not apply while
   * a leader may have committed records under the previous replica set (rule 17).
   */
  promisesNeeded(tracked: TrackedPartition): number {
    const { image, confirmedVersion } = tracked
    const counted = countedReplicas(image)
    const majority = majorityOf(counted.length)
    const remaining = counted.filter((replica) => !this.isLost(tracked, replica)).length
    if (remaining >= majority || confirmedVersion !== image.configVersion) return majority
    return Math.max(remaining, counted.length - majority + 1)
  }

  candidates(
    tracked: TrackedPartition,
    election: Election,
    counted: ReadonlyArray<ReplicaId>
  ): ReadonlyArray<Promised> {
    const found: Array<Promised> = []
    for (const replica of counted) {
      const position = election.positions.get(replica.node)
      const { node } = replica
      const failure = failureOf(this.#work, tracked, node)
      // Ignore a replica that stopped after it responded, because it may have reported too low a position.
      if (position === undefined || failure === "stopped") continue
      if (this.isSkipped(tracked, node)) continue
      found.push({
        ...replica,
        position,
        electable: this.#work.isLive(replica),
        avoided:
          (tracked.lacking && node === tracked.image.leader) ||
          this.#isDraining(node) ||
          failure !== undefined ||
          isUnhealthy(this.#work.image.brokers, node),
        inSync: tracked.image.isr.includes(node)
      })
    }
    return found
  }

  #isLive(tracked: TrackedPartition, replica: ReplicaId): boolean {
    return this.#work.isLive(replica) && failureOf(this.#work, tracked, replica.node) !== "stopped"
  }
}
