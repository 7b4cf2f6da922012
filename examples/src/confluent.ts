// confluent.ts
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
  const producer = kafka.producer({ ...settings.producer, "enable.idempotence": true, partitioner: "murmur2_random" })
  const consumer = kafka.consumer({
    ...settings.consumer,
    "group.id": "billing",
    "auto.offset.reset": "earliest",
    "enable.auto.commit": false
  })
  const send: Send = (topic, message) => producer.send({ topic, messages: [message] })

  await Promise.all([producer.connect(), consumer.connect()])
  await consumer.subscribe({ topic: "orders" })
  await consumer.run({
    eachMessage: async ({ topic, partition, message }) => {
      await bill(String(message.value), send, options)
      // With automatic commits, an instance that has lost its partition would keep billing until it notices.
      await consumer.commitOffsets([{ topic, partition, offset: String(BigInt(message.offset) + 1n) }])
      // `commitOffsets` does not wait for the broker. This request queues behind it, and does.
      await consumer.committed([{ topic, partition }], 30_000)
    }
  })

  return {
    async stop() {
      await consumer.disconnect()
      await producer.disconnect()
    }
  }
}
