import { Producer, stringSerializers } from "@platformatic/kafka"
import { clientSettings, startBroker } from "chronik-effect/testing"
import { expect, onTestFinished, test, vi } from "vitest"

test("sends a reminder after 10 seconds", async () => {
  vi.useFakeTimers({ shouldAdvanceTime: true })
  onTestFinished(() => vi.useRealTimers())
  const broker = await startBroker({ topics: ["reminders"] })
  onTestFinished(broker.close)
  const client = { ...clientSettings.platformatic.producer, clientId: "shop", bootstrapBrokers: broker.brokers }
  const producer = new Producer({ ...client, serializers: stringSerializers, idempotent: true })

  const sent = new Promise((resolve) => {
    setTimeout(() => resolve(producer.send({ messages: [{ topic: "reminders", value: "pay" }] })), 10_000)
  })
  vi.advanceTimersByTime(10_000)
  await sent
  await producer.close()

  expect(await broker.topic("reminders").records()).toMatchObject([{ value: "pay" }])
})
