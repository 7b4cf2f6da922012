import { startBroker } from "chronik-effect/testing"
import { Kafka, logLevel } from "kafkajs"
import { expect, test } from "vitest"

test("consumes an order", async () => {
  await using broker = await startBroker({ topics: ["orders"] })
  await broker.produce("orders", { key: "alice", value: "book" })

  const seen: Array<string> = []
  const consumer = new Kafka({ brokers: broker.brokers, logLevel: logLevel.NOTHING }).consumer({ groupId: "billing" })
  await consumer.subscribe({ topic: "orders", fromBeginning: true })
  await consumer.run({ eachMessage: async ({ message }) => void seen.push(String(message.value)) })
  await broker.group("billing").waitUntilCaughtUp()
  await consumer.disconnect()

  expect(seen).toEqual(["book"])
})
