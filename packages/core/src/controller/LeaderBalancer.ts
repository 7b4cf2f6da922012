/**
 * Leader balancing for healthy partitions. Moves leadership off a draining node, off a replica that is being removed,
 * and back to the preferred replica. Every move is a graceful leadership transfer (rule 14): the leader pauses appends
 * until the target has every record, and then an election picks the target. If a transfer is aborted, the current
 * leader stays.
 *
 * At most `transfersMax` transfers run at once. Urgent transfers (drains, removals, operator requests) go first.
 * Preferred replicas get their leadership back periodically; the timer runs only while some partition has another
 * leader. That skips a flapping node, and backs off after failed attempts, because each of them pauses appends.
 */
import { preferredReplicaOf } from "../metadata/ListedReplicas.ts"
import { countedReplicas } from "../metadata/Replicas.ts"
import { isUnhealthy } from "../metadata/UnhealthyNodes.ts"
import type { ControllerContext } from "./ControllerContext.ts"
import { failureOf } from "./Failures.ts"
import type { TrackedPartition, Transfer } from "./PartitionTable.ts"
import { Revisit } from "./Revisit.ts"

/** The most periodic checks from one attempt to the next. */
const CHECKS_MAX = 64

/** The queries that the balancer needs from the rest of the controller. */
export interface LeaderBalancerPort {
  readonly isDraining: (nodeId: number) => boolean
  readonly isFlapping: (nodeId: number) => boolean
  readonly mustMoveLeader: (tracked: TrackedPartition) => boolean
}

export class LeaderBalancer {
  readonly #work: ControllerContext
  readonly #port: LeaderBalancerPort
  readonly #inProgress = new Set<TrackedPartition>()
  readonly #waiting = new Set<TrackedPartition>()
  /** Transfers in progress. A transfer that is still here at the deadline has timed out. */
  readonly #overdue: Revisit<TrackedPartition>
  /** Partitions whose transfer was just aborted. */
  readonly #retry: Revisit<TrackedPartition>
  readonly #notOnPreferred: Revisit<TrackedPartition>
  /** The number of periodic checks in a row at which the preferred replica could have taken over. */
  readonly #checks = new Map<TrackedPartition, number>()

  constructor(work: ControllerContext, port: LeaderBalancerPort) {
    this.#work = work
    this.#port = port
    this.#overdue = new Revisit(work.options.transferMs)
    this.#retry = new Revisit(work.options.retryMs)
    this.#notOnPreferred = new Revisit(work.options.balanceIntervalMs)
  }

  clear(): void {
    this.#inProgress.clear()
    this.#waiting.clear()
    this.#checks.clear()
    for (const revisit of [this.#overdue, this.#retry, this.#notOnPreferred]) revisit.clear()
  }

  forget(tracked: TrackedPartition): void {
    for (const revisit of [this.#overdue, this.#retry, this.#notOnPreferred]) revisit.delete(tracked)
    this.#checks.delete(tracked)
    this.#waiting.delete(tracked)
    this.#end(tracked)
  }

  /** Ends any transfer that was requested from the previous leader, because the leader epoch has changed. */
  onEpochChanged(tracked: TrackedPartition): void {
    this.#checks.delete(tracked)
    this.#end(tracked)
  }

  /** Starts or schedules a transfer if one is needed. `healthy`: the partition has a leader and no open election. */
  review(tracked: TrackedPartition, healthy: boolean): void {
    if (!healthy || tracked.transfer !== undefined || this.#retry.has(tracked)) return
    const target = this.#urgentTarget(tracked)
    if (target !== undefined) {
      this.#requestTransfer(tracked, target)
      return
    }
    if (this.#work.options.balanceIntervalMs === 0) return
    if (this.#preferredTarget(tracked) === undefined || tracked.image.target.length > 0) {
      this.#notOnPreferred.delete(tracked)
      this.#checks.delete(tracked)
    } else if (!this.#notOnPreferred.has(tracked)) this.#notOnPreferred.add(this.#work.nowMs, tracked)
  }

  #urgentTarget(tracked: TrackedPartition): number | undefined {
    if (failureOf(this.#work, tracked, tracked.image.leader) !== undefined) return this.#candidates(tracked)[0]
    if (tracked.wantsPreferred) {
      const preferred = this.#preferredTarget(tracked)
      if (preferred !== undefined) return preferred
      tracked.wantsPreferred = false
    }
    if (this.#port.mustMoveLeader(tracked)) {
      return this.#candidates(tracked).find((node) => tracked.image.target.includes(node))
    }
    return this.#port.isDraining(tracked.image.leader) ? this.#candidates(tracked)[0] : undefined
  }

  /** Returns the nodes that could take over now, in order of preference: up, healthy, in sync and not draining. */
  #candidates(tracked: TrackedPartition): ReadonlyArray<number> {
    const { image } = tracked
    return countedReplicas(image)
      .filter((replica) => replica.node !== image.leader && image.isr.includes(replica.node))
      .filter((replica) => failureOf(this.#work, tracked, replica.node) === undefined)
      .filter((replica) => this.#work.isLive(replica) && !this.#port.isDraining(replica.node))
      .map((replica) => replica.node)
      .filter((node) => !isUnhealthy(this.#work.image.brokers, node))
  }

  /** Returns the preferred replica if it could take over, or undefined if it cannot or is already the leader. */
  #preferredTarget(tracked: TrackedPartition): number | undefined {
    const preferred = preferredReplicaOf(tracked.image)
    return this.#candidates(tracked).includes(preferred) ? preferred : undefined
  }

  /** Returns whether another replica could take over any partition that the node leads. */
  canMove(nodeId: number): boolean {
    for (const tracked of this.#work.partitions.ledBy(nodeId)) {
      if (tracked.transfer !== undefined || this.#candidates(tracked).length > 0) return true
    }
    return false
  }

  /** Requests a transfer to the preferred replica. Returns false if that replica cannot take over now. */
  requestPreferred(tracked: TrackedPartition): boolean {
    if (this.#preferredTarget(tracked) === undefined) return false
    tracked.wantsPreferred = true
    this.#work.dirty.add(tracked)
    return true
  }

  #requestTransfer(tracked: TrackedPartition, target: number): void {
    if (this.#inProgress.size >= this.#work.options.transfersMax) {
      this.#waiting.add(tracked)
      return
    }
    this.#waiting.delete(tracked)
    this.#inProgress.add(tracked)
    const transfer: Transfer = { target, ready: false }
    tracked.transfer = transfer
    this.#overdue.add(this.#work.nowMs, tracked)
    const { topicId, partition, image } = tracked
    this.#work.requestTransfer({ nodeId: image.leader, topicId, partition, epoch: image.leaderEpoch, target })
  }

  /**
   * Handles the leader's response to a transfer request: the leader has either paused appends for the target (`ready`)
   * or aborted. Returns whether the state changed.
   *
   * **Gotchas** An abort is ignored unless this transfer was already reported as ready, because heartbeats may repeat
   * the result of an earlier transfer. Before that, only the timeout ends the transfer.
   */
  onTransferResponse(tracked: TrackedPartition, target: number, ready: boolean): boolean {
    const { transfer } = tracked
    if (transfer === undefined || transfer.target !== target || transfer.ready === ready) return false
    if (ready) transfer.ready = true
    else this.#abort(tracked)
    return true
  }

  #abort(tracked: TrackedPartition): void {
    tracked.wantsPreferred = false
    this.#retry.add(this.#work.nowMs, tracked)
    this.#end(tracked)
  }

  #end(tracked: TrackedPartition): void {
    tracked.transfer = undefined
    this.#overdue.delete(tracked)
    this.#inProgress.delete(tracked)
  }

  /**
   * Gives free transfer slots to waiting partitions. A slot that turns out not to be needed stays free for the next
   * tick.
   */
  endTick(): void {
    let freeSlots = this.#work.options.transfersMax - this.#inProgress.size
    for (const tracked of this.#waiting) {
      if (freeSlots-- <= 0) return
      this.#waiting.delete(tracked)
      this.#work.dirty.add(tracked)
    }
  }

  tick(nowMs: number): void {
    for (const tracked of this.#overdue.takeDue(nowMs)) this.#abort(tracked)
    for (const tracked of this.#retry.takeDue(nowMs)) this.#work.dirty.add(tracked)
    for (const tracked of this.#notOnPreferred.takeDue(nowMs)) {
      if (!this.#countCheck(tracked) || !this.requestPreferred(tracked)) this.#work.dirty.add(tracked)
    }
  }

  /** Returns whether this periodic check makes an attempt: the first, second, fourth, eighth and so on do. */
  #countCheck(tracked: TrackedPartition): boolean {
    if (this.#port.isFlapping(tracked.image.replicas[0]!)) return false
    const checks = (this.#checks.get(tracked) ?? 0) + 1
    this.#checks.set(tracked, checks)
    return Number.isInteger(Math.log2(checks)) || checks % CHECKS_MAX === 0
  }

  nextDeadline(): number {
    return Math.min(this.#overdue.deadline, this.#retry.deadline, this.#notOnPreferred.deadline)
  }
}
