/** Sends the records of `produce` in batches that the topic accepts. */

import { mayDescribeConfigs } from "@chronik-effect/client/admin/Permitted.ts"
import { topicConfigs } from "@chronik-effect/client/admin/TopicAdmin.ts"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import type { Acks, Producer } from "@chronik-effect/client/produce/Produce.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { partitionOfKey } from "@chronik-effect/core/record/Partitioner.ts"
import { HEADER_BYTES } from "@chronik-effect/core/record/RecordBatch.ts"
import * as Effect from "effect/Effect"
import type { PartitionedRecord } from "../../records/RecordJson.ts"

/** Half of the brokers' default limit. */
const BATCH_BYTES_MAX = 512 * 1024
/** The most that the varints of a record, and of one of its headers, can take. */
const RECORD_OVERHEAD_BYTES = 36
const HEADER_OVERHEAD_BYTES = 10
/** A batch exceeds `max.message.bytes` or `segment.bytes`. The broker has stored none of its records. */
const TOO_LARGE: ReadonlySet<number | undefined> = new Set([
  ErrorCode.MESSAGE_TOO_LARGE,
  ErrorCode.RECORD_LIST_TOO_LARGE
])

export interface SendTarget {
  readonly producer: Producer
  readonly topic: string
  readonly partitions: number
  readonly partition: number | undefined
  readonly warnOnce: (message: string) => void
  /** The limit of a batch with several records, before compression. It falls with each rejected batch. */
  batchBytesMax: number
}

/** With acks=0, no response says that a batch was too large, so this reads the topic's limit. */
export const firstBatchLimit = Effect.fnUntraced(function* (
  client: KafkaClient,
  topic: string,
  acks: Acks
): Effect.fn.Return<number, ClientError> {
  if (acks !== 0 || !(yield* mayDescribeConfigs(client, topic))) return BATCH_BYTES_MAX
  const configs = yield* Effect.catch(topicConfigs(client, topic), (error) =>
    Effect.as(Effect.logDebug("Cannot read the topic's limit on batches.", error), [])
  )
  const limits = configs.filter(({ name }) => name === "max.message.bytes" || name === "segment.bytes")
  return Math.min(BATCH_BYTES_MAX, ...limits.map(({ value }) => Number(value ?? BATCH_BYTES_MAX)))
})

type Timed = PartitionedRecord & { readonly timestamp: number }

const sizeOf = ({ key, value, headers = [] }: PartitionedRecord): number =>
  headers.reduce(
    (sum, one) => sum + HEADER_OVERHEAD_BYTES + Buffer.byteLength(one.keyBytes ?? one.key) + (one.value?.length ?? 0),
    RECORD_OVERHEAD_BYTES + (key?.length ?? 0) + (value?.length ?? 0)
  )

/** Returns the end of the batch that starts at `from`, and the most bytes that it can take. It has at least one record. */
function nextBatch(records: ReadonlyArray<Timed>, from: number, bytesMax: number): { end: number; bytes: number } {
  let bytes = HEADER_BYTES + sizeOf(records[from]!)
  let end = from + 1
  for (; end < records.length; end++) {
    const size = sizeOf(records[end]!)
    // A batch stores each timestamp as its distance from the first.
    if (bytes + size > bytesMax || !Number.isSafeInteger(records[end]!.timestamp - records[from]!.timestamp)) break
    bytes += size
  }
  return { end, bytes }
}

const sendPartition = Effect.fnUntraced(function* (
  target: SendTarget,
  partition: number,
  given: ReadonlyArray<PartitionedRecord>
): Effect.fn.Return<void, ClientError> {
  const { producer, topic, warnOnce } = target
  const nowMs = Date.now()
  const records = given.map((record): Timed => ({ ...record, timestamp: record.timestamp ?? nowMs }))
  const hasTimes = given.some(({ timestamp }) => timestamp !== undefined)
  for (let from = 0; from < records.length;) {
    const { end, bytes } = nextBatch(records, from, target.batchBytesMax)
    const appended = yield* Effect.catchIf(
      producer.send(topic, partition, records.slice(from, end)),
      ({ code }) => TOO_LARGE.has(code) && end - from > 1,
      () => Effect.undefined
    )
    if (appended === undefined) {
      target.batchBytesMax = Math.min(target.batchBytesMax, bytes / 2)
      continue
    }
    if (hasTimes && appended.logAppendTimeMs >= 0)
      warnOnce(`Topic ${topic} has message.timestamp.type=LogAppendTime, so it replaces the timestamps of the input.`)
    from = end
  }
})

/** Keeps the order within each partition. The records that have no key all go to the same random partition. */
export const sendRecords = (
  target: SendTarget,
  records: ReadonlyArray<PartitionedRecord>
): Effect.Effect<void, ClientError> =>
  Effect.suspend(() => {
    const randomPartition = Math.floor(Math.random() * target.partitions)
    const byPartition = Map.groupBy(
      records,
      ({ key, partition }) =>
        partition ?? target.partition ?? (key ? partitionOfKey(key, target.partitions) : randomPartition)
    )
    const options = { concurrency: 8, discard: true } as const
    return Effect.forEach(byPartition, ([partition, own]) => sendPartition(target, partition, own), options)
  })
