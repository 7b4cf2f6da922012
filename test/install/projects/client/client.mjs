import { Kafka, Partitioners } from "kafkajs"

const kafka = new Kafka({ brokers: [process.argv[2] ?? "127.0.0.1:9092"] })

const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner })
await producer.connect()
await producer.send({ topic: "orders", messages: [{ key: "carol", value: "chair" }] })
await producer.disconnect()

const consumer = kafka.consumer({ groupId: "billing" })
await consumer.connect()
await consumer.subscribe({ topic: "orders", fromBeginning: true })
await consumer.run({
  eachMessage: async ({ message }) => console.log(`${message.key} ordered a ${message.value}`)
})
