import { connectBroker } from "chronik-effect/testing"
import { Kafka, logLevel } from "kafkajs"
import { expect, test } from "vitest"

test("stores a refund", async () => {
  const broker = await connectBroker(process.env.BROKER_ADMIN!)
  const producer = new Kafka({ brokers: broker.brokers, logLevel: logLevel.NOTHING }).producer()
  await producer.connect()
  await producer.send({ topic: "refunds", messages: [{ value: "book" }] })
  await producer.disconnect()

  expect(await broker.topic("refunds").waitForRecords(1)).toMatchObject([{ value: "book" }])
})
