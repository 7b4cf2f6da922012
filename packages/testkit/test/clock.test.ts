/** The test clock and records: retention and compaction. */
import { Kafka, logLevel, Partitioners } from "kafkajs"
import { describe, expect, onTestFinished, test } from "vitest"
import { type Broker, startBroker } from "../src/index.ts"

const HOUR = 3_600_000
const DAY = 24 * HOUR

async function start(config: Record<string, string | number> = {}) {
  const broker = await startBroker({ topics: [{ name: "orders", config }] })
  onTestFinished(broker.close)
  const values = async () => (await broker.topic("orders").records()).map(({ value }) => value)
  return { ...broker, broker, values }
}

const kafkaOf = ({ brokers }: Broker) => new Kafka({ brokers, logLevel: logLevel.NOTHING })

async function connectProducer(broker: Broker) {
  const producer = kafkaOf(broker).producer({ createPartitioner: Partitioners.DefaultPartitioner })
  await producer.connect()
  onTestFinished(() => producer.disconnect())
  return producer
}

describe("retention", () => {
  test("6 days do not expire a retention of 7 days, and 2 more do", async () => {
    const { clock, produce, values } = await start()
    await produce("orders", { value: "old" })
    await clock.advance("6 days")
    expect(await values()).toEqual(["old"])
    await clock.advance("2 days")
    expect(await values()).toEqual([])
    expect(clock.elapsed).toBe(8 * DAY)
  })

  test("exactly the retention time is enough", async () => {
    const { clock, produce, values } = await start()
    await produce("orders", { value: "old" })
    await clock.advance("7 days")
    expect(await values()).toEqual([])
  })

  test("a record sent after a leap is accepted, keeps its timestamp, and ages from then on", async () => {
    const limits = { "message.timestamp.before.max.ms": HOUR, "message.timestamp.after.max.ms": HOUR }
    const { broker, clock, values } = await start(limits)
    const producer = await connectProducer(broker)
    // The timestamp is from before the leap, as with a client that batches or whose Date is frozen.
    const timestamp = Date.now()
    await clock.advance("365 days")
    await producer.send({ topic: "orders", messages: [{ value: "fresh", timestamp: String(timestamp) }] })
    await clock.advance("6 days")
    expect(await broker.topic("orders").records()).toMatchObject([{ value: "fresh", timestamp }])
    await clock.advance("1 day")
    expect(await values()).toEqual([])
  })

  test("a fresh record survives the broker's own periodic check", async () => {
    const topics = ["orders", { name: "canary", config: { "retention.ms": 1 } }]
    await using broker = await startBroker({ topics, config: { "log.retention.check.interval.ms": 5 } })
    await broker.clock.advance("365 days")
    for (const topic of ["orders", "canary"]) await broker.produce(topic, { value: "fresh" })
    await expect.poll(() => broker.topic("canary").records(), { interval: 5, timeout: 30_000 }).toEqual([])
    expect(await broker.topic("orders").records()).toHaveLength(1)
  })

  test("old records that share a segment with a fresh one stay until it expires, as in Kafka", async () => {
    const { clock, produce, values } = await start()
    await produce("orders", { value: "old" })
    await clock.advance("6 days")
    await produce("orders", { value: "fresh" })
    await clock.advance("2 days")
    expect(await values()).toEqual(["old", "fresh"])
    await clock.advance("5 days")
    expect(await values()).toEqual([])
  })

  test("skipped time counts toward segment.ms", async () => {
    const { clock, produce, values } = await start({ "segment.ms": DAY })
    await produce("orders", { value: "old" })
    await clock.advance("6 days")
    await produce("orders", { value: "fresh" })
    await clock.advance("2 days")
    expect(await values()).toEqual(["fresh"])
  })

  test.each([
    ["old", -2 * DAY, 5],
    ["future", 2 * DAY, 9]
  ])("an explicit %s timestamp shifts a record's expiry", async (_, shift, days) => {
    const { clock, produce, values } = await start({ "message.timestamp.after.max.ms": 3 * DAY })
    await clock.advance("30 days")
    await produce("orders", { value: "a", timestamp: Date.now() + shift })
    await clock.advance(days * DAY - HOUR)
    expect(await values()).toEqual(["a"])
    await clock.advance("1 hour")
    expect(await values()).toEqual([])
  })

  test("LogAppendTime is real time", async () => {
    const { clock, produce, topic } = await start({ "message.timestamp.type": "LogAppendTime" })
    await clock.advance("30 days")
    await produce("orders", { value: "a", timestamp: 1 })
    await clock.advance("1 day")
    const [record] = await topic("orders").records()
    expect(Math.abs(record!.timestamp - Date.now())).toBeLessThan(HOUR)
  })

  test("any advance applies retention.bytes", async () => {
    const { clock, produce, topic } = await start({ "segment.bytes": 1 << 20, "retention.bytes": 1 })
    for (const key of ["a", "b"]) await produce("orders", { key, value: new Uint8Array(600_000) })
    await clock.advance(0)
    expect((await topic("orders").records()).map(({ key }) => key)).toEqual(["b"])
  })

  test("a request that has arrived takes effect before the leap", async () => {
    const { broker, clock, values } = await start()
    const producer = await connectProducer(broker)
    await producer.send({ topic: "orders", messages: [{ value: "first" }] })
    await producer.send({ topic: "orders", acks: 0, messages: [{ value: "unacknowledged" }] })
    await clock.advance("8 days")
    await producer.send({ topic: "orders", messages: [{ value: "fresh" }] })
    expect(await values()).toEqual(["fresh"])
  })
})

describe("compaction", () => {
  const COMPACT = { "cleanup.policy": "compact" }
  const RECORDS = [
    { key: "a", value: "a1" },
    { key: "b", value: "b1" },
    { key: "a", value: "a2" },
    { key: "b", value: null }
  ]
  const ALL = ["a1", "b1", "a2", null]

  test.each([
    ["segment.ms", {}, 7],
    ["max.compaction.lag.ms", { "max.compaction.lag.ms": 2 * DAY }, 2],
    ["min.compaction.lag.ms", { "segment.ms": HOUR, "min.compaction.lag.ms": 3 * DAY }, 3]
  ])("waits for %s, and then for delete.retention.ms", async (_, config, days) => {
    const { clock, produce, values } = await start({ ...COMPACT, ...config })
    await produce("orders", RECORDS)
    await clock.advance(days * DAY - HOUR)
    expect(await values()).toEqual(ALL)
    await clock.advance("24 hours")
    expect(await values()).toEqual(["a2", null])
    await clock.advance("2 hours")
    expect(await values()).toEqual(["a2"])
  })

  test("one long advance compacts and then removes tombstones, and a consumer reads on", async () => {
    const { broker, clock, produce, values } = await start(COMPACT)
    await produce("orders", RECORDS)
    await clock.advance("365 days")
    expect(await values()).toEqual(["a2"])

    const seen: Array<string> = []
    const consumer = kafkaOf(broker).consumer({ groupId: "reader" })
    onTestFinished(() => consumer.disconnect())
    await consumer.subscribe({ topic: "orders", fromBeginning: true })
    await consumer.run({ eachMessage: async ({ message }) => void seen.push(String(message.value)) })
    await broker.group("reader").waitUntilCaughtUp()
    await produce("orders", { key: "c", value: "c1" })
    await broker.group("reader").waitUntilCaughtUp()
    expect(seen).toEqual(["a2", "c1"])
  })

  test("a log below the dirty ratio waits for max.compaction.lag.ms", async () => {
    const config = { ...COMPACT, "segment.ms": HOUR, "max.compaction.lag.ms": 10 * DAY }
    const { clock, produce, values } = await start(config)
    const large = "x".repeat(1000)
    await produce("orders", { key: "a", value: large })
    await clock.advance("1 day")
    await produce("orders", { key: "a", value: "small" })
    await clock.advance("9 days")
    expect(await values()).toEqual([large, "small"])
    await clock.advance("2 days")
    expect(await values()).toEqual(["small"])
  })

  test.each([false, true])("a tombstone's retention goes on after restart({ crash: %s })", async (crash) => {
    const { clock, produce, restart, values } = await start(COMPACT)
    await produce("orders", RECORDS)
    await clock.advance(7 * DAY + HOUR)
    await restart({ crash })
    await clock.advance("22 hours")
    expect(await values()).toEqual(["a2", null])
    await clock.advance("2 hours")
    expect(await values()).toEqual(["a2"])
  })

  test("obeys log.cleaner.enable=false", async () => {
    const topics = [{ name: "orders", config: COMPACT }]
    await using broker = await startBroker({ topics, config: { "log.cleaner.enable": false } })
    await broker.produce("orders", RECORDS)
    await broker.clock.advance("365 days")
    expect(await broker.topic("orders").records()).toHaveLength(4)
  })
})

describe("the clock", () => {
  test("survives a restart, travels to a fork, and is cleared by a reset", async () => {
    const { clock, fork, produce, reset, restart, values } = await start()
    await produce("orders", { value: "old" })
    await clock.advance("6 days")
    await restart()
    await using copy = await fork()
    await copy.clock.advance("2 days")
    expect(await copy.topic("orders").records()).toEqual([])
    expect([clock.elapsed, copy.clock.elapsed]).toEqual([6 * DAY, 8 * DAY])
    expect(await values()).toEqual(["old"])
    await clock.advance("2 days")
    expect(await values()).toEqual([])

    await reset()
    expect(clock.elapsed).toBe(0)
    await produce("orders", { value: "new" })
    await clock.advance("6 days")
    expect(await values()).toEqual(["new"])
  })

  test("concurrent advances run one after another", async () => {
    const { clock, produce, values } = await start()
    await produce("orders", { value: "old" })
    const { advance } = clock
    const elapsed = await Promise.all([1, 2].map(() => advance("4 days").then(() => clock.elapsed)))
    expect(elapsed).toEqual([4 * DAY, 8 * DAY])
    expect(await values()).toEqual([])
  })

  test("rejects wrong arguments, and calls after close()", async () => {
    const { clock, close } = await start()
    const advance = clock.advance as (...args: Array<unknown>) => Promise<void>
    for (const wrong of [-1, "-1 day", Number.NaN, Number.POSITIVE_INFINITY, undefined]) {
      await expect(advance(wrong)).rejects.toThrow("duration must be")
    }
    await expect(advance("7 dais")).rejects.toThrow("Did you mean")
    await expect(advance("100000 weeks")).rejects.toThrow("at most 1000 years")
    await expect(advance(1, { transaction: true })).rejects.toThrow(/Did you mean.*transactions/)
    await expect(advance(1, { transactions: "yes" })).rejects.toThrow("transactions must be")
    expect(clock.elapsed).toBe(0)
    const pending = expect(advance("1 day")).rejects.toThrow("closed")
    await close()
    await pending
    await expect(advance("1 day")).rejects.toThrow("closed")
  })
})
