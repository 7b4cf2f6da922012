/**
 * Leader balancing for healthy partitions. Moves leadership off a draining node, off a replica that is being removed,
 * and back to the preferred replica. Every move is a graceful leadership transfer (rule 14): the leader pauses appends
 * until the target has every record, and then an election picks the target. If a transfer is aborted, the current
 * leader stays.
 *
 * At most `handOversMax` transfers run at once. Urgent transfers (drains, removals, operator requests) go first.
 * Preferred replicas get their leadership back periodically; the timer runs only while some partition has another
 * leader.
 */
import { countedReplicas } from "../metadata/Replicas.ts"
import { isSick } from "../metadata/SickNodes.ts"
import { failureOf } from "./Failures.ts"
import type { HandOver, Tracked } from "./PartitionTable.ts"
import { Revisit } from "./Revisit.ts"
import type { Work } from "./Work.ts"

/** The queries that the balancer needs from the rest of the controller. */
export interface BalancePort {
  readonly isDraining: (nodeId: number) => boolean
  readonly mustMoveLeader: (tracked: Tracked) => boolean
}

export class Balance {
  readonly #work: Work
  readonly #port: BalancePort
  readonly #underWay = new Set<Tracked>()
  readonly #waiting = new Set<Tracked>()
  /** Transfers in progress. A transfer that is still here at the deadline has timed out. */
  readonly #overdue: Revisit<Tracked>
  /** Partitions whose transfer was just aborted. */
  readonly #retry: Revisit<Tracked>
  readonly #elsewhere: Revisit<Tracked>

  constructor(work: Work, port: BalancePort) {
    this.#work = work
    this.#port = port
    this.#overdue = new Revisit(work.options.handOverMs)
    this.#retry = new Revisit(work.options.retryMs)
    this.#elsewhere = new Revisit(work.options.balanceIntervalMs)
  }

  clear(): void {
    this.#underWay.clear()
    this.#waiting.clear()
    for (const revisit of [this.#overdue, this.#retry, this.#elsewhere]) revisit.clear()
  }

  forget(tracked: Tracked): void {
    for (const revisit of [this.#overdue, this.#retry, this.#elsewhere]) revisit.delete(tracked)
    this.#waiting.delete(tracked)
    this.#end(tracked)
  }

  /** Ends any transfer that was requested from the previous leader, because the leader epoch has changed. */
  epochMoved(tracked: Tracked): void {
    this.#end(tracked)
  }

  /** Starts or schedules a transfer if one is needed. `healthy`: the partition has a leader and no open election. */
  review(tracked: Tracked, healthy: boolean): void {
    if (!healthy || tracked.handOver !== undefined || this.#retry.has(tracked)) return
    const target = this.#urgentTarget(tracked)
    if (target !== undefined) {
      this.#ask(tracked, target)
      return
    }
    if (this.#work.options.balanceIntervalMs === 0) return
    if (this.#preferredTarget(tracked) === undefined || tracked.image.target.length > 0) this.#elsewhere.delete(tracked)
    else if (!this.#elsewhere.has(tracked)) this.#elsewhere.add(this.#work.nowMs, tracked)
  }

  #urgentTarget(tracked: Tracked): number | undefined {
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
  #candidates(tracked: Tracked): ReadonlyArray<number> {
    const { image } = tracked
    return countedReplicas(image)
      .filter((replica) => replica.node !== image.leader && image.isr.includes(replica.node))
      .filter((replica) => failureOf(this.#work, tracked, replica.node) === undefined)
      .filter((replica) => this.#work.isLive(replica) && !this.#port.isDraining(replica.node))
      .map((replica) => replica.node)
      .filter((node) => !isSick(this.#work.image.brokers, node))
  }

  /** Returns the preferred replica if it could take over, or undefined if it cannot or is already the leader. */
  #preferredTarget(tracked: Tracked): number | undefined {
    const preferred = tracked.image.replicas[0]!
    return this.#candidates(tracked).includes(preferred) ? preferred : undefined
  }

  /** Returns whether another replica could take over any partition that the node leads. */
  canMove(nodeId: number): boolean {
    for (const tracked of this.#work.partitions.ledBy(nodeId)) {
      if (tracked.handOver !== undefined || this.#candidates(tracked).length > 0) return true
    }
    return false
  }

  /** Requests a transfer to the preferred replica. Returns false if that replica cannot take over now. */
  wantPreferred(tracked: Tracked): boolean {
    if (this.#preferredTarget(tracked) === undefined) return false
    tracked.wantsPreferred = true
    this.#work.dirty.add(tracked)
    return true
  }

  #ask(tracked: Tracked, target: number): void {
    if (this.#underWay.size >= this.#work.options.handOversMax) {
      this.#waiting.add(tracked)
      return
    }
    this.#waiting.delete(tracked)
    this.#underWay.add(tracked)
    const handOver: HandOver = { target, ready: false }
    tracked.handOver = handOver
    this.#overdue.add(this.#work.nowMs, tracked)
    const { topicId, partition, image } = tracked
    this.#work.askHandOver({ nodeId: image.leader, topicId, partition, epoch: image.leaderEpoch, target })
  }

  /**
   * Handles the leader's response: it has either paused appends for the target or aborted. Returns whether the state
   * changed.
   *
   * **Gotchas** Heartbeats may repeat the result of an earlier attempt, so an abort counts for this attempt only after
   * the attempt was reported as ready. Until then, only the timeout ends it.
   */
  answered(tracked: Tracked, target: number, ready: boolean): boolean {
    const { handOver } = tracked
    if (handOver === undefined || handOver.target !== target || handOver.ready === ready) return false
    if (ready) handOver.ready = true
    else this.#giveUp(tracked)
    return true
  }

  #giveUp(tracked: Tracked): void {
    tracked.wantsPreferred = false
    this.#retry.add(this.#work.nowMs, tracked)
    this.#end(tracked)
  }

  #end(tracked: Tracked): void {
    tracked.handOver = undefined
    this.#overdue.delete(tracked)
    this.#underWay.delete(tracked)
  }

  /**
   * Gives free transfer slots to waiting partitions. A slot that turns out not to be needed stays free for the next
   * tick.
   */
  endTurn(): void {
    let room = this.#work.options.handOversMax - this.#underWay.size
    for (const tracked of this.#waiting) {
      if (room-- <= 0) return
      this.#waiting.delete(tracked)
      this.#work.dirty.add(tracked)
    }
  }

  tick(nowMs: number): void {
    for (const tracked of this.#overdue.take(nowMs)) this.#giveUp(tracked)
    for (const tracked of this.#retry.take(nowMs)) this.#work.dirty.add(tracked)
    for (const tracked of this.#elsewhere.take(nowMs)) {
      if (!this.wantPreferred(tracked)) this.#work.dirty.add(tracked)
    }
  }

  nextDeadline(): number {
    return Math.min(this.#overdue.deadline, this.#retry.deadline, this.#elsewhere.deadline)
  }
}
