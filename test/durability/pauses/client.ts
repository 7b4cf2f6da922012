/**
 * `node client.ts LIBRARY ROLE BOOTSTRAP TOPIC [NAME=VALUE...]`: a producer or a group's consumer, as a user would write it.
 *
 * A producer sends five records per second to each partition, in independent calls. The program prints `ok PARTITION OFFSET`
 * for each acknowledged or consumed record, and `error TEXT` for each failure. `client.py` and `Client.java` do the same.
 */
import { setTimeout as pause } from "node:timers/promises"
import { partitionOfKey } from "@chronik-effect/core/record/Partitioner.ts"
import type * as Library from "@chronik-effect/queue/index.ts"
import type { EachBatchPayload } from "kafkajs"
import { PARTITIONS } from "./Progress.ts"

/** A variable, because the type check must not depend on a build. */
const QUEUE: string = "chronik-effect/queue"
const PACE_MS = 200

const [library, role, bootstrap, topic, ...pairs] = process.argv.slice(2) as [string, string, string, string]
const brokers = bootstrap.split(",")
const { replacesConsumer, batchMs, ...settings }: Record<string, number> = Object.fromEntries(
  (pairs as ReadonlyArray<string>).map((pair) => [pair.split("=")[0], Number(pair.split("=")[1])])
)

const ok = (partition: number, offset: unknown): void => console.log(`ok ${partition} ${offset}`)
const failed = (error: unknown): void => console.log(`error ${String(error).replaceAll("\n", " ")}`)
const produce = (send: (partition: number) => Promise<unknown>): unknown =>
  setInterval(() => {
    for (const partition of PARTITIONS) send(partition).then((offset) => ok(partition, offset), failed)
  }, PACE_MS)

/** A KafkaJS consumer keeps its coordinator after a timeout, and restarts at the first node of its list. The manual has this loop. */
async function keepConsuming(consume: () => Promise<never>): Promise<never> {
  if (!replacesConsumer) return consume()
  for (; ; brokers.push(brokers.shift()!)) await consume().catch(failed)
}

async function kafkajs(): Promise<unknown> {
  const { Kafka } = await import("kafkajs")
  const { requestTimeout, ...options } = settings
  const logCreator = () => (entry: { readonly log: unknown }) => console.error(JSON.stringify(entry.log))
  const client = () => new Kafka({ brokers: [...brokers], logCreator, ...(requestTimeout && { requestTimeout }) })
  if (role === "produce") {
    const producer = client().producer(options)
    await producer.connect()
    return produce(async (partition) => {
      const [stored] = await producer.send({ topic, messages: [{ partition, value: "0" }] })
      if (stored === undefined) throw new Error("send() has skipped the partition")
      return stored.baseOffset
    })
  }
  const eachBatch = async ({ batch }: EachBatchPayload): Promise<void> => {
    for (const { offset } of batch.messages) ok(batch.partition, offset)
    if (batchMs !== undefined) await pause(batchMs)
  }
  return keepConsuming(() => {
    const retry = { restartOnFailure: async () => !replacesConsumer }
    const consumer = client().consumer({ groupId: library, retry, ...options })
    return new Promise<never>((_, end) => {
      consumer.on(consumer.events.CRASH, ({ payload }) => (payload.restart ? failed : end)(payload.error))
      if (replacesConsumer)
        consumer.on(consumer.events.REQUEST_TIMEOUT, () => end(new Error("a request has timed out")))
      consumer
        .subscribe({ topic, fromBeginning: true })
        .then(() => consumer.run({ eachBatch }))
        .catch(end)
    }).finally(() => void consumer.disconnect().catch(failed))
  })
}

async function platformatic(): Promise<unknown> {
  const { Consumer, Producer } = await import("@platformatic/kafka")
  const options = { clientId: library, bootstrapBrokers: brokers, ...settings }
  if (role === "produce") {
    const producer = new Producer(options)
    return produce(async (partition) => {
      const { offsets } = await producer.send({ messages: [{ topic, partition, value: Buffer.from("0") }] })
      return offsets![0]!.offset
    })
  }
  const consumer = new Consumer({ ...options, groupId: library })
  try {
    const stream = await consumer.consume({ topics: [topic], mode: "committed", fallbackMode: "earliest" })
    for await (const { partition, offset } of stream) ok(partition, offset)
    throw new Error("the stream has ended")
  } finally {
    // A member that does not leave holds up its successor for a session timeout.
    await consumer.close(true).catch(failed)
  }
}

async function queue(): Promise<unknown> {
  const { connectQueue }: typeof Library = await import(QUEUE)
  const jobs = await connectQueue({ brokers })
  if (role === "consume")
    return jobs.work(topic, ({ partition, offset }) => ok(partition, offset), { group: library, onError: failed })
  const keyOf = (partition: number) =>
    [..."abcdefghij"].find((key) => partitionOfKey(Buffer.from(key), PARTITIONS.length) === partition)!
  return produce(async (partition) => (await jobs.send(topic, 0, { key: keyOf(partition) })).offset)
}

process.on("uncaughtExceptionMonitor", failed)
await { kafkajs, platformatic, queue }[library]!()
