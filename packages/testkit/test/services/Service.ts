/** What the small services share. Each reads `orders` as the group `billing`, and has one bug that `bug` switches on. */
import {
  type Consumer,
  type ConsumerRunConfig,
  Kafka,
  logLevel,
  type Message,
  Partitioners,
  type Producer,
  type ProducerConfig
} from "kafkajs"
import { clientSettings } from "../../src/index.ts"

export interface Environment {
  readonly brokers: Array<string>
  readonly bug: boolean
  readonly onStop: (stop: () => Promise<unknown>) => void
}

export type Service = (environment: Environment) => Promise<unknown>

/** No connection or session times out on a busy host. */
export const SESSION = { sessionTimeout: 60_000, rebalanceTimeout: 60_000 }

const kafkaOf = ({ brokers }: Environment): Kafka =>
  new Kafka({ ...clientSettings.kafkajs.client, brokers, connectionTimeout: 60_000, logLevel: logLevel.NOTHING })

export async function producerOf(environment: Environment, config: ProducerConfig = {}): Promise<Producer> {
  const producer = kafkaOf(environment).producer({ createPartitioner: Partitioners.DefaultPartitioner, ...config })
  environment.onStop(() => producer.disconnect())
  await producer.connect()
  return producer
}

export async function consume(
  environment: Environment,
  run: (consumer: Consumer) => ConsumerRunConfig,
  { groupId = "billing", topic = "orders", fromBeginning = true } = {}
): Promise<void> {
  const consumer = kafkaOf(environment).consumer({ ...clientSettings.kafkajs.consumer, ...SESSION, groupId })
  environment.onStop(() => consumer.disconnect())
  const subscribe = (): Promise<void> => consumer.subscribe({ topic, fromBeginning })
  // On a strict broker, the request that auto-creates a topic fails.
  await subscribe().catch((error) =>
    error.type === "UNKNOWN_TOPIC_OR_PARTITION" ? subscribe() : Promise.reject(error)
  )
  await consumer.run(run(consumer))
}

export const invoice = (
  producer: Pick<Producer, "send">,
  { key = null, value, headers = {} }: Message
): Promise<unknown> => producer.send({ topic: "invoices", messages: [{ key, value, headers }] })
