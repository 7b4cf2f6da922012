/**
 * Four Kafka clients behind one interface, with the same guarantees and the same Schema. Writes are idempotent with
 * acks=all. Consumers read committed records from the beginning, and commit in the background.
 */
import { createRequire } from "node:module"
import { resolve } from "node:path"
import type * as Ours from "@chronik-effect/topics/index.ts"
import { Effect, Fiber, ManagedRuntime, Schema } from "effect"

const Order = Schema.Struct({ id: Schema.Int, customer: Schema.String, amount: Schema.Finite, note: Schema.String })
export type Order = typeof Order.Type

export interface Library {
  /** Each of the senders waits for its record before it takes the next. */
  readonly sendEach: (topic: string, senders: number, next: () => Order | undefined) => Promise<unknown>
  readonly sendAll: (topic: string, orders: ReadonlyArray<Order>) => Promise<unknown>
  /** Returns a function that stops the consumer. */
  readonly consume: (topic: string, group: string, handle: Handler) => Promise<() => Promise<unknown>>
}

export type Handler =
  { readonly one: (order: Order) => void } | { readonly all: (orders: ReadonlyArray<Order>) => void }

const encode = Schema.encodeSync(Schema.toCodecJson(Order))
const decode = Schema.decodeUnknownSync(Schema.toCodecJson(Order))
const messageOf = (order: Order) => ({ key: order.customer, value: JSON.stringify(encode(order)) })
const orderOf = (value: Buffer | string | null): Order => decode(JSON.parse(value!.toString()))

const inLoops =
  (sendAll: Library["sendAll"]): Library["sendEach"] =>
  (topic, senders, next) =>
    Promise.all(
      Array.from({ length: senders }, async () => {
        for (let order = next(); order !== undefined; order = next()) await sendAll(topic, [order])
      })
    )

/** The name is no literal, so that the built package is loaded. */
const ENTRY: string = "chronik-effect/topics"

async function ours(broker: string): Promise<Library> {
  const { Topic, Topics }: typeof Ours = await import(ENTRY)
  const runtime = ManagedRuntime.make(Topics.layer({ brokers: [broker] }))
  const topics = new Map<string, Ours.Topic<Order>>()
  const topicOf = (name: string) =>
    topics.getOrInsertComputed(name, () => Topic.make(name, Order, { key: ({ customer }) => customer }))
  return {
    sendEach: (name, senders, next) => {
      const topic = topicOf(name)
      const sender = Effect.gen(function* () {
        for (let order = next(); order !== undefined; order = next()) yield* topic.send(order)
      })
      return runtime.runPromise(
        Effect.all(new Array(senders).fill(sender) as Array<typeof sender>, { concurrency: senders })
      )
    },
    sendAll: (name, orders) => runtime.runPromise(topicOf(name).sendAll(orders)),
    consume: async (name, group, handle) => {
      const consumer =
        "one" in handle
          ? topicOf(name).consume(({ value }) => Effect.sync(() => handle.one(value)), { group })
          : topicOf(name).consumeBatches((all) => Effect.sync(() => handle.all(all.map(({ value }) => value))), {
              group
            })
      const fiber = runtime.runFork(Effect.tapError(consumer, Effect.logError))
      return () => runtime.runPromise(Fiber.interrupt(fiber))
    }
  }
}

async function platformatic(broker: string): Promise<Library> {
  const { Consumer, Producer, stringDeserializers, stringSerializers } = await import("@platformatic/kafka")
  const client = { clientId: "bench", bootstrapBrokers: [broker] }
  const producer = new Producer({ ...client, serializers: stringSerializers, idempotent: true })
  const sendAll: Library["sendAll"] = (topic, orders) =>
    producer.send({ messages: orders.map((order) => ({ topic, ...messageOf(order) })) })
  return {
    sendAll,
    sendEach: inLoops(sendAll),
    // It has no batches. Its fastest commit, on a timer, can include records that were not handled.
    consume: async (topic, groupId, handle) => {
      const consumer = new Consumer({ ...client, groupId, deserializers: stringDeserializers })
      const stream = await consumer.consume({
        topics: [topic],
        mode: "earliest",
        autocommit: 200,
        isolationLevel: 1,
        maxWaitTime: 500
      })
      stream.on("data", ({ value }) => ("one" in handle ? handle.one(orderOf(value)) : handle.all([orderOf(value)])))
      return () => consumer.close(true)
    }
  }
}

type KafkaJs = typeof import("kafkajs")

async function likeKafkaJs(
  producer: ReturnType<InstanceType<KafkaJs["Kafka"]>["producer"]>,
  subscribe: (topic: string, group: string) => Promise<ReturnType<InstanceType<KafkaJs["Kafka"]>["consumer"]>>
): Promise<Library> {
  await producer.connect()
  const sendAll: Library["sendAll"] = (topic, orders) => producer.send({ topic, messages: orders.map(messageOf) })
  return {
    sendAll,
    sendEach: inLoops(sendAll),
    consume: async (topic, group, handle) => {
      const consumer = await subscribe(topic, group)
      await consumer.run(
        "one" in handle
          ? { eachMessage: async ({ message }) => handle.one(orderOf(message.value)) }
          : { eachBatch: async ({ batch }) => handle.all(batch.messages.map(({ value }) => orderOf(value))) }
      )
      return () => consumer.disconnect()
    }
  }
}

async function kafkajs(broker: string): Promise<Library> {
  const { Kafka, logLevel } = (await import("kafkajs")).default
  const kafka = new Kafka({ brokers: [broker], logLevel: logLevel.NOTHING })
  return likeKafkaJs(kafka.producer({ idempotent: true }), async (topic, groupId) => {
    const consumer = kafka.consumer({ groupId, maxWaitTimeInMs: 500 })
    await consumer.subscribe({ topic, fromBeginning: true })
    return consumer
  })
}

async function confluent(broker: string, project: string): Promise<Library> {
  const { Kafka, logLevel } = createRequire(resolve(project, "package.json"))("@confluentinc/kafka-javascript").KafkaJS
  const kafka = new Kafka({ kafkaJS: { brokers: [broker], logLevel: logLevel.NOTHING } })
  return likeKafkaJs(kafka.producer({ kafkaJS: { idempotent: true } }), async (topic, groupId) => {
    const consumer = kafka.consumer({ kafkaJS: { groupId, fromBeginning: true }, "js.consumer.max.batch.size": 500 })
    await consumer.connect()
    await consumer.subscribe({ topic })
    return consumer
  })
}

/** `project` is a folder in which Confluent's client is installed. */
export const LIBRARIES: Readonly<Record<string, (broker: string, project: string) => Promise<Library>>> = {
  "chronik-effect": ours,
  platformatic,
  kafkajs,
  confluent
}
