/** The order service on @platformatic/kafka. */
import { type BaseOptions, Consumer, Producer, stringDeserializers, stringSerializers } from "@platformatic/kafka"
import { bill, type Send, type Service, type ServiceOptions } from "./billing.ts"

/** Tests use these settings to shorten the client's timers. */
export interface Settings {
  readonly producer?: Partial<BaseOptions>
  readonly consumer?: Partial<BaseOptions>
}

export async function startService(options: ServiceOptions, settings: Settings = {}): Promise<Service> {
  const client = { bootstrapBrokers: options.brokers, clientId: options.name }
  const producer = new Producer({ ...settings.producer, ...client, serializers: stringSerializers, idempotent: true })
  const consumer = new Consumer({
    ...settings.consumer,
    ...client,
    deserializers: stringDeserializers,
    groupId: "billing"
  })
  const send: Send = (topic, message) => producer.send({ messages: [{ topic, ...message }] })

  await producer.initIdempotentProducer({})
  // Automatic commits would include records that have been fetched but not yet billed.
  const stream = await consumer.consume({
    topics: ["orders"],
    mode: "committed",
    fallbackMode: "earliest",
    autocommit: false
  })
  const consuming = (async () => {
    for await (const message of stream) {
      await bill(String(message.value), send, options)
      await message.commit()
    }
  })()

  return {
    async stop() {
      await stream.close()
      await consuming
      await consumer.close()
      await producer.close()
    }
  }
}
