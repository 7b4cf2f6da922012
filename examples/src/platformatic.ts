// platformatic.ts
import { randomInt } from "node:crypto"
import { type BaseOptions, compatibilityPartitioner, Producer, stringSerializers } from "@platformatic/kafka"
import { bill, type Send, type Service, type ServiceOptions } from "./billing.ts"
import { eachMessage } from "./eachMessage.ts"

/** Tests use these settings to shorten the client's timers. */
export interface Settings {
  readonly producer?: Partial<BaseOptions>
  readonly consumer?: Partial<BaseOptions>
}

export async function startService(options: ServiceOptions, settings: Settings = {}): Promise<Service> {
  const client = { bootstrapBrokers: options.brokers, clientId: options.name }
  const producer = new Producer({
    ...settings.producer,
    ...client,
    serializers: stringSerializers,
    idempotent: true, // This also selects acks=all.
    partitioner: (message, key) => (key ? compatibilityPartitioner(message, key) : randomInt(2 ** 31))
  })
  const send: Send = (topic, message) => producer.send({ messages: [{ topic, ...message }] })

  await producer.initIdempotentProducer({})
  const stopping = new AbortController()
  const consuming = eachMessage({
    ...settings.consumer,
    ...client,
    groupId: "billing",
    topics: ["orders"],
    handle: (message) => bill(String(message.value), send, options),
    signal: stopping.signal
  })

  return {
    async stop() {
      stopping.abort()
      await consuming
      await producer.close()
    }
  }
}
