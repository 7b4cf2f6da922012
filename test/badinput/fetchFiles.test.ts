/**
 * Without verification, large responses go from segment files to the socket with sendfile if Node supports it.
 * The bytes must be the same however much the socket accepts per call.
 */
import { randomBytes } from "node:crypto"
import { rmSync } from "node:fs"
import { FetchApi } from "@chronik-effect/core/protocol/messages/01_Fetch.ts"
import { setBaseOffset, setPartitionLeaderEpoch } from "@chronik-effect/core/record/RecordBatch.ts"
import { sendFile } from "@chronik-effect/server/io/disk/SendFile.ts"
import { expect, onTestFinished, test, vi } from "vitest"
import { BrokerProcess } from "../support/BrokerProcess.ts"
import { Peer } from "../support/raw/Peer.ts"
import { batchOf, createTopic, fetchRequest, latestOffset, produce } from "../support/raw/Requests.ts"

const BATCHES = 24

test.runIf(process.platform === "linux")("this Node has sendfile", () => expect(sendFile()).toBeDefined())

test.each(["", "--no-experimental-ffi"])("fast, slow and disconnected consumers %s", async (options) => {
  vi.stubEnv("NODE_OPTIONS", options)
  const broker = await BrokerProcess.make()
  onTestFinished(async () => {
    vi.unstubAllEnvs()
    await broker.end()
    rmSync(broker.dataDir, { recursive: true, force: true })
  })
  await broker.start()
  using peer = await Peer.connect(broker.port)
  const topics = [await createTopic(peer, "one"), await createTopic(peer, "other")]
  const logs = topics.map(() => Array.from({ length: BATCHES }, () => batchOf([randomBytes(150_000).toString("hex")])))
  for (const [t, log] of logs.entries()) {
    for (const [offset, batch] of log.entries()) {
      await produce(peer, topics[t]!, batch)
      setBaseOffset(batch, 0, offset)
      setPartitionLeaderEpoch(batch, 0, 0)
    }
  }
  const from = (offset: number, asked = topics) =>
    fetchRequest(asked, { offset, maxBytes: 16 << 20, partitionMaxBytes: 8 << 20 })
  const check = async (reader: Peer, offset: number, asked = topics): Promise<void> => {
    const { responses } = await reader.call(FetchApi, 12, from(offset, asked))
    for (const [at, topic] of asked.entries()) {
      const { errorCode, records } = responses[at]!.partitions[0]!
      const log = logs[topics.indexOf(topic)]!
      const bytes = (records ?? new Uint8Array()) as Uint8Array
      const next = offset + bytes.length / log[0]!.length
      expect({ errorCode, isSame: Buffer.concat(log.slice(offset, next)).equals(bytes) }).toEqual({
        errorCode: 0,
        isSame: true
      })
      // After a slow read, the broker may return fewer batches.
      if (next < BATCHES) await check(reader, next, [topic])
    }
  }
  for (const offset of [BATCHES - 1, BATCHES - 3, 0]) await check(peer, offset)

  using slow = await Peer.connect(broker.port)
  using gone = await Peer.connect(broker.port)
  for (const reader of [slow, gone]) reader.stopReading()
  const responses = [0, 20, 5].map((offset) => check(slow, offset))
  gone.sendRequest(FetchApi, 12, from(0))
  await latestOffset(peer, topics[0]!)
  gone.reset()
  slow.resumeReading()
  await Promise.all(responses)
  expect(broker.output).not.toMatch(/Warning|WARN|ERROR/)
})
