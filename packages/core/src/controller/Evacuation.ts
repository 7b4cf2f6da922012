/**
 * Nodes that leave the cluster: gives each of their partitions another place, and says goodbye when nothing is left on them.
 *
 * Each replica gets a successor on a node that has none of its partition, of a rack that the others lack if there is one. Where every
 * node that stays has one already, the partition goes on with a replica less, until a node comes that can take it: the topic notes how
 * many it is to have (`Widening`). A node that is away only for a moment is waited for. The way there is a reassignment like any other
 * (`Reassignment`), with its bounds and its order of steps.
 *
 * All of it follows from the image: a controller that begins goes on where the last one stopped.
 */
import { placeReplacement } from "../metadata/Placement.ts"
import { countedReplicas } from "../metadata/Replicas.ts"
import { storesRecords } from "../metadata/SickNodes.ts"
import { isLeaving, standingCommand, standingOf } from "../metadata/Standing.ts"
import { wantedReplicasCommand } from "../metadata/WantedReplicas.ts"
import { countsOn, type Tracked } from "./PartitionTable.ts"
import type { Work } from "./Work.ts"

export class Evacuation {
  readonly #work: Work
  #leaving: ReadonlySet<number> = new Set()
  /** Since when nodes are away, as far as this controller knows. */
  readonly #awaySinceMs = new Map<number, number>()
  /** Partitions that nobody can take over at the moment. */
  readonly #waiting = new Set<Tracked>()
  /** Topics for which it was proposed lately how many replicas they are to have. */
  readonly #noted = new Set<string>()
  #dueMs = Number.POSITIVE_INFINITY

  constructor(work: Work) {
    this.#work = work
  }

  clear(): void {
    this.#leaving = new Set()
    this.#awaySinceMs.clear()
    this.#waiting.clear()
    this.#noted.clear()
    this.#dueMs = Number.POSITIVE_INFINITY
  }

  isLeaving(node: number): boolean {
    return this.#leaving.has(node)
  }

  /** Brokers, or what is wanted of them, have changed. */
  follow(): void {
    const { image, nowMs, partitions, dirty } = this.#work
    this.#followAbsences()
    this.#lookAgain()
    const forgotten = [...this.#leaving].filter((node) => !image.brokers.has(node) && this.#isCountedOn(node))
    const leaving = new Set([...[...image.brokers.keys()].filter((node) => isLeaving(image, node)), ...forgotten])
    const isNews = leaving.size !== this.#leaving.size || [...leaving].some((node) => !this.#leaving.has(node))
    this.#leaving = leaving
    this.#dueMs = leaving.size === 0 ? Number.POSITIVE_INFINITY : Math.min(this.#dueMs, nowMs)
    if (!isNews) return
    for (const tracked of partitions.all()) if ([...leaving].some((node) => countsOn(tracked, node))) dirty.add(tracked)
  }

  #followAbsences(): void {
    const { image, nowMs } = this.#work
    for (const node of this.#awaySinceMs.keys()) {
      if (image.brokers.get(node)?.fenced !== true) this.#awaySinceMs.delete(node)
    }
    for (const { nodeId, fenced } of image.brokers.values()) {
      if (fenced && !this.#awaySinceMs.has(nodeId)) this.#awaySinceMs.set(nodeId, nowMs)
    }
  }

  #lookAgain(): void {
    for (const tracked of this.#waiting) if (!tracked.deleted) this.#work.dirty.add(tracked)
    this.#waiting.clear()
    this.#noted.clear()
  }

  /**
   * Before anybody else looks at the partition: a command that was decided early may have placed it on a node that is forgotten. Whatever
   * that one's standing is: UnregisterBroker sets none.
   */
  notice({ image: { replicas, target } }: Tracked): void {
    for (const node of replicas) this.#noticeNode(node)
    for (const node of target) this.#noticeNode(node)
  }

  #noticeNode(node: number): void {
    const { image, nowMs } = this.#work
    if (image.brokers.has(node) || this.#leaving.has(node)) return
    this.#leaving = new Set([...this.#leaving, node])
    this.#dueMs = Math.min(this.#dueMs, nowMs)
  }

  /** Before the reassignments look at the partition: they take up what is wanted here. */
  review(tracked: Tracked): void {
    if (this.#leaving.size === 0 || tracked.changing) return
    const { image, intent } = tracked
    // The look that finds an operator's wish written down may be the last one that anything else asks for.
    if (intent !== undefined) {
      this.#waiting.add(tracked)
      return
    }
    const wanted = image.target.length > 0 ? image.target : countedReplicas(image).map(({ node }) => node)
    if (!wanted.some((node) => this.#leaving.has(node))) return
    const target = this.#successors(wanted, image.stream)
    // With nobody to take it over the last replica stays where it is.
    if (target.length === 0) return
    if (target.length === wanted.length || this.#mayNarrow(tracked, wanted, target)) {
      tracked.intent = { _tag: "Reassign", target }
    } else this.#waiting.add(tracked)
  }

  /** Not while somebody may be back who could take it over, nor before it is known how many replicas the topic is to have. */
  #mayNarrow({ topicId }: Tracked, wanted: ReadonlyArray<number>, target: ReadonlyArray<number>): boolean {
    const { image, nowMs, options } = this.#work
    for (const [node, sinceMs] of this.#awaySinceMs) {
      const couldTake = !this.#leaving.has(node) && !target.includes(node)
      if (couldTake && nowMs - sinceMs < options.successorWaitMs) return false
    }
    const topic = image.topicById(topicId)
    if (topic === undefined || options.wantedReplicas(topic) >= wanted.length) return true
    if (!this.#noted.has(topicId)) this.#work.note(wantedReplicasCommand(topicId, wanted.length))
    this.#noted.add(topicId)
    return false
  }

  #successors(wanted: ReadonlyArray<number>, start: number): ReadonlyArray<number> {
    const staying = [...this.#work.image.brokers.values()].filter(({ nodeId }) => !this.#leaving.has(nodeId))
    const live = staying.filter(storesRecords)
    let target = wanted.filter((node) => !this.#leaving.has(node))
    for (const node of wanted) {
      if (!this.#leaving.has(node)) continue
      const beside = staying.filter(({ nodeId }) => target.includes(nodeId))
      const successor = live.length === 0 ? undefined : placeReplacement(live, beside, start % live.length)
      if (successor !== undefined) target = [...target, successor]
    }
    return target
  }

  tick(nowMs: number): void {
    if (nowMs < this.#dueMs) return
    this.#dueMs = this.#leaving.size === 0 ? Number.POSITIVE_INFINITY : nowMs + this.#work.options.retryMs
    const { image } = this.#work
    this.#lookAgain()
    for (const nodeId of this.#leaving) {
      if (this.#isCountedOn(nodeId)) continue
      if (!image.brokers.has(nodeId)) {
        this.#leaving = new Set([...this.#leaving].filter((node) => node !== nodeId))
        continue
      }
      // First what keeps it from coming back, then it is forgotten. Either may be lost, and is said again.
      const isGone = standingOf(image, nodeId) === "gone"
      this.#work.proposeForNode(nodeId, isGone ? { _tag: "UnregisterNode", nodeId } : standingCommand(nodeId, "gone"))
    }
  }

  #isCountedOn(node: number): boolean {
    for (const tracked of this.#work.partitions.all()) if (countsOn(tracked, node)) return true
    return false
  }

  nextDeadline(): number {
    return this.#dueMs
  }
}
