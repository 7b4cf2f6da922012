/** Converts the logs of Kafka 2.8 that `recordOldFormats.ts` has recorded. */
import { crc32, gzipSync } from "node:zlib"
import { makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { concatBytes, utf8Text } from "@chronik-effect/core/base/Bytes.ts"
import { FetchApi } from "@chronik-effect/core/protocol/messages/01_Fetch.ts"
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { importProblem } from "@chronik-effect/core/record/Import.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { readAllRecords } from "@chronik-effect/core/record/Records.ts"
import { decompress, decompressProduced } from "@chronik-effect/platform/compression/Compression.ts"
import { Effect } from "effect"
import { describe, expect, it } from "vitest"
import { startFakeBroker } from "../../../client/test/FakeBroker.ts"
import { fetchBatches } from "../../src/backup/FetchBatches.ts"
import { toRecordBatches } from "../../src/backup/OldFormats.ts"
import logs from "./oldFormats.json" with { type: "json" }

function split(bytes: Uint8Array): ReadonlyArray<Uint8Array> {
  const parts: Array<Uint8Array> = []
  for (let pos = 0; pos < bytes.length; pos += parts.at(-1)!.length)
    parts.push(bytes.subarray(pos, pos + RecordBatch.sizeInBytes(bytes, pos)))
  return parts
}

const converted = (...parts: ReadonlyArray<Uint8Array>) => split(toRecordBatches(concatBytes(parts)) as Uint8Array)

/** Prints records as Kafka's console consumer does. */
const linesOf = (batch: Uint8Array): ReadonlyArray<string> =>
  readAllRecords(batch, 0, decompress, 1e6)!.map(({ offset, timestamp, key, value }) => {
    const type = RecordBatch.isLogAppendTime(batch, 0) ? "LogAppendTime" : "CreateTime"
    const time = timestamp === -1 ? "NO_TIMESTAMP" : `${type}:${timestamp}`
    return `${time}\tOffset:${offset}\t${key && utf8Text(key)}\t${value && utf8Text(value)}`
  })

async function fetchRecorded(topic: string, records: Uint8Array): Promise<ReadonlyArray<Uint8Array>> {
  const offered = [MetadataApi, FetchApi].map((api) => ({ api, minVersion: 11, maxVersion: 11 }))
  await using broker = await startFakeBroker(offered, ({ apiKey, socket, reply }) => {
    if (apiKey === FetchApi.key) return reply({ responses: [{ topic, partitions: [{ records }] }] })
    const brokers = [{ nodeId: 1, host: "127.0.0.1", port: socket.localPort }]
    reply({ brokers, topics: [{ name: topic, partitions: [{ leaderId: 1 }] }] })
  })
  const fetching = Effect.flatMap(makeKafkaClient({ bootstrap: `127.0.0.1:${broker.port}` }), (client) =>
    fetchBatches(client, { topic, topicId: "", partition: 0 }, 0, 1_000)
  )
  return (await Effect.runPromise(Effect.scoped(fetching))).batches
}

describe.each(logs)("the log $topic", ({ topic, fetched, consumed }) => {
  const bytes = Buffer.from(fetched, "base64")
  const messages = split(bytes)

  it("has three formats with four codecs each", () => {
    const kinds = messages.map((one) => `${one[16]} ${one[one[16] === 2 ? 22 : 17]! & RecordBatch.CODEC_MASK}`)
    expect(new Set(kinds).size).toBe(12)
  })

  it("is fetched as batches that can be imported, with the records that Java's consumer reads", async () => {
    const batches = await fetchRecorded(topic, bytes)
    expect(batches.flatMap(linesOf)).toEqual(consumed)
    const codecs = { decompress: decompressProduced, decompressedBytesMax: 1e6 }
    for (const batch of batches) expect(importProblem(batch, codecs)).toBeUndefined()
  })

  it("gives the same batches wherever a fetch begins and ends", () => {
    const all = converted(bytes)
    expect(messages.flatMap((one) => converted(one)).map(String)).toEqual(all.map(String))
    for (let cut = 1; cut <= messages[2]!.length; cut++)
      expect(converted(...messages.slice(0, 2), messages[2]!.subarray(0, -cut))).toEqual(all.slice(0, 2))
  })

  it("is not copied where it has only format 2", () => {
    const current = concatBytes(messages.filter((one) => RecordBatch.magic(one, 0) === 2))
    expect(toRecordBatches(current)).toBe(current)
  })
})

it("converts to the same bytes on every host and in every release, or else a running mirror would see a difference", () => {
  expect(crc32(concatBytes(converted(Buffer.from(logs[0]!.fetched, "base64"))))).toBe(3888239671)
})

/** Returns a message of format 0 at offset 0. */
function message(codec: number, value: Uint8Array, valueBytes = value.length): Buffer {
  const bytes = Buffer.concat([Buffer.alloc(26), value]).fill(codec, 17, 18)
  bytes.writeInt32BE(bytes.length - 12, 8)
  bytes.writeInt32BE(valueBytes, 22)
  bytes.writeUInt32BE(crc32(bytes.subarray(16)), 12)
  return bytes
}
const plain = message(0, Buffer.from("a"))
const damaged = Buffer.from(plain).fill("b", 26)
const wrapped = (...inner: ReadonlyArray<Uint8Array>): Buffer => message(1, gzipSync(Buffer.concat(inner)))

it.each([
  ["has an invalid CRC", damaged],
  ["has a key or a value of the wrong size", message(0, plain, 100)],
  ["has the unknown codec 7", message(7, plain)],
  ["has an offset or a timestamp beyond", Buffer.from(plain).fill(1, 0, 1)],
  ["cannot be decompressed", message(3, plain)],
  ["has no value", message(1, Buffer.alloc(0), -1)],
  ["holds no messages", wrapped()],
  ["holds a message that has an invalid CRC", wrapped(damaged)],
  ["holds a message that is incomplete", wrapped(plain.subarray(0, -1))],
  ["holds a message that is compressed", wrapped(wrapped(plain))],
  ["holds messages whose offsets are out of order", wrapped(plain, plain)]
])("rejects a message that %s", async (reason, bytes) => {
  await expect(fetchRecorded("orders", bytes)).rejects.toThrow(
    new RegExp(`orders-0: The message at offset .*${reason}`)
  )
})

it("stops early if the batches are much larger than the messages", () => {
  const dense = wrapped(message(0, Buffer.alloc(500_000)))
  expect(converted(...Array(10).fill(dense)).length).toBeLessThan(10)
})

it("converts a limited number of tiny messages at once", () => {
  expect(converted(Buffer.alloc(20_000 * plain.length, plain)).length).toBe(16_384)
})
