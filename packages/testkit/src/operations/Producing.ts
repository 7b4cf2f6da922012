/** Writes a test's records through the kit's own client. */

import { brokerError, ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import { BatchingProducer } from "@chronik-effect/client/produce/BatchingProducer.ts"
import { sendAll } from "@chronik-effect/client/produce/SendAll.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { partitionOfKey } from "@chronik-effect/core/record/Partitioner.ts"
import { Clock, Effect } from "effect"
import { inCall } from "../harness/CallerSignal.ts"
import type { Harness } from "../harness/Harness.ts"
import { callClient } from "../harness/KitClient.ts"
import type { OutgoingRecord } from "./RecordTypes.ts"
import { noSuchPartition, requireTopic } from "./Topics.ts"

export interface Placed {
  readonly partition: number
  readonly offset: number
}

/** The topic or the partition does not exist. */
export class NoDestination extends Error {}

/** The broker decides which records are too large. */
const PRODUCER_OPTIONS = {
  splits: ["too large"],
  reusesMetadata: true,
  recordBytesMax: Number.POSITIVE_INFINITY
} as const

/** The number of records without a key or partition so far, by topic id. */
const turns = new WeakMap<Harness, Map<string, number>>()

const lastCalls = new WeakMap<Harness, Promise<unknown>>()

/** Resolves when the calls of `produce()` so far have ended, whether or not the test has awaited them. */
export const afterProducing = (harness: Harness): Promise<unknown> => lastCalls.get(harness) ?? Promise.resolve()

/** Runs a call of `produce()` after those that were made before it. */
export function inCallOrder<A>(harness: Harness, run: () => Promise<A>): Promise<A> {
  const result = afterProducing(harness).then(inCall(run))
  lastCalls.set(harness, Promise.allSettled([result]))
  return result
}

/** Loads the client of the schema registry, which most tests never need. */
export const loadSchemas = () => import("./Schemas.ts")

/** Stores records, and returns their places in the same order. Each partition gets its records in the given order. */
export const produce = (
  harness: Harness,
  name: string,
  records: ReadonlyArray<OutgoingRecord>
): Promise<Array<Placed>> =>
  callClient(
    harness,
    Effect.fnUntraced(function* (client) {
      const topic = yield* Effect.mapError(requireTopic(client, name, true), (error) =>
        error instanceof ClientError ? error : new NoDestination(error.message)
      )
      const count = topic.partitions.length
      const beyond = records.find(({ partition = 0 }) => partition >= count)?.partition
      if (beyond !== undefined) return yield* Effect.fail(new NoDestination(noSuchPartition(topic, beyond)))
      const timestamp = yield* Clock.currentTimeMillis
      const placed = records.map((record) => {
        const partition =
          record.partition ?? (record.key ? partitionOfKey(record.key, count) : turn(harness, topic.topicId) % count)
        return { timestamp, ...record, partition }
      })
      const partitions = new Set(placed.map(({ partition }) => partition))
      for (const { partitionIndex, replicaNodes } of topic.partitions) {
        if (partitions.has(partitionIndex)) yield* requireSpace(harness, `${name}-${partitionIndex}`, replicaNodes)
      }
      // Only a failover can lose a response to this client, and the retry must not store the records twice.
      const idempotent = harness.nodes.length > 1
      const producer = new BatchingProducer(client, client.scope, { ...PRODUCER_OPTIONS, idempotent })
      return (yield* sendAll(producer, name, placed)).map(({ partition, offset }) => ({ partition, offset }))
    })
  )

/** A write needs space on a majority of the replicas. Retrying cannot help, because only the test frees a disk. */
function requireSpace(
  harness: Harness,
  partition: string,
  replicas: ReadonlyArray<number>
): Effect.Effect<void, Error> {
  const full = harness.nodes.filter(({ values, fullDisk }) => fullDisk.isFull && replicas.includes(values.nodeId))
  if (full.length === 0 || full.length * 2 < replicas.length) return Effect.void
  for (const { fullDisk } of full) fullDisk.rejected()
  const advice = "The disk is full. Produce before faults.fillDisk(), or remove that fault first."
  return Effect.fail(brokerError(ErrorCode.KAFKA_STORAGE_ERROR, `Producing to ${partition}`, advice))
}

function turn(harness: Harness, topicId: string): number {
  const byTopic = turns.get(harness) ?? new Map<string, number>()
  if (!turns.has(harness)) harness.onReset(() => byTopic.clear())
  const taken = byTopic.get(topicId) ?? 0
  turns.set(harness, byTopic.set(topicId, taken + 1))
  return taken
}
