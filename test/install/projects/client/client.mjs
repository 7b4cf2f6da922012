import { Producer, stringSerializers } from "@platformatic/kafka"
import { eachMessage } from "./eachMessage.mts"

const client = { clientId: "shop", bootstrapBrokers: [process.argv[2] ?? "127.0.0.1:9092"] }

const producer = new Producer({ ...client, serializers: stringSerializers, idempotent: true })
await producer.send({ messages: [{ topic: "orders", key: "carol", value: "chair" }] })
await producer.close()

const stopping = new AbortController()
for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.once(signal, () => stopping.abort())
await eachMessage({
  ...client,
  groupId: "billing",
  topics: ["orders"],
  handle: (order) => console.log(`${order.key} ordered a ${order.value}`),
  signal: stopping.signal
})
