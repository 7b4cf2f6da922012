/**
 * The application of an operator run. It writes with `acks=all`, and remembers each acknowledged record. Like many real
 * applications, it creates its topics if they are missing, so it also writes to a cluster that was formed by mistake.
 */

import { createTopic, EARLIEST, LATEST } from "@chronik-effect/client/admin/TopicAdmin.ts"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import { type KafkaClient, makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { produceLane } from "@chronik-effect/client/produce/Produce.ts"
import { utf8Bytes } from "@chronik-effect/core/base/Bytes.ts"
import type { Prng } from "@chronik-effect/core/base/Prng.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { Cause, Effect, Exit } from "effect"
import { listOffset } from "../../../support/Offsets.ts"
import { atLeader } from "../../../support/OnePartition.ts"
import { readPartition } from "../../../support/ReadRecords.ts"
import { exponential } from "../../kernel/Draw.ts"
import { idOf, type Place } from "../clients/ClientWorld.ts"
import type { Client } from "../ServerCluster.ts"
import type { OperatedCluster } from "./OperatedCluster.ts"

export interface Topic {
  readonly name: string
  readonly partitions: number
  readonly replicationFactor: number
}

export interface StoredRecord extends Place {
  readonly topicId: string
  readonly offset: number
  readonly id: string
}

export const keyOf = ({ topic, partition, offset, id }: StoredRecord): string =>
  `${id} at ${offset} of ${topic}:${partition}`

/** The mean time between two writes to a topic. */
const WRITE_MS = 150
const TIMEOUT_MS = 10_000
const LARGE_BYTES = 9_000
const SMALL_BYTES = 50
/** The number of large records that each partition starts with, so that a throttled copy takes a while. */
const BACKLOG = 3

const FAILURES: ReadonlySet<number> = new Set([
  ErrorCode.NOT_ENOUGH_REPLICAS,
  ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND,
  ErrorCode.REQUEST_TIMED_OUT
])

const create = (kafka: KafkaClient, topic: Topic): Effect.Effect<unknown, ClientError> => {
  // Retention follows the wall clock, so a host that is years ahead would delete every record.
  const configs = new Map([
    ["retention.ms", "-1"],
    ["min.insync.replicas", topic.replicationFactor === 3 ? "2" : "1"]
  ])
  return createTopic(kafka, { ...topic, configs })
}

/** Reads all records of the partitions. */
export const readPlaces = Effect.fnUntraced(function* (kafka: KafkaClient, places: ReadonlyArray<Place>) {
  const keys = new Set<string>()
  for (const { topic, partition } of places) {
    const { topicId } = yield* kafka.placement(topic)
    const start = yield* listOffset(kafka, topic, partition, EARLIEST)
    const end = yield* listOffset(kafka, topic, partition, LATEST)
    for (const { offset, value } of yield* readPartition(kafka, topic, partition, start, end)) {
      keys.add(keyOf({ topic, partition, topicId, offset, id: idOf(value) }))
    }
  }
  return keys
})

export class Application {
  readonly topics: ReadonlyArray<Topic>
  readonly acknowledged: Array<StoredRecord> = []
  /** The errors that show a lack of replicas or a timeout, and the writes that were given up. */
  readonly failures: Array<string> = []
  readonly #site: OperatedCluster
  readonly #writers: Array<Client> = []
  #records = 0

  constructor(site: OperatedCluster, topics: ReadonlyArray<Topic>) {
    this.#site = site
    this.topics = topics
  }

  /** Creates the topics, writes their backlog, and starts one writer per topic. */
  start(): void {
    const { cluster, kernel } = this.#site
    for (const topic of this.topics) {
      const partitions = Array.from({ length: topic.partitions }, (_, partition) => partition)
      this.#site.ask(`creating ${topic.name}`, (kafka) =>
        Effect.andThen(
          create(kafka, topic),
          Effect.forEach(partitions, (partition) =>
            Effect.replicateEffect(this.#write(kafka, topic, partition, LARGE_BYTES), BACKLOG)
          )
        )
      )
      const writer = cluster.makeClient()
      this.#writers.push(writer)
      writer.run(this.#keepWriting(topic, kernel.stream(`writer ${topic.name}`)), (exit) => {
        if (Exit.isFailure(exit)) this.#site.fail(Cause.squash(exit.cause))
      })
    }
  }

  stop(): void {
    for (const { process } of this.#writers) {
      this.#site.cluster.network.died(process, true)
      process.die()
    }
  }

  #keepWriting(topic: Topic, random: Prng) {
    return Effect.gen({ self: this }, function* () {
      const { bootstrap } = this.#site.cluster
      const kafka = yield* makeKafkaClient({ bootstrap, waitForBroker: true, timeoutMs: TIMEOUT_MS })
      for (;;) {
        yield* Effect.sleep(exponential(random, WRITE_MS))
        const written = yield* Effect.result(this.#write(kafka, topic, random.below(topic.partitions), SMALL_BYTES))
        if (written._tag === "Failure") this.#failed(written.failure.message)
      }
    })
  }

  /** Writes one record. A retry may store it twice, which the checks allow. */
  #write(kafka: KafkaClient, topic: Topic, partition: number, bytes: number): Effect.Effect<void, ClientError> {
    return Effect.suspend(() => {
      const id = `r${this.#records++}`
      const batch = buildBatch([{ value: utf8Bytes(`${id} ${"x".repeat(bytes)}`) }])
      const send = atLeader(kafka, topic.name, partition, (connection) =>
        Effect.gen({ self: this }, function* () {
          const target = { topic: topic.name, partition, topicId: (yield* kafka.placement(topic.name)).topicId }
          const lane = yield* produceLane(connection, target, -1, TIMEOUT_MS)
          const { baseOffset } = yield* Effect.tapError(lane.produce(batch), (error) => this.#attemptFailed(error))
          const record = { ...target, offset: baseOffset, id }
          this.acknowledged.push(record)
          this.#site.kernel.trace(-1, () => keyOf(record))
        })
      )
      return Effect.andThen(this.#createIfMissing(kafka, topic), send)
    })
  }

  #attemptFailed({ kind, code, message }: ClientError): Effect.Effect<void> {
    return Effect.sync(() => {
      this.#site.kernel.trace(-1, () => message)
      if (kind === "timeout" || FAILURES.has(code)) this.#failed(message)
    })
  }

  #failed(message: string): void {
    this.failures.push(`at ${this.#site.kernel.nowMs().toFixed(3)} ms: ${message}`)
  }

  #createIfMissing(kafka: KafkaClient, topic: Topic): Effect.Effect<unknown, ClientError> {
    return Effect.catch(kafka.placement(topic.name), ({ code }) =>
      // The write itself retries after any other error.
      code === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION ? create(kafka, topic) : Effect.void
    )
  }
}
