import { Consumer, Producer, stringDeserializers, stringSerializers } from "@platformatic/kafka"

const client = { clientId: "shop", bootstrapBrokers: [process.argv[2] ?? "127.0.0.1:9092"] }

const producer = new Producer({ ...client, serializers: stringSerializers, idempotent: true })
await producer.send({ messages: [{ topic: "orders", key: "carol", value: "chair" }] })
await producer.close()

const consumer = new Consumer({ ...client, deserializers: stringDeserializers, groupId: "billing" })
for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.once(signal, () => consumer.close(true))
const start = { mode: "committed", fallbackMode: "earliest" }
for await (const order of await consumer.consume({ topics: ["orders"], ...start, autocommit: false })) {
  console.log(`${order.key} ordered a ${order.value}`)
  await order.commit()
}
