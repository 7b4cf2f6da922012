/**
 * Transactions with unmodified kafkajs. It uses transactions v1, in which the client adds each partition before it
 * writes to it.
 */
import { randomUUID } from "node:crypto"
import { type Admin, type Consumer, Kafka, logLevel, type Producer } from "kafkajs"
import { afterAll, beforeAll, describe, expect, it } from "vitest"
import { type ClientBroker, clientBroker } from "../support/ClientBroker.ts"
import { buildGappedTopic, GAPPED_CASE, PROMPT_CLEANER } from "../support/GappedTopic.ts"

let broker: ClientBroker
let kafka: Kafka
let admin: Admin
const open: Array<Consumer | Producer> = []

beforeAll(async () => {
  broker = await clientBroker({ partitions: 2, config: { "group.initial.rebalance.delay.ms": 0, ...PROMPT_CLEANER } })
  kafka = new Kafka({ clientId: "kafkajs-transactions", brokers: [...broker.brokers], logLevel: logLevel.NOTHING })
  admin = kafka.admin()
  await admin.connect()
})
afterAll(async () => {
  await Promise.all(open.map((client) => client.disconnect()))
  await admin.disconnect()
  await broker.close()
})

const newTopic = async (): Promise<string> => {
  const topic = randomUUID()
  await admin.createTopics({ topics: [{ topic, numPartitions: 1 }] })
  return topic
}

const teller = async (transactionalId: string): Promise<Producer> => {
  const producer = kafka.producer({ transactionalId, idempotent: true, maxInFlightRequests: 1 })
  await producer.connect()
  open.push(producer)
  return producer
}

/** Starts a consumer at the first record. `has` resolves when it has read a given number of records. */
const reader = async (topic: string, readUncommitted: boolean) => {
  const values: Array<string> = []
  const waiting = new Set<() => void>()
  const consumer = kafka.consumer({ groupId: randomUUID(), readUncommitted, maxWaitTimeInMs: 100 })
  await consumer.connect()
  open.push(consumer)
  await consumer.subscribe({ topic, fromBeginning: true })
  await consumer.run({
    eachMessage: async ({ message }) => {
      values.push(message.value!.toString())
      for (const look of waiting) look()
    }
  })
  const has = (count: number) =>
    new Promise<ReadonlyArray<string>>((resolve) => {
      const look = () => values.length >= count && resolve([...values])
      waiting.add(look)
      look()
    })
  return { values, has }
}

/**
 * Waits for the offset. A transaction's offsets take effect when its marker reaches the group, shortly after the commit
 * returns.
 */
const committed = async (groupId: string, topic: string, expected: string): Promise<void> => {
  const offset = async () => (await admin.fetchOffsets({ groupId, topics: [topic] }))[0]?.partitions[0]?.offset
  await expect.poll(offset, { timeout: 30_000 }).toBe(expected)
}

describe("kafkajs in transactions", { timeout: 60_000 }, () => {
  it(GAPPED_CASE, { timeout: 240_000 }, async () => {
    const { topic, values } = await buildGappedTopic(broker.bootstrap)
    expect(await (await reader(topic, false)).has(values.length)).toEqual(values)
  })

  it("commits records and offsets together, and aborts them together", async () => {
    const [topic, groupId] = [await newTopic(), randomUUID()]
    const producer = await teller(`t-${topic}`)
    const offsets = (offset: string) => ({
      consumerGroupId: groupId,
      topics: [{ topic, partitions: [{ partition: 0, offset }] }]
    })
    for (const [value, offset, end] of [
      ["first", "5", "commit"],
      ["lost", "9", "abort"],
      ["second", "7", "commit"]
    ] as const) {
      const transaction = await producer.transaction()
      await transaction.send({ topic, messages: [{ value }] })
      await transaction.sendOffsets(offsets(offset))
      await transaction[end]()
      if (value !== "second") await committed(groupId, topic, "5")
    }
    await committed(groupId, topic, "7")
    expect(await (await reader(topic, false)).has(2)).toEqual(["first", "second"])
    expect(await (await reader(topic, true)).has(3)).toEqual(["first", "lost", "second"])
  })

  it("shows an open transaction to read_uncommitted consumers only", async () => {
    const topic = await newTopic()
    const transaction = await (await teller(`t-${topic}`)).transaction()
    const [careful, curious] = [await reader(topic, false), await reader(topic, true)]
    await transaction.send({ topic, messages: [{ value: "a" }, { value: "b" }] })
    expect(await curious.has(2)).toEqual(["a", "b"])
    expect(careful.values).toEqual([])
    await transaction.commit()
    expect(await careful.has(2)).toEqual(["a", "b"])
  })

  it("is fenced by a newer producer with the same transactional id", async () => {
    const topic = await newTopic()
    const old = await (await teller(`t-${topic}`)).transaction()
    await old.send({ topic, messages: [{ value: "old" }] })
    const young = await (await teller(`t-${topic}`)).transaction()
    // Its codes are INVALID_PRODUCER_EPOCH and PRODUCER_FENCED.
    await expect(old.send({ topic, messages: [{ value: "older" }] })).rejects.toMatchObject({
      type: expect.stringMatching(/INVALID_PRODUCER_EPOCH|PRODUCER_FENCED/)
    })
    await young.send({ topic, messages: [{ value: "young" }] })
    await young.commit()
    expect(await (await reader(topic, false)).has(1)).toEqual(["young"])
  })
})
