/**
 * Steps that produce records: valid batches, batches that each break one rule, and sequence numbers of idempotent
 * producers.
 */

import { ProduceApi } from "@chronik-effect/core/protocol/messages/00_Produce.ts"
import { ListOffsetsApi } from "@chronik-effect/core/protocol/messages/02_ListOffsets.ts"
import { InitProducerIdApi } from "@chronik-effect/core/protocol/messages/22_InitProducerId.ts"
import { type BatchOptions, buildBatch, type RecordInput } from "@chronik-effect/core/record/BatchBuilder.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { compress } from "@chronik-effect/platform/compression/Compression.ts"
import type { ClusterModel, Partition, Producer, Topic } from "../ClusterModel.ts"
import { defineStep, type Step } from "../Step.ts"

const DAY_MS = 86_400_000
const HOUR_MS = 3_600_000

/** Returns a random timestamp that is too old to be mistaken for the current time. */
const timeOf = (model: ClusterModel): number => model.run.startedMs - 2 * DAY_MS + model.random.below(DAY_MS)

const recordsOf = (model: ClusterModel, count: number): ReadonlyArray<RecordInput> =>
  Array.from({ length: count }, () => ({
    key: model.random.chance(0.7) ? model.random.bytes(model.random.below(8)) : Buffer.from("k"),
    value: model.random.chance(0.9) ? model.random.bytes(model.random.below(40)) : null,
    timestamp: timeOf(model),
    headers: model.random.chance(0.1) ? [{ key: "h", value: model.random.chance(0.5) ? null : Buffer.from("v") }] : []
  }))

const codecOf = (model: ClusterModel): BatchOptions => {
  const codec = model.random.chance(0.5) ? 0 : (model.random.between(1, 4) as RecordBatch.Codec)
  return codec === 0 ? {} : { codec, compress }
}

interface Sent {
  readonly topic: Topic
  readonly index: number
  readonly records: Uint8Array
  readonly count: number
  readonly times: ReadonlyArray<number>
}

const requestOf = (model: ClusterModel, sent: ReadonlyArray<Sent>, acks: number) => ({
  acks,
  timeoutMs: model.random.chance(0.02) ? model.random.pick([0, -1]) : 10_000,
  topicData: sent.map(({ topic, index, records }) => ({
    name: topic.name,
    topicId: topic.id,
    partitionData: [{ index, records }]
  }))
})

const store = (partition: Partition, baseOffset: number, { count, records, times }: Sent): void => {
  if (baseOffset < partition.endOffset) return
  partition.batches.push({ baseOffset, count, bytes: records.length, times })
  partition.endOffset = baseOffset + count
}

/** Produces batches and records those that Kafka stored. A topic whose logs may have diverged is not used again. */
const send = async (model: ClusterModel, sent: ReadonlyArray<Sent>, acks = -1, from = 3): Promise<number> => {
  const { response, same } = await model.run.ask(ProduceApi, requestOf(model, sent, acks), { from })
  for (const each of sent) {
    const topic = response?.responses.find(({ name, topicId }) => name === each.topic.name || topicId === each.topic.id)
    const got = topic?.partitionResponses.find(({ index }) => index === each.index)
    const partition = each.topic.partitions[each.index]
    if (got?.errorCode === 0 && partition !== undefined) store(partition, got.baseOffset, each)
    if (!same && model.topics.includes(each.topic)) await model.deleteTopic(each.topic)
  }
  return response?.responses[0]?.partitionResponses[0]?.errorCode ?? 0
}

const good = (model: ClusterModel, topic: Topic, index: number, options: BatchOptions = {}): Sent => {
  const records = recordsOf(model, model.random.pick([1, 1, 2, 3, 10]))
  const times = records.map(({ timestamp }) => timestamp!)
  const batch = buildBatch(records, { ...codecOf(model), ...options })
  return { topic, index, records: batch, count: records.length, times }
}

const plain = async (model: ClusterModel): Promise<void> => {
  const topic = await model.topic()
  const sent = [good(model, topic, model.partitionIndex(topic))]
  const other = await model.topic()
  if (other !== topic && model.random.chance(0.2)) sent.push(good(model, other, model.partitionIndex(other)))
  // Sometimes uses a version before 7 on purpose, in which zstd is rejected.
  await send(model, sent, model.random.pick([-1, -1, 1]), model.random.chance(0.9) ? 7 : 3)
}

const patched = (batch: Uint8Array, patch: (view: DataView, bytes: Uint8Array) => void, crc = true): Uint8Array => {
  const bytes = batch.slice()
  patch(new DataView(bytes.buffer), bytes)
  if (crc) RecordBatch.updateCrc(bytes, 0)
  return bytes
}

type Breakage = (batch: Uint8Array) => Uint8Array

const { BATCH_LENGTH_AT, MAGIC_AT, CRC_AT, ATTRIBUTES_AT, LAST_OFFSET_DELTA_AT, RECORDS_COUNT_AT } = RecordBatch

/**
 * Each function breaks one rule of the batch format. Null records are not included: Kafka 4.3.1 never responds to them,
 * and chronik-effect returns INVALID_RECORD.
 */
const breakages: ReadonlyArray<Breakage> = [
  () => new Uint8Array(0),
  (batch) => batch.subarray(0, 40),
  (batch) => batch.subarray(0, batch.length - 1),
  (batch) => Buffer.concat([batch, batch]),
  (batch) => Buffer.concat([batch, batch.subarray(0, 30)]),
  (batch) => Buffer.concat([batch, new Uint8Array(17)]),
  (batch) => patched(batch, (view) => view.setUint32(CRC_AT, 7), false),
  (batch) => patched(batch, (view) => view.setInt8(MAGIC_AT, 1)),
  (batch) => patched(batch, (view) => view.setInt8(MAGIC_AT, 0)),
  (batch) => patched(batch, (view) => view.setInt8(MAGIC_AT, 3)),
  (batch) => patched(batch, (view) => view.setInt8(MAGIC_AT, -1)),
  (batch) => patched(batch, (view) => view.setInt32(BATCH_LENGTH_AT, 10), false),
  (batch) => patched(batch, (view) => view.setInt32(BATCH_LENGTH_AT, -1), false),
  (batch) => patched(batch, (view) => view.setInt32(BATCH_LENGTH_AT, 1_000_000), false),
  (batch) => patched(batch, (view) => view.setBigInt64(RecordBatch.BASE_OFFSET_AT, 5n)),
  (batch) => patched(batch, (view) => view.setInt32(RECORDS_COUNT_AT, 0)),
  (batch) => patched(batch, (view) => view.setInt32(RECORDS_COUNT_AT, -1)),
  (batch) => patched(batch, (view) => view.setInt32(RECORDS_COUNT_AT, 1000)),
  (batch) => patched(batch, (view) => view.setInt32(LAST_OFFSET_DELTA_AT, 99)),
  (batch) => patched(batch, (view) => view.setInt32(LAST_OFFSET_DELTA_AT, -1)),
  (batch) => patched(batch, (view) => view.setInt16(ATTRIBUTES_AT, 0x20)),
  (batch) => patched(batch, (view) => view.setInt16(ATTRIBUTES_AT, 0x08)),
  (batch) => patched(batch, (view) => view.setInt16(ATTRIBUTES_AT, 0x05)),
  (batch) => patched(batch, (view) => view.setInt16(ATTRIBUTES_AT, 0x07)),
  (batch) => patched(batch, (view) => view.setInt16(ATTRIBUTES_AT, 0x10)),
  (batch) => patched(batch, (view) => view.setBigInt64(RecordBatch.PRODUCER_ID_AT, 900_001n)),
  (batch) => patched(batch, (_, bytes) => bytes.fill(0xff, RecordBatch.RECORDS_AT)),
  (batch) => patched(batch, (_, bytes) => bytes.fill(0, RecordBatch.RECORDS_AT)),
  (batch) => patched(batch, (_, bytes) => bytes.fill(0x7f, RecordBatch.RECORDS_AT)),
  (batch) =>
    patched(batch, (view) => {
      view.setInt32(RECORDS_COUNT_AT, 4)
      view.setInt32(LAST_OFFSET_DELTA_AT, 3)
    }),
  (batch) =>
    patched(batch, (view) => {
      view.setInt32(RECORDS_COUNT_AT, 1)
      view.setInt32(LAST_OFFSET_DELTA_AT, 0)
    }),
  (batch) => patched(batch, (view) => view.setInt32(RecordBatch.PARTITION_LEADER_EPOCH_AT, 77))
]

const broken = async (model: ClusterModel): Promise<void> => {
  const topic = await model.topic()
  // The partition is valid. Otherwise the request would have two errors, which the brokers check in a different order.
  const index = model.random.below(topic.partitions.length)
  const records = recordsOf(model, model.random.pick([1, 2, 3]))
  const batch = buildBatch(records)
  const made = model.random.pick(breakages)(batch)
  const times = records.map(({ timestamp }) => timestamp!)
  await send(model, [{ topic, index, records: made, count: records.length, times }])
}

/** Produces to an unknown partition or topic id, or with invalid acks. */
const misdirected = async (model: ClusterModel): Promise<void> => {
  const { random, run } = model
  const named = await model.named()
  const batch = buildBatch(recordsOf(model, 1))
  // A valid partition would store the records, and this step does not track them.
  const index = named.topic === undefined ? 0 : random.pick([-1, named.topic.partitions.length, 2_147_483_647])
  const acks = random.pick([-1, 1, 2, -2, 100])
  const topicData = [{ name: named.name, topicId: named.id, partitionData: [{ index, records: batch }] }]
  await run.ask(ProduceApi, { acks, timeoutMs: 1000, topicData: random.chance(0.05) ? [] : topicData })
  if (named.topic !== undefined && random.chance(0.3)) {
    await send(model, [good(model, named.topic, 0)], random.pick([2, -2]))
  }
}

const times = async (model: ClusterModel): Promise<void> => {
  const { random, run } = model
  const topic = await model.topic((each) => each.configs.edges === undefined)
  const now = run.startedMs
  const timestamp = random.pick([-1, 0, 1, -2, now - DAY_MS, now + HOUR_MS / 2, now + 2 * HOUR_MS, 2 ** 50, -(2 ** 40)])
  const records = recordsOf(model, random.pick([1, 3])).map((record, at) =>
    at === 0 ? { ...record, timestamp } : record
  )
  const batch = buildBatch(records, codecOf(model))
  const given = records.map((record) => record.timestamp!)
  await send(model, [{ topic, index: 0, records: batch, count: records.length, times: given }], -1, 7)
}

const CONFIGS: ReadonlyArray<Readonly<Record<string, string>>> = [
  { "cleanup.policy": "compact" },
  { "cleanup.policy": "compact,delete" },
  { "message.timestamp.type": "LogAppendTime" },
  { "message.timestamp.before.max.ms": "3600000" },
  { "message.timestamp.after.max.ms": "60000" },
  { "max.message.bytes": "200" },
  { "compression.type": "gzip" },
  { "compression.type": "zstd" },
  { "compression.type": "lz4" },
  { "compression.type": "snappy" },
  { "compression.type": "uncompressed" },
  { "segment.bytes": "1048576", "max.message.bytes": "4000000" },
  { "min.insync.replicas": "2" }
]

/** Creates a topic with one config that affects Produce, and sends batches around its limit. */
const configured = async (model: ClusterModel): Promise<void> => {
  const { random } = model
  const configs = random.pick(CONFIGS)
  const topic = await model.createTopic(1, configs)
  for (let left = random.between(2, 6); left > 0; left--) {
    if (!model.topics.includes(topic)) return
    const records = recordsOf(model, random.pick([1, 2, 4])).map((record, at) => ({
      ...record,
      key: at === 1 || random.chance(0.3) ? null : record.key!,
      timestamp: random.chance(0.3)
        ? model.run.startedMs + random.pick([-HOUR_MS / 2, 30_000, 90_000])
        : record.timestamp!
    }))
    const given = records.map(({ timestamp }) => timestamp)
    const batch = buildBatch(records, codecOf(model))
    await send(
      model,
      [{ topic, index: 0, records: batch, count: records.length, times: given }],
      random.pick([-1, 1]),
      7
    )
  }
}

/** Sends batches at, just below and just above a size limit. */
const sized = async (model: ClusterModel): Promise<void> => {
  const { random } = model
  if (random.chance(0.4)) return decompressed(model)
  const limit = random.pick([100, 500, 1_048_588])
  const configs: Readonly<Record<string, string>> = limit === 1_048_588 ? {} : { "max.message.bytes": String(limit) }
  const topic = await model.createTopic(1, configs)
  for (const bytes of [limit, limit + 1, limit - 1]) {
    const batch = batchOfSize(model, bytes)
    await send(model, [{ topic, index: 0, records: batch, count: 1, times: [timeOf(model)] }])
    if (!model.topics.includes(topic)) return
  }
}

/** Sends records around `max.decompressed.message.bytes`. A record with 43 value bytes has 49 bytes. */
const decompressed = async (model: ClusterModel): Promise<void> => {
  const topic = await model.createTopic(1, { "max.decompressed.message.bytes": "50" })
  for (const length of [43, 44, 45, 45, 300_000]) {
    const timestamp = timeOf(model)
    const records = buildBatch([{ key: null, value: new Uint8Array(length), timestamp }], codecOf(model))
    await send(model, [{ topic, index: 0, records, count: 1, times: [timestamp] }], -1, 7)
    if (!model.topics.includes(topic)) return
  }
}

const batchOfSize = (model: ClusterModel, bytes: number): Uint8Array => {
  const timestamp = timeOf(model)
  const sizeOf = (length: number) => buildBatch([{ key: null, value: new Uint8Array(length), timestamp }])
  let length = bytes - RecordBatch.HEADER_BYTES - 8
  while (sizeOf(length).length < bytes) length++
  while (sizeOf(length).length > bytes) length--
  return sizeOf(length)
}

/**
 * Produces with acks=0, which gets no response. An invalid request closes the connection, and valid records appear
 * after a while.
 */
const pending = async (model: ClusterModel): Promise<void> => {
  const { random, run } = model
  const topic = await model.topic(({ configs }) => Object.keys(configs).length === 1)
  const wrong = random.chance(0.3)
  const sent = good(model, topic, wrong ? 1000 : 0)
  // Requests the end offset instead of using the model, because a broker may have stored records that it did not
  // acknowledge in time.
  const latest = { replicaId: -1, topics: [{ name: topic.name, partitions: [{ partitionIndex: 0, timestamp: -1 }] }] }
  const { response: before } = await run.ask(ListOffsetsApi, latest, { from: 1 })
  await run.sendWithoutResponse(ProduceApi, requestOf(model, [sent], 0), { on: "silent", from: 7 })
  await run.ask(InitProducerIdApi, { transactionalId: null, transactionTimeoutMs: 1000 }, { on: "silent" })
  const partition = topic.partitions[0]!
  if (wrong) return
  store(partition, before?.topics[0]?.partitions[0]?.offset ?? partition.endOffset, sent)
  await run.waitUntil(
    "the records sent with acks=0 are stored",
    ListOffsetsApi,
    latest,
    (response) => response.topics[0]?.partitions[0]?.offset === partition.endOffset,
    7
  )
}

const initialise = async (model: ClusterModel): Promise<void> => {
  const { random, run } = model
  const wrong = random.chance(0.3)
  const { response } = await run.ask(InitProducerIdApi, {
    transactionalId: wrong && random.chance(0.5) ? "" : null,
    transactionTimeoutMs: random.pick([1000, 0, -1, 2_147_483_647]),
    producerId: wrong ? random.pick([-1, 5, -2]) : -1,
    producerEpoch: wrong ? random.pick([-1, 3]) : -1
  })
  if (response?.errorCode !== 0) return
  model.producers.push({ id: response.producerId, epoch: response.producerEpoch, sequences: new Map() })
  if (model.producers.length > 8) model.producers.shift()
}

const LAST_SEQUENCE = 2_147_483_647

const idempotent = async (model: ClusterModel): Promise<void> => {
  const { random } = model
  if (model.producers.length === 0) await initialise(model)
  const topic = await model.topic()
  const producer: Producer | undefined = model.producers.length === 0 ? undefined : random.pick(model.producers)
  if (producer === undefined) return
  const index = random.below(topic.partitions.length)
  const key = `${topic.id} ${index}`
  const next = producer.sequences.get(key) ?? 0
  const wrong = random.chance(0.35)
  const baseSequence = wrong ? random.pick([next + 1, Math.max(0, next - 1), 0, next + 100, -1, LAST_SEQUENCE]) : next
  const producerEpoch = random.chance(0.1) ? random.pick([producer.epoch + 1, -1, 32_767]) : producer.epoch
  const sent = good(model, topic, index, { producerId: producer.id, producerEpoch, baseSequence })
  const times = random.chance(0.3) ? 2 : 1
  for (let at = 0; at < times; at++) {
    if (!model.topics.includes(topic)) return
    const code = await send(model, [sent], random.pick([-1, -1, 1]), 7)
    if (code !== 0 || !model.topics.includes(topic)) continue
    // The partition now tracks the sequence of the new epoch, so the script continues with another producer id.
    if (producerEpoch !== producer.epoch) model.producers.splice(model.producers.indexOf(producer), 1)
    else producer.sequences.set(key, RecordBatch.incrementSequence(baseSequence, sent.count))
  }
}

export const produceSteps: ReadonlyArray<Step> = [
  defineStep("produce", [ProduceApi], 20, plain),
  defineStep("produce a broken batch", [ProduceApi], 16, broken),
  defineStep("produce to an invalid partition", [ProduceApi], 5, misdirected),
  defineStep("produce at the timestamp limits", [ProduceApi], 5, times),
  defineStep("produce with topic configs", [ProduceApi], 2, configured),
  defineStep("produce at the size limits", [ProduceApi], 1, sized),
  defineStep("produce with acks=0", [ProduceApi, InitProducerIdApi], 3, pending),
  defineStep("init producer id", [InitProducerIdApi], 4, initialise),
  defineStep("produce with sequences", [ProduceApi, InitProducerIdApi], 24, idempotent)
]
