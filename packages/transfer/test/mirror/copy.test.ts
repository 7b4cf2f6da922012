import { createTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { Codec } from "@chronik-effect/core/record/RecordBatch.ts"
import { startBroker } from "@chronik-effect/testkit/index.ts"
import { Kafka, logLevel } from "kafkajs"
import { afterEach, beforeEach, describe, expect, it } from "vitest"
import { deleteRecords } from "../../../../test/support/DeleteRecords.ts"
import { onImports } from "../../../../test/support/PrivateFaults.ts"
import { makeProducer } from "../../../../test/support/Producer.ts"
import { compare } from "../../src/mirror/records/Compare.ts"
import { Throttle } from "../../src/mirror/records/LogReader.ts"
import { contents, cutOver, expectSame, mirrorOnce, startMirror, write } from "./Commands.ts"
import { type Pair, run, startPair } from "./Pair.ts"

let pair: Pair
beforeEach(async () => {
  pair = await startPair({ source: { topics: [{ name: "t", partitions: 2 }] } })
})
afterEach(() => pair.close())

const deleteBelow = async (broker: Pair["source"], offset: number) =>
  run(deleteRecords(await pair.connect(broker), "t", 0, offset))
const valuesHere = async () =>
  (await pair.target.topic("t").records({ partition: 0, isolation: "read_uncommitted" })).map(
    ({ offset, value }) => `${offset}${value}`
  )

it("keeps the offsets and contents of all codecs, from a log that starts inside a batch", async () => {
  const client = await pair.connect(pair.source)
  const record = { timestamp: Date.now(), key: null, value: Buffer.from("v"), headers: [{ key: "h", value: null }] }
  for (const codec of [Codec.NONE, ...Object.values(Codec)]) {
    const producer = await run(makeProducer(client, { idempotent: true, codec }))
    await run(producer.send("t", 0, [record, record]))
  }
  await deleteBelow(pair.source, 3)
  await using running = startMirror(await pair.open())
  await running.caughtUp()
  await expectSame(pair, "t")
  expect(await valuesHere()).toHaveLength(9)
  await deleteBelow(pair.source, 12)
  await expectSame(pair, "t")
  expect(running.reports.flatMap(({ problems }) => problems)).toEqual([])
})

it("hides aborted records, and waits for an open transaction", async () => {
  const producer = new Kafka({
    brokers: [pair.source.bootstrap],
    logLevel: logLevel.NOTHING,
    retry: { initialRetryTime: 10, retries: 20 }
  }).producer({ transactionalId: "x" })
  await producer.connect()
  const begin = async (value: string) => {
    const transaction = await producer.transaction()
    await transaction.send({ topic: "t", messages: [{ partition: 0, value }] })
    return transaction
  }
  await (await begin("aborted")).abort()
  await (await begin("a")).commit()
  const open = await begin("b")
  await using running = startMirror(await pair.open())
  await running.reported(/t-0 waits for the source's open transaction at offset 4/)
  await running.until({ lag: 1 })
  expect(await valuesHere()).toEqual(["2a"])
  await expect(cutOver(await pair.open())).rejects.toThrow("t-0 has an open transaction in the source, at offset 4")
  await open.commit()
  await producer.disconnect()
  await running.caughtUp()
  expect(await valuesHere()).toEqual(["2a", "4b"])
})

it("adds no duplicate after lost responses and crashes, or with two mirrors", async () => {
  const lost = onImports("t").loseResponses(3)
  await using first = startMirror(await pair.open())
  await using second = startMirror(await pair.open())
  for (const broker of [pair.source, pair.target, pair.source]) {
    await write(pair.source, "t", "a", "b")
    await broker.restart({ crash: true })
    await expectSame(pair, "t")
  }
  await Promise.all([first.caughtUp(), second.caughtUp()])
  expect(lost.hits).toBe(3)
})

it("warns if the source deleted records while the mirror was down", async () => {
  await write(pair.source, "t", "a")
  await mirrorOnce(pair)
  await write(pair.source, "t", "b", "c")
  await deleteBelow(pair.source, 3)
  await cutOver(await pair.open())
  await expectSame(pair, "t")
  expect(pair.warnings.join()).toContain("deleted records of t before they were copied")
})

it("reports records that a client deleted from the copy", async () => {
  await write(pair.source, "t", "a", "b")
  await mirrorOnce(pair)
  await deleteBelow(pair.target, 1)
  await expect(cutOver(await pair.open())).rejects.toThrow("a client has deleted its copy's records below 1")
})

it("keeps copying the other partitions while one cannot be read", async () => {
  const denied = pair.source.faults.on("Fetch", { topic: "t", partition: 0 }).error("TOPIC_AUTHORIZATION_FAILED")
  await write(pair.source, "t", "a")
  await using running = startMirror(await pair.open())
  await running.reported(/t-0.*TOPIC_AUTHORIZATION_FAILED/)
  await pair.source.produce("t", { partition: 1, value: "b" })
  expect(await pair.target.topic("t").waitForRecords(1)).toMatchObject([{ value: "b" }])
  denied.remove()
  await running.caughtUp()
  await expectSame(pair, "t")
})

describe("a source that lost its newest changes", () => {
  /** Replaces the source, on its port, with another broker's data. */
  const replaceSource = async (other: Pair["source"]) => {
    const from = await other.snapshot()
    await pair.source.close()
    return startBroker({ from, port: pair.source.port })
  }

  it.for([
    [["x"], /t-0 ends at offset 2 in the source, but its copy at 3/],
    [["x", "y", "z"], /t-0 differs from its copy at offset 1/]
  ] as const)("is never merged after it got %j", async ([values, problem]) => {
    await write(pair.source, "t", "a")
    await using other = await pair.source.fork()
    await write(other, "t", ...values)
    await write(pair.source, "t", "b", "c")
    await using running = startMirror(await pair.open())
    await running.caughtUp()
    await using _ = await replaceSource(other)
    await running.reported(problem)
    await expect(cutOver(await pair.open())).rejects.toThrow(problem)
    expect(await valuesHere()).toEqual(["0a", "1b", "2c"])
  })

  it("fails the cutover even if it has the same length as the verified copy", async () => {
    await using other = await pair.source.fork()
    await write(other, "t", "x")
    await write(pair.source, "t", "a")
    await mirrorOnce(pair)
    await using _ = await replaceSource(other)
    await expect(cutOver(await pair.open())).rejects.toThrow("t-0 differs from its copy at offset 0")
  })

  it("is compared from the first offset that is not verified", async () => {
    await using other = await pair.source.fork()
    await write(other, "t", "x")
    await write(pair.source, "t", "a")
    const timestamp = Date.now()
    const tail = Array.from({ length: 10 }, () => ({ timestamp, value: Buffer.from("same") }))
    for (const broker of [pair.source, other])
      await run((await run(makeProducer(await pair.connect(broker)))).send("t", 0, tail))
    const unreadable = pair.target.faults.on("Fetch", { topic: "t" }).error("TOPIC_AUTHORIZATION_FAILED")
    await expect(cutOver(await pair.open())).rejects.toThrow("TOPIC_AUTHORIZATION_FAILED")
    unreadable.remove()
    const source = await pair.connect(other)
    await expect(cutOver(await pair.open({ source }))).rejects.toThrow("t-0 differs from its copy at offset 0")
  })

  it("may forget a deletion", async () => {
    await write(pair.source, "t", "a", "b")
    await using other = await pair.source.fork()
    await deleteBelow(pair.source, 1)
    await mirrorOnce(pair)
    await using _ = await replaceSource(other)
    expect(await cutOver(await pair.open())).toMatchObject({ topics: ["t"] })
  })
})

describe("a compacted topic", () => {
  const keys = (count: number, value: string) => Array.from({ length: count }, (_, key) => ({ key: `k${key}`, value }))
  beforeEach(async () => {
    const configs = new Map([
      ["cleanup.policy", "compact"],
      ["min.cleanable.dirty.ratio", "0"]
    ])
    await run(createTopic(await pair.connect(pair.source), { name: "c", partitions: 1, configs }))
    await pair.source.produce("c", keys(100, "old"))
  })
  const compareUpTo = async (end: number, keysMax?: number) => {
    const [source, target] = await Promise.all(
      [pair.source, pair.target].map(async (broker) => {
        const client = await pair.connect(broker)
        return {
          client,
          topic: "c",
          topicId: (await run(client.topic("c"))).topicId,
          partition: 0,
          throttle: new Throttle()
        }
      })
    )
    return run(compare({ source: source!, target: target!, from: 0, end, isCompacted: true }, keysMax))
  }

  it.for(["source", "target"] as const)("agrees if only the %s has compacted", async (side) => {
    await pair.source.produce("c", keys(90, "new"))
    await mirrorOnce(pair)
    await pair[side].clock.advance("8 days")
    expect((await contents(pair[side], "c")).records).toHaveLength(100)
    for (const verdict of [await compareUpTo(190), await compareUpTo(100), await compareUpTo(190, 1)])
      expect(verdict).toMatchObject({ differsAt: undefined, unmatchedAt: undefined, hasCommon: true })
  })

  it("keeps the gaps", async () => {
    await pair.source.produce("c", keys(100, "new"))
    await pair.source.produce("c", keys(50, "newest"))
    await pair.source.clock.advance("8 days")
    await cutOver(await pair.open())
    await expectSame(pair, "c")
    expect((await contents(pair.target, "c")).records[0]).toMatchObject({ offset: 150 })
  })

  it("is reported if a tombstone came and went while the mirror was down", async () => {
    await write(pair.source, "c", ..."abcdefghij")
    await mirrorOnce(pair)
    await pair.source.produce("c", [...keys(90, "new"), { key: "k95", value: null }])
    for (const value of "xy") {
      await write(pair.source, "c", value)
      await pair.source.clock.advance("8 days")
    }
    await expect(cutOver(await pair.open())).rejects.toThrow(
      /c-0 has the record at offset 95 on only one side.*tombstone/
    )
    expect(await compareUpTo(203, 1)).toMatchObject({ unmatchedAt: 95 })
  })
})

it("copies a compacted topic that keeps its tombstones forever", async () => {
  const configs = new Map([
    ["cleanup.policy", "compact"],
    ["delete.retention.ms", "9223372036854775807"]
  ])
  await run(createTopic(await pair.connect(pair.source), { name: "c", partitions: 1, configs }))
  await pair.source.produce("c", [
    { key: "k", value: "v" },
    { key: "k", value: null }
  ])
  await pair.source.clock.advance("8 days")
  await cutOver(await pair.open())
  await pair.target.clock.advance("8 days")
  await expectSame(pair, "c")
  expect(await pair.target.topic("c").records()).toMatchObject([{ offset: 1, value: null }])
})
