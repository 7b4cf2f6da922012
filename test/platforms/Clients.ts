/** Clients that are not part of the package. */

import { once } from "node:events"
import { request } from "node:http"
import { connect } from "node:net"
import { text } from "node:stream/consumers"
import { type ConnectionOptions, connect as connectTls } from "node:tls"
import { CompressionTypes, Kafka, type KafkaConfig, logLevel, Partitioners } from "kafkajs"

/** Long enough for an emulator on a busy host. */
export const WAIT_MS = 120_000

export const kafkaAt = (bootstrap: string, config: Partial<KafkaConfig> = {}): Kafka =>
  new Kafka({
    brokers: bootstrap.split(","),
    logLevel: logLevel.NOTHING,
    connectionTimeout: WAIT_MS,
    authenticationTimeout: WAIT_MS,
    requestTimeout: WAIT_MS,
    retry: { retries: 60, maxRetryTime: 1_000 },
    // The default factory sets a keep-alive option that Wine lacks.
    socketFactory: ({ host, port, ssl, onConnect }) =>
      ssl ? connectTls({ host, port, ...(ssl as ConnectionOptions) }, onConnect) : connect(port, host, onConnect),
    ...config
  })

/** Sends one value to partition 0 of each topic. */
export async function send(
  kafka: Kafka,
  values: Readonly<Record<string, string>>,
  compression = CompressionTypes.None
): Promise<void> {
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner })
  try {
    await producer.connect()
    const topicMessages = Object.entries(values).map(([topic, value]) => ({
      topic,
      messages: [{ value, partition: 0 }]
    }))
    await producer.sendBatch({ topicMessages, compression })
  } finally {
    await producer.disconnect()
  }
}

/** Returns the body of the response. With `json`, the request is a POST. `fetch` sets the keep-alive option too. */
export async function http(url: string, json?: object): Promise<string> {
  const options = { method: json ? "POST" : "GET", headers: { "content-type": "application/json" }, agent: false }
  const [response] = await once(request(url, options).end(JSON.stringify(json)), "response")
  return text(response)
}
