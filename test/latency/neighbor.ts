/** Another team's client, in a process of its own: `node neighbor.ts BROKERS large|small|fill|replay`. */
import { Kafka, logLevel, Partitioners } from "kafkajs"

const TOPIC = "bulk"
const LARGE_BYTES = 14_000_000
const SMALL_PRODUCERS = 200
const FILL_BATCHES = 20

const [brokers = "", work] = process.argv.slice(2)
const clientId = work === "fill" ? "filler" : "neighbor"
const kafka = new Kafka({ brokers: brokers.split(","), clientId, logLevel: logLevel.NOTHING })

async function write(bytes: number, times: number = Number.POSITIVE_INFINITY): Promise<void> {
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner })
  const messages = [{ value: Buffer.alloc(bytes, "x") }]
  await producer.connect()
  for (let sent = 0; sent < times; sent++) await producer.send({ topic: TOPIC, messages })
  await producer.disconnect()
}

async function replay(groupId: string): Promise<void> {
  const consumer = kafka.consumer({ groupId })
  await consumer.subscribe({ topic: TOPIC, fromBeginning: true })
  await consumer.run({
    eachBatch: async ({ batch }) => {
      if (batch.offsetLag() === "0") consumer.seek({ topic: TOPIC, partition: 0, offset: "0" })
    }
  })
}

if (work === "large") await Promise.all([write(LARGE_BYTES), write(LARGE_BYTES)])
if (work === "small") await Promise.all(Array.from({ length: SMALL_PRODUCERS }, () => write(10)))
if (work === "fill") await write(LARGE_BYTES, FILL_BATCHES)
if (work === "replay") await Promise.all(["a", "b", "c", "d"].map(replay))
