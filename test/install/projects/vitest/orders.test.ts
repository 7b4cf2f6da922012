import { expect, test } from "chronik-effect/testing/vitest"
import { Kafka, logLevel } from "kafkajs"

test.override({ brokerOptions: { topics: ["orders", "invoices"] } })

test("bills an order", async ({ broker, onTestFinished }) => {
  const kafka = new Kafka({ brokers: broker.brokers, logLevel: logLevel.NOTHING })
  const producer = kafka.producer()
  const consumer = kafka.consumer({ groupId: "billing" })
  onTestFinished(() => producer.disconnect())
  onTestFinished(() => consumer.disconnect())
  await producer.connect()
  await consumer.subscribe({ topic: "orders" })
  await consumer.run({
    eachMessage: async ({ message: { key, value } }) => {
      await producer.send({ topic: "invoices", messages: [{ key, value }] })
    }
  })
  await broker.group("billing").waitUntilReady()

  await broker.produce("orders", { key: "alice", value: { item: "book" } })

  await expect(broker.group("billing")).toBeCaughtUp()
  await expect(broker.topic("invoices")).toHaveRecords([{ key: "alice", value: { item: "book" } }])
})
