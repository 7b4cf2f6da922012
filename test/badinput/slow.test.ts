/**
 * Consumers that stop reading, and idle connections: they use bounded memory and do not delay other clients.
 *
 * Memory is the resident set of a separate broker process. The asserted limit covers the 256 MiB limit on undrained
 * responses, the commit ring and a broker under load, with headroom for the garbage collector.
 */
import { readFileSync, rmSync } from "node:fs"
import { FetchApi } from "@chronik-effect/core/protocol/messages/01_Fetch.ts"
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { afterAll, afterEach, beforeAll, describe, expect, test } from "vitest"
import { BrokerProcess } from "../support/BrokerProcess.ts"
import { Peer } from "../support/raw/Peer.ts"
import {
  batchesIn,
  batchOf,
  createTopic,
  fetchOne,
  fetchRequest,
  latestOffset,
  produce,
  type Topic
} from "../support/raw/Requests.ts"

const MIB = 1 << 20
const RESIDENT_MIB_MAX = 1200
const CONNECTIONS = 1000
const LARGE = 200
const SMALL = 2000

let broker: BrokerProcess
let peer: Peer
/** 180 MB in batches of 900 KB: more than the ring holds. */
let large: Topic
/** Batches of 10 KB, older than the ring. */
let small: Topic

const residentMib = (): number => {
  const status = readFileSync(`/proc/${broker.pid}/status`, "utf8")
  return Number(/VmRSS:\s+(\d+) kB/.exec(status)?.[1]) / 1024
}

beforeAll(async () => {
  broker = await BrokerProcess.make({ args: ["--log-level", "error"] })
  await broker.start()
  peer = await Peer.connect(broker.port)
  small = await createTopic(peer, "small")
  large = await createTopic(peer, "large")
  await produceMany(small, SMALL, 10_000)
  await produceMany(large, LARGE, 900_000)
})

afterAll(async () => {
  peer[Symbol.dispose]()
  const output = broker.output
  await broker.end()
  rmSync(broker.dataDir, { recursive: true, force: true })
  expect(output).not.toMatch(/\bbug\b|Error:|The fiber .* failed/)
})

/** Connections that a failed test leaves open would disturb the next test. */
const opened: Array<Peer> = []
afterEach(() => {
  for (const each of opened.splice(0)) each.reset()
})
const connect = async (): Promise<Peer> => {
  const connected = await Peer.connect(broker.port)
  opened.push(connected)
  return connected
}

const produceMany = async (topic: Topic, batches: number, bytes: number): Promise<void> => {
  const batch = batchOf(["s".repeat(bytes)])
  for (let i = 0; i < batches; i += 20) {
    await Promise.all(Array.from({ length: 20 }, () => produce(peer, topic, batch, { acks: 1 })))
  }
}

/** Sends single records with acks=all on several connections. Each one must be acknowledged. */
const expectProducesSucceed = async (topic: Topic): Promise<void> => {
  const batch = batchOf(["tick"])
  await Promise.all(
    Array.from({ length: 4 }, async () => {
      using producer = await Peer.connect(broker.port)
      for (let i = 0; i < 100; i++) expect((await produce(producer, topic, batch)).errorCode).toBe(0)
    })
  )
}

/** Opens a connection that sends many fetches and reads no response. */
const stuckReader = async (
  topic: Topic,
  requests: number,
  offsetOf: (i: number) => number,
  maxBytes: number
): Promise<Peer> => {
  const reader = await connect()
  reader.stopReading()
  for (let i = 0; i < requests; i++)
    reader.sendRequest(FetchApi, 12, fetchRequest([topic], { offset: offsetOf(i), maxBytes }))
  return reader
}

describe("consumers that do not read", () => {
  test("1,000 connections, half idle and half stuck: memory is bounded, and produce requests succeed", async () => {
    const ticks = await createTopic(peer, "ticks")
    const idle = await Promise.all(Array.from({ length: CONNECTIONS / 2 }, connect))
    await Promise.all(
      Array.from({ length: CONNECTIONS / 2 }, (_, i) =>
        i % 2 === 0
          ? stuckReader(large, 4, (n) => LARGE - 20 + n, 4 * MIB)
          : stuckReader(small, 40, (n) => (i * 40 + n) % SMALL, 1)
      )
    )
    // A round trip. When it returns, the broker has handled the requests of the stuck consumers.
    await peer.call(MetadataApi, 12, { topics: [] })
    await expectProducesSucceed(ticks)
    expect(residentMib()).toBeLessThan(RESIDENT_MIB_MAX)
    expect(idle.filter((each) => each.isClosed)).toEqual([])
    // An idle connection is still served.
    const response = await idle[7]!.call(MetadataApi, 12, { topics: [{ name: small.name }] })
    expect(response.topics[0]!.errorCode).toBe(0)
  })

  test("a consumer that stalls while the ring wraps around does not block other clients", async () => {
    // Each consumer is stuck with views of the ring at a different log position.
    const stuck: Array<Peer> = []
    for (let round = 0; round < 12; round++) {
      await produceMany(large, 20, 900_000)
      const end = await latestOffset(peer, large)
      stuck.push(await stuckReader(large, 12, () => end - 4, 8 * MIB))
      using reader = await Peer.connect(broker.port)
      // Responses get smaller as the stuck ones use up the memory, but each has a batch.
      for (let offset = end - 3; offset < end;) {
        const { length } = batchesIn(await fetchOne(reader, large, { offset, maxBytes: 8 * MIB }))
        expect(length).toBeGreaterThan(0)
        offset += length
      }
    }
    expect(residentMib()).toBeLessThan(RESIDENT_MIB_MAX)
    // A consumer that the broker has not disconnected resumes. It gets a whole response although the ring has wrapped
    // around.
    const last = stuck.at(-1)!
    last.resumeReading()
    const frame = await last.frame()
    expect(frame.length).toBeGreaterThan(900_000)
  })

  test("small responses do not pin large buffers", async () => {
    const stuck = await Promise.all(
      Array.from({ length: 10 }, () => stuckReader(small, 1000, (i) => (i * 7) % SMALL, 1))
    )
    await Promise.all(stuck.map((each) => each.flushed()))
    await fetchOne(peer, small)
    await fetchOne(peer, large)
    expect(residentMib()).toBeLessThan(RESIDENT_MIB_MAX)
  })
})

test("a client that stops in the middle of a frame blocks no other client", async () => {
  const halves = await Promise.all(Array.from({ length: 200 }, connect))
  for (const half of halves) {
    half.send(Buffer.from([0, 16, 0, 0, 0, 0, 0, 9]))
    half.send(Buffer.alloc(200_000))
    await half.flushed()
  }
  const ticks = await createTopic(peer, "halves")
  await expectProducesSucceed(ticks)
  expect(halves.filter((half) => half.isClosed)).toEqual([])
  expect(residentMib()).toBeLessThan(RESIDENT_MIB_MAX)
})
