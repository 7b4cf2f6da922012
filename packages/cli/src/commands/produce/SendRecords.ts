/** The producer of `produce`. */

import { mayDescribeConfigs } from "@chronik-effect/client/admin/Permitted.ts"
import { topicConfigs } from "@chronik-effect/client/admin/TopicAdmin.ts"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { BATCH_BYTES_MAX, BatchingProducer } from "@chronik-effect/client/produce/BatchingProducer.ts"
import type { Acks } from "@chronik-effect/client/produce/Produce.ts"
import { type Outgoing, trySendAll } from "@chronik-effect/client/produce/SendAll.ts"
import { partitionOfKey } from "@chronik-effect/core/record/Partitioner.ts"
import { type Codec, HEADER_BYTES } from "@chronik-effect/core/record/RecordBatch.ts"
import * as Effect from "effect/Effect"
import type { PartitionedRecord } from "../../records/RecordJson.ts"

export interface SendTarget {
  readonly topic: string
  readonly partitions: number
  readonly partition: number | undefined
  readonly acks: Acks
  readonly codec: Codec
  readonly warnOnce: (message: string) => void
  /** Called if any of the records is stored, or may be. */
  readonly onWritten: () => void
}

export type SendRecords = (records: ReadonlyArray<PartitionedRecord>) => Effect.Effect<void, ClientError>

/** With acks=0, no response says that a batch was too large, so this reads the topic's limit. */
const batchLimit = Effect.fnUntraced(function* (
  client: KafkaClient,
  { topic, acks }: SendTarget
): Effect.fn.Return<number, ClientError> {
  if (acks !== 0 || !(yield* mayDescribeConfigs(client, topic))) return BATCH_BYTES_MAX
  const configs = yield* Effect.catch(topicConfigs(client, topic), (error) =>
    Effect.as(Effect.logDebug("Cannot read the topic's limit on batches.", error), [])
  )
  const limits = configs.filter(({ name }) => name === "max.message.bytes" || name === "segment.bytes")
  return Math.min(BATCH_BYTES_MAX, ...limits.map(({ value }) => Number(value ?? BATCH_BYTES_MAX) - HEADER_BYTES))
})

/** The function keeps the order within each partition, and sends nothing more after a failure. */
export const makeSendRecords = Effect.fnUntraced(function* (
  client: KafkaClient,
  target: SendTarget
): Effect.fn.Return<SendRecords, ClientError> {
  const { topic, partitions, partition, acks, codec, warnOnce, onWritten } = target
  const producer = new BatchingProducer(client, client.scope, {
    acks,
    codec,
    batchBytesMax: yield* batchLimit(client, target),
    // The input has its own limits.
    recordBytesMax: Number.POSITIVE_INFINITY,
    splits: ["too large"],
    reusesMetadata: true
  })
  // A key keeps its partition for the whole run, even if the topic grows.
  const partitionOf = ({ key }: Outgoing) => partition ?? (key ? partitionOfKey(key, partitions) : undefined)
  return (records) =>
    Effect.flatMap(trySendAll(producer, topic, records, partitionOf), ({ fates, error }) => {
      if (fates.some((fate) => fate !== "not stored")) onWritten()
      if (fates.some((fate, at) => typeof fate === "object" && fate.appendTimeMs >= 0 && "timestamp" in records[at]!))
        warnOnce(`Topic ${topic} has message.timestamp.type=LogAppendTime, so it replaces the timestamps of the input.`)
      return error ?? Effect.void
    }).pipe(Effect.onInterrupt(() => Effect.sync(onWritten)))
})
