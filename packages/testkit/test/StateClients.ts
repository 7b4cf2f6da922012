/** The clients and directories that the tests of restarts, resets and snapshots share. They end with their test. */
import { rmSync } from "node:fs"
import { type Consumer, Kafka, logLevel, type Producer, type ProducerConfig } from "kafkajs"
import { onTestFinished } from "vitest"
import { temporaryDirectory } from "../../../test/support/BrokerProcess.ts"
import { type Broker, type BrokerOptions, clientSettings, startBroker } from "../src/index.ts"

type Address = Pick<Broker, "bootstrap">

export const kafkaOf = ({ bootstrap }: Address): Kafka =>
  new Kafka({ ...clientSettings.kafkajs.client, brokers: bootstrap.split(","), logLevel: logLevel.NOTHING })

/** Starts a broker that outlives the test's clients. */
export async function testBroker(options: BrokerOptions = {}): Promise<Broker> {
  const broker = await startBroker({ topics: ["orders"], ...options })
  onTestFinished(broker.close)
  return broker
}

export async function producerOf(broker: Address, config: ProducerConfig = {}): Promise<Producer> {
  const producer = kafkaOf(broker).producer(config)
  await producer.connect()
  onTestFinished(() => producer.disconnect())
  return producer
}

export const send = (producer: Pick<Producer, "send">, value: string): Promise<unknown> =>
  producer.send({ topic: "orders", messages: [{ value }] })

/** Starts a member of the group "billing". It commits after each record. */
export async function consumerOf(
  broker: Address,
  sessionTimeout = 3_000
): Promise<{ consumer: Consumer; seen: Array<string> }> {
  const timers = { sessionTimeout, rebalanceTimeout: sessionTimeout }
  const consumer = kafkaOf(broker).consumer({ ...clientSettings.kafkajs.consumer, ...timers, groupId: "billing" })
  const seen: Array<string> = []
  onTestFinished(() => consumer.disconnect())
  await consumer.subscribe({ topic: "orders", fromBeginning: true })
  await consumer.run({ eachMessage: async ({ message }) => void seen.push(String(message.value)) })
  return { consumer, seen }
}

export const valuesIn = async ({ topic }: Pick<Broker, "topic">): Promise<Array<string | null>> =>
  (await topic("orders").records()).map(({ value }) => value)

export function testDirectory(): string {
  const directory = temporaryDirectory()
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }))
  return directory
}
