/**
 * The kafkajs producers of the failover rows. `Failover.ts` describes the arguments and the output.
 */
import { setTimeout as pause } from "node:timers/promises"
import { Kafka } from "kafkajs"

const [bootstrap = "", topic = "", partitions, pauseMs] = process.argv.slice(2)

async function write(partition: number): Promise<never> {
  const producer = new Kafka({ brokers: bootstrap.split(",") }).producer()
  await producer.connect()
  while (true) {
    await producer.send({ topic, messages: [{ partition, value: "x" }] }).then(
      () => console.log(`ack ${partition} ${Date.now()}`),
      (error: unknown) => console.log(`error ${error}`)
    )
    await pause(Number(pauseMs))
  }
}

await Promise.all(Array.from({ length: Number(partitions) }, (_, partition) => write(partition)))
