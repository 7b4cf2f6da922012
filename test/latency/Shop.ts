/** The service whose orders are late: a producer and a consumer group, both KafkaJS with its defaults. */
import { setTimeout as pause } from "node:timers/promises"
import { type Consumer, type EachMessageHandler, Kafka, logLevel, Partitioners, type Producer } from "kafkajs"

export const TOPIC = "orders"
export const GROUP = "payments"
export const PRODUCER = "shop"
export const CONSUMER = "cashier"
const ORDER_INTERVAL_MS = 100
const ORDER_BYTES = 1_000

export interface Order {
  readonly offset: number
  /** From the order's creation until its handler was called. */
  readonly lateMs: number
}

export class Shop implements AsyncDisposable {
  readonly #brokers: Array<string>
  readonly #clients = new AsyncDisposableStack()
  /** The order that was the latest since the last `forget`. */
  slowest: Order | undefined
  handlerMs = 0

  constructor(brokers: ReadonlyArray<string>) {
    this.#brokers = [...brokers]
  }

  #kafka(clientId: string): Kafka {
    return new Kafka({ brokers: this.#brokers, clientId, logLevel: logLevel.NOTHING })
  }

  /** Each topic has one partition, with the same leader, and takes batches of 14 MB. */
  async createTopics(names: ReadonlyArray<string>): Promise<void> {
    const admin = this.#kafka("setup").admin()
    const replicaAssignment = [{ partition: 0, replicas: [1, 2, 3] }]
    const configEntries = [{ name: "max.message.bytes", value: "15000000" }]
    await admin.connect()
    await admin.createTopics({ topics: names.map((topic) => ({ topic, replicaAssignment, configEntries })) })
    await admin.disconnect()
  }

  async producer(clientId: string, transactionalId?: string): Promise<Producer> {
    const options = { createPartitioner: Partitioners.DefaultPartitioner, ...(transactionalId && { transactionalId }) }
    const producer = this.#kafka(clientId).producer(options)
    await producer.connect()
    return this.#clients.adopt(producer, () => producer.disconnect())
  }

  /** Resolves when the member has joined the group. */
  async member(clientId: string): Promise<Consumer> {
    const consumer = this.#kafka(clientId).consumer({ groupId: GROUP })
    this.#clients.defer(() => consumer.disconnect())
    await consumer.subscribe({ topic: TOPIC, fromBeginning: true })
    await consumer.run({ eachMessage: this.#handle })
    return consumer
  }

  readonly #handle: EachMessageHandler = async ({ message, heartbeat }) => {
    const lateMs = Date.now() - Number(message.timestamp)
    if (lateMs > (this.slowest?.lateMs ?? -1)) this.slowest = { offset: Number(message.offset), lateMs }
    if (this.handlerMs === 0) return
    await pause(this.handlerMs)
    await heartbeat()
  }

  /** Writes orders one after the other, until the shop is disposed. */
  async open(): Promise<void> {
    const producer = await this.producer(PRODUCER)
    let isOpen = true
    const writing = (async () => {
      for (; isOpen; await pause(ORDER_INTERVAL_MS))
        await producer.send({ topic: TOPIC, messages: [{ value: "x".repeat(ORDER_BYTES) }] })
    })()
    this.#clients.defer(() => {
      isOpen = false
      return writing
    })
  }

  forget(): void {
    this.slowest = undefined
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#clients.disposeAsync()
  }
}
