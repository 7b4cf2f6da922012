import assert from "node:assert/strict"
import { test } from "node:test"
import { startBroker } from "chronik-effect/testing"
import { Kafka, logLevel } from "kafkajs"

test("stores an order", async (t) => {
  const broker = await startBroker({ topics: ["orders"] })
  t.after(() => broker.close())

  const producer = new Kafka({ brokers: broker.brokers, logLevel: logLevel.NOTHING }).producer()
  await producer.connect()
  await producer.send({ topic: "orders", messages: [{ value: "book" }] })
  await producer.disconnect()

  const [record] = await broker.topic("orders").waitForRecords(1)
  assert.equal(record.value, "book")
})
