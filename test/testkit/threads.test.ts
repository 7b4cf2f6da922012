import { CompressionTypes, Kafka, logLevel } from "kafkajs"
import { expect, onTestFinished, test } from "vitest"
import { clientSettings, startBroker } from "../../packages/cli/src/testing.ts"

test("a test broker validates a large compressed batch without starting a thread", async () => {
  let threads = 0
  const count = () => threads++
  process.on("worker", count)
  onTestFinished(() => void process.off("worker", count))
  await using broker = await startBroker({ topics: ["large"] })
  const kafka = new Kafka({ ...clientSettings.kafkajs.client, brokers: broker.brokers, logLevel: logLevel.NOTHING })
  const producer = kafka.producer(clientSettings.kafkajs.producer)
  await producer.connect()
  await producer.send({
    topic: "large",
    compression: CompressionTypes.GZIP,
    messages: [{ value: "x".repeat(900_000) }]
  })
  await producer.disconnect()

  expect((await broker.topic("large").records())[0]?.value).toHaveLength(900_000)
  expect(threads).toBe(0)
})
