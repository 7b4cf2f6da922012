/** The application under test. It writes the body of each request to the topic `orders`. */
import { once } from "node:events"
import { createServer } from "node:http"
import type { AddressInfo } from "node:net"
import { text } from "node:stream/consumers"
import { Kafka, logLevel } from "kafkajs"

export async function startApp(brokers: Array<string>) {
  const producer = new Kafka({ brokers, logLevel: logLevel.NOTHING }).producer()
  await producer.connect()
  const server = createServer(async (request, response) => {
    await producer.send({ topic: "orders", messages: [{ value: await text(request) }] })
    response.writeHead(201).end()
  })
  await once(server.listen(0, "127.0.0.1"), "listening")
  const stop = async () => {
    await once(server.close(), "close")
    await producer.disconnect()
  }
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, stop }
}
