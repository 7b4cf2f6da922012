import { Producer, stringSerializers } from "@platformatic/kafka"
import { withBroker } from "chronik-effect/testing/jest"

test(
  "stores an order",
  withBroker({ topics: ["orders"] }, async (broker) => {
    const client = { clientId: "shop", bootstrapBrokers: broker.brokers }
    const producer = new Producer({ ...client, serializers: stringSerializers, idempotent: true })
    await producer.send({ messages: [{ topic: "orders", key: "alice", value: "book" }] })
    await producer.close()

    await expect(broker.topic("orders")).toHaveRecords([{ key: "alice", value: "book" }])
  })
)
