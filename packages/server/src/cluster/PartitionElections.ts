/**
 * Follows the partition elections of the active controller, for their spans and to say what they wait for. An election
 * lasts from the first promise request until the metadata has a new leader epoch, including any retries.
 */
import type { Controller, PromiseRequest } from "@chronik-effect/core/controller/Controller.ts"
import type { Command } from "@chronik-effect/core/metadata/Command.ts"
import type { MetadataDelta } from "@chronik-effect/core/metadata/MetadataDelta.ts"
import type { MetadataImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { monotonicMicros } from "../io/process/EventLoopTick.ts"
import { nodesHave } from "../metadata/RaftReport.ts"
import { type Spans, SteppedSpan } from "../observe/Spans.ts"

interface OpenElection {
  readonly topicId: string
  readonly topic: string
  readonly partition: number
  /** The first epoch that the replicas were asked to promise. */
  readonly epoch: number
  readonly sinceMicros: number
  readonly trace: SteppedSpan | undefined
}

const PROMISES = "election promises"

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
      this.#open.get(key)?.trace?.enter(PROMISES)
      if (topic === undefined || this.#open.has(key)) continue
      const trace = SteppedSpan.start(this.#spans, "partition election")
      trace?.enter(PROMISES)
      trace?.span.attribute("messaging.destination.name", topic)
      trace?.span.attribute("messaging.destination.partition.id", String(partition))
      this.#open.set(key, { topicId, topic, partition, epoch, sinceMicros: monotonicMicros(), trace })
    }
  }

  proposed(command: Command): void {
    if (this.#open.size === 0 || command._tag !== "PartitionOps") return
    for (const { topicId, partition, election } of command.ops)
      if (election !== null) this.#open.get(keyOf(topicId, partition))?.trace?.enter("election commit")
  }

  applied({ partitionsChanged }: MetadataDelta): void {
    if (this.#open.size === 0) return
    for (const { topic, partition } of partitionsChanged) {
      const open = this.#open.get(keyOf(topic.topicId, partition))
      const { leader, leaderEpoch } = topic.partitions[partition]!
      if (open === undefined || leaderEpoch < open.epoch) continue
      open.trace?.span.attribute("chronik.leader", leader)
      open.trace?.span.attribute("chronik.epoch", leaderEpoch)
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

  #end({ topicId, partition, trace }: OpenElection, errorType: string | undefined): void {
    this.#open.delete(keyOf(topicId, partition))
    trace?.end(errorType)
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
