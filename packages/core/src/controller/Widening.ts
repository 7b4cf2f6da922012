/**
 * Topics with fewer replicas than they are to have: gives them the others when there are nodes for them.
 *
 * A topic is short because nodes were missing when it was made, or because one has left and nobody could take over what it had
 * (`metadata/WantedReplicas`). The way there is a reassignment like any other. All of it follows from the image.
 */
import type { TopicImage } from "../metadata/MetadataImage.ts"
import { placeReplacement } from "../metadata/Placement.ts"
import { countedReplicas } from "../metadata/Replicas.ts"
import { storesRecords } from "../metadata/SickNodes.ts"
import type { Tracked } from "./PartitionTable.ts"
import type { Work } from "./Work.ts"

export class Widening {
  readonly #work: Work
  readonly #isLeaving: (node: number) => boolean
  /** Replicas wanted, of topics that some number is wanted for. */
  readonly #wanted = new Map<string, number>()

  constructor(work: Work, isLeaving: (node: number) => boolean) {
    this.#work = work
    this.#isLeaving = isLeaving
  }

  clear(): void {
    this.#wanted.clear()
  }

  /** The topic is new, or its configs have changed. */
  follow(topic: TopicImage): void {
    const wanted = this.#work.options.wantedReplicas(topic)
    if (wanted > 1) this.#wanted.set(topic.topicId, wanted)
    else this.#wanted.delete(topic.topicId)
  }

  forget(topicId: string): void {
    this.#wanted.delete(topicId)
  }

  /** A node has come, or is back. */
  brokersChanged(): void {
    const { partitions, dirty } = this.#work
    for (const [topicId, wanted] of this.#wanted) {
      for (const tracked of partitions.ofTopic(topicId)) if (tracked.image.replicas.length < wanted) dirty.add(tracked)
    }
  }

  /** Before the reassignments look at the partition: they take up what is wanted here. */
  review(tracked: Tracked): void {
    const wanted = this.#wanted.get(tracked.topicId) ?? 0
    const { image } = tracked
    if (wanted <= image.replicas.length || image.target.length > 0) return
    if (tracked.changing || tracked.intent !== undefined) return
    const brokers = [...this.#work.image.brokers.values()].filter(({ nodeId }) => !this.#isLeaving(nodeId))
    const live = brokers.filter(storesRecords)
    const target = countedReplicas(image).map(({ node }) => node)
    const before = target.length
    while (target.length < wanted && live.length > 0) {
      const beside = brokers.filter(({ nodeId }) => target.includes(nodeId))
      const next = placeReplacement(live, beside, image.stream % live.length)
      if (next === undefined) break
      target.push(next)
    }
    if (target.length > before) tracked.intent = { _tag: "Reassign", target }
  }
}
