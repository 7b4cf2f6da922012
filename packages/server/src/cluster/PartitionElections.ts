/**
 * Follows the partition elections of the active controller, for their spans and to say what they wait for. An election
 * lasts from the first promise request until the metadata has a new leader epoch, including any retries.
 */
import type { Controller, PromiseRequest } from "@chronik-effect/core/controller/Controller.ts"
import type { MetadataDelta } from "@chronik-effect/core/metadata/MetadataDelta.ts"
import type { MetadataImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import type { Tracer } from "effect"
import { monotonicMicros } from "../io/process/EventLoopTick.ts"
import { nodesHave } from "../metadata/RaftReport.ts"
import type { Spans } from "../observe/Spans.ts"

interface OpenElection {
  readonly topicId: string
  readonly topic: string
  readonly partition: number
  /** The first epoch that the replicas were asked to promise. */
  readonly epoch: number
  readonly sinceMicros: number
  readonly span: Tracer.Span | undefined
}

const keyOf = (topicId: string, partition: number): string => `${topicId}/${partition}`

export class PartitionElections {
  readonly #spans: Spans
  /** At most one election per partition, oldest first. */
  readonly #open = new Map<string, OpenElection>()

  constructor(spans: Spans) {
    this.#spans = spans
  }

  requested({ partitions }: PromiseRequest, image: MetadataImage): void {
    for (const { topicId, partition, epoch } of partitions) {
      const key = keyOf(topicId, partition)
      const topic = image.topicById(topicId)?.name
      if (topic === undefined || this.#open.has(key)) continue
      const span = this.#spans.start("partition election")
      span?.attribute("messaging.destination.name", topic)
      span?.attribute("messaging.destination.partition.id", String(partition))
      this.#open.set(key, { topicId, topic, partition, epoch, sinceMicros: monotonicMicros(), span })
    }
  }

  applied({ partitionsChanged }: MetadataDelta): void {
    if (this.#open.size === 0) return
    for (const { topic, partition } of partitionsChanged) {
      const open = this.#open.get(keyOf(topic.topicId, partition))
      const { leader, leaderEpoch } = topic.partitions[partition]!
      if (open === undefined || leaderEpoch < open.epoch) continue
      open.span?.attribute("chronik.leader", leader)
      open.span?.attribute("chronik.epoch", leaderEpoch)
      this.#end(open, leader < 0 ? "no-leader" : undefined)
    }
  }

  /** Ends the elections that the controller has given up without a result. */
  endAbandoned(controller: Controller): void {
    for (const open of this.#open.values()) {
      if (controller.electionOf(open.topicId, open.partition) === undefined) this.#end(open, "abandoned")
    }
  }

  endAll(errorType: string): void {
    for (const open of this.#open.values()) this.#end(open, errorType)
  }

  #end({ topicId, partition, span }: OpenElection, errorType: string | undefined): void {
    this.#open.delete(keyOf(topicId, partition))
    this.#spans.end(span, errorType)
  }

  /** When the oldest election began. */
  get oldestMicros(): number | undefined {
    return this.#open.values().next().value?.sinceMicros
  }

  /** Describes what the oldest election is waiting for. */
  waitsFor(controller: Controller): string | undefined {
    for (const { topicId, topic, partition } of this.#open.values()) {
      const election = controller.electionOf(topicId, partition)
      if (election === undefined) continue
      const name = `${topic}-${partition}`
      if (election.round === undefined) return `the metadata log has not committed the new leader of ${name}`
      const silent = [...election.asked].filter((node) => !election.positions.has(node))
      if (silent.length === 0) return `no replica of ${name} can be elected`
      return `${nodesHave(silent)} not promised epoch ${election.epoch} of ${name}`
    }
    return undefined
  }
}
