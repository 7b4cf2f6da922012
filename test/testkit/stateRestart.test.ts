import { Kafka, logLevel } from "kafkajs"
import { expect, test } from "vitest"
import { startBroker } from "../../packages/cli/src/testing.ts"

test("restart", async () => {
  await using broker = await startBroker({ adminPort: 0 })
  const producer = new Kafka({
    brokers: broker.brokers,
    logLevel: logLevel.NOTHING,
    retry: { initialRetryTime: 5 }
  }).producer()
  await producer.connect()
  const send = async () => (await producer.send({ topic: "orders", messages: [{ value: "book" }] }))[0]?.baseOffset
  expect(await send()).toBe("0")
  await broker.restart()
  expect(await send()).toBe("1")
  await broker.restart({ crash: true })
  expect(await send()).toBe("2")
  expect((await fetch(`http://${broker.admin}/ready`)).status).toBe(200)
  await broker.reset()
  expect(await broker.adminClient.topics()).toMatchObject({ topics: [] })
  await producer.disconnect()
})
