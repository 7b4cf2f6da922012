/**
 * Node decommissioning: moves every replica off a leaving node, then unregisters the node.
 *
 * Each replica moves to a node that does not host the partition yet, preferably in a rack that the other replicas do
 * not cover. If every remaining node already hosts the partition, the partition continues with one replica fewer. The
 * topic then records its desired replication factor, so that `ReplicationIncrease` restores it when a suitable node
 * joins. If a suitable node is briefly down, the decommission waits for that node. The move itself is an ordinary
 * reassignment (`Reassignment`), with the same limits and steps.
 *
 * All decisions derive from the metadata image, so a new controller continues where the previous one stopped.
 */

import { desiredMembershipOf, isLeaving, membershipCommand } from "../metadata/DesiredMembership.ts"
import { placeReplacement } from "../metadata/Placement.ts"
import { countedReplicas } from "../metadata/Replicas.ts"
import { storesRecords } from "../metadata/UnhealthyNodes.ts"
import { wantedReplicasCommand } from "../metadata/WantedReplicas.ts"
import type { ControllerContext } from "./ControllerContext.ts"
import { involvesNode, type TrackedPartition } from "./PartitionTable.ts"

export class Decommission {
  readonly #work: ControllerContext
  #leaving: ReadonlySet<number> = new Set()
  /** When each fenced node went down, as far as this controller knows. */
  readonly #downSinceMs = new Map<number, number>()
  /** Partitions for which no replacement node is available right now. */
  readonly #waiting = new Set<TrackedPartition>()
  /** Topics whose desired replication factor was proposed recently. */
  readonly #proposedTopics = new Set<string>()
  #dueMs = Number.POSITIVE_INFINITY

  constructor(work: ControllerContext) {
    this.#work = work
  }

  clear(): void {
    this.#leaving = new Set()
    this.#downSinceMs.clear()
    this.#waiting.clear()
    this.#proposedTopics.clear()
    this.#dueMs = Number.POSITIVE_INFINITY
  }

  isLeaving(node: number): boolean {
    return this.#leaving.has(node)
  }

  /**
   * Handles a change to the brokers or to their desired membership, which says whether a node is being decommissioned.
   */
  onBrokersChanged(): void {
    const { image, nowMs, partitions, dirty } = this.#work
    this.#trackDownNodes()
    this.#retryWaiting()
    const unregistered = [...this.#leaving].filter((node) => !image.brokers.has(node) && this.#hasReplicas(node))
    const leaving = new Set([...[...image.brokers.keys()].filter((node) => isLeaving(image, node)), ...unregistered])
    const changed = leaving.size !== this.#leaving.size || [...leaving].some((node) => !this.#leaving.has(node))
    this.#leaving = leaving
    this.#dueMs = leaving.size === 0 ? Number.POSITIVE_INFINITY : Math.min(this.#dueMs, nowMs)
    if (!changed) return
    for (const tracked of partitions.all())
      if ([...leaving].some((node) => involvesNode(tracked, node))) dirty.add(tracked)
  }

  #trackDownNodes(): void {
    const { image, nowMs } = this.#work
    for (const node of this.#downSinceMs.keys()) {
      if (image.brokers.get(node)?.fenced !== true) this.#downSinceMs.delete(node)
    }
    for (const { nodeId, fenced } of image.brokers.values()) {
      if (fenced && !this.#downSinceMs.has(nodeId)) this.#downSinceMs.set(nodeId, nowMs)
    }
  }

  #retryWaiting(): void {
    for (const tracked of this.#waiting) if (!tracked.deleted) this.#work.dirty.add(tracked)
    this.#waiting.clear()
    this.#proposedTopics.clear()
  }

  /**
   * Treats any unregistered node that has a replica of this partition as leaving. A command built before the node was
   * unregistered may have placed the replica there. The node's desired membership is not checked, because
   * UnregisterBroker does not set one. Call this before any other review of the partition.
   */
  detectUnregistered({ image: { replicas, target } }: TrackedPartition): void {
    for (const node of replicas) this.#detectUnregisteredNode(node)
    for (const node of target) this.#detectUnregisteredNode(node)
  }

  #detectUnregisteredNode(node: number): void {
    const { image, nowMs } = this.#work
    if (image.brokers.has(node) || this.#leaving.has(node)) return
    this.#leaving = new Set([...this.#leaving, node])
    this.#dueMs = Math.min(this.#dueMs, nowMs)
  }

  /**
   * Requests a reassignment if the partition has a replica on a leaving node. Call this before `Reassignment` reviews
   * the partition.
   */
  review(tracked: TrackedPartition): void {
    if (this.#leaving.size === 0 || tracked.changing) return
    const { image, intent } = tracked
    // Check again later: once the operator's pending request is recorded, nothing else may trigger another review.
    if (intent !== undefined) {
      this.#waiting.add(tracked)
      return
    }
    const wanted = image.target.length > 0 ? image.target : countedReplicas(image).map(({ node }) => node)
    if (!wanted.some((node) => this.#leaving.has(node))) return
    const target = this.#targetWithoutLeaving(wanted, image.logId)
    // If no node can take over, the last replica stays where it is.
    if (target.length === 0) return
    if (target.length === wanted.length || this.#mayShrink(tracked, wanted, target)) {
      tracked.intent = { _tag: "Reassign", target }
    } else this.#waiting.add(tracked)
  }

  /**
   * Returns whether the partition may continue with fewer replicas. Returns false while a node that could take over
   * might still come back, and until the topic's desired replication factor is recorded.
   */
  #mayShrink({ topicId }: TrackedPartition, wanted: ReadonlyArray<number>, target: ReadonlyArray<number>): boolean {
    const { image, nowMs, options } = this.#work
    for (const [node, sinceMs] of this.#downSinceMs) {
      const couldTakeOver = !this.#leaving.has(node) && !target.includes(node)
      if (couldTakeOver && nowMs - sinceMs < options.successorWaitMs) return false
    }
    const topic = image.topicById(topicId)
    if (topic === undefined || options.wantedReplicas(topic) >= wanted.length) return true
    if (!this.#proposedTopics.has(topicId)) this.#work.proposeUntracked(wantedReplicasCommand(topicId, wanted.length))
    this.#proposedTopics.add(topicId)
    return false
  }

  #targetWithoutLeaving(wanted: ReadonlyArray<number>, start: number): ReadonlyArray<number> {
    const staying = [...this.#work.image.brokers.values()].filter(({ nodeId }) => !this.#leaving.has(nodeId))
    const live = staying.filter(storesRecords)
    let target = wanted.filter((node) => !this.#leaving.has(node))
    for (const node of wanted) {
      if (!this.#leaving.has(node)) continue
      const existingHosts = staying.filter(({ nodeId }) => target.includes(nodeId))
      const successor = live.length === 0 ? undefined : placeReplacement(live, existingHosts, start % live.length)
      if (successor !== undefined) target = [...target, successor]
    }
    return target
  }

  tick(nowMs: number): void {
    if (nowMs < this.#dueMs) return
    this.#dueMs = this.#leaving.size === 0 ? Number.POSITIVE_INFINITY : nowMs + this.#work.options.retryMs
    const { image } = this.#work
    this.#retryWaiting()
    for (const nodeId of this.#leaving) {
      if (this.#hasReplicas(nodeId)) continue
      if (!image.brokers.has(nodeId)) {
        this.#leaving = new Set([...this.#leaving].filter((node) => node !== nodeId))
        continue
      }
      // First bar the node from rejoining, then unregister it. Either command may be lost, and is then proposed again.
      const isGone = desiredMembershipOf(image, nodeId) === "gone"
      this.#work.proposeForNode(nodeId, isGone ? { _tag: "UnregisterNode", nodeId } : membershipCommand(nodeId, "gone"))
    }
  }

  #hasReplicas(node: number): boolean {
    for (const tracked of this.#work.partitions.all()) if (involvesNode(tracked, node)) return true
    return false
  }

  nextDeadline(): number {
    return this.#dueMs
  }
}
