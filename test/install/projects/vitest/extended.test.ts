import { fixtures, type KitFixtures } from "chronik-effect/testing/vitest"
import { Kafka, logLevel, type Producer } from "kafkajs"
import { test as base, expect } from "vitest"

const test = base.extend<KitFixtures & { producer: Producer }>({
  ...fixtures,
  producer: async ({ broker }, use) => {
    const kafka = new Kafka({ brokers: broker.brokers, logLevel: logLevel.NOTHING, retry: { initialRetryTime: 10 } })
    const producer = kafka.producer()
    await producer.connect()
    await use(producer)
    await producer.disconnect()
  }
})

test("retries a rejected write", async ({ broker, producer }) => {
  const fault = broker.faults.on("Produce").times(2).error("NOT_LEADER_OR_FOLLOWER")

  await producer.send({ topic: "orders", messages: [{ value: "book" }] })

  expect(fault).toHaveStruck(2)
  await expect(broker.topic("orders")).toHaveRecordCount(1)
})
