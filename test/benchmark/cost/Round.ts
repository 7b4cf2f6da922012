/**
 * The load whose cost is counted. In a round, each of 64 connections sends one record of 100 bytes to its own partition,
 * with acks=all. The next round starts when all have their response. Node 1 leads every partition.
 */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { decodeResponse, encodeRequestFrame } from "@chronik-effect/core/protocol/Frame.ts"
import { ProduceApi } from "@chronik-effect/core/protocol/messages/00_Produce.ts"
import { FetchApi } from "@chronik-effect/core/protocol/messages/01_Fetch.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"

export const TOPIC = "cost"
export const PARTITIONS = 64
const VERSION = 9
const FETCH_VERSION = 11

/** Returns one request frame per partition. */
export const requestsOfRound = (timestamp: number): ReadonlyArray<Uint8Array> =>
  Array.from({ length: PARTITIONS }, (_, index) => {
    const records = buildBatch([{ timestamp, key: null, value: new Uint8Array(100) }])
    const request = { acks: -1, timeoutMs: 120_000, topicData: [{ name: TOPIC, partitionData: [{ index, records }] }] }
    return Buffer.concat(encodeRequestFrame(ProduceApi, VERSION, 0, "cost", request))
  })

/** Throws unless the response, without its length prefix, reports success. A rejected request would look cheap. */
export const checkResponse = (frame: Uint8Array): void => {
  const { responses } = decodeResponse(ProduceApi, VERSION, frame, 0, frame.length).value
  const { index, errorCode } = responses[0]!.partitionResponses[0]!
  if (errorCode !== ErrorCode.NONE) throw new Error(`Cannot produce to ${TOPIC}-${index}: error code ${errorCode}.`)
}

/** Returns one frame per partition, each of which waits for the record at `fetchOffset` without a session. */
export const fetchesOfRound = (fetchOffset: number): ReadonlyArray<Uint8Array> =>
  Array.from({ length: PARTITIONS }, (_, partition) => {
    const topics = [{ topic: TOPIC, partitions: [{ partition, fetchOffset, partitionMaxBytes: 1e6 }] }]
    const request = { maxWaitMs: 120_000, minBytes: 1, maxBytes: 1e6, topics }
    return Buffer.concat(encodeRequestFrame(FetchApi, FETCH_VERSION, 0, "cost", request))
  })

export const checkFetched = (frame: Uint8Array): void => {
  const { responses } = decodeResponse(FetchApi, FETCH_VERSION, frame, 0, frame.length).value
  const { partitionIndex, errorCode, records } = responses[0]!.partitions[0]!
  if (!records?.length) throw new Error(`Got no record from ${TOPIC}-${partitionIndex}: error code ${errorCode}.`)
}
