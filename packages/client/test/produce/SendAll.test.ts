/** A list of records leaves no gap in its partition, and its report says what the log has. */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { ProduceApi } from "@chronik-effect/core/protocol/messages/00_Produce.ts"
import { InitProducerIdApi } from "@chronik-effect/core/protocol/messages/22_InitProducerId.ts"
import * as Batch from "@chronik-effect/core/record/RecordBatch.ts"
import { Effect } from "effect"
import { expect, it } from "vitest"
import { BatchingProducer } from "../../src/produce/BatchingProducer.ts"
import { trySendAll } from "../../src/produce/SendAll.ts"
import { ledBy, on, play, withTopics } from "../MemoryCluster.ts"

it.each([
  ["an invalid record", ErrorCode.INVALID_RECORD, "not stored"],
  ["a record with an unknown result", ErrorCode.UNKNOWN_SERVER_ERROR, "may be stored"]
])("stores nothing behind %s", (_, code, fate) => {
  const log: Array<number> = []
  const produce = on(ProduceApi, ({ topicData }) => {
    const batch = topicData[0]!.partitionData[0]!.records!
    const timestamp = Batch.maxTimestamp(batch, 0)
    const isNext = Batch.baseSequence(batch, 0) === log.length
    const errorCode = timestamp === 2 ? code : isNext ? ErrorCode.NONE : ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER
    const baseOffset = errorCode === ErrorCode.NONE ? log.push(timestamp) - 1 : -1
    return { responses: [{ partitionResponses: [{ errorCode, baseOffset }] }] }
  })
  const records = [1, 2, 3, 4].map((timestamp) => ({ timestamp, value: null }))
  const handlers = [withTopics({ t: ledBy(1) }), on(InitProducerIdApi, () => ({ producerId: 1 })), produce]
  const { result } = play(handlers, (client) =>
    Effect.flatMap(Effect.scope, (scope) =>
      trySendAll(new BatchingProducer(client, scope, { batchBytesMax: 1 }), "t", records)
    )
  )
  expect(log).toEqual([1])
  expect(result).toMatchObject({ fates: [{ offset: 0 }, fate, "not stored", "not stored"], error: { code } })
})
