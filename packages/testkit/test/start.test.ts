import { Kafka, logLevel } from "kafkajs"
import { expect, test } from "vitest"
import { startBroker } from "../src/index.ts"

test("a client connects to the addresses in `brokers`", async () => {
  await using broker = await startBroker()
  const producer = new Kafka({ brokers: broker.brokers, logLevel: logLevel.NOTHING }).producer()
  await producer.connect()
  const [sent] = await producer.send({ topic: "orders", messages: [{ value: "book" }] })
  await producer.disconnect()
  expect(sent).toMatchObject({ errorCode: 0, baseOffset: "0" })
})
