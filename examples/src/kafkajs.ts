/** The order service on KafkaJS. */
import { type ConsumerConfig, Kafka, type KafkaConfig, logLevel, type ProducerConfig } from "kafkajs"
import { partitionAssigners } from "./assigners.ts"
import { bill, type Send, type Service, type ServiceOptions } from "./billing.ts"

/** Tests use these settings to shorten the client's timers. */
export interface Settings {
  readonly client?: Partial<KafkaConfig>
  readonly producer?: ProducerConfig
  readonly consumer?: Partial<ConsumerConfig>
}

export async function startService(options: ServiceOptions, settings: Settings = {}): Promise<Service> {
  const { brokers, name } = options
  const kafka = new Kafka({ logLevel: logLevel.NOTHING, ...settings.client, brokers, clientId: name })
  const producer = kafka.producer({ ...settings.producer, idempotent: true })
  const consumer = kafka.consumer({
    partitionAssigners,
    ...settings.consumer,
    groupId: "billing",
    allowAutoTopicCreation: false
  })
  const send: Send = (topic, message) => producer.send({ topic, messages: [message] })

  await producer.connect()
  // `fromBeginning` also applies if the committed offset no longer exists.
  await consumer.subscribe({ topic: "orders", fromBeginning: true })
  // KafkaJS commits the handled records at the end of a batch, and before it gives up a partition.
  await consumer.run({ eachMessage: ({ message }) => bill(String(message.value), send, options) })

  return {
    async stop() {
      await consumer.disconnect()
      await producer.disconnect()
    }
  }
}
