/** Whatever happens to a batch, a record is stored at most once, and a record that succeeds is in the log. */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { ProduceApi } from "@chronik-effect/core/protocol/messages/00_Produce.ts"
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { InitProducerIdApi } from "@chronik-effect/core/protocol/messages/22_InitProducerId.ts"
import { partitionOfKey } from "@chronik-effect/core/record/Partitioner.ts"
import * as Batch from "@chronik-effect/core/record/RecordBatch.ts"
import { Deferred, Effect, Fiber } from "effect"
import { expect, it } from "vitest"
import { BatchingProducer, type Stored } from "../../src/produce/BatchingProducer.ts"
import { BROKERS, ledBy, on, play, withTopics } from "../MemoryCluster.ts"

/** The response to one Produce request. */
interface Fault {
  readonly errorCode: number
  readonly isStored?: true
  /** Whether the sender gives up the first record meanwhile. */
  readonly withdraws?: true
}

/** Sends the records 1 and 2, one after the other, to a broker that drops repeated sequence numbers, as Kafka does. */
function sendTwo(...faults: Array<Fault>) {
  const log: Array<number> = []
  const offsets = new Map<string, number>()
  let producerId = 0
  let sending: Fiber.Fiber<Stored, unknown>
  const produce = on(ProduceApi, ({ topicData }) => {
    const batch = topicData[0]!.partitionData[0]!.records!
    const key = `${Batch.producerId(batch, 0)} ${Batch.baseSequence(batch, 0)}`
    const { errorCode, isStored, withdraws } = faults.shift() ?? { errorCode: ErrorCode.NONE, isStored: true }
    if (withdraws) sending.interruptUnsafe()
    if (isStored && !offsets.has(key)) offsets.set(key, log.push(Batch.maxTimestamp(batch, 0)) - 1)
    return { responses: [{ partitionResponses: [{ errorCode, baseOffset: offsets.get(key) ?? -1 }] }] }
  })
  const handlers = [withTopics({ t: ledBy(1) }), on(InitProducerIdApi, () => ({ producerId: ++producerId })), produce]
  const { result } = play(
    handlers,
    Effect.fnUntraced(function* (client) {
      const producer = new BatchingProducer(client, yield* Effect.scope)
      const results: Array<number | "failed"> = []
      for (const timestamp of [1, 2]) {
        sending = yield* Effect.forkChild(producer.send("t", { timestamp, value: null }))
        const exit = yield* Fiber.await(sending)
        results.push(exit._tag === "Success" ? exit.value.offset : "failed")
      }
      return results
    })
  )
  return { offsets: result, log, producers: producerId }
}

const LATE = { errorCode: ErrorCode.REQUEST_TIMED_OUT, isStored: true } as const
const FORGOTTEN = { errorCode: ErrorCode.UNKNOWN_PRODUCER_ID }

it.each<[string, Array<Fault>, ReturnType<typeof sendTwo>]>([
  ["a timeout is retried with the same sequence number", [LATE], { offsets: [0, 1], log: [1, 2], producers: 1 }],
  [
    "a withdrawn batch that may be stored gives up its producer id",
    [{ ...LATE, withdraws: true }],
    { offsets: ["failed", 1], log: [1, 2], producers: 2 }
  ],
  [
    "a withdrawn batch that was refused keeps it",
    [{ errorCode: ErrorCode.NOT_ENOUGH_REPLICAS, withdraws: true }],
    { offsets: ["failed", 0], log: [2], producers: 1 }
  ],
  [
    "a batch that may be stored is not repeated under another id",
    [{ errorCode: ErrorCode.UNKNOWN_SERVER_ERROR, isStored: true }],
    { offsets: ["failed", 1], log: [1, 2], producers: 2 }
  ],
  ["a forgotten producer gets a new id", [FORGOTTEN], { offsets: [0, 1], log: [1, 2], producers: 2 }],
  ["but only once for each batch", [FORGOTTEN, FORGOTTEN], { offsets: ["failed", 0], log: [2], producers: 3 }]
])("%s", (_, faults, expected) => {
  expect(sendTwo(...faults)).toEqual(expected)
})

/** A topic with two partitions, which `recreate` replaces by one with a single partition. The log has the timestamps. */
function recreatable() {
  let topic = { name: "t", topicId: "AAAAAAAAAAAAAAAAAAAAAQ", partitions: ledBy(1, 1) }
  const log: Array<number> = []
  const handlers = [
    on(MetadataApi, () => ({ brokers: BROKERS, controllerId: 1, topics: [topic] })),
    on(InitProducerIdApi, () => ({ producerId: 1 })),
    on(ProduceApi, ({ topicData: [sent] }) => {
      const isCurrent = sent!.topicId === topic.topicId
      if (isCurrent) log.push(Batch.maxTimestamp(sent!.partitionData[0]!.records!, 0))
      const response = { index: sent!.partitionData[0]!.index, errorCode: isCurrent ? 0 : ErrorCode.UNKNOWN_TOPIC_ID }
      return { responses: [{ topicId: sent!.topicId, partitionResponses: [response] }] }
    })
  ]
  const recreate = (): void => {
    topic = { name: "t", topicId: "AAAAAAAAAAAAAAAAAAAAAg", partitions: ledBy(1) }
  }
  return { handlers, log, recreate }
}

it("keeps the order of a key whose partition is missing from its recreated topic", () => {
  const key = Uint8Array.of([1, 2, 3, 4, 5].find((byte) => partitionOfKey(Uint8Array.of(byte), 2) === 1)!)
  const { handlers, log, recreate } = recreatable()
  play(
    handlers,
    Effect.fnUntraced(function* (client) {
      const producer = new BatchingProducer(client, yield* Effect.scope)
      const sendAt = (timestamp: number) => Effect.delay(producer.send("t", { timestamp, key, value: null }), timestamp)
      yield* sendAt(0)
      recreate()
      yield* Effect.forEach([1, 100], sendAt, { concurrency: 2 })
    })
  )
  expect(log).toEqual([0, 1, 100])
})

it("sends the records that a deleted topic has refused before those that arrive during the lookup of its successor", () => {
  const { handlers, log, recreate } = recreatable()
  const [lookingUp, arrived] = [Deferred.makeUnsafe<void>(), Deferred.makeUnsafe<void>()]
  const beforeWrite = () =>
    log.length === 0 ? Effect.void : Effect.andThen(Deferred.succeed(lookingUp, undefined), Deferred.await(arrived))
  play(
    handlers,
    Effect.fnUntraced(function* (client) {
      const producer = new BatchingProducer(client, yield* Effect.scope, { beforeWrite, batchBytesMax: 1 })
      const send = (timestamp: number) =>
        Effect.forkChild(producer.send("t", { timestamp, value: null }, { partition: 0 }), { startImmediately: true })
      yield* Fiber.join(yield* send(0))
      recreate()
      const refused = yield* send(1)
      yield* Deferred.await(lookingUp)
      const later = yield* send(2)
      yield* Deferred.succeed(arrived, undefined)
      yield* Fiber.joinAll([refused, later])
    })
  )
  expect(log).toEqual([0, 1, 2])
})
