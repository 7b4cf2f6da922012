/** Highly compressed batches: decompression is bounded, runs off the event loop, and preserves the order of batches. */

import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { ProduceApi } from "@chronik-effect/core/protocol/messages/00_Produce.ts"
import { ListOffsetsApi } from "@chronik-effect/core/protocol/messages/02_ListOffsets.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { type EmbeddedBroker, startEmbedded } from "@chronik-effect/embedded/index.ts"
import { compress } from "@chronik-effect/platform/compression/Compression.ts"
import { CodecThread } from "@chronik-effect/server/io/threads/CodecThread.ts"
import { afterAll, beforeAll, describe, expect, test, vi } from "vitest"
import { Peer } from "../support/raw/Peer.ts"
import {
  batchesIn,
  batchOf,
  createTopic,
  fetchOne,
  latestOffset,
  NOW,
  patched,
  produce,
  produceRequest
} from "../support/raw/Requests.ts"

const { Codec } = RecordBatch
const MIB = 1024 * 1024

let broker: EmbeddedBroker
let peer: Peer

beforeAll(async () => {
  broker = await startEmbedded({ logLevel: "warn" })
  peer = await Peer.connect(broker.port)
})

afterAll(async () => {
  peer[Symbol.dispose]()
  await broker.close()
})

/** Builds an idempotent batch with one record of `bytes` zeros. */
const zeros = (bytes: number, codec: RecordBatch.Codec, baseSequence = 0): Uint8Array =>
  buildBatch([{ timestamp: NOW, key: new Uint8Array(1), value: new Uint8Array(bytes) }], {
    codec,
    compress,
    producerId: 4711,
    producerEpoch: 0,
    baseSequence
  })

describe("a batch that decompresses to", () => {
  test.each([Codec.GZIP, Codec.LZ4, Codec.ZSTD])("more than 128 MiB is rejected (codec %i)", async (codec) => {
    const topic = await createTopic(peer, `too-far-${codec}`, {})
    const response = await produce(peer, topic, zeros(130 * MIB, codec), { version: 9 })
    expect(response).toMatchObject({ errorCode: ErrorCode.MESSAGE_TOO_LARGE, baseOffset: -1 })
    expect(response.errorMessage).toContain("134217728")
    expect(await latestOffset(peer, topic)).toBe(0)
  })

  test.each(["producer", "gzip"])("20 MiB is stored, with compression.type=%s", async (type) => {
    const topic = await createTopic(peer, `far-${type}`, { "compression.type": type })
    expect((await produce(peer, topic, zeros(20 * MIB, Codec.ZSTD))).errorCode).toBe(ErrorCode.NONE)
    const [batch] = batchesIn(await fetchOne(peer, topic))
    expect(RecordBatch.verifyCrc(batch!, 0)).toBe(true)
    expect(RecordBatch.codecId(batch!, 0)).toBe(type === "gzip" ? Codec.GZIP : Codec.ZSTD)
  })
})

test.each([100, 1_000_000])("a snappy batch of %i bytes with a damaged second header is rejected", async (bytes) => {
  const topic = await createTopic(peer, `second-header-${bytes}`, {})
  const twoFrames = (version: number) =>
    buildBatch([{ timestamp: NOW, value: new Uint8Array(bytes) }], {
      codec: Codec.SNAPPY,
      compress: (codec, records) =>
        Buffer.concat([compress(codec, records.subarray(0, 9)), compress(codec, records.subarray(9)).with(11, version)])
    })
  expect((await produce(peer, topic, twoFrames(0))).errorCode).toBe(ErrorCode.INVALID_RECORD)
  expect(await produce(peer, topic, twoFrames(1))).toMatchObject({ errorCode: ErrorCode.NONE, baseOffset: 0 })
})

test("batches after a large batch keep their order, within a request and a connection, with any acks", async () => {
  const topic = await createTopic(peer, "in-order", {}, 2)
  const [large, small] = [zeros(30 * MIB, Codec.ZSTD, 0), zeros(10, Codec.NONE, 1)]
  const requestOf = (partitions: ReadonlyArray<readonly [number, Uint8Array]>, acks: number) => ({
    ...produceRequest(topic, null, { acks }),
    topicData: [{ name: topic.name, partitionData: partitions.map(([index, records]) => ({ index, records })) }]
  })
  // The sequences 0, 1, 2, 3 of one producer: any other order would be rejected.
  const responses = await Promise.all([
    peer.call(
      ProduceApi,
      9,
      requestOf(
        [
          [0, large],
          [0, small],
          [1, large]
        ],
        -1
      )
    ),
    peer.call(
      ProduceApi,
      9,
      requestOf(
        [
          [0, zeros(30 * MIB, Codec.GZIP, 2)],
          [1, small]
        ],
        1
      )
    ),
    peer.call(ProduceApi, 9, requestOf([[0, zeros(10, Codec.NONE, 3)]], -1))
  ])
  const told = responses.map(({ responses }) =>
    responses[0]!.partitionResponses.map((response) => [response.index, response.errorCode, response.baseOffset])
  )
  expect(told).toEqual([
    [
      [0, 0, 0],
      [0, 0, 1],
      [1, 0, 0]
    ],
    [
      [0, 0, 2],
      [1, 0, 1]
    ],
    [[0, 0, 3]]
  ])
})

describe("records are found by their own timestamps", () => {
  const times = [NOW - 3000, NOW - 1000, NOW - 2000]
  const claims = [-1n, 0n, BigInt(NOW + 9_000_000)]
  test.each([Codec.NONE, Codec.GZIP, Codec.LZ4])("regardless of maxTimestamp (codec %i)", async (codec) => {
    const topic = await createTopic(peer, `times-${codec}`, {})
    for (const claim of claims) {
      const batch = buildBatch(
        times.map((timestamp) => ({ timestamp, value: new Uint8Array(9) })),
        { codec, compress }
      )
      const claiming = patched(batch, (view) => view.setBigInt64(RecordBatch.MAX_TIMESTAMP_AT, claim))
      expect((await produce(peer, topic, claiming)).errorCode).toBe(ErrorCode.NONE)
    }
    const offsetAt = async (timestamp: number) => {
      const partitions = [{ partitionIndex: 0, currentLeaderEpoch: -1, timestamp }]
      const response = await peer.call(ListOffsetsApi, 7, { replicaId: -1, topics: [{ name: topic.name, partitions }] })
      return response.topics[0]!.partitions[0]!.offset
    }
    expect(await offsetAt(NOW - 1000)).toBe(1)
    expect(await offsetAt(NOW - 999)).toBe(-1)
    expect(await offsetAt(-3)).toBe(1)
  })
})

test("a topic that limits timestamps checks every record", async () => {
  const topic = await createTopic(peer, "limited", { "message.timestamp.before.max.ms": "60000" })
  const records = [{ timestamp: NOW - 3_600_000 }, { timestamp: NOW }]
  const response = await produce(peer, topic, buildBatch(records, { codec: Codec.GZIP, compress }), { version: 9 })
  expect(response.errorCode).toBe(ErrorCode.INVALID_TIMESTAMP)
  expect(response.recordErrors.map((error) => error.batchIndex)).toEqual([0])
  expect((await produce(peer, topic, batchOf(["timely"]))).errorCode).toBe(ErrorCode.NONE)
})

test("a search by timestamp in a batch that decompresses to 30 MiB does not block the event loop", async () => {
  const topic = await createTopic(peer, "searched", {})
  expect((await produce(peer, topic, zeros(30 * MIB, Codec.GZIP))).errorCode).toBe(ErrorCode.NONE)
  using submitted = vi.spyOn(CodecThread.prototype, "submit")
  const found = await peer.call(ListOffsetsApi, 7, {
    replicaId: -1,
    topics: [{ name: topic.name, partitions: [{ partitionIndex: 0, timestamp: NOW }] }]
  })
  expect(found.topics[0]!.partitions[0]).toMatchObject({ errorCode: ErrorCode.NONE, offset: 0, timestamp: NOW })
  expect(submitted.mock.calls.map(([{ kind }]) => kind)).toEqual(["decompress"])
})
