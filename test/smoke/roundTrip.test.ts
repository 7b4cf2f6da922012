/** The end-to-end test of `npm test`: the command line in its own process, on a real disk, with an unmodified Kafka client. */
import { Kafka, logLevel, Partitioners } from "kafkajs"
import { expect, it, onTestFinished } from "vitest"
import { BrokerProcess } from "../support/BrokerProcess.ts"
import { SOURCE_LAUNCHER } from "../support/Launcher.ts"

it("a consumer group reads what kafkajs produced before the broker was killed", async () => {
  const broker = await BrokerProcess.make({ entry: SOURCE_LAUNCHER })
  onTestFinished(() => broker.dispose())
  await broker.start()
  const kafka = new Kafka({ brokers: [broker.bootstrap], connectionTimeout: 30_000, logLevel: logLevel.NOTHING })
  const values = Array.from({ length: 100 }, (_, i) => `record ${i}`)
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner })
  await producer.connect()
  await producer.send({ topic: "orders", messages: values.map((value) => ({ partition: 0, value })) })
  await producer.disconnect()

  await broker.end("SIGKILL")
  await broker.start()

  const consumed: Array<string> = []
  const consumer = kafka.consumer({ groupId: "billing", maxWaitTimeInMs: 100 })
  await consumer.connect()
  await consumer.subscribe({ topic: "orders", fromBeginning: true })
  await consumer.run({ eachMessage: async ({ message }) => void consumed.push(String(message.value)) })
  await expect.poll(() => consumed).toEqual(values)
  await consumer.disconnect()
  // On Windows, every signal kills the process.
  expect(await broker.end("SIGTERM")).toBe(process.platform === "win32" ? null : 0)
})
