/** Consumers that lag or stop reading: producers continue, and memory stays bounded. `npm run bench -- budgets` measures the latency. */
import { readFileSync, rmSync } from "node:fs"
import { FetchApi } from "@chronik-effect/core/protocol/messages/01_Fetch.ts"
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { afterAll, afterEach, beforeAll, describe, expect, test } from "vitest"
import { BrokerProcess } from "../support/BrokerProcess.ts"
import { Peer } from "../support/raw/Peer.ts"
import {
  batchesIn,
  batchOf,
  createTopic,
  fetchOne,
  fetchRequest,
  produce,
  type Topic
} from "../support/raw/Requests.ts"

const MIB = 1 << 20
const RESIDENT_MIB_MAX = 1200
const RESPONSE_BYTES_MAX = 16 * MIB
const BATCHES = 240
const BATCH_BYTES = 500_000

let broker: BrokerProcess
let peer: Peer
/** 120 MB, of which the ring holds the last half. */
let old: Topic
let ticks: Topic
const opened: Array<Peer> = []

beforeAll(async () => {
  broker = await BrokerProcess.make({ args: ["--log-level", "error"] })
  await broker.start()
  peer = await Peer.connect(broker.port)
  old = await createTopic(peer, "old")
  ticks = await createTopic(peer, "ticks")
  const batch = batchOf(["s".repeat(BATCH_BYTES)])
  for (let i = 0; i < BATCHES; i += 20) {
    await Promise.all(Array.from({ length: 20 }, () => produce(peer, old, batch, { acks: 1 })))
  }
})
afterEach(() => {
  for (const each of opened.splice(0)) each.reset()
})
afterAll(async () => {
  peer[Symbol.dispose]()
  const output = broker.output
  await broker.end()
  rmSync(broker.dataDir, { recursive: true, force: true })
  expect(output).not.toMatch(/\bbug\b|Error:|The fiber .* failed/)
})

const connect = async (): Promise<Peer> => {
  const connected = await Peer.connect(broker.port)
  opened.push(connected)
  return connected
}
const residentMib = (): number => {
  const status = readFileSync(`/proc/${broker.pid}/status`, "utf8")
  return Number(/VmRSS:\s+(\d+) kB/.exec(status)?.[1]) / 1024
}
/** Sends single records with acks=all on four connections. Each one must be acknowledged. */
const expectProducersUndisturbed = async (): Promise<void> => {
  const batch = batchOf(["tick"])
  await Promise.all(
    Array.from({ length: 4 }, async () => {
      using producer = await Peer.connect(broker.port)
      for (let i = 0; i < 30; i++) expect((await produce(producer, ticks, batch)).errorCode).toBe(0)
    })
  )
  expect(residentMib()).toBeLessThan(RESIDENT_MIB_MAX)
}

describe("producers continue while consumers", () => {
  test("repeatedly read old records", async () => {
    let reading = true
    let responses = 0
    // Frames are counted, not decoded: this process must not be what the producers wait for.
    const readers = Array.from({ length: 6 }, async (_, i) => {
      const reader = await connect()
      for (let offset = i; reading || responses <= 20; offset = (offset + 7) % (BATCHES / 2)) {
        reader.sendRequest(FetchApi, 12, fetchRequest([old], { offset, partitionMaxBytes: 1 }))
        expect((await reader.frame()).length).toBeGreaterThan(BATCH_BYTES)
        responses++
      }
    })
    try {
      await expectProducersUndisturbed()
    } finally {
      reading = false
      await Promise.all(readers)
    }
    const whole = await fetchOne(peer, old, { offset: 3, partitionMaxBytes: 2 * MIB })
    expect(batchesIn(whole).map((batch) => RecordBatch.baseOffset(batch, 0))).toEqual([3, 4, 5, 6])
  })

  test("request everything and read nothing", async () => {
    for (let i = 0; i < 30; i++) {
      const reader = await connect()
      reader.stopReading()
      for (let n = 0; n < 4; n++)
        reader.sendRequest(
          FetchApi,
          12,
          fetchRequest([old], { offset: n * 40, maxBytes: 0x7fffffff, partitionMaxBytes: 0x7fffffff })
        )
      await reader.flushed()
    }
    // A round trip. When it returns, the broker has handled the requests of the stuck consumers.
    await peer.call(MetadataApi, 12, { topics: [] })
    await expectProducersUndisturbed()
  })

  test("pause in the middle of a 16 MiB response and resume later", async () => {
    const reader = await connect()
    reader.stopReading()
    const request = fetchRequest([old], { maxBytes: 0x7fffffff, partitionMaxBytes: 0x7fffffff })
    reader.sendRequest(FetchApi, 12, request)
    reader.sendRequest(FetchApi, 12, request)
    await reader.flushed()
    await expectProducersUndisturbed()
    reader.resumeReading()
    for (let i = 0; i < 2; i++) {
      const frame = await reader.frame()
      expect(frame.length).toBeGreaterThan(RESPONSE_BYTES_MAX - 2 * BATCH_BYTES)
      expect(frame.length).toBeLessThan(RESPONSE_BYTES_MAX + MIB)
    }
  })

  test("wait with 1,000 fetches for more data than arrives", async () => {
    for (let i = 0; i < 20; i++) {
      const waiter = await connect()
      const request = fetchRequest([ticks], { offset: 0, minBytes: 16 * MIB, maxWaitMs: 100_000 })
      for (let n = 0; n < 50; n++) waiter.sendRequest(FetchApi, 12, request)
      await waiter.flushed()
    }
    await peer.call(MetadataApi, 12, { topics: [] })
    await expectProducersUndisturbed()
  })
})
