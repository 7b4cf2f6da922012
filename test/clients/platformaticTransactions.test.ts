/**
 * Transactions with unmodified @platformatic/kafka: records and consumer offsets, aborts, and fencing.
 */
import { randomUUID } from "node:crypto"
import { Admin, Consumer, type Message, Producer, stringDeserializers, stringSerializers } from "@platformatic/kafka"
import { afterAll, beforeAll, describe, expect, it } from "vitest"
import { type ClientBroker, clientBroker } from "../support/ClientBroker.ts"
import { buildGappedTopic, GAPPED_CASE, PROMPT_CLEANER } from "../support/GappedTopic.ts"
import { rejectionOf } from "../support/Reasons.ts"

const UNCOMMITTED = 0
const COMMITTED = 1

let broker: ClientBroker
let admin: Admin

const base = () => ({ clientId: "platformatic-transactions", bootstrapBrokers: [...broker.brokers] })

beforeAll(async () => {
  broker = await clientBroker({ partitions: 2, config: { "group.initial.rebalance.delay.ms": 0, ...PROMPT_CLEANER } })
  admin = new Admin(base())
})
afterAll(async () => {
  await admin.close()
  await broker.close()
})

const newTopic = async (): Promise<string> => {
  const topic = randomUUID()
  await admin.createTopics({ topics: [topic], partitions: 1, replicas: 1 })
  return topic
}

/**
 * By default this client sends producer id 0 and epoch 0, which is rejected if the transactional id has another
 * producer id.
 */
const NONE = { producerId: -1n, producerEpoch: -1 }

const teller = (transactionalId: string) =>
  new Producer({ ...base(), ...NONE, transactionalId, idempotent: true, retries: 20, serializers: stringSerializers })

type Read = Message<string, string, string, string>

/** Reads `count` records, from the group's committed offset or else from the first record. */
const read = async (topic: string, isolationLevel: number, count: number, groupId: string = randomUUID()) => {
  const consumer = new Consumer({ ...base(), groupId, deserializers: stringDeserializers })
  const stream = await consumer.consume({
    topics: [topic],
    ...{ mode: "committed", fallbackMode: "earliest", autocommit: false },
    ...{ isolationLevel, maxWaitTime: 200, sessionTimeout: 6000, heartbeatInterval: 500 }
  })
  const messages: Array<Read> = []
  for await (const message of stream) if (messages.push(message) === count) break
  const close = async () => {
    await stream.close()
    await consumer.close(true)
  }
  return { consumer, messages, values: messages.map(({ value }) => value), close }
}

describe("@platformatic/kafka in transactions", { timeout: 60_000 }, () => {
  it(GAPPED_CASE, { timeout: 240_000 }, async () => {
    const { topic, values } = await buildGappedTopic(broker.bootstrap)
    expect((await taken(read(topic, COMMITTED, values.length))).values).toEqual(values)
  })

  it("commits records and offsets together, and aborts them together", async () => {
    const [source, target, groupId] = [await newTopic(), await newTopic(), randomUUID()]
    const plain = new Producer({ ...base(), serializers: stringSerializers })
    await plain.send({ messages: ["a", "b", "c"].map((value) => ({ topic: source, value, partition: 0 })) })
    await plain.close()
    const input = await read(source, COMMITTED, 3, groupId)
    const producer = teller(`t-${target}`)
    for (const [at, end] of [
      [0, "commit"],
      [2, "abort"],
      [1, "commit"]
    ] as const) {
      const transaction = await producer.beginTransaction()
      await transaction.addConsumer(input.consumer)
      await transaction.send({ messages: [{ topic: target, value: input.values[at]!, partition: 0 }] })
      await transaction.addOffset(input.messages[at]!)
      await transaction[end]()
    }
    await input.close()
    expect((await taken(read(target, COMMITTED, 2))).values).toEqual(["a", "b"])
    expect((await taken(read(target, UNCOMMITTED, 3))).values).toEqual(["a", "c", "b"])
    const rest = await taken(read(source, COMMITTED, 1, groupId))
    expect(rest.values).toEqual(["c"])
    await producer.close()
  })

  it("is fenced by a newer producer with the same transactional id", async () => {
    const topic = await newTopic()
    const [old, young] = [teller(`t-${topic}`), teller(`t-${topic}`)]
    const send = async (producer: typeof old, value: string) => {
      const transaction = await producer.beginTransaction()
      await transaction.send({ messages: [{ topic, value, partition: 0 }] })
      return transaction
    }
    const fenced = await send(old, "old")
    const valid = await send(young, "young")
    expect(await rejectionOf(fenced.commit())).toContain("PRODUCER_FENCED")
    await valid.commit()
    expect((await taken(read(topic, COMMITTED, 1))).values).toEqual(["young"])
    await Promise.all([old.close(true), young.close()])
  })
})

const taken = async (reading: ReturnType<typeof read>) => {
  const done = await reading
  await done.close()
  return done
}
