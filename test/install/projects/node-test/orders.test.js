import assert from "node:assert/strict"
import { test } from "node:test"
import { Producer, stringSerializers } from "@platformatic/kafka"
import { startBroker } from "chronik-effect/testing"

test("stores an order", async (t) => {
  const broker = await startBroker({ topics: ["orders"] })
  t.after(() => broker.close())

  const client = { clientId: "shop", bootstrapBrokers: broker.brokers }
  const producer = new Producer({ ...client, serializers: stringSerializers, idempotent: true })
  await producer.send({ messages: [{ topic: "orders", value: "book" }] })
  await producer.close()

  const [record] = await broker.topic("orders").waitForRecords(1)
  assert.equal(record.value, "book")
})
