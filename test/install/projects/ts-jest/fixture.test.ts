import { withBroker } from "chronik-effect/testing/jest"
import { Kafka, logLevel } from "kafkajs"

test(
  "stores an order",
  withBroker({ topics: ["orders"] }, async (broker) => {
    const producer = new Kafka({ brokers: broker.brokers, logLevel: logLevel.NOTHING }).producer()
    await producer.connect()
    await producer.send({ topic: "orders", messages: [{ key: "alice", value: "book" }] })
    await producer.disconnect()

    await expect(broker.topic("orders")).toHaveRecords([{ key: "alice", value: "book" }])
  })
)
