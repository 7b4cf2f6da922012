import { startBroker } from "chronik-effect/testing"
import { Kafka, logLevel } from "kafkajs"
import { expect, onTestFinished, test } from "vitest"

test("consumes the record that it produced", { timeout: 30_000 }, async () => {
  const broker = await startBroker()
  onTestFinished(() => broker.close())
  const kafka = new Kafka({ brokers: [broker.bootstrap], logLevel: logLevel.ERROR })

  const producer = kafka.producer()
  await producer.connect()
  await producer.send({ topic: "orders", messages: [{ key: "alice", value: "book" }] })
  await producer.disconnect()

  const consumer = kafka.consumer({ groupId: "billing", maxWaitTimeInMs: 100 })
  await consumer.connect()
  await consumer.subscribe({ topic: "orders", fromBeginning: true })
  const value = await new Promise((resolve, reject) => {
    consumer.run({ eachMessage: async ({ message }) => resolve(String(message.value)) }).catch(reject)
  })
  await consumer.disconnect()

  expect(value).toBe("book")
})
