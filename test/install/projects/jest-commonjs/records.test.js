const { mkdtempSync, rmSync } = require("node:fs")
const { tmpdir } = require("node:os")
const { join } = require("node:path")
const { Kafka, logLevel } = require("kafkajs")
const { startBroker } = require("chronik-effect/testing")

/** Writes three records to a new topic and reads them back. */
async function roundTrip(bootstrap) {
  const kafka = new Kafka({ brokers: [bootstrap], logLevel: logLevel.NOTHING })
  const producer = kafka.producer()
  await producer.connect()
  await producer.send({ topic: "orders", messages: [{ value: "a" }, { value: "b" }, { value: "c" }] })
  await producer.disconnect()
  const consumer = kafka.consumer({ groupId: "readers" })
  await consumer.connect()
  await consumer.subscribe({ topic: "orders", fromBeginning: true })
  const seen = []
  await new Promise((resolve) => {
    consumer.run({
      eachMessage: async ({ message }) => {
        if (seen.push(String(message.value)) === 3) resolve()
      }
    })
  })
  await consumer.disconnect()
  return seen
}

test("produces and consumes in memory", async () => {
  const broker = await startBroker({ partitions: 1 })
  try {
    expect(await roundTrip(broker.bootstrap)).toEqual(["a", "b", "c"])
  } finally {
    await broker.close()
  }
}, 30_000)

test("produces and consumes on disk, and explains a port or data directory that is in use", async () => {
  const dataDir = mkdtempSync(join(tmpdir(), "chronik-jest-"))
  const broker = await startBroker({ dataDir })
  try {
    expect(await roundTrip(broker.bootstrap)).toEqual(["a", "b", "c"])
    await expect(startBroker({ port: broker.port })).rejects.toThrow(`Port ${broker.port} on 127.0.0.1 is in use`)
    await expect(startBroker({ dataDir })).rejects.toThrow(/in use|another/)
  } finally {
    await broker.close()
  }
  const again = await startBroker({ dataDir })
  await again.close()
  rmSync(dataDir, { recursive: true })
}, 30_000)

test("a broker runs while the test uses fake timers", async () => {
  jest.useFakeTimers({ doNotFake: ["nextTick", "queueMicrotask"] })
  try {
    const broker = await startBroker()
    await broker.close()
  } finally {
    jest.useRealTimers()
  }
})
