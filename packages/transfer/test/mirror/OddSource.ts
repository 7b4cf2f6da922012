/** A source whose topic has a log that only other brokers write. */
import { createTopic, EARLIEST } from "@chronik-effect/client/admin/TopicAdmin.ts"
import type { FetchedRecords } from "@chronik-effect/client/consume/Fetch.ts"
import { concatBytes, utf8Bytes } from "@chronik-effect/core/base/Bytes.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { FetchApi, type FetchRequest } from "@chronik-effect/core/protocol/messages/01_Fetch.ts"
import { ListOffsetsApi, type ListOffsetsRequest } from "@chronik-effect/core/protocol/messages/02_ListOffsets.ts"
import { type BatchOptions, buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { endOffset } from "@chronik-effect/core/record/RecordBatch.ts"
import { Effect } from "effect"
import { type Pair, run } from "./Pair.ts"

export const TIME = Date.now()

export interface OddLog {
  start?: number
  end: number
  /** The end that a new leader reports until its followers have fetched. */
  listedEnd?: number
  listVersion?: number
  batches: ReadonlyArray<Uint8Array> | ((offset: number) => ReadonlyArray<Uint8Array>)
  throttleTimeMs?: number
  aborted?: FetchedRecords["abortedTransactions"]
}

/** Each letter is a record's key and value. */
export const batch = (baseOffset: number, letters: string, options: BatchOptions = {}) =>
  buildBatch(
    Array.from(letters, (letter) => ({ key: utf8Bytes(letter), value: utf8Bytes(letter), timestamp: TIME })),
    { baseOffset, ...options }
  )

const fetch = (
  { start = 0, end, batches, aborted = null, throttleTimeMs = 0 }: OddLog,
  { topics: [topic] }: FetchRequest
) => {
  const offset = topic!.partitions[0]!.fetchOffset
  const found = typeof batches === "function" ? batches(offset) : batches.filter((one) => endOffset(one, 0) > offset)
  const partition = {
    partitionIndex: 0,
    errorCode: offset < start || offset > end ? ErrorCode.OFFSET_OUT_OF_RANGE : 0,
    records: concatBytes(found).slice(),
    abortedTransactions: aborted,
    logStartOffset: start,
    lastStableOffset: end,
    highWatermark: end
  }
  return { errorCode: 0, throttleTimeMs, responses: [{ ...topic, partitions: [partition] }] }
}

const list = ({ start = 0, end, listedEnd = end }: OddLog, { topics: [topic] }: ListOffsetsRequest) => {
  const offset = topic!.partitions[0]!.timestamp === EARLIEST ? start : listedEnd
  return { topics: [{ ...topic, partitions: [{ partitionIndex: 0, errorCode: 0, offset }] }] }
}

/** Returns a mirror of one new topic. The real source responds to everything but Fetch and ListOffsets. */
export const oddSource = async (pair: Pair, name: string, log: OddLog, configs: Record<string, string> = {}) => {
  const source = Object.assign(await pair.connect(pair.source), { timeoutMs: 500 })
  await run(
    createTopic(await pair.connect(pair.source), { name, partitions: 1, configs: new Map(Object.entries(configs)) })
  )
  const dedicated = source.dedicated.bind(source)
  source.dedicated = (...args) =>
    Effect.map(dedicated(...args), (connection) => {
      const versionOf = connection.versionOf.bind(connection)
      connection.versionOf = (api) => (api.key === ListOffsetsApi.key && log.listVersion) || versionOf(api)
      const request = connection.requestIn.bind(connection)
      connection.requestIn = (api, version, value, waitMs) => {
        const respond = api.key === FetchApi.key ? fetch : api.key === ListOffsetsApi.key ? list : undefined
        return respond ? Effect.sync(() => respond(log, value as never) as never) : request(api, version, value, waitMs)
      }
      return connection
    })
  return pair.open({ source, wantsTopic: (topic) => topic === name })
}
