/** The order service on @confluentinc/kafka-javascript. */
import { KafkaJS } from "@confluentinc/kafka-javascript"
import { bill, type Send, type Service, type ServiceOptions } from "./billing.ts"

/** Tests use these settings to shorten the client's timers. */
export interface Settings {
  readonly client?: KafkaJS.CommonConstructorConfig
  readonly producer?: KafkaJS.ProducerConstructorConfig
  readonly consumer?: KafkaJS.ConsumerConstructorConfig
}

export async function startService(options: ServiceOptions, settings: Settings = {}): Promise<Service> {
  const kafka = new KafkaJS.Kafka({
    ...settings.client,
    "bootstrap.servers": options.brokers.join(),
    "client.id": options.name,
    log_level: 0
  })
  const producer = kafka.producer({ ...settings.producer, "enable.idempotence": true })
  const consumer = kafka.consumer({ ...settings.consumer, "group.id": "billing", "auto.offset.reset": "earliest" })
  const send: Send = (topic, message) => producer.send({ topic, messages: [message] })

  await Promise.all([producer.connect(), consumer.connect()])
  await consumer.subscribe({ topic: "orders" })
  await consumer.run({ eachMessage: ({ message }) => bill(String(message.value), send, options) })

  return {
    async stop() {
      await consumer.disconnect()
      await producer.disconnect()
    }
  }
}
