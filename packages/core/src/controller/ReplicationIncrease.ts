/**
 * Replication factor increase: adds replicas to topics that have fewer than desired, once suitable nodes are available.
 *
 * A topic can have too few replicas because nodes were missing when it was created, or because a node left and no other
 * node could take over (`metadata/WantedReplicas`). Replicas are added through an ordinary reassignment. All decisions
 * derive from the image.
 */
import type { TopicImage } from "../metadata/MetadataImage.ts"
import { placeReplacement } from "../metadata/Placement.ts"
import { countedReplicas } from "../metadata/Replicas.ts"
import { storesRecords } from "../metadata/UnhealthyNodes.ts"
import type { ControllerContext } from "./ControllerContext.ts"
import type { TrackedPartition } from "./PartitionTable.ts"

export class ReplicationIncrease {
  readonly #work: ControllerContext
  readonly #isLeaving: (node: number) => boolean
  /** The desired replication factor by topic id, for topics that have one. */
  readonly #wanted = new Map<string, number>()

  constructor(work: ControllerContext, isLeaving: (node: number) => boolean) {
    this.#work = work
    this.#isLeaving = isLeaving
  }

  clear(): void {
    this.#wanted.clear()
  }

  /** Handles a new topic or a change to a topic's configs. */
  onTopicChanged(topic: TopicImage): void {
    const wanted = this.#work.options.wantedReplicas(topic)
    if (wanted > 1) this.#wanted.set(topic.topicId, wanted)
    else this.#wanted.delete(topic.topicId)
  }

  forget(topicId: string): void {
    this.#wanted.delete(topicId)
  }

  /** Handles a node that has joined or recovered. */
  brokersChanged(): void {
    const { partitions, dirty } = this.#work
    for (const [topicId, wanted] of this.#wanted) {
      for (const tracked of partitions.ofTopic(topicId)) if (tracked.image.replicas.length < wanted) dirty.add(tracked)
    }
  }

  /**
   * Requests a reassignment if the partition has too few replicas. Call this before `Reassignment` reviews the
   * partition.
   */
  review(tracked: TrackedPartition): void {
    const wanted = this.#wanted.get(tracked.topicId) ?? 0
    const { image } = tracked
    if (wanted <= image.replicas.length || image.target.length > 0) return
    if (tracked.changing || tracked.intent !== undefined) return
    const brokers = [...this.#work.image.brokers.values()].filter(({ nodeId }) => !this.#isLeaving(nodeId))
    const live = brokers.filter(storesRecords)
    const target = countedReplicas(image).map(({ node }) => node)
    const before = target.length
    while (target.length < wanted && live.length > 0) {
      const existingHosts = brokers.filter(({ nodeId }) => target.includes(nodeId))
      const next = placeReplacement(live, existingHosts, image.logId % live.length)
      if (next === undefined) break
      target.push(next)
    }
    if (target.length > before) tracked.intent = { _tag: "Reassign", target }
  }
}
