/** The test clock and the coordinators: groups, offsets, transactions and producer ids. */
import { Admin, Consumer } from "@platformatic/kafka"
import { Kafka, logLevel, Partitioners } from "kafkajs"
import { describe, expect, onTestFinished, test } from "vitest"
import { rejectionOf } from "../../../test/support/Reasons.ts"
import { startBroker } from "../src/index.ts"

async function start(config: Record<string, string | number> = { "retention.ms": -1 }) {
  const broker = await startBroker({ topics: [{ name: "orders", config }] })
  onTestFinished(broker.close)
  const kafka = new Kafka({ brokers: broker.brokers, logLevel: logLevel.NOTHING, retry: { initialRetryTime: 10 } })
  const admin = new Admin({ clientId: "admin", bootstrapBrokers: broker.brokers, retryDelay: 10 })
  onTestFinished(() => admin.close())
  return { ...broker, kafka, admin }
}

type Started = Awaited<ReturnType<typeof start>>

const groupsOf = async ({ admin }: Started) => [...(await admin.listGroups()).keys()]

async function committedOffset({ kafka }: Started) {
  const admin = kafka.admin()
  const [topic] = await admin.fetchOffsets({ groupId: "billing", topics: ["orders"] })
  await admin.disconnect()
  return topic?.partitions[0]?.offset
}

describe("groups", () => {
  test("a healthy member keeps its place and offsets, which expire 7 days after it leaves", async () => {
    const broker = await start()
    const { clock, kafka, produce } = broker
    const consumer = kafka.consumer({ groupId: "billing" })
    let joins = 0
    consumer.on(consumer.events.GROUP_JOIN, () => joins++)
    await consumer.subscribe({ topic: "orders", fromBeginning: true })
    await consumer.run({ eachMessage: async () => {} })
    await produce("orders", { value: "a" })
    await broker.group("billing").waitUntilCaughtUp()
    await clock.advance("365 days", { transactions: true })
    expect(await committedOffset(broker)).toBe("1")
    await produce("orders", { value: "b" })
    await broker.group("billing").waitUntilCaughtUp()
    expect(joins).toBe(1)

    await consumer.disconnect()
    await clock.advance("6 days")
    expect(await committedOffset(broker)).toBe("2")
    await broker.restart()
    await clock.advance("1 day")
    expect(await groupsOf(broker)).toEqual([])
    expect(await committedOffset(broker)).toBe("-1")
  })

  test("under the consumer protocol, offsets age from their commit", async () => {
    const broker = await start()
    const { clock, brokers, produce } = broker
    const options = { clientId: "c", groupId: "billing", bootstrapBrokers: brokers, groupProtocol: "consumer" } as const
    const consumer = new Consumer(options)
    await produce("orders", { value: "a" })
    const stream = await consumer.consume({ topics: ["orders"], mode: "earliest", autocommit: false })
    const { value: message } = await stream[Symbol.asyncIterator]().next()
    await clock.advance("365 days")
    await message!.commit()
    await consumer.close(true)
    await clock.advance("6 days")
    expect(await committedOffset(broker)).toBe("1")
    await clock.advance("1 day")
    expect(await groupsOf(broker)).toEqual([])
  })
})

describe("transactions", () => {
  async function begin({ kafka }: Started) {
    const createPartitioner = Partitioners.DefaultPartitioner
    const producer = kafka.producer({ transactionalId: "payments", transactionTimeout: 600_000, createPartitioner })
    await producer.connect()
    onTestFinished(() => producer.disconnect())
    const transaction = await producer.transaction()
    await transaction.send({ topic: "orders", messages: [{ key: "a", value: "in transaction" }] })
    return { producer, transaction }
  }
  const committed = async ({ topic }: Started) =>
    (await topic("orders").records({ isolation: "read_committed" })).map(({ value }) => value)
  const ids = async ({ adminClient }: Started) => {
    const { transactions } = await adminClient.transactions({})
    return transactions.map(({ transactionalId }) => transactionalId)
  }
  const producersOf = ({ adminClient }: Started) => adminClient.producers({ topic: "orders", partition: 0 })

  test("by default, time counts neither for an open transaction nor for a connected producer's ids", async () => {
    const broker = await start()
    const { producer, transaction } = await begin(broker)
    await broker.clock.advance("365 days")
    await broker.clock.advance("1 second", { transactions: true })
    await transaction.commit()
    await broker.clock.advance("365 days", { transactions: true })
    const next = await producer.transaction()
    await next.send({ topic: "orders", messages: [{ value: "next" }] })
    await broker.clock.advance("1 second", { transactions: true })
    await next.commit()
    await broker.clock.advance(0)
    expect(await committed(broker)).toEqual(["in transaction", "next"])
  })

  test("on request, a transaction is aborted at its timeout and not before", async () => {
    const broker = await start()
    const { transaction } = await begin(broker)
    await broker.produce("orders", { value: "behind" })
    await broker.clock.advance("5 minutes", { transactions: true })
    expect(await committed(broker)).toEqual([])
    await broker.clock.advance("5 minutes", { transactions: true })
    expect(await committed(broker)).toEqual(["behind"])
    expect(await rejectionOf(transaction.commit())).toContain("with an old epoch")
  })

  test("one advance aborts a transaction and then compacts the records that it held back", async () => {
    const broker = await start({ "cleanup.policy": "compact" })
    await begin(broker)
    await broker.produce(
      "orders",
      ["b1", "b2"].map((value) => ({ key: "b", value }))
    )
    await broker.clock.advance("30 days", { transactions: true })
    expect((await broker.topic("orders").records()).map(({ value }) => value)).toEqual(["b2"])
  })

  test("the ids of a producer that has disconnected expire", async () => {
    const broker = await start()
    const { producer, transaction } = await begin(broker)
    await transaction.commit()
    await producer.disconnect()
    await broker.clock.advance("23 hours")
    expect(await producersOf(broker)).toHaveLength(1)
    await broker.clock.advance("5 days")
    expect(await producersOf(broker)).toEqual([])
    expect(await ids(broker)).toEqual(["payments"])
    await broker.clock.advance("2 days")
    expect(await ids(broker)).toEqual([])
  })
})
