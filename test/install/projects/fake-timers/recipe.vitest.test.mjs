import { clientSettings, startBroker } from "chronik-effect/testing"
import { Kafka, logLevel } from "kafkajs"
import { expect, onTestFinished, test, vi } from "vitest"

test("sends a reminder after 10 seconds", async () => {
  vi.useFakeTimers({ shouldAdvanceTime: true })
  onTestFinished(() => vi.useRealTimers())
  const broker = await startBroker({ topics: ["reminders"] })
  onTestFinished(broker.close)
  const kafka = new Kafka({ ...clientSettings.kafkajs.client, brokers: broker.brokers, logLevel: logLevel.ERROR })
  const producer = kafka.producer()
  await producer.connect()

  const sent = new Promise((resolve) => {
    setTimeout(() => resolve(producer.send({ topic: "reminders", messages: [{ value: "pay" }] })), 10_000)
  })
  vi.advanceTimersByTime(10_000)
  await sent
  await producer.disconnect()

  expect(await broker.topic("reminders").records()).toMatchObject([{ value: "pay" }])
})
