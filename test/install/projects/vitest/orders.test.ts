import { Consumer, Producer, stringDeserializers, stringSerializers } from "@platformatic/kafka"
import { expect, test } from "chronik-effect/testing/vitest"

test.override({ brokerOptions: { topics: ["orders", "invoices"] } })

test("bills an order", async ({ broker, onTestFinished }) => {
  const client = { clientId: "shop", bootstrapBrokers: broker.brokers }
  const producer = new Producer({ ...client, serializers: stringSerializers, idempotent: true })
  const consumer = new Consumer({ ...client, deserializers: stringDeserializers, groupId: "billing" })
  onTestFinished(() => producer.close())
  onTestFinished(() => consumer.close(true))
  const start = { mode: "committed", fallbackMode: "earliest" } as const
  const orders = await consumer.consume({ topics: ["orders"], ...start, autocommit: false })
  void orders.forEach(async (order) => {
    await producer.send({ messages: [{ topic: "invoices", key: order.key, value: order.value }] })
    await order.commit()
  })

  await broker.produce("orders", { key: "alice", value: { item: "book" } })

  await expect(broker.group("billing")).toBeCaughtUp()
  await expect(broker.topic("invoices")).toHaveRecords([{ key: "alice", value: { item: "book" } }])
})
